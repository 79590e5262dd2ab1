package diff_test

import (
	"flag"
	"net/netip"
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

// A decision is the effect of one kind of change to one field. docs/reference/change-effects.md is generated from them.
type decision struct {
	kind          topology.Kind
	field, change string
	effect        string
	reason        string
}

const (
	anyChange   = "any"
	notCompared = "not compared"
)

// allDecisions changes every field of every resource in each way that its type allows, and returns the effects according to
// kindRules.
func allDecisions() []decision {
	var all []decision
	for _, r := range difftest.EveryStruct {
		kind := reflect.TypeOf(r)
		for i := range kind.NumField() {
			if reason := exemptionReason(kind.Name(), kind.Field(i).Name); reason != "" {
				all = append(all, decision{r.Ref().Kind, jsonName(kind.Field(i)), "", notCompared, reason})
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
		found[0].change = anyChange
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
