package drift

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// attributionFixture is a Tracker for the example cluster, with a fake CloudTrail.
type attributionFixture struct {
	*testing.T
	cluster    desired.Cluster
	tracker    *Tracker
	events     map[string][]Event
	err        error
	queriedIDs []string
	log        strings.Builder
}

func newAttributionFixture(t *testing.T) *attributionFixture {
	t.Helper()
	f := &attributionFixture{T: t, cluster: exampleCluster(t), events: map[string][]Event{}}
	f.tracker = &Tracker{Role: Service, Store: File(filepath.Join(t.TempDir(), "drift.json")), Log: slog.New(slog.NewTextHandler(&f.log, nil)), Events: func(_ context.Context, _ topology.Kind, id string, _ time.Time) ([]Event, error) {
		f.queriedIDs = append(f.queriedIDs, id)
		return f.events[id], f.err
	}}
	return f
}

// check evaluates a plan, and returns the report and the number of CloudTrail lookups that it made.
func (f *attributionFixture) check(plan diff.Plan, now time.Time) (Report, int) {
	f.Helper()
	c := f.cluster
	before := len(f.queriedIDs)
	_, report := evaluate(f.T, f.tracker, c, plan, now)
	return report, len(f.queriedIDs) - before
}

func eventAt(minute int, call, by string) Event {
	return Event{call, by, noon.Add(time.Duration(minute) * time.Minute)}
}

func TestDriftIsAttributedToTheLatestMatchingEvent(t *testing.T) {
	tagged := diff.Change{Ref: testSubnet.Ref(), Effect: diff.InPlace, Want: testSubnet, Have: testSubnet, Fields: []diff.FieldChange{{Path: "tags[Name]", Effect: diff.InPlace}}}
	for name, c := range map[string]struct {
		change diff.Change
		events []Event
		want   string
	}{
		"the newest":                 {maxRaised, []Event{eventAt(-1, "UpdateAutoScalingGroup", "user/new"), eventAt(-9, "UpdateAutoScalingGroup", "user/old")}, "user/new"},
		"what others do all day":     {maxRaised, []Event{eventAt(-1, "SetDesiredCapacity", "assumed-role/autoscaler/x"), eventAt(-9, "UpdateAutoScalingGroup", "user/old")}, "user/old"},
		"tags are no sizes":          {maxRaised, []Event{eventAt(-1, "CreateOrUpdateTags", "user/tagger")}, ""},
		"sizes are no tags":          {tagged, []Event{eventAt(-1, "ModifySubnetAttribute", "user/other"), eventAt(-2, "DeleteTags", "user/tagger")}, "user/tagger"},
		"what came after it is seen": {maxRaised, []Event{eventAt(1, "UpdateAutoScalingGroup", "user/late")}, ""},
		"nobody":                     {maxRaised, nil, ""},
	} {
		f := newAttributionFixture(t)
		f.events["nodes.ha.example.com"], f.events["subnet-1"] = c.events, c.events
		report, _ := f.check(planOf(c.change), noon)
		got := ""
		if d := report.Findings[0].Event; d != nil {
			got = d.By
		}
		if got != c.want {
			t.Errorf("%s: attributed to %q, want %q", name, got, c.want)
		}
		_, text := report.Status("ha.example.com")
		if description := report.Findings[0].Describe(); c.want != "" && (!strings.Contains(text, " by "+c.want+": ") || !strings.Contains(description, ", by "+c.want+" with ")) {
			t.Errorf("%s: status = %s, description = %s; want both to name the caller", name, text, description)
		}
	}
}

func TestCloudTrailIsQueriedOnlyForUnattributedDrift(t *testing.T) {
	f := newAttributionFixture(t)
	if _, lookups := f.check(diff.Plan{}, noon); lookups > 0 {
		t.Errorf("made %d lookups without drift, want 0", lookups)
	}
	f.events["nodes.ha.example.com"] = []Event{eventAt(-1, "UpdateAutoScalingGroup", "user/alice")}
	if _, lookups := f.check(planOf(maxRaised), noon); lookups != 1 {
		t.Errorf("made %d lookups for new drift, want 1", lookups)
	}
	for _, plan := range []diff.Plan{planOf(maxRaised), {}} {
		if report, lookups := f.check(plan, noon.Add(time.Hour)); lookups > 0 || len(report.Findings) > 0 && report.Findings[0].Event == nil {
			t.Errorf("made %d lookups with findings %+v, want 0 lookups and the attribution kept", lookups, report.Findings)
		}
	}
}

// CloudTrail delivers events late, so drift that was corrected immediately is attributed afterwards, in the log.
func TestAttributionIsRetriedAfterTheDriftIsCorrected(t *testing.T) {
	f := newAttributionFixture(t)
	f.check(planOf(maxRaised), noon)
	total := 0
	for second := range 3600 {
		if second == 900 {
			f.events["nodes.ha.example.com"] = []Event{eventAt(-1, "UpdateAutoScalingGroup", "user/alice")}
		}
		if second%5 == 0 {
			_, lookups := f.check(diff.Plan{}, noon.Add(time.Duration(second)*time.Second))
			total += lookups
		}
	}
	if total != maxAttempts-1 || !strings.Contains(f.log.String(), "by=user/alice") {
		t.Errorf("made %d more lookups, want maxAttempts-1 and user/alice in the log:\n%s", total, f.log.String())
	}
}

