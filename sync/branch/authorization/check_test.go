package authorization

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/rules"
)

func (l *lab) wantHeld(when string, want ...string) map[string]Hold {
	l.t.Helper()
	holds := l.poll()
	if got := slices.Sorted(maps.Keys(holds)); !slices.Equal(got, want) {
		for name, hold := range holds {
			l.t.Logf("%s: %s", name, hold.Reason)
		}
		l.t.Fatalf("%s: held are %v, want %v", when, got, want)
	}
	return holds
}

func (l *lab) moveToDev(commitFlags ...string) {
	l.git("rm", "-q", fileOf(one))
	l.write("dev/cluster.yaml", withOpenSSH(manifestOf(one)))
	l.commit(commitFlags...)
}

func TestCheckHoldsTheSameAfterALoss(t *testing.T) {
	changes := map[string]struct {
		push func(*lab)
		held []string
	}{
		"nothing":       {push: func(*lab) {}},
		"an open port":  {push: func(l *lab) { l.push(fileOf(one), withOpenSSH(manifestOf(one))) }, held: []string{one}},
		"a move to dev": {push: func(l *lab) { l.moveToDev() }, held: []string{one}},
		"an amended move to dev": {
			push: func(l *lab) { l.moveToDev("--amend") },
			held: []string{one},
		},
		"no more rules": {
			push: func(l *lab) {
				l.git("rm", "-q", rules.File)
				l.push(fileOf(one), withOpenSSH(manifestOf(one)))
			},
			held: []string{one, two},
		},
	}

	loseRecord := func(l *lab) { l.record = Record{} }
	loseStore := func(l *lab) { clear(l.buckets) }
	losses := map[string][]func(*lab){
		"the mirror":                   nil,
		"the service's record":         {loseRecord},
		"the cluster's document":       {loseStore},
		"both":                         {loseRecord, loseStore},
		"the record and the audit log": {loseRecord, func(l *lab) { clear(l.audited) }},
		"what 0.2.0 did not store": {loseStore, func(l *lab) {
			for key, entry := range l.record.Entries {
				l.record.Entries[key] = Entry{Commit: entry.Commit, Identity: entry.Identity, HeldSince: entry.HeldSince}
			}
		}},
	}

	for changeName, change := range changes {
		for lossName, loss := range losses {
			for _, wasSeen := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s/%s/seen=%t", changeName, lossName, wasSeen), func(t *testing.T) {
					t.Parallel()
					l := newLab(t)
					l.push("README.md", "Our clusters")
					l.wantHeld("after a README")

					change.push(l)
					if wasSeen {
						l.wantHeld("before the loss", change.held...)
					}
					for _, lose := range loss {
						lose(l)
					}
					l.restart()
					l.wantHeld("after the loss", change.held...)
					l.wantHeld("at the next poll", change.held...)
				})
			}
		}
	}
}

func TestCheckFindsTheRulesThatAClusterHasLeftBehind(t *testing.T) {
	l := newLab(t)
	l.dir, l.record = t.TempDir(), Record{}
	l.git("init", "-q", "-b", "main")
	l.push(fileOf(one), withOpenSSH(manifestOf(one)))
	l.restart()
	l.poll()

	wanted := versionOf(t, one, withOpenSSH(manifestOf(one))).Cluster
	if why := l.check.Verify(t.Context(), wanted, "head"); !why.Is(condition.ApprovalsUnchecked) {
		t.Fatalf("Verify() = %q, want a wait", why)
	}
	if !l.check.IsDue(t.Context()) {
		t.Fatal("the head is not judged again")
	}
	l.wantHeld("in a repository without rules", one)
}

func TestCheckJudgesAPulledCommitByTheRulesThatItMet(t *testing.T) {
	l := newLab(t)
	l.git("rm", "-q", rules.File)
	l.commit()
	if err := Confirm(t.Context(), l.storeOf(one), l.poll()[one].id); err != nil {
		t.Fatal(err)
	}
	l.wantHeld("without rules")

	l.git("checkout", "-q", "-b", "stale")
	l.push(fileOf(one), withOpenSSH(manifestOf(one)))
	l.git("checkout", "-q", "main")
	l.push(rules.File, labRules)
	l.git("checkout", "-q", "stale")
	l.git("merge", "-q", "--no-edit", "main")
	l.git("checkout", "-q", "-B", "main")
	l.wantHeld("after the push", one)
}

