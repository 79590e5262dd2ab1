package desired

import (
	"testing"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/topology"
)

func TestKubernetesMayNotBeNewerThanItsKops(t *testing.T) {
	for name, test := range map[string]struct {
		wanted, kops      string
		launched, running string
		role              topology.Role
		want              kopsspec.Severity
	}{
		"the minor version of kops":      {wanted: "v1.36.9", kops: "1.36.2", launched: "1.35.1"},
		"the next one":                   {wanted: "v1.37.0", kops: "1.36.2", launched: "1.36.1", want: Error},
		"its release candidate":          {wanted: "1.37.0-rc.1", kops: "1.36.2", launched: "1.36.1", want: Error},
		"with the next kops":             {wanted: "v1.37.0", kops: "1.37.0-beta.1", launched: "1.36.1"},
		"what runs is unknown":           {wanted: "v1.37.0", kops: "1.36.2", want: Error},
		"a patch of what is launched":    {wanted: "v1.37.1", kops: "1.36.2", launched: "1.37.0", want: Warning},
		"only an instance shows it":      {wanted: "v1.37.0", kops: "1.36.2", running: "1.37.0", want: Warning},
		"only workers have been changed": {wanted: "v1.37.0", kops: "1.36.2", launched: "1.37.0", role: topology.Worker, want: Error},
	} {
		t.Run(name, func(t *testing.T) {
			role := topology.ControlPlane
			if test.role == topology.Worker {
				role = test.role
			}
			template := topology.LaunchTemplate{Name: "a"}
			have, err := topology.New(template,
				topology.AutoScalingGroup{Name: "a", Role: role, LaunchTemplate: template.Ref(), KubernetesVersion: test.launched})
			if err != nil {
				t.Fatal(err)
			}
			cluster := buildOne(t, edit{"v1.34.2", test.wanted})

			var got kopsspec.Severity
			for _, problem := range cluster.CheckKubernetesSupport(test.kops, have, []topology.Instance{{Role: role, KubernetesVersion: test.running}}) {
				got = problem.Severity
			}
			if got != test.want {
				t.Errorf("severity = %q, want %q", got, test.want)
			}
		})
	}
}
