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
	"github.com/quorate/quorate/apply/preflight"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsbin"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/view/findings"
	"github.com/quorate/quorate/topology"
)

// Timeouts for one check of [Provider.Diagnose].
const (
	kopsCheckTimeout    = 3 * time.Minute  // for a check that runs kops
	requestCheckTimeout = 30 * time.Second // for a check that only makes API requests
)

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
	all := runCheck(ctx, "credentials", requestCheckTimeout, d.checkCredentials)

	checks := []struct {
		name  string
		limit time.Duration
		run   func(context.Context) []findings.Finding
	}{
		{"permissions", kopsCheckTimeout, d.checkPermissions},
		{"bucket", requestCheckTimeout, d.checkBucket},
		{"lease", requestCheckTimeout, d.checkLease},
		{"state", requestCheckTimeout, d.checkStateWrite},
		{"backups", requestCheckTimeout, d.checkBackupRead},
		{"versioning", requestCheckTimeout, d.checkVersioning},
		{"kops", kopsCheckTimeout, d.checkKops},
		{"sandbox", requestCheckTimeout, checkSandbox},
		{"kubernetes", requestCheckTimeout, d.checkKubernetes},
		{"etcd", 2 * requestCheckTimeout, d.checkEtcd},
		{"plan", kopsCheckTimeout, d.checkPlan},
	}

	results := make([][]findings.Finding, len(checks))
	var running sync.WaitGroup
	for i, check := range checks {
		if d.aws == nil && check.name != "kops" && check.name != "sandbox" {
			check.run = func(context.Context) []findings.Finding { return skippedFinding("it needs credentials") }
		}
		running.Go(func() { results[i] = runCheck(ctx, check.name, check.limit, check.run) })
	}
	running.Wait()

	return append(all, slices.Concat(results...)...)
}

// runCheck runs one check with a timeout and labels its findings with name. A panic becomes a failure.
func runCheck(
	ctx context.Context,
	name string,
	limit time.Duration,
	check func(context.Context) []findings.Finding,
) (found []findings.Finding) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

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
	if why.Code != condition.RequestFailed || action == "" {
		action = cmp.Or(why.Remedy(), action, "run quorate doctor again")
	}
	return []findings.Finding{{Severity: findings.Failure, Message: why.Cause(), Code: why.Code, Action: action}}
}

func (d *doctor) checkCredentials(ctx context.Context) []findings.Finding {
	const action = "make aws sts get-caller-identity work in this shell, and check --role-arn"
	c, err := d.clusterClients(ctx, d.cluster)
	if err != nil {
		return errorFinding(err, action)
	}
	out, err := c.reader.STS.GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{})
	if err != nil {
		return errorFinding(err, action)
	}

	d.aws = c
	return okFinding("%s, for %s", aws.ToString(out.Arn), d.cluster.Region)
}

// checkPermissions makes the read calls that a plan needs, and has IAM simulate the write calls.
func (d *doctor) checkPermissions(ctx context.Context) []findings.Finding {
	cluster, sketchErr := d.sketchCluster(ctx)
	scope := planning.ScopeOf(cluster)
	scope.HealthOnly = sketchErr != nil
	state, err := actual.Observe(ctx, d.aws.reader, scope)
	found := okFinding("the cluster's resources can be read")
	if err != nil {
		found = errorFinding(err, "")
	}

	switch {
	case sketchErr != nil:
		return append(found, skippedFinding("the other permissions depend on what kops makes of the manifests: "+sketchErr.Error())...)
	case d.planOnly:
		return found
	}

	writes, err := preflight.CheckRole(ctx, d.aws.reader, preflight.Input{
		Cluster: cluster.Name,
		Region:  cluster.Region,
		Want:    cluster.Topology,
		Have:    state,
	}, cluster.Policy.Lifecycles)
	return append(found, reportWrites(writes, err, "IAM denies none of the calls that create, roll and delete the cluster")...)
}

// sketchCluster returns the cluster with the resources that kops would create for it. On error it returns the cluster unchanged.
func (d *doctor) sketchCluster(ctx context.Context) (desired.Cluster, error) {
	kops, err := d.newKops(ctx, d.cluster)
	if err != nil {
		return d.cluster, err
	}
	sketched, err := kops.Sketch(ctx, d.cluster)
	if err != nil {
		return d.cluster, err
	}
	return sketched, nil
}

