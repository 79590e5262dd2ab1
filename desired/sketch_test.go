package desired

import (
	"testing"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/test/framework/rendertest"
	"github.com/quorate/quorate/test/framework/testprocess"
	"github.com/quorate/quorate/test/framework/testsize"
)

var kopsRenderer = rendering.New(rendertest.Config())

// renderWithKops returns c with the topology that kops renders for it. The output of kops is cached between test runs.
func renderWithKops(t testing.TB, c Cluster) Cluster {
	t.Helper()
	testsize.Large(t) // each manifest takes kops a second
	testprocess.Kops(t)
	result, err := kopsRenderer.Render(t.Context(), "", c.SketchRequest("123456789012"))
	if err != nil || len(result.Problems) > 0 {
		t.Fatalf("kops rejected the cluster: error %v, problems %v", err, result.Problems)
	}
	c, err = c.WithTopology(result.Topology)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// renderOne builds the valid manifest with edits, and renders it with kops.
func renderOne(t *testing.T, edits ...edit) Cluster {
	t.Helper()
	return renderWithKops(t, buildOne(t, edits...))
}

func TestAStateStoreMayBeNamedAfterItsCluster(t *testing.T) {
	c := Cluster{Name: "ha.example.com", ConfigBase: "s3://ha.example.com-state/ha.example.com/"}
	if got := c.StateStore(); got != "s3://ha.example.com-state" {
		t.Errorf("StateStore() = %s, want s3://ha.example.com-state", got)
	}
}
