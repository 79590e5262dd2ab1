package format

import (
	"encoding/json"
	"maps"
	"strings"
)

// This file has the migrations of documents from format 1 to format 2.

// migrateRollout converts the record of a cluster's rollout.
func migrateRollout(record object) {
	// What is known of a group has moved from the backstops to its status.
	backstops := record.get("backstops")
	for from, to := range map[string]string{"marks": "tags", "trials": "trial", "interrupted": "interrupted"} {
		for group, value := range asObject(backstops.take(from)) {
			record.ensure("statuses").ensure(group)[to] = value
		}
	}
	for _, status := range listObjects(record["statuses"]) {
		migrateCopiedTags(status.get("tags"))
	}

	// The version of the template in the group's status tells the same.
	for _, replacement := range listObjects(backstops["replacements"]) {
		delete(replacement, "switched")
	}

	migrateWorkloads(record)
	migrateBalancers(record)
}

func migrateCopiedTags(tags object) {
	for key, value := range tags {
		if text, isText := value.(string); isText {
			tags[key] = MigrateTags(map[string]string{key: text})[key]
		}
	}
}

// migrateWorkloads joins the maps that each had one fact of the evicted workloads. Without them, a rollout would take the pods that
// its last drain has left for all that a workload is owed.
func migrateWorkloads(record object) {
	entry := func(workload string) object { return record.ensure("workloads").ensure(workload) }

	facts := map[string]any{
		"baseline":       record.get("baseline").take("ready"),
		"readyAtRemoval": record.get("removal").take("ready"),
		"ready":          record.take("evicted"),
		"moving":         record.take("moving"),
		"waveSize":       record.take("waveSizes"),
	}
	for key, byWorkload := range facts {
		for workload, value := range asObject(byWorkload) {
			entry(workload)[key] = value
		}
	}

	for workload, times := range asObject(record.take("successors")) {
		maps.Copy(entry(workload), asObject(times))
	}

	for workload, damage := range asObject(record.take("unrecovered")) {
		if moved := asObject(damage).take("moved"); moved != nil {
			entry(workload)["moved"] = moved
		}
		entry(workload)["damage"] = damage
	}

	for subject, watch := range record.get("watches") {
		moved := asObject(watch).take("moved")
		if workload, isEvicted := strings.CutPrefix(subject, "evicted/"); isEvicted && moved != nil {
			entry(workload)["moved"] = moved
		}
	}

	// This is a sum over several workloads. Counting them anew can only extend a time limit, once.
	for _, drain := range listObjects(record.get("removal")["drains"]) {
		delete(drain, "moved")
	}
}

// migrateBalancers turns the groups that were healthy in a load balancer into the number of targets that it is owed. If that were
// counted at the upgrade, a target that is out just then would never be owed, and the gate would let one more leave.
func migrateBalancers(record object) {
	baseline := record.get("baseline")
	byGroup := asObject(baseline.take("balancers"))
	delete(baseline, "unreadBalancers")
	if record["active"] != true {
		return
	}

	owed := map[string]int64{}
	for group, value := range byGroup {
		number, _ := record.get("groups")[group].(json.Number)
		size, _ := number.Int64() // zero if the group is not rolled; the next observation counts its targets

		balancers, _ := value.([]any)
		for _, balancer := range balancers {
			if ref, isText := balancer.(string); isText && size > 0 {
				owed[ref] += size
			}
		}
	}

	for balancer, targets := range owed {
		record.ensure("backstops").ensure("owed").ensure(balancer)["targets"] = targets
	}
}

// migrateSettings converts the accepted settings. Without a pause or a confirmation, the two digests of the manifests are equal. If the
// second were missing, a rollout in progress would seem to be of other manifests, and could take a newer image.
func migrateSettings(settings object) {
	annotations := settings.get("annotations").get("") // those of the Cluster
	isPlain := annotations[tagPrefix+"confirm"] == nil && annotations[tagPrefix+"paused"] == nil
	if isPlain && settings["specDigest"] == nil && settings["digest"] != nil {
		settings["specDigest"] = settings["digest"]
	}
}

// migrateStatus converts the status that the service stores for commands.
func migrateStatus(stored object) {
	for _, stage := range listObjects(stored.get("status")["stages"]) {
		for _, instance := range listObjects(stage["instances"]) {
			delete(instance, "mayStay")
		}
	}
}

// migrateAuditSpool converts the audit records that wait to be pushed. The log itself has the report of a rival.
func migrateAuditSpool(spool object) {
	for _, head := range listObjects(spool["heads"]) {
		delete(head, "rival")
	}
}

// migrateNotifications converts the open incidents and the queue of notifications.
func migrateNotifications(saved object) {
	saved.ensure("problems")
	saved.ensure("environments")

	for _, incidents := range listObjects(saved["clusters"]) {
		if sync := incidents.get("sync"); sync.take("wasHalted") == true {
			sync["ended"] = []string{"halted"}
		}
	}
}

// migratePromotion converts the progress of each cluster through the environments.
func migratePromotion(byCluster object) {
	for _, progress := range listObjects(map[string]any(byCluster)) {
		progress.rename("halted", "needsPerson")
		progress.rename("stuck", "failed")

		switch progress.take("risk") {
		case nil, "nothing":
		case "quorum-affecting", "destructive":
			progress["slot"] = "quorum"
		default:
			progress["slot"] = "ordinary"
		}
	}
}

// migrateRolloutRecords converts each cluster's recent rollouts.
func migrateRolloutRecords(byCluster object) {
	for _, records := range byCluster {
		for _, record := range listObjects(records) {
			record.rename("heldGroups", "groups")

			// Both have hashes of fields that cannot be converted to the present ones. Without them, the edits of the record's commits
			// say which of them a halt blames.
			delete(record, "own")
			if len(listObjects(record["planned"])) > 0 {
				delete(record, "planned")
			}
		}
	}
}

// migrateShownPlans converts what the reviewers of each pull request were shown. A hash of the changed files does not prove that they
// saw today's difference, so an open pull request needs its approvals again.
func migrateShownPlans(byNumber object) {
	for _, shown := range listObjects(map[string]any(byNumber)) {
		delete(shown, "files")
		shown.rename("closed", "merged")
	}
}
