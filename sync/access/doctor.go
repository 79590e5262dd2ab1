package access

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/access/findings"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/state/lease"
)

// Timeouts for one check of [Provider.Diagnose].
const (
	kopsCheckTimeout    = 3 * time.Minute  // for a check that runs kops
	requestCheckTimeout = 30 * time.Second // for a check that only makes API requests
)

// A checkFunc is one check of [Provider.Diagnose].
type checkFunc func(context.Context) []findings.Finding

// A doctor runs the checks for one cluster. Each check opens its own clients, so that one failure does not hide another.
type doctor struct {
	*Provider
	cluster  desired.Cluster
	planOnly bool
	// aws is nil if there are no credentials that AWS accepts.
	aws *clients
}

// Diagnose implements quorate doctor. It checks that this process could manage the cluster or, with planOnly, plan for it. It
// writes only [probeFile]. Every failure has a suggested action.
func (p *Provider) Diagnose(ctx context.Context, cluster desired.Cluster, planOnly bool) []findings.Finding {
	d := &doctor{Provider: p, cluster: cluster, planOnly: planOnly}

	// The credentials are checked first, because that sets d.aws, which most other checks use.
	credentials := runCheck(ctx, "credentials", requestCheckTimeout, d.checkCredentials)

	checks := []struct {
		name  string
		limit time.Duration
		run   checkFunc
	}{
		{name: "permissions", limit: kopsCheckTimeout, run: d.withCredentials(d.checkPermissions)},
		{name: "bucket", limit: requestCheckTimeout, run: d.withCredentials(d.checkBucket)},
		{name: "lease", limit: requestCheckTimeout, run: d.withCredentials(d.checkLease)},
		{name: "state", limit: requestCheckTimeout, run: d.withCredentials(d.checkStateWrite)},
		{name: "backups", limit: requestCheckTimeout, run: d.withCredentials(d.checkBackupRead)},
		{name: "versioning", limit: requestCheckTimeout, run: d.withCredentials(d.checkVersioning)},
		{name: "kops", limit: kopsCheckTimeout, run: d.checkKops},
		{name: "sandbox", limit: requestCheckTimeout, run: checkSandbox},
		{name: "kubernetes", limit: requestCheckTimeout, run: d.withCredentials(d.checkKubernetes)},
		{name: "etcd", limit: 2 * requestCheckTimeout, run: d.withCredentials(d.checkEtcd)},
		{name: "plan", limit: kopsCheckTimeout, run: d.withCredentials(d.checkPlan)},
	}

	results := make([][]findings.Finding, len(checks))
	var running sync.WaitGroup
	for i, check := range checks {
		running.Go(func() { results[i] = runCheck(ctx, check.name, check.limit, check.run) })
	}
	running.Wait()

	return append(credentials, slices.Concat(results...)...)
}

// withCredentials returns a check that is skipped if AWS has not accepted the credentials.
func (d *doctor) withCredentials(check checkFunc) checkFunc {
	return func(ctx context.Context) []findings.Finding {
		if d.aws == nil {
			return skippedFinding("it needs credentials")
		}
		return check(ctx)
	}
}

// runCheck runs one check with a timeout and labels its findings with name. A panic becomes a failure.
func runCheck(ctx context.Context, name string, limit time.Duration, check checkFunc) []findings.Finding {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	var found []findings.Finding
	var crash error
	func() {
		defer condition.Recover(&crash)
		found = check(ctx)
	}()
	if crash != nil {
		found = errorFinding(crash, "")
	}

	for i := range found {
		found[i].Check = name
	}
	return found
}

func newFinding(severity findings.Severity, message, action string) []findings.Finding {
	return []findings.Finding{{Severity: severity, Message: message, Action: action}}
}

func okFinding(format string, args ...any) []findings.Finding {
	return newFinding(findings.OK, fmt.Sprintf(format, args...), "")
}

func skippedFinding(why string) []findings.Finding {
	return newFinding(findings.Unknown, "not checked: "+why, "correct the failures, and run quorate doctor again")
}

// errorFinding converts an error to a failure. It suggests the error's own remedy. The given action is used instead if the error
// has no remedy, or only the generic one for a failed request.
func errorFinding(err error, action string) []findings.Finding {
	why := apply.ReasonOf(err)
	if !why.Is(condition.RequestFailed) || action == "" {
		action = cmp.Or(why.Remedy(), action, "run quorate doctor again")
	}
	return []findings.Finding{{Severity: findings.Failure, Message: why.Cause(), Code: why.Code, Action: action}}
}

