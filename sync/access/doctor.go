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
	"github.com/quorate/quorate/internal/etcdclient"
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

// checkPermissions makes the read calls that a plan needs, and has IAM simulate the write calls.
func (d *doctor) checkPermissions(ctx context.Context) []findings.Finding {
	cluster, sketchErr := d.sketchCluster(ctx)
	scope := planning.ScopeOf(cluster)
	scope.HealthOnly = sketchErr != nil

	// The writes are simulated even if some reads are denied, so that one run lists all missing permissions.
	found := okFinding("the cluster's resources can be read")
	state, err := actual.Observe(ctx, d.aws.reader, scope)
	if err != nil {
		found = errorFinding(err, "")
	}

	if sketchErr != nil {
		why := "the other permissions depend on the manifests, which kops cannot process: " + sketchErr.Error()
		return append(found, skippedFinding(why)...)
	}
	if d.planOnly {
		return found
	}

	writes, err := preflight.CheckRole(ctx, d.aws.reader, preflight.Input{
		Cluster: cluster.Name,
		Region:  cluster.Region,
		Want:    cluster.Topology,
		Have:    state,
	}, cluster.Policy.Lifecycles)
	if err != nil {
		return append(found, newFinding(findings.Warning,
			"IAM's policy simulator cannot tell what this role may change: "+awsapi.Explain(err),
			"allow iam:SimulatePrincipalPolicy, or a missing permission shows only when a change needs it")...)
	}
	return append(found, reportWrites(writes)...)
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
// each uncertain result.
func reportWrites(predicted preflight.Findings) []findings.Finding {
	denied := map[string]bool{}
	for _, problem := range predicted.Problems {
		args := problem.Reason.Args
		denied[fmt.Sprint(cmp.Or(args["action"], args["actions"]))] = true
	}

	var found []findings.Finding
	if len(denied) > 0 {
		actions := slices.Sorted(maps.Keys(denied))
		found = newFinding(findings.Failure, "IAM does not allow "+printable.JoinFirst(actions, 20, ", "),
			"grant what quorate iam-policy --apply prints; for a role that only plans, run quorate doctor --plan-only")
	}

	for _, warning := range predicted.Warnings {
		found = append(found, newFinding(findings.Warning, warning,
			"the real call may succeed; if AWS denies it, the cluster's status names the action")...)
	}

	if len(found) == 0 {
		return okFinding("IAM denies none of the calls that create, roll and delete the cluster")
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
		return skippedFinding("the bucket cannot be opened: " + awsapi.Explain(err))
	}

	record, err := lease.Observe(ctx, leaseObject(notes, d.cluster.Name))
	if err != nil {
		return errorFinding(err, "check the bucket; if the lease is damaged, stop all services and run: aws s3 rm "+url)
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

// checkKops checks that the kops version that the cluster needs is available.
func (d *doctor) checkKops(ctx context.Context) []findings.Finding {
	stored, storedErr := d.storedKopsVersion(ctx)
	chosen, err := d.cluster.ChooseKopsVersion(stored)
	if unsupported, ok := errors.AsType[*kopsbin.UnsupportedError](err); ok {
		return newFinding(findings.Failure, unsupported.Cause(), unsupported.Remedy())
	}

	version := cmp.Or(chosen, kopsbin.DefaultVersion)
	need := "the cluster needs kops " + version

	binary, err := FindKops(ctx, version)
	if missing, ok := errors.AsType[*kopsbin.NotFoundError](err); ok {
		return newFinding(findings.Failure, need+", but "+missing.Cause(), missing.Remedy)
	}
	if unsupported, ok := errors.AsType[*kopsbin.UnsupportedError](err); ok {
		return newFinding(findings.Failure, need+", but "+unsupported.Cause(), unsupported.Remedy())
	}
	if err != nil {
		return errorFinding(err, "")
	}

	switch {
	case storedErr != nil:
		return skippedFinding("kops " + binary.Version + " is installed, but the cluster's version cannot be read from the bucket: " +
			awsapi.Explain(storedErr))
	case kopsbin.IsUntested(version):
		return newFinding(findings.Warning, need+", which is installed, but untested with this Quorate", "update Quorate when you can")
	case stored == "":
		return okFinding("the cluster will be created with kops %s", version)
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
// cluster.
func (d *doctor) storedKopsVersion(ctx context.Context) (string, error) {
	if d.aws == nil {
		return "", errors.New("it needs credentials")
	}

	store, err := d.aws.stores.Open(ctx, d.cluster.ConfigBase)
	if err != nil {
		return "", err
	}

	objects, err := store.Objects(ctx, topology.KopsVersionFile, "")
	if err != nil {
		return "", err
	}
	if len(objects) == 0 {
		return "", nil
	}

	text, err := store.Read(ctx, topology.KopsVersionFile)
	if err != nil {
		return "", err
	}
	return strings.TrimSpace(string(text)), nil
}

// observeControlPlane reads the cluster's instances. It returns findings, and the caller skips its check, if that fails or there
// is no control-plane instance.
func (d *doctor) observeControlPlane(ctx context.Context) (state actual.State, skipped []findings.Finding) {
	scope := actual.Scope{Cluster: d.cluster.Name, Region: d.cluster.Region, HealthOnly: true}
	state, err := actual.Observe(ctx, d.aws.reader, scope)
	if err != nil {
		return actual.State{}, skippedFinding("the cluster's instances cannot be listed: " + awsapi.Explain(err))
	}

	hasControlPlane := slices.ContainsFunc(state.Instances, func(instance topology.Instance) bool {
		return instance.Role == topology.ControlPlane && !instance.IsGone()
	})
	if !hasControlPlane {
		return actual.State{}, newFinding(findings.Warning,
			"not checked: the cluster has no control-plane instance in this account and region",
			"run quorate doctor again when the cluster is running")
	}
	return state, nil
}

// downgradeIfPlanOnly turns failures into warnings with --plan-only, because plans work without access to Kubernetes and etcd.
func (d *doctor) downgradeIfPlanOnly(found []findings.Finding) []findings.Finding {
	if !d.planOnly {
		return found
	}

	for i := range found {
		if found[i].Severity == findings.Failure {
			found[i].Severity = findings.Warning
			found[i].Message += " (plans work without it)"
		}
	}
	return found
}

// These are the remedies for missing access to Kubernetes and etcd.
const (
	grantKeysAction = "let this role read pki/private in the state store, as quorate iam-policy --apply does, " +
		"and leave --keys-from-state on"
	allowAPIAccessAction = "if you use a proxy, check that it answers; otherwise allow this host in spec.kubernetesApiAccess, " +
		"or use --proxy or --kubeconfig (docs/how-to/access-kubernetes.md)"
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
		return d.downgradeIfPlanOnly(newFinding(findings.Failure, "the Kubernetes API cannot be read: "+err.Error(), allowAPIAccessAction))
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

	controlPlane, err := d.newObserver(conn, d.cluster).ReadControlPlane(ctx, state.Topology, state.Bindings)
	if err != nil {
		return d.downgradeIfPlanOnly(errorFinding(err, allowAPIAccessAction))
	}
	if len(controlPlane.Reports) == 0 {
		return newFinding(findings.Failure, "the cluster has no etcd volumes", "run quorate check")
	}

	for _, report := range controlPlane.Reports {
		found = append(found, reportMembers(report)...)
	}
	return d.downgradeIfPlanOnly(found)
}

// reportMembers says whether the members of one etcd cluster can be reached.
func reportMembers(etcd etcdclient.Report) []findings.Finding {
	unhealthy := slices.DeleteFunc(slices.Clone(etcd.Members), func(m topology.EtcdMember) bool {
		return m.Health == topology.MemberHealthy
	})
	if len(unhealthy) == 0 {
		return okFinding("%s: every member answers", etcd.Name)
	}

	member := unhealthy[0].Name
	if len(unhealthy) == len(etcd.Members) {
		return newFinding(findings.Failure, fmt.Sprintf("%s: no member answers: %s", etcd.Name, etcd.Reasons[member]), allowAPIAccessAction)
	}
	return newFinding(findings.Warning,
		fmt.Sprintf("%s can be reached, but member %s is not healthy: %s", etcd.Name, member, etcd.Reasons[member]),
		"run quorate check")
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
