package findings

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/backups"
)

// checkEtcd checks each etcd cluster: all members are healthy voters, they agree on a leader, and the database is below its
// quota.
func checkEtcd(f Facts) []Finding {
	if !f.Health.Known() {
		return []Finding{unknownFinding("", "the members cannot be observed: "+f.Health.Unknown, "")}
	}

	var found []Finding
	if f.Restoring.IsSet() {
		found = append(found, failureFinding("restore",
			f.Restoring.String(),
			"wait for the commit status; see https://github.com/quorate/quorate/blob/main/docs/how-to/restore-etcd.md",
		).withCondition(f.Restoring))
	}

	for _, report := range f.Health.Value.Etcd {
		memberFindings := checkMembers(report)
		found = append(found, memberFindings...)
		if len(memberFindings) == 0 {
			found = append(found, checkFaultTolerance(report)...)
		}
		found = append(found, checkDatabaseSize(report)...)
	}
	return found
}

// checkMembers returns a finding for each member of an etcd cluster. It returns nil if all are healthy voters and have a
// leader.
func checkMembers(report etcdstatus.Report) []Finding {
	hasLostMember := slices.ContainsFunc(report.Members, func(m topology.EtcdMember) bool {
		return m.Health == topology.MemberUnhealthy
	})

	var found, healthy []Finding
	for _, member := range report.Members {
		subject := report.Name + "/" + member.Name
		reason := cmp.Or(report.Reasons[member.Name], "it gave no reason")
		switch {
		case member.Health == topology.MemberUnknown:
			finding := unknownFinding(subject, "the member's health is unknown: "+reason, "")
			finding = finding.withCondition(condition.Of(condition.ControlPlaneNoAnswer, "why", reason))
			if hasLostMember { // the likely cause is a lost majority, so the advice about access does not apply
				finding.Action = ""
			}
			found = append(found, finding)
		case member.Health == topology.MemberUnhealthy:
			found = append(found, failureFinding(subject, "the member is unhealthy: "+reason, followRepair))
		case member.Learner:
			found = append(found, warningFinding(subject,
				"the member is a learner and has no vote yet",
				"it becomes a voter when it has caught up"))
		default:
			healthy = append(healthy, Finding{Severity: OK, Subject: subject, Message: "the member votes and is healthy"})
		}
	}

	switch {
	case len(found) == 0 && report.Leader == "":
		found = append(found, failureFinding(report.Name,
			"the members have not agreed on a leader",
			"try again in a moment; an election takes seconds"))
	case len(found) == 0:
		return nil
	case report.Leader == "":
		found[0].Action = "if quorum is lost, follow https://github.com/quorate/quorate/blob/main/docs/how-to/on-call.md#quorum-is-lost"
	}
	return append(found, healthy...)
}

// checkFaultTolerance reports how many members of a healthy etcd cluster may fail. It warns of a single member or an even
// number of members.
func checkFaultTolerance(report etcdstatus.Report) []Finding {
	spare := (len(report.Members) - 1) / 2
	names := make([]string, len(report.Members))
	for i, m := range report.Members {
		names[i] = m.Name
	}
	text := fmt.Sprintf("members %s are healthy, and %s is the leader; quorum survives the loss of %s",
		strings.Join(names, ", "), report.Leader, printable.Count(spare, "member"))

	switch {
	case len(report.Members) == 1:
		return []Finding{warningFinding(report.Name,
			"it has one member, "+report.Leader+", which is healthy; the cluster is down if that fails",
			"three control-plane nodes in three zones survive the loss of one")}
	case len(report.Members)%2 == 0:
		return []Finding{warningFinding(report.Name, text+", as it would with one member fewer", "use an odd number of etcd members")}
	}
	return []Finding{{Severity: OK, Subject: report.Name, Message: text}}
}

