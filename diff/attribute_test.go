package diff

import (
	"fmt"
	"strings"
	"testing"

	"github.com/quorate/quorate/topology"
)

func TestAttribute(t *testing.T) {
	group := func(minimum, maximum int, template string) topology.Resource {
		return topology.AutoScalingGroup{Name: "nodes", Role: topology.Worker, Min: minimum, Max: maximum, Template: template}
	}
	config := func(spec string) topology.Resource {
		return topology.StoreFile{Path: "config", Content: "spec: {" + spec + "}"}
	}
	upgraded := func(template string) topology.Resource {
		return topology.AutoScalingGroup{Name: "nodes", Template: template, KubernetesVersion: "1.35.0"}
	}
	running := []topology.Instance{{ID: "i-1", Group: group(0, 0, "").Ref(), State: "running", Template: "a", KubernetesVersion: "v1.34.0"}}

	for name, c := range map[string]struct {
		aws, base, merged      topology.Resource
		own, pending, canceled string
	}{
		"nothing is pending": {
			aws: group(1, 2, "a"), base: group(1, 2, "a"), merged: group(1, 3, "a"),
			own: "in-place max",
		},
		"only drift": {
			aws: group(1, 9, "a"), base: group(1, 2, "a"), merged: group(1, 2, "a"),
			pending: "in-place max",
		},
		"a resource has both kinds of change": {
			aws: group(1, 2, "a"), base: group(1, 2, "b"), merged: group(1, 3, "b"),
			own: "in-place max", pending: "roll template instances i-1",
		},
		"a pending field gets another value": {
			aws: group(0, 2, "a"), base: group(1, 2, "b"), merged: group(1, 2, "c"),
			own: "roll template instances i-1", pending: "in-place min",
		},
		"both need the same node replaced": {
			aws: upgraded("b"), base: upgraded("b"), merged: upgraded("c"),
			own: "roll template instances i-1", pending: "roll instances i-1",
		},
		"a pending commit is reverted": {
			aws: group(1, 2, "a"), base: group(1, 2, "b"), merged: group(1, 2, "a"),
			canceled: "roll template instances i-1",
		},
		"a commit is reverted after its template was written": {
			aws: group(1, 2, "b"), base: group(1, 2, "b"), merged: group(1, 2, "a"),
			own: "roll template",
		},
		"one of two drifted fields is adopted": {
			aws: group(0, 9, "a"), base: group(1, 2, "a"), merged: group(1, 9, "a"),
			pending: "in-place min", canceled: "in-place max",
		},
		"a resource is edited before it exists": {
			base: group(1, 2, "a"), merged: group(1, 3, "a"),
			own: "in-place max", pending: "create",
		},
		"a manifest has all three kinds": {
			aws: config("a: 1, b: 1, c: 1"), base: config("a: 1, b: 2, c: 2"), merged: config("a: 2, b: 2, c: 1"),
			own: "in-place spec.a", pending: "in-place spec.b", canceled: "in-place spec.c",
		},
		"a secret does not hide behind a pending one": {
			aws: config("password: a"), base: config("password: b"), merged: config("password: c"),
			own: "in-place spec.password",
		},
	} {
		t.Run(name, func(t *testing.T) {
			planFor := func(want topology.Resource) (plan Plan) {
				change, _ := Policy{}.diffResource(want, c.aws, c.aws != nil, running)
				plan.addUnlessZero(change)
				return plan
			}
			merged, base := planFor(c.merged), planFor(c.base)

			own, pending := Attribute(merged, base)
			if got := describePart(own); got != c.own {
				t.Errorf("own = %q, want %q", got, c.own)
			}
			if got := describePart(pending); got != c.pending {
				t.Errorf("pending = %q, want %q", got, c.pending)
			}
			if got := describePart(Canceled(merged, base)); got != c.canceled {
				t.Errorf("canceled = %q, want %q", got, c.canceled)
			}
			if fmt.Sprint(merged) != fmt.Sprint(planFor(c.merged)) {
				t.Error("the whole plan was modified")
			}
		})
	}
}

func TestAttributeSecurityFindings(t *testing.T) {
	ssh, api := SecurityFinding{Path: "Cluster spec.sshAccess"}, SecurityFinding{Path: "Cluster spec.kubernetesApiAccess"}

	own, pending := Attribute(Plan{Security: []SecurityFinding{ssh, api}}, Plan{Security: []SecurityFinding{ssh}})
	if len(own.Security) != 1 || own.Security[0] != api {
		t.Errorf("own findings = %v, want %v", own.Security, api)
	}
	if len(pending.Security) != 1 || pending.Security[0] != ssh {
		t.Errorf("pending findings = %v, want %v", pending.Security, ssh)
	}
}

func describePart(p Plan) string {
	var words []string
	for _, c := range p.Changes {
		words = append(words, c.Effect.String())
		for _, s := range c.Settings() {
			words = append(words, s.Path)
		}
		for _, f := range c.Fields {
			if f.Setting == "" {
				words = append(words, f.Path)
			}
		}
		for _, m := range c.Old {
			words = append(words, m.ID)
		}
	}
	return strings.Join(words, " ")
}
