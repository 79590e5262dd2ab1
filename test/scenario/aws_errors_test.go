//go:build integration

package scenario

import (
	"fmt"
	"net/url"
	"regexp"
	"runtime"
	"slices"
	"strings"
	gosync "sync"
	"testing"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/test/framework/testsize"
)

// toleratedFailures are the calls whose failure need not show in the status, each with its reason. A key is a regular expression
// for [tracedCall.String].
var toleratedFailures = map[string]string{
	`preflight\.`:                       "a prediction is not proof, so the failure is only a warning in the plan",
	`^HeadBucket .*bucketRegion`:        "it is only tried after GetBucketLocation, whose failure is reported",
	`\.CheckImage`:                      "this extra check must never keep a failed instance from being replaced",
	`\.StatusCheck`:                     "it is one of several health checks of a node, and counts as unknown",
	`\.pollPause`:                       "the poll only wakes the cluster, whose reconcile reads the pause itself",
	`\.readPause`:                       "the result matters only to a step that is about to start a disruption",
	`\.CopyRolloutTime`:                 "the copy matters only if an older record is put back, and the next action writes it",
	`\.(Save|Copy)Watch`:                "the process remembers the record, and its next reconcile writes it",
	`\.LoadWatch`:                       "it shows as soon as the change would be a success",
	`\.judgeCluster`:                    "the poll makes it, and holds the cluster; the status shows it one reconcile later",
	`\.reviewStoppedWork`:               "it only adds warnings to the plan, and applying reads the same record again",
	`\.save < .*(Evaluate|RecordDone)`:  "the next reconcile saves the drift history",
	`\.RecordDrain < \S+\.drainNode`:    "a control-plane node that is out of service must finish its drain",
	`\.WorkerBalancers < actual\.`:      "it shows as soon as a worker would leave, because the gate reads them again",
	`returnToService < \S+\.runActions`: "it follows a refused call, which the status shows, and the next reconcile tries again",
	`Update < \S+\.saveRecords`:         "it shows as soon as a node would be replaced without the saved baseline",
}

const (
	// minRollouts includes one rollout from its very first call, such as that for the snapshots.
	minRollouts = 2
	// maxRollouts allows for calls that are made only once in a rollout, in a reconcile in which another call has failed.
	maxRollouts = 4
)

// TestEveryFailedCallOfARolloutIsReportedWithItsActionAndResource rolls the control plane and the workers, until each place that
// calls AWS has failed. The lease and the published status are in another region, and do not fail.
func TestEveryFailedCallOfARolloutIsReportedWithItsActionAndResource(t *testing.T) {
	testsize.Extended(t)
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)

		// With plainKops, a rollout writes boot files. The first reconcile also changes the queue, which is no part of a rollout.
		n.process.usePlainKops(t, "us-east-1")
		n.commitManifest(allGroupsLarge, "rollout 0")
		n.reconcile()
		n.toleratesErrors = true

		failer := &callFailer{failed: map[string]bool{}, sites: map[string]bool{}}
		n.sim.region.SetIntercept(failer.intercept)

		manifests := []string{allGroupsLarge, small}
		for rollout := 0; rollout < minRollouts || len(failer.listSparedSites()) > 0; rollout++ {
			if rollout == maxRollouts {
				t.Fatalf("these calls have never failed:\n%s", strings.Join(failer.listSparedSites(), "\n"))
			}

			n.commitManifest(manifests[rollout%2], fmt.Sprint("rollout ", rollout))
			converged := n.sim.pollUntil(func() bool {
				n.failEachNewCall(failer)
				return n.isConverged()
			})
			if !converged {
				t.Fatalf("rollout %d did not finish: %s", rollout, n.last.Status.SyncReason())
			}
			t.Logf("after rollout %d, these calls have not failed yet: %q", rollout, failer.listSparedSites())
		}
		n.wantQuorum()
	})
}

// failEachNewCall reconciles until no call fails any more, and checks the status after each failure.
func (n *scenario) failEachNewCall(failer *callFailer) {
	n.Helper()
	for {
		n.reconcile()
		call := failer.takeFailure()
		if call == nil {
			return
		}

		message := findRejection(n.last.Status, call.Operation)
		if message == "" {
			n.Errorf("%s: the status does not show the failure, only %q", call, n.last.Status.SyncReason())
			continue
		}

		n.Log(message)
		if problem := call.checkMessage(message); problem != "" {
			n.Errorf("%s: %q %s", call, message, problem)
		}
	}
}

// findRejection returns the first message of a status that names the operation and quotes the error of [awssim.Reject], or "".
func findRejection(s status.Status, operation string) string {
	for _, c := range slices.Concat(s.Conditions, s.Health.Findings, s.Notices) {
		if message := c.String(); strings.Contains(message, operation) && strings.Contains(message, "InjectedFailure") {
			return message
		}
	}
	return ""
}

