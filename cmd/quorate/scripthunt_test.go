package main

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
	"github.com/quorate/quorate/sync/reconcile/lease"
)

var (
	// The default is short, so that nobody waits long for those that are killed.
	scriptLease = flag.Duration("lease", 6*time.Second, "time of a lease after short-leases; 0 for the product's own")
	scriptSeed  = flag.Uint64("seed", 1, "seed for the moments at which scripts kill the service")
	// There is no default: on a busy computer a gap says nothing of the product.
	longestGap = flag.Duration("longest-gap", 0, "fail if nobody leads for longer after a leader was killed")
)

func leaseOfScripts() time.Duration { return cmp.Or(*scriptLease, lease.DefaultDuration) }

// shortLeasesCommand is: short-leases
//
// It shortens the leases of programs that start afterwards, for scripts that wait for many to expire. Other scripts keep the
// product's own: a busy computer can stall a renewal for long enough to lose a short one.
func shortLeasesCommand(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, !neg && len(args) == 0, "short-leases")
	ts.Setenv(access.LeaseTimeVariable, leaseOfScripts().String())
}

// outlastCommand is: outlast LEASES
//
// It lets a fault last for so many of the leases that short-leases sets. To wait for something, use eventually.
func outlastCommand(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, !neg && len(args) == 1, "outlast LEASES")
	leases, err := strconv.Atoi(args[0])
	ts.Check(err)
	<-time.After(time.Duration(leases) * leaseOfScripts())
}

// huntCommand is: hunt TIMES MANIFEST NAME…
//
// So many times it kills whichever of the services leads, at a random moment, waits for another to lead, and starts it
// again. In between it pushes the manifest with other instance types, so that there always is something to do. It prints the
// longest time in which nobody led, which -longest-gap bounds. The services are started by: sh serve NAME.
func huntCommand(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, !neg && len(args) >= 4, "hunt TIMES MANIFEST NAME…")
	times, err := strconv.Atoi(args[0])
	ts.Check(err)
	h := hunt{ts, args[2:], rand.New(rand.NewPCG(*scriptSeed, 0))}
	ts.Logf("seed %d", *scriptSeed)
	var longest time.Duration
	for n := range times {
		if n%3 == 1 {
			h.change(args[1], n)
		}
		victim, _ := h.leader(time.Time{})
		h.letWork(victim, h.random.IntN(5))
		killed := time.Now()
		endCommand(ts, false, []string{victim, "KILL"})
		_, since := h.leader(killed)
		longest = max(longest, since.Sub(killed))
		startCommand(ts, false, []string{victim, "sh", "serve", victim})
	}
	// The script's own log is shown only with -v, among thousands of lines.
	fmt.Printf("the leader was killed %d times (seed %d, lease %s); the longest gap: %s\n", times, *scriptSeed, leaseOfScripts(), longest.Round(100*time.Millisecond))
	if *longestGap > 0 && longest > *longestGap {
		ts.Fatalf("nobody led for %s, which is longer than %s", longest, *longestGap)
	}
}

type hunt struct {
	ts     *testscript.TestScript
	names  []string
	random *rand.Rand
}

// change pushes a manifest whose instances are to be of the other of two types.
func (h hunt) change(manifest string, n int) {
	from, to := "t3.medium", "m5.large"
	if strings.Contains(h.ts.ReadFile(manifest), to) {
		from, to = to, from
	}
	editCommand(h.ts, false, []string{manifest, from, to})
	pushCommand(h.ts, false, []string{filepath.Dir(manifest), fmt.Sprintf("Change %d", n)})
}

var leadingLine = regexp.MustCompile(`(?m)^time=(\S+) .*msg=leading`)

// leader waits for one that has begun to lead after a moment.
func (h hunt) leader(after time.Time) (name string, since time.Time) {
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); <-time.After(20 * time.Millisecond) {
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
	h.ts.Fatalf("nobody leads after %s", patience)
	return "", since
}

// letWork waits until the service has logged so many lines more.
func (h hunt) letWork(name string, lines int) {
	count := func() int { return strings.Count(h.ts.ReadFile(name+".log"), "\n") }
	begin := count()
	for deadline := time.Now().Add(patience); count() < begin+lines; <-time.After(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			h.ts.Fatalf("%s does nothing any more", name)
		}
	}
}

// printGroups prints the bounds, the version of the template and the instances of every group.
func printGroups(ctx context.Context, clients awsapi.Clients, cluster string) error {
	all, err := clients.AutoScaling.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{})
	if err != nil {
		return err
	}
	for _, g := range all.AutoScalingGroups {
		if name := *g.AutoScalingGroupName; strings.HasSuffix(name, "."+cluster) {
			fmt.Printf("%s: %d to %d of version %s:", name, *g.MinSize, *g.MaxSize, *g.LaunchTemplate.Version)
			for _, i := range g.Instances {
				fmt.Print(" ", *i.InstanceId)
			}
			fmt.Println()
		}
	}
	return nil
}

// turns prints whose keys changed the groups of a cluster, one after another, and fails if that were more turns than the
// limit: then two have worked at once.
func turns(ctx context.Context, clients awsapi.Clients, limit string) error {
	most, err := strconv.Atoi(limit)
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
	var said bytes.Buffer
	last, n := "", 0
	for _, e := range events {
		if key := aws.ToString(e.AccessKeyId); key != last {
			last, n = key, n+1
			fmt.Fprint(&said, key, " ")
		}
	}
	fmt.Printf("%d changes by %s\n", len(events), &said)
	if len(events) == 0 || n > most {
		return errors.New("so many turns one after another cannot have been")
	}
	return nil
}