func TestCheckFindsWhatACommandHasAppliedFromABranch(t *testing.T) {
	l := newLab(t)
	l.push(fileOf(one), withTag(manifestOf(one)))
	l.push("README.md", "Our clusters")
	l.poll()
	squashed := l.record.Head

	w := walk{Pass: l.check.Begin(t.Context(), squashed, nil), key: one, paths: []string{"prod"}, authorizedRules: []versionAt{{}}}
	base, err := w.findBase(versionAt{Version: versionOf(t, one, withTag(manifestOf(one))), commit: strings.Repeat("a", 40)})
	if want, _ := l.branch.Parent(squashed); err != nil || base != want {
		t.Errorf("findBase() = %s, %v, want the commit with those manifests, %s", base, err, want)
	}
}

func TestCheckTakesNoVerdictFromAStoreThatOnlyTheHeadNames(t *testing.T) {
	const name = "three.example.com"
	l := newLab(t)
	manifest := strings.ReplaceAll(manifestOf(name), "s3://", "s3://mine.")
	forged := versionOf(t, name, manifest)
	store, _ := l.ClusterStore(t.Context(), forged.Cluster)
	if err := Save(t.Context(), store, Stored{Rules: labRules}.withVersion(forged, "")); err != nil {
		t.Fatal(err)
	}

	l.push(fileOf(name), manifest)
	l.wantHeld("after the push", name)
	l.wantHeld("at the next poll", name)
}

func TestCheckAdoptsAClusterOnlyWithAnEmptyPlan(t *testing.T) {
	l := newLab(t)
	l.record = Record{}
	clear(l.buckets)
	clear(l.audited)
	l.push(fileOf(one), withTag(manifestOf(one)))
	l.restart()
	l.wantHeld("with a change that would be free", one)
	l.wantHeld("at the next poll", one)

	l.push(fileOf(one), manifestOf(one))
	l.wantHeld("with an empty plan")
	l.push(fileOf(one), withTag(manifestOf(one)))
	l.wantHeld("with the same change after the adoption")
}

func TestCheckConfirmsNoRulesThatItCannotRead(t *testing.T) {
	edited := strings.Replace(labRules, "environments:", "atOnce: 2\nenvironments:", 1)
	withoutApprovals := strings.Replace(labRules, ", approvals: [{risks: [security], count: 1}]", "", 1)

	for name, tt := range map[string]struct {
		headRules string
		// wantRules are in force after the confirmation.
		wantRules string
	}{
		"the authorized rules": {headRules: labRules, wantRules: labRules},
		"unapproved rules":     {headRules: edited, wantRules: edited},
		"invalid rules":        {headRules: "kind: [", wantRules: labRules},
		"an empty file":        {headRules: "", wantRules: labRules},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLab(t)
			l.push(rules.File, edited)
			l.wantHeld("after an edit of the rules", one, two)

			l.write(rules.File, tt.headRules)
			l.push(fileOf(one), withOpenSSH(manifestOf(one)))
			if err := Confirm(t.Context(), l.storeOf(one), l.poll()[one].id); err != nil {
				t.Fatal(err)
			}
			l.wantHeld("after the confirmation")
			if got := l.record.Entries[RulesKey].Identity; got != tt.wantRules {
				t.Fatalf("the authorized rules are:\n%s\nwant:\n%s", got, tt.wantRules)
			}

			l.write(rules.File, withoutApprovals)
			l.push(fileOf(two), withOpenSSH(manifestOf(two)))
			l.wantHeld("after rules without approvals", one, two)
		})
	}
}

func TestCheckBeginsAtWhatACommandHasApplied(t *testing.T) {
	l := newLab(t)
	l.push(fileOf(one), withOpenSSH(manifestOf(one)))
	hold := l.wantHeld("after a push", one)[one]

	stored, err := Load(t.Context(), l.storeOf(one))
	if err != nil {
		t.Fatal(err)
	}
	local := Local{Manifests: hold.wanted, Rules: &Version{Rules: labRules}, Commit: l.record.Head, Exists: true, ChangesExisting: true}
	verdict, err := JudgeLocal(t.Context(), l, stored, local)
	if err != nil || verdict.ID != hold.id {
		t.Fatalf("JudgeLocal() has the ID %q and the error %v, want the service's ID %q", verdict.ID, err, hold.id)
	}

	if err := Save(t.Context(), l.storeOf(one), *verdict.Next); err != nil {
		t.Fatal(err)
	}
	l.wantHeld("after the command")
}

