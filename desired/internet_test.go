package desired

import (
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

func withoutPublicIP(group string) edit {
	header := "  name: " + group + "\n  labels: {kops.k8s.io/cluster: k.example.com}\nspec:\n"
	return edit{header, header + "  associatePublicIp: false\n"}
}

func TestAControlPlaneThatLosesTheInternetIsFound(t *testing.T) {
	public := edit{"*type: Private", "type: Public"}
	noAddress := withoutPublicIP("master-a")
	inSpec := func(line string) edit {
		return edit{"  cloudProvider: aws\n", "  cloudProvider: aws\n  " + line + "\n"}
	}
	proxy := inSpec("egressProxy: {httpProxy: {host: proxy.example.com, port: 3128}}")

	for name, test := range map[string]struct {
		before, after []edit
		wantWarning   bool
		wantLoss      bool
	}{
		"the address goes": {
			before: []edit{public}, after: []edit{public, noAddress},
			wantWarning: true, wantLoss: true,
		},
		"the proxy goes": {
			before: []edit{public, noAddress, proxy}, after: []edit{public, noAddress},
			wantWarning: true, wantLoss: true,
		},
		"the subnet loses its NAT gateway": {
			before: []edit{noAddress}, after: []edit{public, noAddress},
			wantWarning: true, wantLoss: true,
		},
		"only the images have a mirror": {
			before: []edit{public}, after: []edit{public, noAddress, inSpec("assets: {containerProxy: proxy.example.com}")},
			wantWarning: true, wantLoss: true,
		},
		"it runs that way already": {
			before: []edit{public, noAddress}, after: []edit{public, noAddress},
			wantWarning: true,
		},
		"only workers lose it": {
			before: []edit{public}, after: []edit{public, withoutPublicIP("nodes")},
			wantWarning: true,
		},
		"the subnet is private": {after: []edit{noAddress}},
		"there is a proxy":      {before: []edit{public}, after: []edit{public, noAddress, proxy}},
		"there are mirrors": {
			before: []edit{public},
			after:  []edit{public, noAddress, inSpec("assets: {containerRegistry: r.example.com, fileRepository: 'https://f.example.com'}")},
		},
		"the routes are the user's": {after: []edit{{"*type: Private", "type: Public, egress: External"}, noAddress}},
	} {
		t.Run(name, func(t *testing.T) {
			good := string(readFile(t, "testdata/clusters/private.yaml"))
			template := topology.LaunchTemplate{Name: "a", AssociatePublicIP: !slices.Contains(test.before, noAddress)}
			subnet := topology.Subnet{Name: "a.k.example.com"}
			group := topology.AutoScalingGroup{
				Name: "master-a.masters.k.example.com", Role: topology.ControlPlane,
				LaunchTemplate: template.Ref(), Subnets: []topology.Ref{subnet.Ref()},
			}
			applied := topology.StoreFile{Path: topology.CompletedSpec, Content: applyEdits(t, good, test.before)}
			have, err := topology.New(template, subnet, group, applied)
			if err != nil {
				t.Fatal(err)
			}

			clusters, problems := Build([]File{{"k.yaml", []byte(applyEdits(t, good, test.after))}})
			if len(clusters) != 1 {
				t.Fatal(listProblems(problems))
			}

			if warns := strings.Contains(listProblems(problems), "no way to the internet"); warns != test.wantWarning {
				t.Errorf("warns = %t, want %t", warns, test.wantWarning)
			}
			if losing := clusters[0].ListLosingInternet(have); slices.Contains(losing, group.Ref()) != test.wantLoss {
				t.Errorf("groups that lose the internet = %v, want a loss = %t", losing, test.wantLoss)
			}
			if losing := clusters[0].ListLosingInternet(topology.Topology{}); len(losing) > 0 {
				t.Errorf("a new cluster loses the internet for %v", losing)
			}
		})
	}
}