// A callFailer rejects each distinct call in one reconcile. Apart from tolerated failures, no two calls fail in the same one.
type callFailer struct {
	mu gosync.Mutex
	// failed has the calls that have failed.
	failed map[string]bool
	// sites has an entry for each [tracedCall.site] that was seen. It is true once a call there has failed.
	sites map[string]bool
	// current is the call that fails in this reconcile, as often as it is made.
	current *tracedCall
}

func (f *callFailer) intercept(request awssim.Call) awssim.Outcome {
	call := tracedCall{Call: request, stack: listCallers()}
	key := call.String()

	f.mu.Lock()
	defer f.mu.Unlock()

	switch {
	case f.current != nil && f.current.String() == key:
		f.current.resources = append(f.current.resources, call.listResources()...)
		return awssim.Reject
	case f.failed[key]:
		return awssim.Proceed
	case call.isTolerated():
		f.failed[key] = true
		return awssim.Reject
	case f.current != nil:
		if _, isKnown := f.sites[call.site()]; !isKnown {
			f.sites[call.site()] = false
		}
		return awssim.Proceed
	}

	f.failed[key] = true
	f.sites[call.site()] = true
	call.resources = call.listResources()
	f.current = &call
	return awssim.Reject
}

// takeFailure returns the call that has failed in the last reconcile, or nil, and lets the next one fail.
func (f *callFailer) takeFailure() *tracedCall {
	f.mu.Lock()
	defer f.mu.Unlock()

	call := f.current
	f.current = nil
	return call
}

// listSparedSites returns the places that have called AWS, but have not failed yet.
func (f *callFailer) listSparedSites() (spared []string) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for site, hasFailed := range f.sites {
		if !hasFailed {
			spared = append(spared, site)
		}
	}
	return spared
}

// A tracedCall is a request with the product's functions that have led to it, the innermost first. Calls are distinct if their
// operations or their stacks differ, because each caller may treat an error in its own way.
type tracedCall struct {
	awssim.Call
	stack []string
	// resources are those that the failed requests have named.
	resources []string
}

func (c tracedCall) String() string { return c.Operation + " from " + strings.Join(c.stack, " < ") }

// site returns the operation and the function that calls it.
func (c tracedCall) site() string {
	return tracedCall{Call: c.Call, stack: c.stack[:min(1, len(c.stack))]}.String()
}

func (c tracedCall) isTolerated() bool {
	for pattern := range toleratedFailures {
		if regexp.MustCompile(pattern).MatchString(c.String()) {
			return true
		}
	}
	return false
}

// listCallers relies on rig.Transport, which serves a request in the goroutine that sends it.
func listCallers() (functions []string) {
	callers := make([]uintptr, 256)
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers)])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()

		name, isOurs := strings.CutPrefix(frame.Function, "github.com/quorate/quorate/")
		isPlumbing := strings.HasPrefix(name, "sim/") || strings.HasPrefix(name, "internal/awsapi.") || strings.HasPrefix(name, "test/")
		if isOurs && !isPlumbing {
			functions = append(functions, name[strings.LastIndex(name, "/")+1:])
		}
	}
	return functions
}

// resourceName matches an EC2 ID, an ARN, or a name that is derived from the cluster's.
var resourceName = regexp.MustCompile(`\b[a-z]+-[0-9a-f]{17}\b|arn:aws:[^"\s]+|[\w.-]*ha[.-]example[.-]com[\w.-]*`)

// listResources returns the resources that the request names. A search by tags or by name names none.
func (c tracedCall) listResources() []string {
	if c.Service == "s3" {
		return []string{strings.TrimSuffix(c.Path, "/")}
	}
	if c.Operation == "ListRules" {
		return nil // it searches by a prefix
	}
	if strings.HasPrefix(string(c.Body), "{") {
		return resourceName.FindAllString(string(c.Body), -1)
	}

	var resources []string
	form, _ := url.ParseQuery(string(c.Body))
	for key, values := range form {
		if !strings.HasPrefix(key, "Filter") {
			resources = append(resources, resourceName.FindAllString(values[0], -1)...)
		}
	}
	return resources
}

// checkMessage returns what is wrong with the message about the call's failure, or "".
func (c tracedCall) checkMessage(message string) string {
	resources := c.resources
	isNamed := func(resource string) bool { return strings.Contains(message, resource) }
	isSearch := len(resources) == 0 && c.Operation != "GetCallerIdentity"

	switch {
	case strings.Count(message, "AWS refuse") != 1, !strings.Contains(message, "AWS refused "+c.Operation):
		return "does not say once that AWS refused the operation"
	case len(resources) > 0 && !slices.ContainsFunc(resources, isNamed):
		return fmt.Sprintf("names none of %q", resources)
	case isSearch && strings.HasPrefix(message, "AWS refused "+c.Operation+":"):
		return "does not say what was searched for"
	case strings.Contains(message, "RequestID"):
		return "has a request ID, which makes each repetition a new message"
	}
	return ""
}
