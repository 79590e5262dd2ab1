package desired

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
)

// renderDNSRecords renders the valid manifest with edits. It returns the DNS records, one per line, and the cluster.
func renderDNSRecords(t *testing.T, edits ...edit) (string, Cluster) {
	t.Helper()
	manifest := applyEdits(t, string(readFile(t, "testdata/clusters/private.yaml")), edits)
	clusters, problems := Build([]File{{"k.yaml", []byte(manifest)}})
	if len(clusters) != 1 {
		t.Fatal(listProblems(problems))
	}
	c := renderWithKops(t, clusters[0])
	var b strings.Builder
	for _, r := range topology.Of[topology.DNSRecord](c.Topology) {
		to := r.Alias.Name
		if r.Alias.IsZero() {
			to = fmt.Sprintf("%v for %d s", r.Values, r.TTL)
		}
		fmt.Fprintln(&b, r.Ref().Name, to)
	}
	return strings.TrimSpace(b.String()), c
}

// addToSpec returns an edit that adds lines to the spec of the Cluster.
func addToSpec(lines string) edit {
	return edit{"  cloudProvider: aws\n", "  cloudProvider: aws\n  " + lines + "\n"}
}

func TestDNSRecordsMatchKops(t *testing.T) {
	const defaultRecords = `
api.internal.k.example.com/A [203.0.113.123] for 10 s
api.k.example.com/A api.k.example.com
api.k.example.com/AAAA api.k.example.com
kops-controller.internal.k.example.com/A [203.0.113.123] for 10 s`
	for name, c := range map[string]struct {
		edits []edit
		want  string
	}{
		"a load balancer has its alias, the dns-controller the rest": {nil, defaultRecords},
		"the load balancer is the internal name, too": {[]edit{{"      type: Public\n", "      type: Public\n      useForInternalApi: true\n"}}, `
api.internal.k.example.com/A api.k.example.com
api.internal.k.example.com/AAAA api.k.example.com
api.k.example.com/A api.k.example.com
api.k.example.com/AAAA api.k.example.com
kops-controller.internal.k.example.com/A [203.0.113.123] for 10 s`},
		"without a load balancer all is the dns-controller's": {[]edit{{"    loadBalancer:\n      class: Network\n      type: Public\n", "    dns: {}\n"}}, `
api.internal.k.example.com/A [203.0.113.123] for 10 s
api.k.example.com/A [203.0.113.123] for 10 s
kops-controller.internal.k.example.com/A [203.0.113.123] for 10 s`},
		"bastions have a name of their own": {[]edit{addToSpec("topology: {bastion: {bastionPublicName: Bastion.example.com.}}")}, `
api.internal.k.example.com/A [203.0.113.123] for 10 s
api.k.example.com/A api.k.example.com
api.k.example.com/AAAA api.k.example.com
bastion.example.com/A bastion.k.example.com
bastion.example.com/AAAA bastion.k.example.com
kops-controller.internal.k.example.com/A [203.0.113.123] for 10 s`},
		"the API has another name": {[]edit{addToSpec("masterPublicName: k8s.example.com")}, `
api.internal.k.example.com/A [203.0.113.123] for 10 s
k8s.example.com/A api.k.example.com
k8s.example.com/AAAA api.k.example.com
kops-controller.internal.k.example.com/A [203.0.113.123] for 10 s`},
		"without DNS there are none": {[]edit{addToSpec("topology: {dns: {type: None}}")}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			got, _ := renderDNSRecords(t, c.edits...)
			if diff := cmp.Diff(strings.Split(strings.TrimSpace(c.want), "\n"), strings.Split(got, "\n")); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestGossipClusterHasNoRoute53ResourcesAndNoAPIName(t *testing.T) {
	records, c := renderDNSRecords(t, edit{"*k.example.com", "k.k8s.local"}, addToSpec("topology: {dns: {type: Private}}"), addToSpec("masterPublicName: api.k.k8s.local"))
	if zones := topology.Of[topology.ZoneAssociation](c.Topology); records != "" || len(zones) > 0 || c.API != "" {
		t.Errorf("records %q, zones %v, API %q; want none", records, zones, c.API)
	}
}

func TestHostedZoneComesFromDNSZoneOrClusterName(t *testing.T) {
	for name, c := range map[string]struct {
		edits []edit
		want  topology.HostedZone
	}{
		"found":          {nil, topology.HostedZone{Name: "k.example.com", Enclosing: true}},
		"found, private": {[]edit{addToSpec("topology: {dns: {type: Private}}")}, topology.HostedZone{Name: "k.example.com", Enclosing: true, Private: true}},
		"by name":        {[]edit{addToSpec("dnsZone: Example.com.")}, topology.HostedZone{Name: "example.com"}},
		"by id":          {[]edit{addToSpec("dnsZone: Z0123ABC")}, topology.HostedZone{Name: "Z0123ABC"}},
	} {
		t.Run(name, func(t *testing.T) {
			_, cluster := renderDNSRecords(t, c.edits...)
			for _, r := range topology.Of[topology.DNSRecord](cluster.Topology) {
				if r.Zone != c.want {
					t.Errorf("%s is in %+v, want %+v", r.Ref(), r.Zone, c.want)
				}
			}
			associated := topology.Of[topology.ZoneAssociation](cluster.Topology)
			if (len(associated) == 1) != c.want.Private {
				t.Errorf("zone associations = %v, want one if and only if the zone is private", associated)
			}
		})
	}
}
