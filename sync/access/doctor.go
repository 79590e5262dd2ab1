package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/controlplane/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsbin"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/preflight"
	"github.com/quorate/quorate/sync/checkup"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/topology"
)

// checkLimit bounds one check of [Provider.Diagnose] that runs kops, and requestLimit one that does not.
const checkLimit, requestLimit = 3 * time.Minute, 30 * time.Second

// A doctor runs the checks for one cluster. Each check opens what it needs by itself, so that one failure hides no other.
type doctor struct {
	*Provider
	cluster  desired.Cluster
	planOnly bool
	// aws is nil if there are no credentials that AWS accepts.
	aws *clients
}

type findings = []checkup.Finding

// Diagnose implements quorate doctor: it checks that this process could manage the cluster or, with planOnly, plan for it. It
// changes nothing. Every check has at least one finding, and every failure an action.
func (p *Provider) Diagnose(ctx context.Context, cluster desired.Cluster, planOnly bool) []checkup.Finding {
	d := &doctor{Provider: p, cluster: cluster, planOnly: planOnly}
	all := runCheck(ctx, "credentials", requestLimit, d.checkCredentials)
	checks := []struct {
		name  string
		limit time.Duration
		run   func(context.Context) findings
	}{
		{"permissions", checkLimit, d.checkPermissions}, {"bucket", requestLimit, d.checkBucket}, {"lease", requestLimit, d.checkLease},
		{"versioning", requestLimit, d.checkVersioning}, {"kops", checkLimit, d.checkKops}, {"sandbox", requestLimit, checkSandbox},
		{"kubernetes", requestLimit, d.checkKubernetes}, {"etcd", 2 * requestLimit, d.checkEtcd}, {"plan", checkLimit, d.checkPlan},
	}
	results := make([]findings, len(checks))
	var running sync.WaitGroup
	for i, check := range checks {
		if d.aws == nil && check.name != "kops" && check.name != "sandbox" {
			check.run = func(context.Context) findings { return notChecked("it needs credentials") }
		}
		running.Go(func() { results[i] = runCheck(ctx, check.name, check.limit, check.run) })
	}
	running.Wait()
	return append(all, slices.Concat(results...)...)
}

func runCheck(ctx context.Context, name string, limit time.Duration, check func(context.Context) findings) (found findings) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var crash error
	func() {
		defer condition.Recover(&crash)
		found = check(ctx)
	}()
	if crash != nil {
		found = failed(crash, "")
	}
	for i := range found {
		found[i].Check = name
	}
	return found
}

func finding(severity checkup.Severity, message, action string) findings {
	return findings{{Severity: severity, Message: message, Action: action}}
}

func passed(format string, args ...any) findings {
	return finding(checkup.OK, fmt.Sprintf(format, args...), "")
}

func notChecked(why string) findings {
	return finding(checkup.Unknown, "not checked: "+why, "correct the failures, and run quorate doctor again")
}

// failed reports an error with its own remedy. The action is for an error that has only a general one.
func failed(err error, action string) findings {
	why := apply.ReasonOf(err)
	if why.Code != condition.RequestFailed || action == "" {
		action = cmp.Or(why.Remedy(), action, "run quorate doctor again")
	}
	return findings{{Severity: checkup.Failure, Message: why.Cause(), Code: why.Code, Action: action}}
}

func (d *doctor) checkCredentials(ctx context.Context) findings {
	const action = "make aws sts get-caller-identity work in this shell, and check --role-arn"
	c, err := d.clients(ctx, d.cluster)
	if err != nil {
		return failed(err, action)
	}
	out, err := c.reader.STS.GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{})
	if err != nil {
		return failed(err, action)
	}
	d.aws = c
	return passed("%s, for %s", aws.ToString(out.Arn), d.cluster.Region)
}

// checkPermissions makes the reads of a plan, and asks IAM about the writes.
func (d *doctor) checkPermissions(ctx context.Context) findings {
	c, sketchErr := d.sketch(ctx)
	scope := reconcile.ScopeOf(c)
	scope.HealthOnly = sketchErr != nil
	state, err := actual.Observe(ctx, d.aws.reader, scope)
	found := passed("the cluster's resources can be read")
	if err != nil {
		found = failed(err, "")
	}
	switch {
	case sketchErr != nil:
		return append(found, notChecked("the other permissions depend on what kops makes of the manifests: "+sketchErr.Error())...)
	case d.planOnly:
		return found
	}
	writes, err := preflight.CheckRole(ctx, d.aws.reader, preflight.Input{Cluster: c.Name, Region: c.Region, Want: c.Topology, Have: state}, c.Policy.Lifecycles)
	return append(found, reportWrites(writes, err, "IAM denies none of the calls that create, roll and delete the cluster")...)
}

func (d *doctor) sketch(ctx context.Context) (desired.Cluster, error) {
	kops, err := d.kops(ctx, d.cluster)
	if err != nil {
		return d.cluster, err
	}
	sketched, err := kops.Sketch(ctx, d.cluster)
	if err != nil {
		return d.cluster, err
	}
	return sketched, nil
}