func TestCheckStoresNewRulesWithAClusterWhoseManifestsAreInvalid(t *testing.T) {
	l := newLab(t)
	edited := labRules + "atOnce: 2\n"
	l.write(fileOf(one), strings.Replace(manifestOf(one), "minSize: 1", "minSize: one", 1))
	l.push(rules.File, edited)
	if err := Confirm(t.Context(), l.storeOf(two), l.poll()[two].id); err != nil {
		t.Fatal(err)
	}
	l.wantHeld("after the confirmation")

	if stored, err := Load(t.Context(), l.storeOf(one)); err != nil || stored.Rules != edited {
		t.Errorf("the stored rules are:\n%s\nwant:\n%s\nerror: %v", stored.Rules, edited, err)
	}
	l.push(fileOf(one), withOpenSSH(manifestOf(one)))
	l.wantHeld("after a repair that opens SSH", one)
}

func TestJudgeLocal(t *testing.T) {
	applied := versionOf(t, one, manifestOf(one))
	open := versionOf(t, one, withOpenSSH(manifestOf(one)))
	tagged := versionOf(t, one, withTag(manifestOf(one)))
	inDev := applied
	inDev.Cluster.File = "dev/cluster.yaml"

	recorded := Stored{Serial: 1, Rules: labRules}.withVersion(applied, "a")
	strict, none := &Version{Rules: labRules}, &Version{}
	inClone := func(manifests Version, committed *Version) Local {
		return Local{Manifests: manifests, Rules: committed, Commit: "b", Exists: true, ChangesExisting: true}
	}

	for name, tt := range map[string]struct {
		stored Stored
		local  Local
		// wantMissing is a part of the reason, or empty if the manifests pass.
		wantMissing string
		wantSaved   bool
	}{
		"what is authorized":                {stored: recorded, local: inClone(applied, strict)},
		"a free change":                     {stored: recorded, local: inClone(tagged, strict), wantSaved: true},
		"a risky change":                    {stored: recorded, local: inClone(open, strict), wantMissing: "a security change", wantSaved: true},
		"a move to dev":                     {stored: recorded, local: inClone(inDev, strict), wantMissing: "the rules", wantSaved: true},
		"a clone without the rules":         {stored: recorded, local: inClone(applied, none), wantMissing: "the rules", wantSaved: true},
		"a risky change with invalid rules": {stored: recorded, local: inClone(open, nil), wantMissing: "a security change", wantSaved: true},
		"a copy outside a clone":            {stored: recorded, local: Local{Manifests: inDev, Rules: none, Exists: true}},
		"a risky copy outside a clone": {
			stored: recorded, local: Local{Manifests: open, Rules: none, Exists: true}, wantMissing: "a security change", wantSaved: true,
		},
		"an export with other rules": {
			stored: recorded, local: Local{Manifests: applied, Rules: &Version{Rules: labRules + "atOnce: 2\n"}, Exists: true},
			wantMissing: "the rules", wantSaved: true,
		},
		"a new cluster with rules of its own": {
			local: Local{Manifests: inDev, Rules: none, Commit: "b", OthersRules: labRules}, wantMissing: "the rules", wantSaved: true,
		},
		"an adoption with rules of its own": {
			local: Local{Manifests: inDev, Rules: none, Commit: "b", Exists: true, OthersRules: labRules}, wantMissing: "the rules", wantSaved: true,
		},
		"no rules and no record":       {local: inClone(open, none)},
		"a free change with no record": {local: inClone(tagged, strict), wantMissing: "nothing records", wantSaved: true},
		"an adoption":                  {local: Local{Manifests: open, Rules: strict, Commit: "b", Exists: true}, wantSaved: true},
		"a new cluster":                {local: Local{Manifests: applied, Rules: strict, Commit: "b"}, wantMissing: "a security change", wantSaved: true},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := JudgeLocal(t.Context(), &lab{}, tt.stored, tt.local)
			if err != nil {
				t.Fatal(err)
			}
			if (got.Missing == "") != (tt.wantMissing == "") || !strings.Contains(got.Missing, tt.wantMissing) {
				t.Errorf("Missing = %q, want %q", got.Missing, tt.wantMissing)
			}
			if isSaved := got.Next != nil; isSaved != tt.wantSaved {
				t.Errorf("saved = %t, want %t", isSaved, tt.wantSaved)
			}
		})
	}
}
