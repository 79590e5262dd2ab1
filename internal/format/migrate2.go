package format

import (
	"maps"
	"slices"
	"strings"
)

// This file has the migration from format 2 to format 3.

// migrateToWatch moves what a rollout knew of the damage that it had done to the copy of the watch's record. The watch takes that
// copy for its record until it has written one.
func migrateToWatch(record object) {
	for id, value := range record.get("workloads") {
		damage := asObject(asObject(value).take("damage"))
		if damage["ready"] == nil {
			continue
		}

		workload := record.ensure("watch").ensure("workloads").ensure(id)
		workload["evicted"] = true
		workload["best"], workload["room"], workload["shortSince"] = damage["ready"], damage["ready"], damage["since"]
	}

	if closed := record.take("portClosedAt"); closed != nil {
		watch := record.ensure("watch")
		watch["written"], watch["disturbed"], watch["unproven"] = closed, closed, true
	}

	// The worker gate's record says how many targets each load balancer has had, also if it is not starved yet.
	starved := asObject(record.take("starved"))
	for ref, value := range record.get("backstops").get("owed") {
		kind, name := splitBalancer(ref)
		problem := starved.get("load-balancer/" + name)
		since := findShortSince(record, name)
		if since == nil && problem == nil {
			continue
		}

		balancer := record.ensure("watch").ensure("balancers").ensure(kind + "/" + name)
		balancer["best"], balancer["workloads"] = asObject(value)["targets"], asObject(value)["workloads"]
		balancer["shortSince"] = since
		if problem != nil {
			balancer["damaged"] = true
			balancer["problem"] = map[string]any{"text": problem["text"], "short": problem["short"]}
		}
	}
	maps.DeleteFunc(record.get("watches"), func(id string, _ any) bool { return strings.HasPrefix(id, "target/") })
}

// splitBalancer returns the kind and the name of a load balancer's reference. That of another owner is "given/" and its ARN or name.
func splitBalancer(ref string) (kind, name string) {
	kind, name, _ = strings.Cut(ref, "/")
	if parts := strings.Split(name, "/"); len(parts) == 3 {
		return "target-group", parts[1]
	}
	if kind == "given" {
		return "classic-elb", name
	}
	return kind, name
}

// findShortSince returns when a rollout began to wait for a target of a load balancer, or nil.
func findShortSince(record object, name string) any {
	watches := record.get("watches")
	for _, id := range slices.Sorted(maps.Keys(watches)) {
		if watch := watches.get(id); strings.HasPrefix(id, "target/") && watch.get("problem")["ignoreAs"] == "load-balancer/"+name {
			return watch["since"]
		}
	}
	return nil
}
