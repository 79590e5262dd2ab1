package disruption_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// setNonZero sets v to a non-zero value.
func setNonZero(t *testing.T, v reflect.Value) {
	t.Helper()
	switch {
	case v.Kind() == reflect.String:
		v.SetString("x")
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(1)
	case v.Kind() == reflect.Struct:
		setNonZero(t, v.Field(0))
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		setNonZero(t, v.Index(0))
	case v.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.Zero(v.Type().Key()), reflect.Zero(v.Type().Elem()))
	default:
		t.Fatalf("setNonZero does not support type %s", v.Type())
	}
}

// The test iterates over the fields of the type, so it expects a new field to be gated without any change to the test.
func TestEveryFieldOfAControlPlaneGroupIsGatedUnlessItIsListed(t *testing.T) {
	const always = "Tags FormerTags Metrics ProtectFromScaleIn BootFiles BootFilesPending KubernetesVersion Follows BootHash Ownership "
	harmlessToSet := strings.Fields(always + "TargetGroups ClassicLoadBalancers SuspendedProcesses")
	harmlessToClear := strings.Fields(always + "BalancerHealth")
	for field := range reflect.TypeFor[topology.AutoScalingGroup]().Fields() {
		plain := topology.AutoScalingGroup{Role: topology.ControlPlane}
		changed := plain
		setNonZero(t, reflect.ValueOf(&changed).Elem().FieldByIndex(field.Index))
		if gated := disruption.NeedsGate(diff.Change{Effect: diff.InPlace, Have: plain, Want: changed}); gated == slices.Contains(harmlessToSet, field.Name) {
			t.Errorf("setting %s: NeedsGate() = %t, want the opposite", field.Name, gated)
		}
		if gated := disruption.NeedsGate(diff.Change{Effect: diff.InPlace, Have: changed, Want: plain}); gated == slices.Contains(harmlessToClear, field.Name) {
			t.Errorf("clearing %s: NeedsGate() = %t, want the opposite", field.Name, gated)
		}
	}
}

func TestAddCapacityNeverReducesCapacity(t *testing.T) {
	type group = topology.AutoScalingGroup
	suspended := []string{"AZRebalance", "Launch"}
	for name, c := range map[string]struct {
		have, want, next group
		empty            bool
	}{
		"more workers, on the current template": {have: group{Min: 2, Max: 4, Template: "a"}, want: group{Min: 8, Max: 12, Template: "b"}, next: group{Min: 8, Max: 12, Template: "a"}},
		"a higher minimum, a lower maximum":     {have: group{Min: 2, Max: 9}, want: group{Min: 3, Max: 4}, next: group{Min: 3, Max: 9}},
		"only Launch is resumed":                {have: group{SuspendedProcesses: suspended}, next: group{SuspendedProcesses: suspended[:1]}},
		"a running control-plane group": {
			have: group{Role: topology.ControlPlane, Min: 1, Max: 1}, want: group{Role: topology.ControlPlane, Min: 2, Max: 2}, next: group{Role: topology.ControlPlane, Min: 1, Max: 1},
		},
		"an empty control-plane group": {
			have: group{Role: topology.ControlPlane, Max: 2}, want: group{Role: topology.ControlPlane, Min: 1, Max: 1}, next: group{Role: topology.ControlPlane, Min: 1, Max: 1}, empty: true,
		},
	} {
		if got := disruption.AddCapacity(c.have, c.want, c.empty); !reflect.DeepEqual(got, c.next) {
			t.Errorf("%s: AddCapacity() returned an unexpected group: %+v", name, got)
		}
	}
}

func TestIsIrreversible(t *testing.T) {
	roll := func(role topology.Role, instance, pinned, want string) diff.Change {
		return diff.Change{
			Effect: diff.Roll, Old: []diff.OldInstance{{Instance: topology.Instance{KubernetesVersion: instance}}},
			Have: topology.AutoScalingGroup{Role: role, KubernetesVersion: pinned}, Want: topology.AutoScalingGroup{Role: role, KubernetesVersion: want},
		}
	}
	file := func(effect diff.Effect, setting string) diff.Change {
		return diff.Change{Ref: topology.StoreFile{Path: "spec"}.Ref(), Effect: effect, Fields: []diff.FieldChange{{Setting: setting, Have: "1", Want: "3"}}}
	}
	for name, c := range map[string]struct {
		diff.Change
		want bool
	}{
		"a minor version on the control plane": {roll(topology.ControlPlane, "", "1.34.2", "1.35.0"), true},
		"a minor version on API servers":       {roll(topology.APIServer, "1.34.2", "1.34.2", "1.35.0"), true},
		"the group is pinned already":          {roll(topology.ControlPlane, "1.34.2", "1.35.0", "1.35.0"), true},
		"a minor version on workers":           {roll(topology.Worker, "1.34.2", "1.34.2", "1.35.0"), false},
		"a patch version":                      {roll(topology.ControlPlane, "1.34.2", "1.34.2", "1.34.3"), false},
		"a new cluster":                        {roll(topology.ControlPlane, "", "", "1.35.0"), false},
		"a version of etcd":                    {file(diff.InPlace, "etcdVersion"), true},
		"one that is refused":                  {file(diff.Forbid, "etcdVersion"), false},
		"another setting":                      {file(diff.InPlace, "memberCount"), false},
	} {
		if got := disruption.IsIrreversible(c.Change); got != c.want {
			t.Errorf("%s: IsIrreversible() = %t, want the opposite", name, got)
		}
	}
}
