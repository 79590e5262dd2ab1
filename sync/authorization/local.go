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
}

// A LocalVerdict says whether a command may apply its manifests.
type LocalVerdict struct {
	// Missing says which approvals they lack, or is empty. ID then passes them all the same.
	Missing, ID string
	// Next is what to [Save] before they are applied, or nil if the state store needs no change.
	Next *Stored
}

// JudgeLocal compares the manifests of a command with what is authorized. It asks no Git host, so they pass only if a verdict for them
// is stored, or if the difference needs nothing.
func JudgeLocal(ctx context.Context, assessor Assessor, stored Stored, local Local) (LocalVerdict, error) {
	wanted := local.Manifests
	start := stored.readPoint(wanted.Cluster.Name)
	hasPast := stored.Serial != 0 && (local.Exists || !start.Cluster.Policy.Deletion || wanted.Cluster.Policy.Deletion)

	// A copy of the manifests outside a clone has no place. It does not take the cluster away from its environment or its rules.
	book := Version{Rules: stored.Rules}
	wantedRules := *cmp.Or(local.Rules, &book)
	if hasPast && local.Commit == "" {
		wanted.Cluster.File, wantedRules = stored.File, book
	}
	if !hasPast {
		start, book = point{isUnknown: local.Exists}, wantedRules
		if !book.parseRules().HasApprovals() && stored.Serial == 0 {
			return LocalVerdict{}, nil
		}
	}

	next := stored.withVersion(wanted, cmp.Or(local.Commit, stored.Commit))
	if next.Rules != wantedRules.Rules {
		next.Rules, next.RulesCommit = wantedRules.Rules, local.Commit
	}
	if hasPast && next.says(stored) {
		return LocalVerdict{}, nil
	}

	verdict := LocalVerdict{Next: &next}
	if isAdopted := !hasPast && local.Exists && !local.ChangesExisting; isAdopted {
		return verdict, nil
	}

	needs, mayNeed, err := listClusterNeeds(book.parseRules(), start, wanted, func() (Assessment, error) {
		return assessor.Assess(ctx, start.clusterOrNil(), wanted.Cluster)
	})
	if err != nil && !errors.Is(err, ErrUnrenderable) {
		return LocalVerdict{}, err
	}
	needs = slices.Concat(listRulesNeeds(book.parseRules(), book, wantedRules), needs, mayNeed)

	switch {
	case err != nil:
		verdict.Missing = err.Error()
	case len(needs) > 0:
		verdict.Missing = describeLocalNeeds(needs, start)
	default:
		return verdict, nil
	}

	verdict.ID = releaseID(wanted, wantedRules, stored.Serial)
	return verdict, nil
}

// releaseID returns the ID that passes manifests and their rules without their approvals. A service and a command print the same one.
// Each write changes the serial, so the ID cannot apply the same manifests again after their revert.
func releaseID(manifests, book Version, serial int64) string {
	const effect = "apply manifests that lack their approvals"
	return manifests.Cluster.Confirmations().Request(confirm.ApplyUnapproved, effect, manifests.identity(), book.Rules, strconv.FormatInt(serial, 10)).ID
}

func describeLocalNeeds(needs rules.Needs, start point) string {
	missing := "the manifests need " + strings.TrimSuffix(needs.String(), ".")
	if start.isUnknown {
		return unknownPast + missing
	}
	return missing
}