func TestDeniedCloudTrailIsLoggedOnceAndBlocksNothing(t *testing.T) {
	f := newAttributionFixture(t)
	f.err = errors.New("AccessDenied: cloudtrail:LookupEvents")
	total := 0
	for minute := range 120 {
		report, lookups := f.check(planOf(maxRaised, extraSubnet), noon.Add(time.Duration(minute)*time.Minute))
		if total += lookups; len(report.Findings) != 2 || report.SaveError != "" {
			t.Fatalf("report = %+v, want two findings and no save error", report)
		}
	}
	if logged := strings.Count(f.log.String(), "cannot attribute drift"); logged != 1 || total != maxAttempts {
		t.Errorf("logged %d times and made %d lookups, want 1 and maxAttempts", logged, total)
	}
}

func TestLookupsPerCheckAreLimited(t *testing.T) {
	f := newAttributionFixture(t)
	var many []diff.Change
	for i := range 40 {
		g := topology.AutoScalingGroup{Name: string(rune('A'+i)) + ".ha.example.com"}
		many = append(many, diff.Change{Ref: g.Ref(), Effect: diff.InPlace, Want: g, Have: g, Fields: []diff.FieldChange{{Path: "max"}, {Path: "min"}}})
	}
	if _, lookups := f.check(planOf(many...), noon); lookups != maxLookups {
		t.Errorf("%d requests, want %d", lookups, maxLookups)
	}
	for minute := range 60 {
		f.check(planOf(many...), noon.Add(time.Duration(minute)*time.Minute))
	}
	if total := len(f.queriedIDs); total != 40*maxAttempts {
		t.Errorf("%d requests in all, want %d", total, 40*maxAttempts)
	}
}

func TestLookupIDsIncludeTheParentResource(t *testing.T) {
	securityGroup := topology.SecurityGroup{Name: "masters.ha.example.com", Ownership: topology.Owned}
	rule := topology.SecurityGroupRule{Group: securityGroup.Ref()}
	hook := topology.LifecycleHook{Name: "hook", Group: workerGroup.Ref()}
	ids := topology.Bindings{securityGroup.Ref(): "sg-1", workerGroup.Ref(): "nodes.ha.example.com", rule.Ref(): "sgr-1", testSubnet.Ref(): "subnet-1"}
	for name, c := range map[string]struct {
		change diff.Change
		bound  topology.Bindings
		want   []string
	}{
		"a rule too many":       {diff.Change{Ref: rule.Ref(), Effect: diff.Delete, Have: rule}, ids, []string{"sgr-1", "sg-1"}},
		"a group that is gone":  {diff.Change{Ref: workerGroup.Ref(), Effect: diff.Create, Want: workerGroup}, topology.Bindings{}, []string{"nodes.ha.example.com"}},
		"a hook that is gone":   {diff.Change{Ref: hook.Ref(), Effect: diff.Create, Want: hook}, ids, []string{"nodes.ha.example.com"}},
		"a subnet":              {diff.Change{Ref: testSubnet.Ref(), Effect: diff.InPlace, Have: testSubnet, Want: testSubnet}, ids, []string{"subnet-1"}},
		"a subnet that is gone": {diff.Change{Ref: testSubnet.Ref(), Effect: diff.Create, Want: testSubnet}, topology.Bindings{}, nil},
	} {
		if d := cmp.Diff(c.want, lookupIDs(c.change.Ref, planOf(c.change), c.bound)); d != "" {
			t.Errorf("%s: lookup IDs (-want +got):\n%s", name, d)
		}
	}
}

// A policy or an organization may deny the region that has the events of IAM.
func TestTheEventsOfIAMAreKeptApartFromThoseOfTheRegion(t *testing.T) {
	const name = "nodes.ha.example.com"
	role := Finding{Ref: topology.Ref{Kind: topology.KindIAMRole, Name: name}, Path: "policy", Occurrence: Occurrence{Since: noon}}
	group := Finding{Ref: topology.Ref{Kind: topology.KindAutoScalingGroup, Name: name}, Path: "max", Occurrence: Occurrence{Since: noon}}
	subnet := Finding{Ref: topology.Ref{Kind: topology.KindSubnet, Name: "a"}, Path: "publicIP", Occurrence: Occurrence{Since: noon}}

	for wantForRole, denial := range map[string]error{"iam-role": nil, "": errors.New("AccessDenied")} {
		f := newAttributionFixture(t)
		f.tracker.Events = func(_ context.Context, kind topology.Kind, _ string, _ time.Time) ([]Event, error) {
			if kind.IsIAM() && denial != nil {
				return nil, denial
			}
			return []Event{eventAt(-1, "Update", string(kind))}, nil
		}

		findings := []Finding{role, group, subnet}
		f.tracker.attributeFindings(t.Context(), Input{Now: noon, IDs: topology.Bindings{subnet.Ref: "subnet-1"}}, History{}, findings)
		for i, want := range []string{wantForRole, "autoscaling-group", "subnet"} {
			var got string
			if event := findings[i].Event; event != nil {
				got = event.By
			}
			if got != want {
				t.Errorf("with the error %v, %s was changed by %q, want %q", denial, findings[i].Ref, got, want)
			}
		}
	}
}
