package desired

import (
	"testing"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/sim/rendertest"
	"github.com/quorate/quorate/sim/testprocess"
)

var kops = rendering.New(rendertest.Config())

// asked is the cluster as kops makes it, whose answers are kept from one run of the tests to the next.
func asked(t testing.TB, c Cluster) Cluster {
	t.Helper()
	testprocess.Kops(t)
	made, err := kops.Render(t.Context(), "", c.SketchRequest("123456789012"))
	if err != nil || len(made.Problems) > 0 {
		t.Fatalf("kops does not take it: %v %v", err, made.Problems)
	}
	c, err = c.WithTopology(made.Topology)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// wantOne is what kops makes of an edited form of the good manifest.
func wantOne(t *testing.T, edits ...edit) Cluster {
	t.Helper()
	return asked(t, buildOne(t, edits...))
}

func TestAStateStoreMayBeNamedAfterItsCluster(t *testing.T) {
	c := Cluster{Name: "ha.example.com", ConfigBase: "s3://ha.example.com-state/ha.example.com/"}
	if got := c.StateStore(); got != "s3://ha.example.com-state" {
		t.Errorf("the store is %s", got)
	}
}