// reportWrites converts the result of an IAM policy simulation to findings: one failure for all denied actions, and a warning for
// each uncertain result. If there are neither, it reports the success message.
func reportWrites(predicted preflight.Findings, err error, success string) (found []findings.Finding) {
	if err != nil {
		return newFinding(findings.Warning, "IAM cannot be asked what this role may change: "+awsapi.Explain(err),
			"a missing permission is then found only when it is needed")
	}

	denied := map[string]bool{}
	for _, p := range predicted.Problems {
		denied[fmt.Sprint(cmp.Or(p.Reason.Args["action"], p.Reason.Args["actions"]))] = true
	}
	if len(denied) > 0 {
		found = newFinding(findings.Failure, "IAM does not allow "+printable.JoinFirst(slices.Sorted(maps.Keys(denied)), 20, ", "),
			"grant what quorate iam-policy --apply prints; for a role that only plans, run quorate doctor --plan-only")
	}

	for _, warning := range predicted.Warnings {
		found = append(found, newFinding(findings.Warning, warning,
			"the real call may succeed; if AWS denies it, the cluster's status names the action")...)
	}

	if len(found) == 0 {
		return okFinding("%s", success)
	}
	return found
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
	return okFinding("%s can be read, in %s", d.cluster.ConfigBase, store.Region())
}

func (d *doctor) checkLease(ctx context.Context) []findings.Finding {
	url := topology.DocumentURL(d.cluster.ConfigBase, d.cluster.Name+"/lease.json")
	notes, err := d.Notes(ctx, d.cluster)
	if err != nil {
		return skippedFinding("the bucket cannot be opened")
	}

	record, err := lease.Observe(ctx, leaseObject(notes, d.cluster.Name))
	if err != nil {
		return errorFinding(err, "check the bucket; if the lease is damaged, stop all services and run: aws s3 rm "+url)
	}

	found := okFinding("it is free")
	if !record.Released {
		found = newFinding(findings.Warning, fmt.Sprintf("%s, and last renewed it at %s", record, record.Renewed.Format(time.RFC3339)),
			"if that process has died, the next one takes the lease over by itself")
	}
	if record.Source != "" {
		found = append(found, newFinding(findings.OK,
			fmt.Sprintf("the last service followed %s, at commit %.10s", strings.Join(strings.Fields(record.Source), " "), record.Commit),
			"only to move to a repository without that commit: stop that service, and run: aws s3 rm "+url)...)
	}
	return found
}

// checkKops checks that the kops version that the cluster needs is available.
func (d *doctor) checkKops(ctx context.Context) []findings.Finding {
	stored, readable := d.storedKopsVersion(ctx)
	chosen, err := d.cluster.ChooseKopsVersion(stored)
	if unnamed, ok := errors.AsType[*kopsbin.UnsupportedError](err); ok {
		return newFinding(findings.Failure, unnamed.Cause(), unnamed.Remedy())
	}

	needed := cmp.Or(chosen, kopsbin.DefaultVersion)
	binary, err := FindKops(ctx, needed)
	missing, isMissing := errors.AsType[*kopsbin.NotFoundError](err)
	unsupported, isUnsupported := errors.AsType[*kopsbin.UnsupportedError](err)
	switch need := "the cluster needs kops " + needed; {
	case isMissing:
		return newFinding(findings.Failure, need+", but "+missing.Cause(), missing.Remedy)
	case isUnsupported:
		return newFinding(findings.Failure, need+", but "+unsupported.Cause(), unsupported.Remedy())
	case err != nil:
		return errorFinding(err, "")
	case !readable:
		return skippedFinding("kops " + binary.Version + " is installed, and the cluster's version cannot be read from the bucket")
	case kopsbin.IsUntested(needed):
		return newFinding(findings.Warning, need+", which is installed, but untested with this Quorate", "update Quorate when you can")
	case stored == "":
		return okFinding("the cluster will be created with kops %s", needed)
	default:
		return okFinding("%s, which is installed", need)
	}
}

func checkSandbox(context.Context) []findings.Finding {
	if err := kopsbin.CheckSandbox(); err != nil {
		return newFinding(findings.Warning, "kops runs unconfined, so pull requests from forks are not planned: "+err.Error(),
			"run the service on Linux 5.13 or later with Landlock")
	}
	return okFinding("the kernel confines kops")
}

// storedKopsVersion returns the kops version that the state store records for the cluster. The version is empty for a new
// cluster. readable is false if the state store cannot be read.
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