// reportWrites turns a prediction of IAM into findings: one failure for all denied actions, and a warning for each doubt.
func reportWrites(predicted preflight.Findings, err error, success string) (found findings) {
	if err != nil {
		return finding(checkup.Warning, "IAM cannot be asked what this role may change: "+awsapi.Explain(err), "a missing permission is then found only when it is needed")
	}
	denied := map[string]bool{}
	for _, p := range predicted.Problems {
		denied[fmt.Sprint(cmp.Or(p.Reason.Args["action"], p.Reason.Args["actions"]))] = true
	}
	if len(denied) > 0 {
		found = finding(checkup.Failure, "IAM does not allow "+printable.Some(slices.Sorted(maps.Keys(denied)), 20, ", "),
			"grant what quorate iam-policy --apply prints; for a role that only plans, run quorate doctor --plan-only")
	}
	for _, warning := range predicted.Warnings {
		found = append(found, finding(checkup.Warning, warning, "the real call may succeed; if AWS denies it, the cluster's status names the action")...)
	}
	if len(found) == 0 {
		return passed("%s", success)
	}
	return found
}

func (d *doctor) checkBucket(ctx context.Context) findings {
	const action = "create the bucket, or correct spec.configBase; a bucket of another account must allow this role in its policy"
	if d.cluster.ConfigBase == "" {
		return finding(checkup.Failure, "the cluster has no state store", "set spec.configBase, or use --state-store")
	}
	store, err := d.aws.stores.Open(ctx, d.cluster.ConfigBase)
	if err != nil {
		return failed(err, action)
	}
	objects, err := store.Objects(ctx, "config", "")
	if err != nil {
		return failed(err, action)
	}
	if len(objects) == 0 {
		return passed("%s can be listed, and has no cluster yet", d.cluster.ConfigBase)
	}
	if _, err := store.Read(ctx, objects[0].Key); err != nil {
		return failed(err, "let this role read the bucket's objects, and decrypt with their KMS key")
	}
	return passed("%s can be read, in %s", d.cluster.ConfigBase, store.Region())
}

func (d *doctor) checkLease(ctx context.Context) findings {
	url := topology.NoteURL(d.cluster.ConfigBase, d.cluster.Name+"/lease.json")
	notes, err := d.Notes(ctx, d.cluster)
	if err != nil {
		return notChecked("the bucket cannot be opened")
	}
	record, err := lease.Observe(ctx, leaseObject(notes, d.cluster.Name))
	if err != nil {
		return failed(err, "check the bucket; if the lease is damaged, stop all services and run: aws s3 rm "+url)
	}
	found := passed("it is free")
	if !record.Free {
		found = finding(checkup.Warning, fmt.Sprintf("%s, and last renewed it at %s", record, record.Renewed.Format(time.RFC3339)),
			"if that process has died, the next one takes the lease over by itself")
	}
	if record.Source != "" {
		found = append(found, finding(checkup.OK, fmt.Sprintf("the last service followed %s, at commit %.10s", strings.Join(strings.Fields(record.Source), " "), record.Commit),
			"only to move to a repository without that commit: stop that service, and run: aws s3 rm "+url)...)
	}
	if d.planOnly {
		return found
	}
	writes, err := preflight.CheckObjectWrite(ctx, d.aws.reader, url)
	return append(found, reportWrites(writes, err, "IAM allows writing it")...)
}

// checkKops finds the version of kops that the cluster needs.
func (d *doctor) checkKops(ctx context.Context) findings {
	stored, readable := d.storedKopsVersion(ctx)
	needed := cmp.Or(rendering.Newer(stored, d.cluster.Policy.KopsVersion), kopsbin.DefaultVersion)
	binary, err := FindKops(ctx, needed)
	missing, isMissing := errors.AsType[*kopsbin.NotFoundError](err)
	unsupported, isUnsupported := errors.AsType[*kopsbin.UnsupportedError](err)
	switch need := "the cluster needs kops " + needed; {
	case isMissing:
		return finding(checkup.Failure, need+", but "+missing.Cause(), missing.Remedy)
	case isUnsupported:
		return finding(checkup.Failure, need+", but "+unsupported.Cause(), unsupported.Remedy())
	case err != nil:
		return failed(err, "")
	case !readable:
		return notChecked("kops " + binary.Version + " is installed, and the cluster's version cannot be read from the bucket")
	case stored == "":
		return passed("the cluster will be created with kops %s", needed)
	default:
		return passed("%s, which is installed", need)
	}
}

func checkSandbox(context.Context) findings {
	if err := kopsbin.CheckSandbox(); err != nil {
		return finding(checkup.Warning, "kops runs unconfined, so pull requests from forks are not planned: "+err.Error(), "run the service on Linux 5.13 or later with Landlock")
	}
	return passed("the kernel confines kops")
}

// storedKopsVersion is empty for a new cluster.
func (d *doctor) storedKopsVersion(ctx context.Context) (version string, readable bool) {
	if d.aws == nil {
		return "", false
	}
	store, err := d.aws.stores.Open(ctx, d.cluster.ConfigBase)
	if err != nil {
		return "", false
	}
	if objects, err := store.Objects(ctx, topology.KopsVersionFile, ""); err != nil || len(objects) == 0 {
		return "", err == nil
	}
	text, err := store.Read(ctx, topology.KopsVersionFile)
	return strings.TrimSpace(string(text)), err == nil
}