// checkDatabaseSize compares each member's database with the quota at which etcd rejects writes. checkRepairs gives the remedy
// for a NOSPACE alarm.
func checkDatabaseSize(report etcdstatus.Report) []Finding {
	var found []Finding
	if len(report.NoSpace) > 0 {
		found = append(found, failureFinding(report.Name, "it has raised the alarm NOSPACE, and rejects writes",
			"quorate run compacts and defragments it, and disarms the alarm if that frees enough; "+
				"otherwise follow the finding under repairs"))
	}

	for _, member := range slices.Sorted(maps.Keys(report.Sizes)) {
		size := report.Sizes[member]
		used := size.Percent(size.File)
		if used < etcdstatus.WarnPercent {
			continue
		}

		subject := report.Name + "/" + member
		text := "its database " + describeSize(size)
		action := fmt.Sprintf(
			"at the quota etcd rejects writes; delete objects, or commit ETCD_QUOTA_BACKEND_BYTES=%d in etcdClusters[%s].manager.env",
			health.AdvisedQuota(size), report.Name)
		switch {
		case len(report.NoSpace) > 0:
			action = ""
		case size.Free() >= size.File/4: // a defragmentation frees enough
			action = "quorate run defragments it in the next maintenance window; see https://github.com/quorate/quorate/blob/main/docs/how-to/keep-etcd-from-filling-up.md if it does not"
		}

		if used >= etcdstatus.FullPercent {
			found = append(found, failureFinding(subject, text, action))
		} else {
			found = append(found, warningFinding(subject, text, action))
		}
	}

	if len(found) == 0 && len(report.Sizes) > 0 {
		return []Finding{{Severity: OK, Subject: report.Name, Message: "the largest database " + describeSize(report.WorstSize())}}
	}
	return found
}

// describeSize returns the end of a sentence about a database: its size, its quota and its unused space.
func describeSize(size etcdstatus.Size) string {
	quota := fmt.Sprintf(" of %s (%.0f%%)", printable.Bytes(size.Limit()), size.Percent(size.File))
	if size.Quota == math.MaxInt64 {
		quota = ", and has no quota"
	}
	return fmt.Sprintf("takes %s%s; defragmenting would free %s", printable.Bytes(size.File), quota, printable.Bytes(size.Free()))
}

// minBackupFailureAge is the least age at which a stale backup is a failure instead of a warning.
const minBackupFailureAge = 24 * time.Hour

// checkBackups checks the age of the newest copy of each etcd cluster, and the result of its latest verification, a trial restore
// of a backup. A copy is an etcd-manager backup or a volume snapshot.
func checkBackups(f Facts) []Finding {
	var found []Finding
	for _, times := range f.Backups {
		found = append(found, checkBackupAge(times, f.At))
		if times.Status != nil {
			found = append(found, checkVerification(*times.Status, f.At))
		}
	}
	return found
}

// checkBackupAge returns the finding for the age of the newest backup or snapshot of one etcd cluster.
func checkBackupAge(times BackupTimes, now time.Time) Finding {
	newest := times.Backup.Value
	source := "backup in " + times.Store
	if times.Snapshot.Value.After(newest) {
		newest = times.Snapshot.Value
		source = "volume snapshot"
	}

	age := now.Sub(newest)
	text := fmt.Sprintf("the newest %s is %s old", source, printable.Age(age))
	action := "read the log of etcd-manager on the leader's instance, which writes the backups"

	var unknownReason string
	for _, fact := range []Fact[time.Time]{times.Backup, times.Snapshot} {
		if !fact.Known() {
			unknownReason = fact.Unknown
		}
	}

	switch {
	case !newest.IsZero() && age < backups.MaxAge(times.Interval):
		return Finding{Severity: OK, Subject: times.Etcd, Message: text}
	case unknownReason != "": // the source that could not be read may have a newer copy
		return unknownFinding(times.Etcd,
			"the age of the newest backup is unknown: "+unknownReason,
			"let Quorate list "+times.Store+", or skip this check with --without backups")
	case newest.IsZero():
		return failureFinding(times.Etcd, "there is no backup in "+times.Store+", and no volume snapshot", action)
	case age >= max(minBackupFailureAge, 2*backups.MaxAge(times.Interval)):
		return failureFinding(times.Etcd, text, action)
	}
	return warningFinding(times.Etcd, text, action)
}

// checkVerification returns the finding for the latest verification of an etcd cluster's backups.
func checkVerification(status backups.Status, now time.Time) Finding {
	latest := status.Latest()
	problem := status.VerificationProblem()
	switch {
	case latest.Outcome == backups.Corrupt:
		return conditionFinding(Failure, status.Etcd, problem)
	case latest.Outcome == backups.Failed:
		return conditionFinding(Warning, status.Etcd, problem)
	case latest.Data == nil:
		return warningFinding(status.Etcd, "no backup has been verified yet", "wait for the service, or run quorate backups --verify")
	}

	age := printable.Age(now.Sub(latest.Time))
	keys := printable.Count(int(latest.Data.Keys), "key")
	return Finding{
		Severity: OK,
		Subject:  status.Etcd,
		Message:  fmt.Sprintf("backup %s was verified %s ago: %s at revision %d", latest.Backup, age, keys, latest.Data.Revision),
	}
}
