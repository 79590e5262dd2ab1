package restore

import (
	"slices"
	"time"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

const (
	// spareSettleTime is how long a restore waits before it trusts its new volumes. EC2 checks a volume's key after it has accepted
	// the request.
	spareSettleTime = 5 * time.Second
	// spareWait is how long AWS gets to provide the new volumes. That normally takes seconds.
	spareWait = 2 * time.Minute
)

// requestSpares adds a first request for each new volume to a decision, whose record starts the clock of [reserveVolumes]. If the
// clock started before the requests, a service that died between them would come back, find the time up, and blame AWS.
// A request that fails is repeated, and reported, by reserveVolumes.
func requestSpares(in Input, record Restore, decision action.Decision) action.Decision {
	var creations action.BestEffort
	for _, backup := range record.Backups {
		for _, volume := range record.Members(backup.Etcd) {
			if findSpare(in, record, volume).ID == "" {
				creations = append(creations, createSpare(record, volume))
			}
		}
	}

	decision.Actions = append(decision.Actions, creations)
	return decision.ThenWait(waitForSpares(record))
}

func createSpare(record Restore, volume topology.Volume) action.CreateVolume {
	return action.CreateVolume{Volume: volume.AsSpare(record.Confirmation), Token: record.Confirmation}
}

func waitForSpares(record Restore) condition.Condition {
	return condition.Of(condition.RestorePreparing, "what", "the new etcd volumes").WithSince(record.Reserved)
}

// reserveVolumes creates the spares that are still missing. It returns their IDs by name once the restore may begin.
// Until then it returns a transition that waits, and that cancels the restore if AWS does not provide them.
func reserveVolumes(in Input, record Restore) (ids map[string]string, unfinished Transition) {
	ids = map[string]string{}
	var creations action.Each
	var missing []string
	failed := 0

	// One etcd cluster after the other, so that a quota runs out in a zone that has a volume; see [canStartWith].
	for _, backup := range record.Backups {
		for _, volume := range record.Members(backup.Etcd) {
			spare := findSpare(in, record, volume)
			switch {
			case spare.IsAvailable:
				ids[volume.Name] = spare.ID
				continue
			case spare.HasFailed:
				failed++
			case spare.ID == "":
				creations = append(creations, createSpare(record, volume))
			}
			missing = append(missing, volume.Name)
		}
	}

	waited := in.At.Sub(record.Reserved)
	mayArrive := len(missing) > failed && waited <= spareWait
	if mayArrive || waited < spareSettleTime {
		wait := waitForSpares(record)
		decision := action.Wait(wait)
		if len(creations) > 0 {
			decision = action.Do(creations).ThenWait(wait)
		}
		return nil, Transition{Decision: decision}
	}

	if !canStartWith(ids, record) {
		// Without a refusal, every reconcile would queue the restore again, and no repair would run meanwhile.
		record.Refusal = condition.Of(condition.RestoreLacksVolumes, "volumes", printable.JoinFirst(missing, 1, ", "))
		return nil, cancel(in, record, record.Refusal)
	}
	return ids, Transition{}
}

// findSpare returns the spare that the restore has created for a volume, or the zero value. It prefers one that is available.
func findSpare(in Input, record Restore, volume topology.Volume) (found topology.SpareVolume) {
	for _, spare := range in.Facts.SpareVolumes {
		if spare.Restore == record.Confirmation && spare.Name == volume.Name && !found.IsAvailable {
			found = spare
		}
	}
	return found
}

// canStartWith reports whether the spares suffice: each etcd cluster has a majority, and they are missing only in zones that have
// provided none. Such a zone may be down, which must not prevent a restore.
func canStartWith(spares map[string]string, record Restore) bool {
	hasSpare := func(volume topology.Volume) bool { return spares[volume.Name] != "" }

	for _, backup := range record.Backups {
		members := record.Members(backup.Etcd)
		lacking := slices.DeleteFunc(slices.Clone(members), hasSpare)
		if 2*len(lacking) >= len(members) {
			return false
		}

		for _, volume := range lacking {
			isZoneUp := slices.ContainsFunc(record.Volumes, func(v topology.Volume) bool { return v.Zone == volume.Zone && hasSpare(v) })
			if isZoneUp {
				return false
			}
		}
	}
	return true
}

// deleteSpares returns the deletions of the spare volumes that are of no use any more. One that stays is listed as a leftover.
func deleteSpares(in Input, isUseless func(topology.SpareVolume) bool) (deletions action.BestEffort) {
	for _, spare := range in.Facts.SpareVolumes {
		if _, _, isOfRestore := ParseID(spare.Restore); isOfRestore && isUseless(spare) {
			deletions = append(deletions, action.DeleteSpareVolume{ID: spare.ID})
		}
	}
	return deletions
}