// observeControlPlane reads the cluster's instances. It returns findings, and the caller skips its check, if that fails or there
// is no control-plane instance.
func (d *doctor) observeControlPlane(ctx context.Context) (actual.State, []findings.Finding) {
	state, err := actual.Observe(ctx, d.aws.reader, actual.Scope{Cluster: d.cluster.Name, Region: d.cluster.Region, HealthOnly: true})
	switch {
	case err != nil:
		return state, skippedFinding("the cluster's instances cannot be listed")
	case !slices.ContainsFunc(state.Instances, func(m topology.Instance) bool { return m.Role == topology.ControlPlane && !m.IsGone() }):
		return state, newFinding(findings.Warning, "not checked: the cluster has no control-plane instance in this account and region",
			"run quorate doctor again when it has")
	}
	return state, nil
}

// downgradeIfPlanOnly turns failures into warnings with --plan-only, because plans work without access to Kubernetes and etcd.
func (d *doctor) downgradeIfPlanOnly(found []findings.Finding) []findings.Finding {
	for i, f := range found {
		if d.planOnly && f.Severity == findings.Failure {
			found[i].Severity = findings.Warning
			found[i].Message = f.Message + " (plans work without it)"
		}
	}
	return found
}

const (
	grantKeysAction      = "let this role read pki/private in the state store, as quorate iam-policy --apply does, and leave --keys-from-state on"
	allowAPIAccessAction = "if you use a proxy, check that it answers; otherwise allow this host in spec.kubernetesApiAccess, or use --proxy or --kubeconfig (docs/how-to/access-kubernetes.md)"
)

func (d *doctor) checkKubernetes(ctx context.Context) []findings.Finding {
	if _, skipped := d.observeControlPlane(ctx); skipped != nil {
		return skipped
	}

	api, err := d.connector.openKubernetes(ctx, d.cluster)
	if err != nil {
		return d.downgradeIfPlanOnly(errorFinding(err, "correct --kubeconfig or --proxy, or "+grantKeysAction))
	}
	if api == nil {
		return d.downgradeIfPlanOnly(
			newFinding(findings.Failure, "there are no credentials for the Kubernetes API", "use --kubeconfig, or "+grantKeysAction))
	}

	nodes, err := api.Nodes(ctx)
	if err != nil {
		return d.downgradeIfPlanOnly(newFinding(findings.Failure, "the API does not list nodes: "+err.Error(), allowAPIAccessAction))
	}
	return okFinding("the API answers, and lists %s", printable.Count(len(nodes), "node"))
}

func (d *doctor) checkEtcd(ctx context.Context) (found []findings.Finding) {
	state, skipped := d.observeControlPlane(ctx)
	if skipped != nil {
		return skipped
	}

	conn, err := d.connector.connect(ctx, d.cluster)
	if err != nil {
		return d.downgradeIfPlanOnly(errorFinding(err, "correct --kubeconfig or --proxy, or "+grantKeysAction))
	}
	if conn.prober.TLS == nil {
		return d.downgradeIfPlanOnly(newFinding(findings.Failure, "there is no client certificate for etcd", grantKeysAction))
	}

	status, err := d.newObserver(conn, d.cluster).ReadControlPlane(ctx, state.Topology, state.Bindings)
	if err != nil {
		return d.downgradeIfPlanOnly(errorFinding(err, allowAPIAccessAction))
	}

	for _, etcd := range status.Reports {
		unhealthy := slices.DeleteFunc(slices.Clone(etcd.Members), func(m topology.EtcdMember) bool {
			return m.Health == topology.MemberHealthy
		})
		switch {
		case len(unhealthy) == 0:
			found = append(found, okFinding("%s: every member answers (%d)", etcd.Name, len(etcd.Members))...)
		case len(unhealthy) == len(etcd.Members):
			found = append(found, newFinding(
				findings.Failure,
				fmt.Sprintf("%s: no member answers: %s", etcd.Name, etcd.Reasons[unhealthy[0].Name]),
				allowAPIAccessAction,
			)...)
		default:
			found = append(found, newFinding(
				findings.Warning,
				fmt.Sprintf("%s can be reached, but member %s is not healthy: %s", etcd.Name, unhealthy[0].Name, etcd.Reasons[unhealthy[0].Name]),
				"run quorate check",
			)...)
		}
	}

	if len(found) == 0 {
		return newFinding(findings.Failure, "the cluster has no etcd volumes", "run quorate check")
	}
	return d.downgradeIfPlanOnly(found)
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

	if why := planned.AwaitsConfirmation(); why.IsSet() {
		return []findings.Finding{{Severity: findings.Warning, Message: why.Cause(), Code: why.Code, Action: why.Remedy()}}
	}
	return okFinding("%s", planned.Render().Summary())
}
