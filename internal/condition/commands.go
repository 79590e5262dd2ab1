package condition

import (
	"regexp"
	"slices"
	"strings"
)

// A Target is the cluster that the commands in a remedy are for. With the zero value, they stay as the catalog has them.
type Target struct {
	Cluster string
	// StateStore is the URL for --state-store, or empty if it is not known.
	StateStore string
}

// clusterCommand matches a command that takes a cluster, and the cluster if it names one. "/quorate plan" is a comment.
var clusterCommand = regexp.MustCompile(`(?:^|[ (])quorate ` +
	`(apply|backups|check|doctor|plan|resume|status|upgrade|iam-policy --apply|rotate (?:add|promote|distrust))\b` +
	`(?: (?:--cluster )?([a-z0-9-]+(?:\.[a-z0-9-]+)+))?`)

// worksWithoutClone lists the commands that need no manifests if they are given the state store.
var worksWithoutClone = []string{"backups", "check", "resume", "status"}

// For returns a copy whose remedy has commands that work as printed. Say that a clone has ten clusters: a bare quorate apply would
// change them all. And whoever is on call may have no clone, from which quorate resume would learn the state store.
func (c Condition) For(target Target) Condition {
	if c.Decoded == nil && clusterCommand.MatchString(c.Remedy()) {
		c.Target = target
	}
	return c
}

// AllFor applies [Condition.For] to a copy of each condition.
func AllFor(target Target, all []Condition) []Condition {
	all = slices.Clone(all)
	for i, c := range all {
		all[i] = c.For(target)
	}
	return all
}

// completeCommands adds the cluster and its state store to each command in a remedy, unless that is about another cluster.
func (t Target) completeCommands(remedy string) string {
	if t.Cluster == "" {
		return remedy
	}

	namesStore := strings.Contains(remedy, stateStoreFlag)
	return clusterCommand.ReplaceAllStringFunc(remedy, func(command string) string {
		parts := clusterCommand.FindStringSubmatch(command)
		verb, named := parts[1], parts[2]
		if named != "" && named != t.Cluster {
			return command
		}

		if named == "" {
			command += " " + t.Cluster
		}
		if t.StateStore != "" && !namesStore && slices.Contains(worksWithoutClone, verb) {
			command += stateStoreFlag + t.StateStore
		}
		return command
	})
}

const stateStoreFlag = " --state-store "

// serviceCommand matches a command that a service can carry out in place of the state store.
var serviceCommand = regexp.MustCompile(`(quorate (?:check|resume|status) \S+)` + stateStoreFlag + `[^\s,;)]+`)

// ThroughService returns a copy of a decoded condition whose commands ask the service with the flags, as in "--server URL". Whoever
// has read the condition from there may have no access to AWS.
func (c Condition) ThroughService(flags string) Condition {
	if c.Decoded == nil {
		return c
	}

	replacement := "$1 " + strings.ReplaceAll(flags, "$", "$$")
	texts := *c.Decoded
	texts.Whole = serviceCommand.ReplaceAllString(texts.Whole, replacement)
	texts.Remedy = serviceCommand.ReplaceAllString(texts.Remedy, replacement)
	c.Decoded = &texts
	return c
}
