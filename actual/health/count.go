package health

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// countedMessages has the findings of which a cluster can have hundreds for one reason, with the words that follow their number.
var countedMessages = map[condition.MessageID]string{
	condition.WorkerDown:           "workers are not ready",
	condition.WorkersMissing:       "workers have no instance",
	condition.NodesNeverJoin:       "groups cannot add a node",
	condition.WorkloadNotRecovered: "pods of evicted workloads are missing",
	condition.WorkloadDown:         "evicted workloads are down",
}

// ProblemKey is equal for the findings that are one problem, such as all failed workers, or all failing pods of one workload.
// It is "MESSAGE-ID" or "MESSAGE-ID SUBJECT". Keys are stored, so a new format reports open problems again.
func ProblemKey(finding condition.Condition) string {
	if _, isCounted := countedMessages[finding.MessageID]; isCounted {
		return string(finding.MessageID)
	}
	return string(finding.MessageID) + " " + finding.About
}

// sumUp returns one finding for each problem, in the order in which the problems first appear.
func (a *assessment) sumUp(findings []condition.Condition) (sums []condition.Condition) {
	var keys []string
	byKey := map[string][]condition.Condition{}
	for _, finding := range findings {
		key := ProblemKey(finding)
		if len(byKey[key]) == 0 {
			keys = append(keys, key)
		}
		byKey[key] = append(byKey[key], finding)
	}

	for _, key := range keys {
		sums = append(sums, a.sumUpProblem(byKey[key])...)
	}
	return sums
}

// maxNamed is how many subjects a finding names besides its example. quorate check --output wide lists every node and pod.
const maxNamed = 3

// sumUpProblem turns the findings of one problem into one, which reads "COUNT, WHAT THEY SHARE: EXAMPLE; also OTHERS". It does not
// change a single finding, or those of a message that is not counted.
func (a *assessment) sumUpProblem(findings []condition.Condition) []condition.Condition {
	total, words := a.describeTotal(findings[0])
	if len(findings) == 1 || words == "" {
		return findings
	}

	var cases []condition.Case
	for _, finding := range findings {
		cases = append(cases, finding.ListCases()...)
	}
	slices.SortStableFunc(cases, func(x, y condition.Case) int { return x.Since.Compare(y.Since) })

	// A workload without a ready pod is found twice: by its pods, and by its controller.
	count := fmt.Sprint(len(cases))
	if total > 0 {
		cases = cases[:min(len(cases), total)]
		count = fmt.Sprintf("%d of %d", len(cases), total)
	}

	sum := pickExample(findings).WithSince(cases[0].Since)
	sum.Cases = cases
	if len(cases) > 1 {
		sum = sum.Prefix(count + " " + words + a.describeShared(cases) + ": ")
		sum = sum.Suffix(nameOthers(findings, sum))
	}
	return []condition.Condition{sum}
}

// describeTotal returns how many cases a finding could have, or 0 if that says nothing, and the words that follow the numbers.
func (a *assessment) describeTotal(finding condition.Condition) (total int, words string) {
	switch {
	case IsAboutWorkers(finding):
		return a.countWantedWorkers(), countedMessages[finding.MessageID]
	case finding.Is(condition.SystemPodFailing):
		return a.pods[finding.About].wanted, "pods are not ready" // the example names the workload
	}
	return 0, countedMessages[finding.MessageID]
}

// pickExample returns the oldest finding about an instance, which is the least likely to end by itself, or else the first.
func pickExample(findings []condition.Condition) condition.Condition {
	example := findings[0]
	for _, finding := range findings {
		if finding.ListCases()[0].Instance != "" && finding.Since.Before(example.Since) {
			example = finding
		}
	}
	return example
}

// nameOthers returns a text such as "; also i-2, i-3, i-4 and 46 more", or "" if all findings have the example's subject.
func nameOthers(findings []condition.Condition, example condition.Condition) string {
	var others []string
	for _, finding := range findings {
		if finding.About != example.About {
			others = append(others, finding.About)
		}
	}

	if len(others) == 0 {
		return ""
	}
	return "; also " + printable.JoinFirst(others, maxNamed, ", ")
}

// A trait is something that instances can share, and that can make them fail together.
type trait struct {
	// words come before the value, which is empty if it is unknown.
	words string
	value func(topology.Instance) string
}

// traits go from the widest to the narrowest.
var traits = []trait{
	{words: "in", value: func(i topology.Instance) string { return i.Zone }},
	{words: "in group", value: func(i topology.Instance) string { return i.Owner().Name }},
	{words: "with launch template version", value: func(i topology.Instance) string { return i.TemplateVersion }},
	{words: "of type", value: func(i topology.Instance) string { return i.InstanceType }},
}

// describeShared says what sets the failed instances apart from the other workers, as in ", all in us-east-1a". It may return "".
func (a *assessment) describeShared(cases []condition.Case) (text string) {
	var failed []topology.Instance
	for _, one := range cases {
		if instance, found := a.members[one.Instance]; found && instance.Role != topology.ControlPlane {
			failed = append(failed, instance)
		}
	}

	peers := a.workers
	for _, t := range traits {
		value, count := t.findCommonest(failed)
		alike := slices.DeleteFunc(slices.Clone(peers), func(peer topology.Instance) bool { return t.value(peer) != value })
		if value == "" || !isNearlyAll(count, len(cases)) || isNearlyAll(len(alike), len(peers)) {
			continue
		}

		howMany := "all"
		if count < len(cases) {
			howMany = fmt.Sprintf("%d of them", count)
		}
		text += fmt.Sprintf(", %s %s %s", howMany, t.words, value)

		// What only follows from this trait, such as the instance type of a group, is no further clue.
		peers = alike
	}
	return text
}

func (t trait) findCommonest(instances []topology.Instance) (commonest string, count int) {
	counts := map[string]int{}
	for _, instance := range instances {
		value := t.value(instance)
		counts[value]++
		if counts[value] > counts[commonest] {
			commonest = value
		}
	}
	return commonest, counts[commonest]
}

// isNearlyAll allows one in ten to differ, so that an unrelated failure does not hide the loss of a zone.
func isNearlyAll(part, whole int) bool { return 10*part >= 9*whole }
