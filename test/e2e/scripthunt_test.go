package e2e

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/cloudtrail"
	cloudtrailtypes "github.com/aws/aws-sdk-go-v2/service/cloudtrail/types"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/state/lease"
)

var (
	// The default is short, so that the lease of a killed service expires quickly.
	scriptLease = flag.Duration("lease", 6*time.Second, "time of a lease after short-leases; 0 for the product's own")
	scriptSeed  = flag.Uint64("seed", 1, "seed for the moments at which scripts kill the service")
	// There is no default: on a busy host, a long gap does not indicate a bug.
	longestGap = flag.Duration("longest-gap", 0, "fail if nobody leads for longer after a leader was killed")
)

func scriptLeaseDuration() time.Duration { return cmp.Or(*scriptLease, lease.DefaultDuration) }

// shortLeasesCommand is: short-leases
//
// It shortens the leases of programs that start afterwards, for scripts that wait for many to expire. Other scripts keep the
// default duration, because a busy host can stall a renewal for long enough to lose a short lease.
func shortLeasesCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) == 0, "short-leases")
	ts.Setenv(access.LeaseTimeVariable, scriptLeaseDuration().String())
}

// huntCommand is: hunt TIMES MANIFEST NAME…
//
// It repeats this TIMES times: kill the leader at a random moment, wait for a new leader, and restart the killed service with
// "sh serve NAME". In between it pushes changes of the instance type, so that a rollout is always in progress. It prints the
// longest time without a leader, and fails if that exceeds -longest-gap.
func huntCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) >= 4, "hunt TIMES MANIFEST NAME…")
	times, err := strconv.Atoi(args[0])
	ts.Check(err)
	h := leaderKiller{ts, args[2:], rand.New(rand.NewPCG(*scriptSeed, 0))}
	ts.Logf("seed %d", *scriptSeed)
	var longest time.Duration
	for n := range times {
		if n%3 == 1 {
			h.pushInstanceTypeChange(args[1], n)
		}
		victim, _ := h.awaitLeader(time.Time{})
		h.awaitLogLines(victim, h.random.IntN(5))
		killed := time.Now()
		endCommand(ts, false, []string{victim, "KILL"})
		_, since := h.awaitLeader(killed)
		longest = max(longest, since.Sub(killed))
		startCommand(ts, false, []string{victim, "sh", "serve", victim})
	}
	// The script's own log is shown only with -v, among thousands of lines.
	fmt.Printf("the leader was killed %d times (seed %d, lease %s); the longest gap: %s\n", times, *scriptSeed, scriptLeaseDuration(), longest.Round(100*time.Millisecond))
	if *longestGap > 0 && longest > *longestGap {
		ts.Fatalf("there was no leader for %s, want at most %s", longest, *longestGap)
	}
}

type leaderKiller struct {
	ts     *testscript.TestScript
	names  []string
	random *rand.Rand
}

// pushInstanceTypeChange switches the manifest between two instance types, and pushes it.
func (h leaderKiller) pushInstanceTypeChange(manifest string, n int) {
	from, to := "t3.medium", "m5.large"
	if strings.Contains(h.ts.ReadFile(manifest), to) {
		from, to = to, from
	}
	editCommand(h.ts, false, []string{manifest, from, to})
	pushCommand(h.ts, false, []string{filepath.Dir(manifest), fmt.Sprintf("Change %d", n)})
}

var leadingLine = regexp.MustCompile(`(?m)^time=(\S+) .*msg=leading`)

// awaitLeader waits for a service that became the leader after the given time. It returns the most recent one.
func (h leaderKiller) awaitLeader(after time.Time) (name string, since time.Time) {
	for deadline := time.Now().Add(waitTimeout); time.Now().Before(deadline); <-time.After(20 * time.Millisecond) {
		for _, n := range h.names {
			for _, line := range leadingLine.FindAllStringSubmatch(h.ts.ReadFile(n+".log"), -1) {
				if at, err := time.Parse(time.RFC3339Nano, line[1]); err == nil && at.After(since) && at.After(after) {
					name, since = n, at
				}
			}
		}
		if name != "" {
			return name, since
		}
	}
	h.ts.Fatalf("no leader after %s", waitTimeout)
	return "", since
}

// awaitLogLines waits until the service has logged the given number of new lines.
func (h leaderKiller) awaitLogLines(name string, lines int) {
	count := func() int { return strings.Count(h.ts.ReadFile(name+".log"), "\n") }
	begin := count()
	for deadline := time.Now().Add(waitTimeout); count() < begin+lines; <-time.After(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			h.ts.Fatalf("timed out waiting for new log lines from %s", name)
		}
	}
}

// printWriterSequence prints the access keys that changed the Auto Scaling groups, in order, once for each run of consecutive
// changes. It fails if there are no changes, or more runs than limit, which means that two services made changes concurrently.
func printWriterSequence(ctx context.Context, clients awsapi.Clients, limit string) error {
	maxRuns, err := strconv.Atoi(limit)
	if err != nil {
		return err
	}
	groups, err := clients.AutoScaling.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{})
	if err != nil {
		return err
	}
	var events []cloudtrailtypes.Event
	for _, g := range groups.AutoScalingGroups {
		pages := cloudtrail.NewLookupEventsPaginator(clients.CloudTrail, &cloudtrail.LookupEventsInput{LookupAttributes: []cloudtrailtypes.LookupAttribute{
			{AttributeKey: cloudtrailtypes.LookupAttributeKeyResourceName, AttributeValue: g.AutoScalingGroupName},
		}})
		for pages.HasMorePages() {
			page, err := pages.NextPage(ctx)
			if err != nil {
				return err
			}
			events = append(events, page.Events...)
		}
	}
	slices.SortStableFunc(events, func(a, b cloudtrailtypes.Event) int {
		return cmp.Or(a.EventTime.Compare(*b.EventTime), cmp.Compare(aws.ToString(a.AccessKeyId), aws.ToString(b.AccessKeyId)))
	})
	var writers bytes.Buffer
	last, n := "", 0
	for _, e := range events {
		if key := aws.ToString(e.AccessKeyId); key != last {
			last, n = key, n+1
			fmt.Fprint(&writers, key, " ")
		}
	}
	fmt.Printf("%d changes by %s\n", len(events), &writers)
	if len(events) == 0 || n > maxRuns {
		return errors.New("so many turns one after another cannot have been")
	}
	return nil
}
