package checkup

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/apply/controlplane/health"
	"github.com/quorate/quorate/apply/controlplane/quorum"
	"github.com/quorate/quorate/condition"
)

// etcd asks every cluster of members: do all of them vote, agree on a leader, and keep up; and is there room.
func etcd(f Facts) []Finding {
	if !f.Control.Known() {
		return []Finding{unknown("", "how the members are: "+f.Control.Unknown, "")}
	}
	var found []Finding
	for _, r := range f.Control.Value.Status.Etcd {
		ill := members(r)
		found = append(found, ill...)
		found = append(found, room(r)...)
		if len(ill) == 0 {
			found = append(found, steady(r)...)
		}
	}
	return found
}

// members are findings about each, unless all are healthy voters and one sentence says so.
func members(r health.Report) []Finding {
	var found, well []Finding
	for _, m := range r.Members {
		subject, reason := r.Name+"/"+m.Name, cmp.Or(r.Reasons[m.Name], "nothing more is known")
		switch {
		case m.Health == quorum.Unknown:
			found = append(found, unknown(subject, reason, "").of(condition.Of(condition.ControlPlaneNoAnswer, "why", reason)))
		case m.Health == quorum.Unhealthy:
			found = append(found, failure(subject, "the member is unhealthy: "+reason, "quorate explain says who can repair it"))
		case m.Learner:
			found = append(found, warning(subject, "it is a learner and has no vote yet", "it becomes a voter when it has caught up"))
		default:
			well = append(well, Finding{Severity: OK, Subject: subject, Message: "the member votes and is healthy"})
		}
	}
	switch {
	case len(found) == 0 && r.Leader == "":
		found = append(found, failure(r.Name, "no leader that a majority agrees on", "try again in a moment; an election takes seconds"))
	case len(found) == 0:
		return nil
	case r.Leader == "":
		found[0].Action += "; if quorum is lost, follow docs/restoring.md"
	}
	return append(found, well...)
}

// steady says how many more may fail where all are well.
func steady(r health.Report) []Finding {
	margin := quorum.Decide(r.Cluster, func(quorum.Member) bool { return false }).Margin
	spare := margin.HealthyNow - margin.Majority
	names := make([]string, len(r.Members))
	for i, m := range r.Members {
		names[i] = m.Name
	}
	text := fmt.Sprintf("%s vote and are healthy, %s leads; %d more may fail", strings.Join(names, ", "), r.Leader, spare)
	switch {
	case margin.Voters == 1:
		return []Finding{warning(r.Name, "it has one member, "+r.Leader+", which is healthy: none may fail", "three control-plane nodes in three zones survive the loss of one")}
	case margin.Voters%2 == 0:
		return []Finding{warning(r.Name, text+", as with one member fewer", "use an odd number of etcd members")}
	}
	return []Finding{{Severity: OK, Subject: r.Name, Message: text}}
}

// defaultQuota is etcd's, which members older than 3.6 do not tell.
const defaultQuota = 2 << 30

// room compares the databases with the size at which etcd takes no more writes.
func room(r health.Report) []Finding {
	var found []Finding
	for _, member := range slices.Sorted(maps.Keys(r.Sizes)) {
		s := r.Sizes[member]
		quota := cmp.Or(s.Quota, defaultQuota)
		used := float64(s.File) / float64(quota)
		subject, text := r.Name+"/"+member, fmt.Sprintf("its database takes %s of %s (%.0f%%)", size(s.File), size(quota), used*100)
		action := "delete what fills it; at the quota etcd raises NOSPACE and takes no more writes"
		if s.InUse*2 < s.File {
			action = fmt.Sprintf("defragment it: %s are in use", size(s.InUse))
		}
		switch {
		case used >= 0.95:
			found = append(found, failure(subject, text, action))
		case used >= 0.8:
			found = append(found, warning(subject, text, action))
		}
	}
	return found
}

func size(bytes int64) string {
	if bytes >= 1<<30 {
		return fmt.Sprintf("%.1f GiB", float64(bytes)/(1<<30))
	}
	return fmt.Sprintf("%d MiB", bytes>>20)
}
