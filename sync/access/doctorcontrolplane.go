package access

import (
	"context"
	"fmt"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/access/findings"
)

// These are the remedies for missing access to Kubernetes and etcd.
const (
	grantKeysAction = "let this role read pki/private in the state store, as quorate iam-policy --apply does, " +
		"and leave --keys-from-state on"
	allowAPIAccessAction = "if you use a proxy, check that it answers; otherwise allow this host in spec.kubernetesApiAccess, " +
		"or use --proxy or --kubeconfig (https://github.com/quorate/quorate/blob/main/docs/how-to/access-kubernetes.md)"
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
		return newFinding(findings.Failure, "the cluster has no etcd volumes",
			"check the account and the region; if the volumes were deleted, restore a backup that quorate backups lists")
	}

	for _, report := range controlPlane.Reports {
		found = append(found, reportMembers(report)...)
	}
	return d.downgradeIfPlanOnly(found)
}

// reportMembers says whether the members of one etcd cluster can be reached.
func reportMembers(etcd etcdstatus.Report) []findings.Finding {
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
		"read /var/log/etcd.log on its node")
}

// observeControlPlane reads the cluster's instances. It returns findings, and the caller skips its check, if that fails or there
// is no control-plane instance.
func (d *doctor) observeControlPlane(ctx context.Context) (state actual.State, skipped []findings.Finding) {
	scope := discovery.Scope{Cluster: d.cluster.Name, Region: d.cluster.Region, HealthOnly: true}
	state, err := discovery.Observe(ctx, d.aws.reader, scope)
	if err != nil {
		return actual.State{}, skippedFinding("the cluster's instances cannot be listed: " + awscall.Explain(err))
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
