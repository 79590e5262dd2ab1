package diff_test

import (
	"flag"
	"fmt"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// A decision is the effect of one kind of change to one field. It is a row in docs/reference/change-effects.md.
type decision struct {
	kind          topology.Kind
	field, change string
	effect        string
	reason        string
}

// allDecisions changes every field of every resource in each way that its type allows, and returns the effects according to
// kindRules.
func allDecisions() []decision {
	var all []decision
	for _, r := range difftest.EveryStruct {
		kind := reflect.TypeOf(r)
		for i := range kind.NumField() {
			if reason := exemptionReason(kind.Name(), kind.Field(i).Name); reason != "" {
				all = append(all, decision{r.Ref().Kind, jsonName(kind.Field(i)), "", "not compared", reason})
				continue
			}
			all = append(all, fieldDecisions(r, i)...)
		}
		unwanted := decision{r.Ref().Kind, "", "removed from the manifests", diff.Delete.String(), ""}
		if keep, _ := diff.KeepReasonOf(r.Ref().Kind); keep != "" {
			unwanted.effect, unwanted.reason = "kept", keep
		}
		all = append(all, unwanted)
	}
	return append(all, specialDecisions()...)
}

// fieldDecisions returns the decisions for field i of r. If all edits have the same effect and reason, it returns a single
// decision.
func fieldDecisions(r topology.Resource, i int) []decision {
	field := reflect.TypeOf(r).Field(i)
	var found []decision
	for _, c := range fieldMutations(r, i) {
		effect, reason := effectAndReason(c.want, c.have)
		d := decision{r.Ref().Kind, jsonName(field), c.description, effect, reason}
		found = append(found, d)
	}
	same := func(d decision) bool { return d.effect == found[0].effect && d.reason == found[0].reason }
	if !slices.ContainsFunc(found, func(d decision) bool { return !same(d) }) {
		found[0].change = "any"
		return found[:1]
	}
	return found
}

type fieldMutation struct {
	description string
	want, have  topology.Resource
}

// fieldMutations returns the ways to change field i of r, each described in terms that fit the field's type.
func fieldMutations(r topology.Resource, i int) []fieldMutation {
	none, one, other := r, withFieldFilled(r, i, 1), withFieldFilled(r, i, 2)
	switch reflect.TypeOf(r).Field(i).Type.Kind() {
	case reflect.Bool:
		return []fieldMutation{{"turned on", one, none}, {"turned off", none, one}}
	case reflect.Int, reflect.Float64:
		return []fieldMutation{{"raised", other, one}, {"lowered", one, other}}
	case reflect.Slice, reflect.Map:
		return []fieldMutation{{"entry added", one, none}, {"changed", other, one}, {"entry removed", none, one}}
	}
	return []fieldMutation{{"set", one, none}, {"changed", other, one}, {"removed", none, one}}
}

// withFieldFilled returns a copy of r in which fillWith has set field i.
func withFieldFilled(r topology.Resource, i, n int) topology.Resource {
	v := reflect.New(reflect.TypeOf(r)).Elem()
	v.Set(reflect.ValueOf(r))
	fillWith(v.Field(i), n)
	return v.Interface().(topology.Resource)
}

func effectAndReason(want, have topology.Resource) (effect, reason string) {
	c := diff.Change{Ref: want.Ref(), Fields: diff.Compare(want, have)}
	c.UpdateEffect()
	return c.Effect.String(), c.Reason.String()
}

// specialDecisions returns the decisions that depend on more than one field's value.
func specialDecisions() []decision {
	var all []decision
	add := func(field, change string, want, have topology.Resource) {
		effect, reason := effectAndReason(want, have)
		all = append(all, decision{want.Ref().Kind, field, change, effect, reason})
	}
	controlPlane := topology.AutoScalingGroup{Role: topology.ControlPlane, Zones: []string{"a"}, Subnets: []topology.Ref{topology.Given("subnet-1")}}
	add("subnets", "control-plane group, same zone", difftest.With(controlPlane, func(g *topology.AutoScalingGroup) { g.Subnets = nil }), controlPlane)
	add("subnets", "control-plane group, different zone",
		difftest.With(controlPlane, func(g *topology.AutoScalingGroup) { g.Zones, g.Subnets = []string{"b"}, nil }), controlPlane)
	key := topology.Volume{KMSKey: "arn:aws:kms:us-east-1:123456789012:key/k"}
	add("kmsKey", "same key, by ID instead of ARN", difftest.With(key, func(v *topology.Volume) { v.KMSKey = "k" }), key)
	workers := topology.AutoScalingGroup{Name: "nodes", Max: 2, Tags: topology.Tags{"people": "theirs"}}
	addFromPlan := func(field, change string, want topology.AutoScalingGroup, instances ...topology.Instance) {
		c := diff.Change{Effect: diff.None}
		if plan := planner.Between(diff.Policy{}, topologyWithOnly(want), topologyWithOnly(workers), instances); !plan.Empty() {
			c = plan.Changes[0]
		}
		all = append(all, decision{topology.KindAutoScalingGroup, field, change, c.Effect.String(), c.Reason.String()})
	}
	addFromPlan("tags", "tag added outside Quorate", difftest.With(workers, func(g *topology.AutoScalingGroup) { g.Tags = nil }))
	one := topology.Instance{ID: "i-1", Group: workers.Ref(), State: "running", Lifecycle: "InService"}
	addFromPlan("max", "below the number of running instances", difftest.With(workers, func(g *topology.AutoScalingGroup) { g.Max = 1 }), one, difftest.With(one, func(m *topology.Instance) { m.ID = "i-2" }))
	return all
}

func topologyWithOnly(r topology.Resource) topology.Topology {
	t, err := topology.New(r)
	if err != nil {
		panic(err)
	}
	return t
}

const pageHead = `# What a change does

Use this page to find out whether a change updates a resource in place, replaces instances, or is refused. For example, the table for
[volumes](#volume) shows that you can grow an etcd volume in place, but not shrink it. To see the effect of a specific edit to your
manifests, run ` + "`quorate plan`" + `.

There is one table for each type of AWS resource. ` + "`make golden`" + ` generates them from the code in ` + "`diff/`" + `.

| effect | what happens |
| --- | --- |
| in-place | Quorate updates the resource. No instance is replaced. |
| roll | Quorate replaces the group's instances with a [rolling update](../concepts/rolling-updates.md), and checks etcd quorum before each control-plane node. |
| replace | Quorate deletes the resource and creates a new one. |
| delete | Quorate deletes the resource after all other changes, starting with the resources that depend on it. |
| kept | The resource is no longer in the manifests, but Quorate keeps it. The plan says so. |
| forbid | Quorate refuses the plan; at most, other worker groups grow. The message tells you what to do instead. |
| none | Quorate ignores the difference. |

- Launch template changes are listed as in-place because they only create a new template version. The Auto Scaling group that uses the
  template is then rolled, unless [only tags and node labels](../how-to/change-tags-and-labels.md) differ.
- The tables show a cluster with one etcd member. With three or more, Quorate [replaces the member](../how-to/replace-an-etcd-member.md) to move a
  control-plane group to another zone, or to encrypt or shrink a volume.
- Most in-place changes to a control-plane group [wait for the quorum check](exceptions.md#rollouts).
- Adding workers, or changing the template of a group that has no instances, [does not wait](../concepts/rolling-updates.md#remedies-go-first).
- Quorate never changes a shared resource (one that the manifest refers to by ID), except for the tags that Kubernetes uses to find subnets.

## Files in the state store

A new entry in spec.addons replaces the control plane from kops 1.36. The list is in the static pod kops-channels, which a node copies when it boots.

| file | who reads it | effect |
| --- | --- | --- |
| addons and their channel | the control plane, every minute | in-place, unless the addon asks for a rolling update |
| the manifests, the completed spec, SSH keys, OIDC documents | kops, and clients outside the cluster | in-place |
| a group's nodeup configuration and etcd manifests | its nodes, at boot | roll |
| any other file, such as a shared static pod | the control plane, and nodes whose configuration names it, at boot | roll |

A shared file is written before the first node is replaced, and a rollback does not restore it. If the rollout halts, revert the commit.
One that was deleted or damaged by hand is only written again.

## Removing an encryption key

Without encryptionConfig, new API servers cannot read the Secrets that were encrypted. Quorate refuses that change until you
[confirm](../how-to/confirm-an-action.md) it. The same holds for kubeAPIServer.encryptionProviderConfig, and for a key in the Cluster's file asset that it names.

1. Put the provider identity, or the new key, first in the configuration. Keep the old key, and let the control plane roll.
2. Rewrite each encrypted resource: kubectl get secrets -A -o json | kubectl replace -f -
3. Commit the removal with its confirmation. Keep a copy of the key for as long as you keep older etcd backups.

Plans never read the secret encryptionconfig, so they cannot tell whether a new version of it lacks a key.

## Changes to how the API is reached

These changes keep the API servers running, but cut off some of their clients. The plan says who loses access, and its risk is destructive.

| change | who loses access | what to do |
| --- | --- | --- |
| add sslCertificate | Clients of port 443 that use a client certificate, or trust only the cluster's CA | Move them to port 8443, and open it in firewalls that kops does not manage. |
| remove sslCertificate | Clients of port 8443, and those that do not trust the cluster's CA | Move them to port 443, with the cluster's CA. |
| Route 53 to DNS type None, or to the DNS provider none | Existing workers, once the control plane is replaced: nothing updates api.internal.CLUSTER | [Confirm](../how-to/confirm-an-action.md) the change, and follow the steps below. |
| between the DNS types Public and Private | Nodes and clients that still resolve the old zone | Check that they can resolve the new zone. Remove an old private zone from the VPC. |

To leave Route 53:

1. Keep masterPublicName if clients use that name. Without it, the new API servers' certificates do not include it.
2. Commit the change with its confirmation.
3. While the first control-plane node is being replaced, set the record api.internal.CLUSTER to the private addresses of the API load balancer.
   With the DNS provider none, add the address of each new control-plane node instead.
4. When all workers are replaced, delete the records that nothing uses. Quorate leaves them in the zone.

If the cluster already runs with useForInternalApi, its workers keep their access, and no confirmation is needed. The same is true for moving from None to Route 53.

Quorate refuses a change that would put workers behind sslCertificate, because kubelets use client certificates on port 443. Workers use the load
balancer with useForInternalApi, with the DNS type None, and in gossip clusters from kops 1.36.

With keys from the state store, Quorate tries the old and the new address of the API during these changes. If you gave it a kubeconfig, update that yourself.
`

// renderEffectsPage returns the content of docs/reference/change-effects.md.
func renderEffectsPage(all []decision) string {
	var b strings.Builder
	b.WriteString(pageHead)
	for _, kind := range topology.Kinds() {
		fmt.Fprintf(&b, "\n## %s\n\n| field | change | effect | why |\n| --- | --- | --- | --- |\n", kind)
		for _, d := range all {
			if d.kind == kind {
				field := ""
				if d.field != "" {
					field = "`" + d.field + "`"
				}
				fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", field, d.change, d.effect, d.reason)
			}
		}
	}
	return b.String()
}

func TestChangeEffectsPageIsUpToDate(t *testing.T) {
	name, got := "../docs/reference/change-effects.md", renderEffectsPage(allDecisions())
	if *update {
		if err := os.WriteFile(name, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(string(want), got); d != "" {
		t.Errorf("%s is out of date; run make golden and review the changes (-want +got):\n%s", name, d)
	}
}

func TestEveryForbiddenChangeHasAReason(t *testing.T) {
	for _, d := range allDecisions() {
		if d.effect == diff.Forbid.String() && d.reason == "" {
			t.Errorf("%s %s (%s) is forbidden without a reason that tells the user what to do instead", d.kind, d.field, d.change)
		}
	}
}

func TestEveryKindIsInTheTableOfEffects(t *testing.T) {
	var kinds []topology.Kind
	for _, r := range difftest.EveryStruct {
		kinds = append(kinds, r.Ref().Kind)
	}
	slices.Sort(kinds)
	if d := cmp.Diff(slices.Sorted(slices.Values(topology.Kinds())), kinds); d != "" {
		t.Errorf("everyStruct (-want +got):\n%s", d)
	}
}

func jsonName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return name
}

// fillWith sets v to a non-zero value. Except for booleans, different values of n give different results.
func fillWith(v reflect.Value, n int) {
	if _, ok := reflect.TypeAssert[netip.Prefix](v); ok {
		v.Set(reflect.ValueOf(netip.PrefixFrom(netip.AddrFrom4([4]byte{10, byte(n)}), 16)))
		return
	}
	switch v.Kind() {
	case reflect.String:
		v.SetString(strings.Repeat("x", n))
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int:
		v.SetInt(int64(6 + n))
	case reflect.Float64:
		v.SetFloat(7.5 * float64(n))
	case reflect.Map:
		v.Set(reflect.ValueOf(topology.Tags{"x": strings.Repeat("y", n)}))
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillWith(v.Index(0), n)
	case reflect.Struct:
		for _, field := range v.Fields() {
			fillWith(field, n)
		}
	}
}
