package discovery_test

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/ssm"

	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/internal/permissions"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
)

func TestAnImageIsResolvedFromAnSSMParameter(t *testing.T) {
	w := newSimulatorWorld(t)
	parameter := "/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id"
	w.ami = *must[*ssm.GetParameterOutput](w)(w.SSM.GetParameter(t.Context(), &ssm.GetParameterInput{Name: &parameter})).Parameter.Value
	newWorkers(w, "1")
	name, missing := "ssm:"+parameter, "ssm:/no/such/parameter"

	state := w.observe(func(s *discovery.Scope) { s.Images = []string{name, missing} })
	for name, want := range map[string]string{name: w.ami, missing: ""} {
		got := state.Bindings[topology.Ref{Kind: topology.KindImage, Name: name}]
		if _, exists := state.Facts.Architectures[name]; got != want || exists != (want != "") {
			t.Errorf("%s is bound to %q, want %q; its architecture is known: %t", name, got, want, exists)
		}
	}
	// With any other image name, the template would differ from the manifest in every plan.
	if got := topology.Of[topology.LaunchTemplate](state.Topology)[0].Image; got != name {
		t.Errorf("the template's image is %q, want %q", got, name)
	}

	w.region.SetIntercept(awssim.OnOperation("ssm", "GetParameter", awssim.Deny))
	if _, err := w.tryObserve(func(s *discovery.Scope) { s.Images = []string{name} }); err == nil || !strings.Contains(err.Error(), name) {
		t.Errorf("error = %v, want one that names the parameter: a denied read must not count as a missing image", err)
	}
}

func TestAnImageNameThatAWSRejectsIsOnlyMissing(t *testing.T) {
	w := newSimulatorWorld(t)
	want := map[string]bool{"rocky/Rocky-9-EC2-Base-9.6-20250531.0.x86_64": true, "rokcy/Rocky-9": false, "ami-123": false}

	state := w.observe(func(s *discovery.Scope) { s.Images = slices.Collect(maps.Keys(want)) })
	for name, exists := range want {
		if _, found := state.Facts.Architectures[name]; found != exists {
			t.Errorf("%s is found: %t, want %t", name, found, exists)
		}
	}
}

func TestAWildcardSkipsABuildThatItsPublisherHasDeprecated(t *testing.T) {
	const prefix = "099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-"
	w := newSimulatorWorld(t)
	resolve := func(suffix string, deprecated ...string) string {
		w.region.SetCatalog(awssim.Catalog{Release: "20260901", EarlierReleases: []string{"20260801"}, Deprecated: deprecated})
		state := w.observe(func(s *discovery.Scope) { s.Images = []string{prefix + suffix} })
		return state.Bindings[topology.Ref{Kind: topology.KindImage, Name: prefix + suffix}]
	}
	older, newer := resolve("20260801"), resolve("20260901")

	for name, c := range map[string]struct{ got, want string }{
		"none is deprecated":      {resolve("*"), newer},
		"the newer is deprecated": {resolve("*", newer), older},
		"both are":                {resolve("*", older, newer), newer},
		"it is named exactly":     {resolve("20260901", newer), newer},
	} {
		if c.got != c.want || c.got == "" {
			t.Errorf("%s: got %q, want %s", name, c.got, c.want)
		}
	}
}

func TestThePrintedPolicyAllowsAParameterThatAnotherAccountShares(t *testing.T) {
	const parameter = "arn:aws:ssm:us-east-1:210987654321:parameter/images/node"
	for _, name := range []string{"ssm:" + parameter, "ssm:" + parameter + ":stable"} {
		w := newSimulatorWorld(t)
		w.region.SetCatalog(awssim.Catalog{SharedParameters: map[string]string{parameter: w.ami}})

		scope := permissions.Scope{Account: "123456789012", Clusters: []permissions.Cluster{{Name: cluster, Region: "us-east-1", Images: []string{name}}}}
		policy, err := permissions.Apply(scope)
		if err != nil {
			t.Fatal(err)
		}
		var text bytes.Buffer
		if err := permissions.Write(&text, policy...); err != nil {
			t.Fatal(err)
		}
		if err := w.region.EnforceIAM(text.Bytes()); err != nil {
			t.Fatal(err)
		}

		state := w.observe(func(s *discovery.Scope) { s.Images = []string{name} })
		if got := state.Bindings[topology.Ref{Kind: topology.KindImage, Name: name}]; got != w.ami {
			t.Errorf("%s is bound to %q, want %s", name, got, w.ami)
		}
	}
}
