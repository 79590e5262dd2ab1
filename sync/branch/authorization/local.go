package authorization

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/sync/rules"
)

// Local is what a command is about to apply to one cluster.
type Local struct {
	// Manifests have the path by which the rules match them.
	Manifests Version
	// Rules are the valid ones beside them, or nil if those are invalid.
	Rules *Version
	// Commit is the HEAD of their clone, or "" outside one.
	Commit string
	// Exists is set if AWS has the cluster, and ChangesExisting if the manifests would change it.
	Exists, ChangesExisting bool
	// OthersRules is the text of the rules that were last stored with another cluster of the clone, or "". It stands in for the rules
	// of a cluster that has no past.
	OthersRules string
}

// A LocalVerdict says whether a command may apply its manifests.
type LocalVerdict struct {
	// Missing says which approvals they lack, or is empty. ID then passes them all the same.
	Missing, ID string
	// Rules is the text of the stored rules, and File the cluster's place in them, for manifests that have none of their own.
	Rules, File string
	// HasPast is false if nothing was authorized before.
	HasPast bool
	// ReplacesRulesOf is the commit of the stored rules, if the manifests come with others.
	ReplacesRulesOf string
	// KnownRules has the text of the stored rules, and of the manifests' own.
	KnownRules []string
	// Next is what to [Save] when they are applied, or nil if the state store needs no change.
	Next *Stored
}

// JudgeLocal compares the manifests of a command with what is authorized. It asks no Git host, so they pass only if a verdict for them
// is stored, or if the difference needs nothing.
func JudgeLocal(ctx context.Context, assessor Assessor, stored Stored, local Local) (LocalVerdict, error) {
	wanted := local.Manifests
	start := stored.readVersionAt(wanted.Cluster.Name)
	hasPast := stored.Serial != 0 && (local.Exists || !start.Cluster.Policy.Deletion || wanted.Cluster.Policy.Deletion)

	// A copy of the manifests alone has no place. It does not take the cluster away from its environment or its rules.
	verdict := LocalVerdict{HasPast: hasPast}
	authorizedRules := Version{Rules: stored.Rules}
	wantedRules := *cmp.Or(local.Rules, &authorizedRules)
	if isLoose := local.Commit == "" && wantedRules.Rules == ""; hasPast && isLoose {
		wanted.Cluster.File, wantedRules = stored.File, authorizedRules
		verdict.Rules, verdict.File = stored.Rules, stored.File
	}
	if !hasPast {
		start, authorizedRules = versionAt{isUnknown: local.Exists}, Version{Rules: cmp.Or(local.OthersRules, wantedRules.Rules)}
	}
	if hasPast && len(ListEdits(authorizedRules, wantedRules)) > 0 {
		verdict.ReplacesRulesOf = stored.RulesCommit
	}
	verdict.KnownRules = []string{stored.Rules, wantedRules.Rules}
	verdict.ID = releaseID(wanted, wantedRules, stored.Serial)

	next := stored.withVersion(wanted, cmp.Or(local.Commit, stored.Commit))
	if next.Rules != wantedRules.Rules {
		next.Rules, next.RulesCommit = wantedRules.Rules, local.Commit
	}
	needsNoRecord := stored.Serial == 0 && !authorizedRules.parseRules().HasApprovals()
	if needsNoRecord || (hasPast && next.says(stored)) {
		return verdict, nil
	}

	verdict.Next = &next
	if isAdopted := !hasPast && local.Exists && !local.ChangesExisting; isAdopted {
		start = versionAt{Version: wanted}
	}

	needs, mayNeed, err := listClusterNeeds(authorizedRules.parseRules(), start, wanted, func() (Assessment, error) {
		return assessor.Assess(ctx, start.clusterOrNil(), wanted.Cluster)
	})
	if errors.Is(err, ErrUnrenderable) {
		verdict.Missing = err.Error()
		return verdict, nil
	}
	if needs = slices.Concat(listRulesNeeds(authorizedRules.parseRules(), authorizedRules, wantedRules), needs, mayNeed); len(needs) > 0 {
		verdict.Missing = describeLocalNeeds(needs, start)
	}
	return verdict, err
}

// releaseID returns the ID that passes manifests and their rules without their approvals. A service and a command print the same one.
// Each write changes the serial, so the ID cannot apply the same manifests again after their revert.
func releaseID(manifests, wantedRules Version, serial int64) string {
	const effect = "apply manifests that lack their approvals"
	return manifests.Cluster.Confirmations().Request(confirm.ApplyUnapproved, effect, manifests.identity(), wantedRules.Rules, strconv.FormatInt(serial, 10)).ID
}

func describeLocalNeeds(needs rules.Needs, start versionAt) string {
	missing := "the manifests need " + strings.TrimSuffix(needs.String(), ".")
	if start.isUnknown {
		return unknownPast + missing
	}
	return missing
}