func (d *doctor) checkCredentials(ctx context.Context) []findings.Finding {
	const action = "make aws sts get-caller-identity work in this shell, and check --role-arn"
	opened, err := d.clusterClients(ctx, d.cluster)
	if err != nil {
		return errorFinding(err, action)
	}

	out, err := opened.reader.STS.GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{})
	if err != nil {
		return errorFinding(err, action)
	}

	d.aws = opened
	return okFinding("%s is used in %s", aws.ToString(out.Arn), d.cluster.Region)
}

func (d *doctor) checkBucket(ctx context.Context) []findings.Finding {
	const action = "create the bucket, or correct spec.configBase; a bucket of another account must allow this role in its policy"
	if d.cluster.ConfigBase == "" {
		return newFinding(findings.Failure, "the cluster has no state store", "set spec.configBase, or use --state-store")
	}

	store, err := d.aws.stores.Open(ctx, d.cluster.ConfigBase)
	if err != nil {
		return errorFinding(err, action)
	}

	objects, err := store.Objects(ctx, "config", "")
	if err != nil {
		return errorFinding(err, action)
	}
	if len(objects) == 0 {
		return okFinding("%s can be listed, and has no cluster yet", d.cluster.ConfigBase)
	}

	if _, err := store.Read(ctx, objects[0].Key); err != nil {
		return errorFinding(err, "let this role read the bucket's objects, and decrypt with their KMS key")
	}
	if damaged := d.findDamagedRecords(ctx); len(damaged) > 0 {
		return damaged
	}
	return okFinding("%s can be read, in %s", d.cluster.ConfigBase, store.Region())
}

// findDamagedRecords returns a failure for each record of the cluster that Quorate cannot rebuild, and that is not a JSON document. The
// other checks report what keeps one from being read.
func (d *doctor) findDamagedRecords(ctx context.Context) (damaged []findings.Finding) {
	store, err := d.ClusterStore(ctx, d.cluster)
	if err != nil {
		return nil
	}

	for _, name := range []string{"drift.json", "identity.json", "pause.json", "restore.json", "rollout.json", "settings.json"} {
		if _, _, err := state.Get[struct{}](ctx, store, name); format.IsDamaged(err) {
			reason := apply.ReasonOf(err)
			damaged = append(damaged, newFinding(findings.Failure, reason.Cause(), reason.Describe(d.cluster.Name).Remedy)...)
		}
	}
	return damaged
}

func (d *doctor) checkLease(ctx context.Context) []findings.Finding {
	url := topology.DocumentURL(d.cluster.ConfigBase, d.cluster.Name+"/lease.json")
	notes, err := d.Notes(ctx, d.cluster)
	if err != nil {
		return skippedFinding("the bucket cannot be opened: " + awscall.Explain(err))
	}

	record, err := lease.Observe(ctx, leaseObject(notes, d.cluster.Name))
	if format.IsDamaged(err) {
		return newFinding(findings.Warning, "it is damaged", "the next service or quorate apply keeps a copy of "+url+", and takes it over")
	}
	if err != nil {
		return errorFinding(err, "check the bucket")
	}

	found := okFinding("no process holds the lease")
	if !record.Released {
		found = newFinding(findings.Warning,
			fmt.Sprintf("%s, and last renewed it at %s", record, record.Renewed.Format(time.RFC3339)),
			"if that process has died, the next one takes the lease over by itself")
	}

	if record.Source != "" {
		source := strings.Join(strings.Fields(record.Source), " ")
		found = append(found, newFinding(findings.OK,
			fmt.Sprintf("the last service followed %s, at commit %.10s", source, record.Commit),
			"if you move to a repository without that commit, stop that service, and run: aws s3 rm "+url)...)
	}
	return found
}

// checkPlan makes a full plan, which finds the problems that no other check does: quotas, images, zones, and the hosts that kops
// downloads checksums from.
func (d *doctor) checkPlan(ctx context.Context) (found []findings.Finding) {
	planner, err := d.Planner(ctx, d.cluster)
	if err != nil {
		return errorFinding(err, "")
	}
	planned, err := planner.Plan(ctx, d.cluster)
	if err != nil {
		return errorFinding(err, "correct the other failures first; quorate plan shows the whole error")
	}

	for _, change := range planned.Plan.Forbidden() {
		found = append(found, findings.Finding{
			Severity: findings.Failure,
			Message:  change.Ref.String() + ": " + change.Reason.Cause(),
			Code:     change.Reason.Code,
			Action:   cmp.Or(change.Reason.Remedy(), "run quorate plan"),
		})
	}
	if len(found) > 0 {
		return found
	}

	if why := planned.MissingConfirmation(); why.IsSet() {
		return []findings.Finding{{Severity: findings.Warning, Message: why.Cause(), Code: why.Code, Action: why.Remedy()}}
	}
	return okFinding("%s", planned.Render().Summary())
}