// observeControlPlane returns findings if there is no control plane to reach.
func (d *doctor) observeControlPlane(ctx context.Context) (actual.State, findings) {
	state, err := actual.Observe(ctx, d.aws.reader, actual.Scope{Cluster: d.cluster.Name, Region: d.cluster.Region, HealthOnly: true})
	switch {
	case err != nil:
		return state, notChecked("the cluster's instances cannot be listed")
	case !slices.ContainsFunc(state.Instances, func(m topology.Instance) bool { return m.Role == topology.ControlPlane && !m.Gone() }):
		return state, finding(checkup.Warning, "not checked: the cluster has no control-plane instance in this account and region", "run quorate doctor again when it has")
	}
	return state, nil
}

// requiredToApply turns failures into warnings for a role that only plans, which works without Kubernetes and etcd.
func (d *doctor) requiredToApply(found findings) findings {
	for i, f := range found {
		if d.planOnly && f.Severity == checkup.Failure {
			found[i].Severity, found[i].Message = checkup.Warning, f.Message+" (plans work without it)"
		}
	}
	return found
}

const (
	grantKeys = "let this role read pki/private in the state store, as quorate iam-policy --apply does, and leave --keys-from-state on"
	openAPI   = "allow this host in spec.kubernetesApiAccess, or use --proxy or --kubeconfig (docs/how-to/access-kubernetes.md)"
)

func (d *doctor) checkKubernetes(ctx context.Context) findings {
	if _, none := d.observeControlPlane(ctx); none != nil {
		return none
	}
	api, err := d.kubernetes(ctx, d.cluster)
	if err != nil {
		return d.requiredToApply(failed(err, "correct --kubeconfig or --proxy, or "+grantKeys))
	}
	if api == nil {
		return d.requiredToApply(finding(checkup.Failure, "there are no credentials for the Kubernetes API", "use --kubeconfig, or "+grantKeys))
	}
	nodes, err := api.Nodes(ctx)
	if err != nil {
		return d.requiredToApply(finding(checkup.Failure, "the API does not list nodes: "+err.Error(), openAPI))
	}
	return passed("the API answers, and lists %s", printable.Count(len(nodes), "node"))
}

func (d *doctor) checkEtcd(ctx context.Context) (found findings) {
	state, none := d.observeControlPlane(ctx)
	if none != nil {
		return none
	}
	c, err := d.connect(ctx, d.cluster)
	if err != nil {
		return d.requiredToApply(failed(err, "correct --kubeconfig or --proxy, or "+grantKeys))
	}
	if c.prober.TLS == nil {
		return d.requiredToApply(finding(checkup.Failure, "there is no client certificate for etcd", grantKeys))
	}
	status, err := d.watcher(c, d.cluster).Observe(ctx, state.Topology, state.Bindings)
	if err != nil {
		return d.requiredToApply(failed(err, openAPI))
	}
	for _, etcd := range status.Etcd {
		silent := slices.DeleteFunc(slices.Clone(etcd.Members), func(m quorum.Member) bool { return m.Health == quorum.Healthy })
		switch {
		case len(silent) == 0:
			found = append(found, passed("%s: every member answers (%d)", etcd.Name, len(etcd.Members))...)
		case len(silent) == len(etcd.Members):
			found = append(found, finding(checkup.Failure, fmt.Sprintf("%s: no member answers: %s", etcd.Name, etcd.Reasons[silent[0].Name]), openAPI)...)
		default:
			found = append(found, finding(checkup.Warning, fmt.Sprintf("%s can be reached, but member %s is not healthy: %s", etcd.Name, silent[0].Name, etcd.Reasons[silent[0].Name]), "run quorate check")...)
		}
	}
	if len(found) == 0 {
		return finding(checkup.Failure, "the cluster has no etcd volumes", "run quorate check")
	}
	return d.requiredToApply(found)
}

// checkPlan finds what only a whole plan meets: quotas, images, zones, and the hosts that kops downloads checksums from.
func (d *doctor) checkPlan(ctx context.Context) (found findings) {
	planner, err := d.Planner(ctx, d.cluster)
	if err != nil {
		return failed(err, "")
	}
	planned, err := planner.Plan(ctx, d.cluster)
	if err != nil {
		return failed(err, "correct the other failures first; quorate plan shows the whole error")
	}
	for _, c := range planned.Plan.Forbidden() {
		found = append(found, checkup.Finding{Severity: checkup.Failure, Message: c.Ref.String() + ": " + c.Reason.Cause(), Code: c.Reason.Code, Action: cmp.Or(c.Reason.Remedy(), "run quorate plan")})
	}
	if len(found) > 0 {
		return found
	}
	if why := planned.AwaitsConfirmation(); why.Code != "" {
		return findings{{Severity: checkup.Warning, Message: why.Cause(), Code: why.Code, Action: why.Remedy()}}
	}
	return passed("%s", planned.Render().Summary())
}
