package findings

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/status"
)

var testTime = time.Date(2026, 8, 6, 12, 0, 0, 0, time.UTC)

const day = 24 * time.Hour

// The CA certificate, and the certificate that the API servers present in these tests.
var caCert, servingCert = newCertificates(testTime.AddDate(9, 0, 0), testTime.AddDate(1, 0, 0))

func newCertificates(caExpiry, servingExpiry time.Time) (ca, server *x509.Certificate) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		panic(err)
	}
	ca = &x509.Certificate{SerialNumber: big.NewInt(7), Subject: pkix.Name{CommonName: "kubernetes-ca"}, NotBefore: testTime.AddDate(-1, 0, 0), NotAfter: caExpiry,
		KeyUsage: x509.KeyUsageCertSign, IsCA: true, BasicConstraintsValid: true}
	server = &x509.Certificate{SerialNumber: big.NewInt(8), Subject: pkix.Name{CommonName: "kubernetes-master"}, NotBefore: testTime.AddDate(-1, 0, 0), NotAfter: servingExpiry}
	sign := func(c, issuer *x509.Certificate) *x509.Certificate {
		der, err := x509.CreateCertificate(rand.Reader, c, issuer, key.Public(), key)
		if err != nil {
			panic(err)
		}
		parsed, err := x509.ParseCertificate(der)
		if err != nil {
			panic(err)
		}
		return parsed
	}
	ca = sign(ca, ca)
	return ca, sign(server, ca)
}

func groupRef(name string) topology.Ref {
	return topology.Ref{Kind: topology.KindAutoScalingGroup, Name: name}
}

// healthyFacts returns new facts of a healthy cluster with three control-plane nodes and two workers.
func healthyFacts(t *testing.T) Facts {
	t.Helper()
	f := Facts{Cluster: desired.Cluster{Name: "ha.example.com", Region: "us-east-1", API: "api.ha.example.com"}}
	var want []topology.Resource
	f.At = testTime
	f.APIVersion.Value = "v1.36.3"
	f.Kubernetes.Nodes = actual.Nodes{HasAccess: true, ByInstance: map[string]kube.Node{}}
	f.Facts.Desired = map[topology.Ref]int{}
	f.Groups = map[topology.Ref]actual.GroupDetails{groupRef("master-a"): {}}
	for _, report := range []string{"events", "main"} {
		f.Health.Value.Etcd = append(f.Health.Value.Etcd, etcdstatus.Report{EtcdCluster: topology.EtcdCluster{Name: report}, Leader: "a", Reasons: map[string]string{}, Sizes: map[string]etcdstatus.Size{}})
	}
	add := func(group string, role topology.Role, instances ...string) {
		g := topology.AutoScalingGroup{Name: group, Role: role, Template: "new", Min: len(instances), Max: len(instances), Zones: []string{"us-east-1a"}, Ownership: topology.Owned}
		want = append(want, g)
		f.Facts.Desired[g.Ref()] = len(instances)
		for _, id := range instances {
			f.Instances = append(f.Instances, topology.Instance{ID: id, Group: groupRef(group), Role: role, Template: "new", State: "running", Lifecycle: "InService", Healthy: true, Launched: testTime.Add(-time.Hour)})
			f.Kubernetes.Nodes.ByInstance[id] = kube.Node{Name: "node-" + id, Instance: id, Ready: true, Schedulable: true, Version: "v1.36.3"}
			if role == topology.ControlPlane {
				for _, component := range kube.ControlPlaneComponents {
					f.Kubernetes.Pods = append(f.Kubernetes.Pods, kube.Pod{Node: "node-" + id, Component: component, Critical: true})
				}
				f.ServingCertificates = append(f.ServingCertificates, ServingCertificate{Group: groupRef(group), Instance: id, Certificate: Fact[*x509.Certificate]{Value: servingCert}})
			}
		}
	}
	for _, letter := range []string{"a", "b", "c"} {
		add("master-"+letter, topology.ControlPlane, "i-"+letter)
		f.Health.Value.Nodes = append(f.Health.Value.Nodes, health.Node{Group: groupRef("master-" + letter), Zone: "us-east-1" + letter, Instance: "i-" + letter, Launched: testTime.Add(-time.Hour)})
		for i := range f.Health.Value.Etcd {
			f.Health.Value.Etcd[i].Members = append(f.Health.Value.Etcd[i].Members, topology.EtcdMember{Name: letter, Zone: "us-east-1" + letter, Health: topology.MemberHealthy})
			f.Health.Value.Etcd[i].Sizes[letter] = etcdstatus.Size{File: 100 << 20, InUse: 90 << 20, Quota: 2 << 30}
		}
	}
	add("nodes", topology.Worker, "i-1", "i-2")
	want = append(want, topology.DNSRecord{Name: "api.ha.example.com", Type: "A", Values: []string{"203.0.113.123"}, Ownership: topology.Owned},
		topology.DNSRecord{Name: "api.internal.ha.example.com", Type: "A", Values: []string{"203.0.113.123"}, Ownership: topology.Owned})
	var have []topology.Resource
	for _, r := range want {
		if record, ok := r.(topology.DNSRecord); ok {
			record.Values = []string{"192.0.2.7"}
			r = record
		}
		have = append(have, r)
	}
	f.Cluster.Topology, f.Topology = topologyOf(t, want...), topologyOf(t, have...)
	for _, name := range []string{"events", "main"} {
		f.Backups = append(f.Backups, BackupTimes{Etcd: name, Store: "s3://state/backups/" + name, Backup: Fact[time.Time]{Value: testTime.Add(-10 * time.Minute)}})
	}
	f.CACertificates.Value = []*x509.Certificate{caCert}
	return f
}

func topologyOf(t *testing.T, resources ...topology.Resource) topology.Topology {
	t.Helper()
	topo, err := topology.New(resources...)
	if err != nil {
		t.Fatal(err)
	}
	return topo
}

// problemLines returns one line for each finding that is not OK.
func problemLines(r Report) []string {
	var lines []string
	for _, f := range r.Findings {
		if f.Severity != OK {
			lines = append(lines, fmt.Sprintf("%s %s %s: %s", f.Severity, f.Check, f.Subject, f.Message))
		}
	}
	return lines
}

func TestAHealthyClusterIsOKInEveryCheck(t *testing.T) {
	r := RunChecks(healthyFacts(t))
	if problems := problemLines(r); len(problems) > 0 {
		t.Errorf("problems = %v, want none", problems)
	}
	seen := map[string]bool{}
	for _, f := range r.Findings {
		seen[f.Check] = true
	}
	if diff := cmp.Diff(slices.Sorted(slices.Values(Checks())), slices.Sorted(maps.Keys(seen))); diff != "" {
		t.Errorf("checks with findings (-want +got):\n%s", diff)
	}
}

func TestChecksDetectEachProblem(t *testing.T) {
	record := func(f *Facts, name, value string) {
		var all []topology.Resource
		for _, r := range f.Topology.All() {
			if d, ok := r.(topology.DNSRecord); ok && d.Name == name {
				d.Values = []string{value}
				r = d
			}
			all = append(all, r)
		}
		f.Topology = topologyOf(t, all...)
	}
	node := func(f *Facts, id string, change func(*kube.Node)) {
		n := f.Kubernetes.Nodes.ByInstance[id]
		change(&n)
		f.Kubernetes.Nodes.ByInstance[id] = n
	}
	main := func(f *Facts) *etcdstatus.Report { return &f.Health.Value.Etcd[1] }
	for name, c := range map[string]struct {
		setup func(f *Facts)
		want  string // one of problemLines; its first word is the highest severity in the report
	}{
		"a change waits": {func(f *Facts) { f.Plan.Changes = []diff.Change{{Ref: groupRef("nodes"), Effect: diff.Roll}} }, "warning manifest : 1 change is not applied yet"},
		"a node keeps a lost setting": {
			setup: func(f *Facts) {
				f.Plan.LostSettings = []diff.LostSetting{{
					Group:         groupRef("nodes"),
					InstanceGroup: "nodes",
					Setting:       "on m5.large",
					Instances:     []string{"i-1"},
				}}
			},
			want: "warning templates nodes: 1 node still runs on m5.large, which group nodes no longer uses: i-1",
		},
		"a change is forbidden": {func(f *Facts) {
			f.Plan.Changes = []diff.Change{{Ref: groupRef("nodes"), Effect: diff.Forbid, Reason: condition.Of(condition.ManifestRefused, "why", "it would destroy")}}
		}, "failure manifest autoscaling-group/nodes: the manifest asks for a forbidden change, so nothing is applied: it would destroy"},
		"the lease is away":   {func(f *Facts) { f.LeaseHolder.Unknown = "S3 is throttling" }, "unknown lease : the cluster's lease cannot be read, so nothing is changed: S3 is throttling"},
		"it is paused":        {func(f *Facts) { f.Cluster.Policy.Paused = "the sale" }, "warning manifest : the cluster is paused: the sale"},
		"a worker starts":     {func(f *Facts) { f.Instances[3].Lifecycle = "Pending" }, "failure instances nodes: 1 of 2 instances in service (i-1 is Pending, 1 h after its launch)"},
		"a worker is missing": {func(f *Facts) { f.Instances = f.Instances[:4] }, "failure instances nodes: 1 of 2 instances in service"},
		"a group is missing":  {func(f *Facts) { f.Topology = topologyOf(t) }, "failure instances nodes: the group does not exist"},
		"an instance belongs to nobody": {func(f *Facts) {
			f.Instances = append(f.Instances, topology.Instance{ID: "i-9", State: "running", Role: topology.Bastion})
		}, "warning instances i-9: the instance has the cluster's tags and belongs to no group"},
		"a volume is elsewhere": {func(f *Facts) {
			f.Health.Value.Nodes[1].FailedChecks = []condition.Condition{condition.Of(condition.VolumeNotAttached, "volume", "volume/b.etcd-main", "instance", "i-b")}
		}, "failure control-plane master-b: volume/b.etcd-main is not attached to instance i-b yet (launched 1 h ago)"},
		"the control plane is unknown":           {func(f *Facts) { f.Health = Fact[health.ControlPlane]{Unknown: "nobody answers"} }, "unknown control-plane : the control plane cannot be observed: nobody answers"},
		"nobody has checked control-plane nodes": {func(f *Facts) { f.Health = Fact[health.ControlPlane]{} }, "unknown control-plane : nothing was found to check"},
		"a member is unhealthy": {func(f *Facts) {
			main(f).Members[1].Health = topology.MemberUnhealthy
			main(f).Reasons["b"] = "it has raised the alarm CORRUPT"
		}, "failure etcd main/b: the member is unhealthy: it has raised the alarm CORRUPT"},
		"etcd is out of space":   {func(f *Facts) { main(f).NoSpace = []uint64{1} }, "failure etcd main: it has raised the alarm NOSPACE, and rejects writes"},
		"a member is unknown":    {func(f *Facts) { main(f).Members[1].Health = topology.MemberUnknown }, "unknown etcd main/b: the member's health is unknown: it gave no reason"},
		"a node cannot be asked": {withRepair(condition.Of(condition.ControlPlaneNoAnswer, "why", "no route to host")), "unknown repairs master-b: the control plane cannot be observed: no route to host"},
		"a member learns":        {func(f *Facts) { main(f).Members[1].Learner = true }, "warning etcd main/b: the member is a learner and has no vote yet"},
		"nobody leads":           {func(f *Facts) { main(f).Leader = "" }, "failure etcd main: the members have not agreed on a leader"},
		"a member too few":       {func(f *Facts) { main(f).Members = main(f).Members[:2] }, "warning etcd main: members a, b are healthy, and a is the leader; quorum survives the loss of 0 members, as it would with one member fewer"},
		"a database is nearly full": {func(f *Facts) {
			main(f).Sizes["b"] = etcdstatus.Size{File: 1800 << 20, InUse: 1700 << 20, Quota: 2 << 30}
		}, "warning etcd main/b: its database takes 1.8 GiB of 2.0 GiB (88%); defragmenting would free 100 MiB"},
		"a database of an old member": {func(f *Facts) { main(f).Sizes["b"] = etcdstatus.Size{File: 2 << 30, InUse: 1 << 20} }, "failure etcd main/b: its database takes 2.0 GiB of 2.0 GiB (100%); defragmenting would free 2.0 GiB"},
		"a roll has halted":           {withRepair(newReason("halted: us-east-1b did not recover").WithSince(testTime.Add(-time.Hour))), "failure repairs master-b: halted: us-east-1b did not recover (began 1 h ago)"},
		"a volume hangs":              {withRepair(newReason("AWS is detaching it").WithActor(condition.AWS)), "warning repairs master-b: AWS is detaching it"},
		"a kubelet's certificate can end": {func(f *Facts) {
			f.Instances[3].Launched = f.At.Add(-440 * day)
		}, "warning certificates nodes: the certificates of instance i-1 in nodes expire between 2026-08-21 and 2026-09-20"},
		"an instance is older": {func(f *Facts) { f.Instances[3].Template = "old" }, "warning templates nodes: an older launch template is used by 1 of 2 instances: i-1"},
		"the last launch failed, and hurts": {func(f *Facts) {
			f.Groups[groupRef("nodes")] = actual.GroupDetails{Launch: actual.Launch{Failure: "no capacity", Since: testTime.Add(-time.Minute)}}
			f.Instances = f.Instances[:4]
		}, "failure launches nodes: launches have failed for 1 min: no capacity"},
		"the API's name is a placeholder": {func(f *Facts) { record(f, "api.ha.example.com", "203.0.113.123") }, "failure dns api.ha.example.com: it still points to kops's placeholder, 203.0.113.123"},
		"another name is":                 {func(f *Facts) { record(f, "api.internal.ha.example.com", "203.0.113.123") }, "warning dns api.internal.ha.example.com: it still points to kops's placeholder, 203.0.113.123"},
		"there is no Kubernetes":          {func(f *Facts) { f.Kubernetes = actual.Kubernetes{} }, "unknown kubernetes : nodes, pods and versions are unknown: there is no access to Kubernetes"},
		"an instance has not joined":      {func(f *Facts) { delete(f.Kubernetes.Nodes.ByInstance, "i-1") }, "failure kubernetes i-1: the instance of nodes has not joined as a node, 1 h after its launch"},
		"a node is not ready": {func(f *Facts) {
			node(f, "i-1", func(n *kube.Node) { n.Ready, n.Reason = false, "its kubelet stopped reporting" })
		}, "failure kubernetes node-i-1: the node is not ready: its kubelet stopped reporting"},
		"a node is cordoned":      {func(f *Facts) { node(f, "i-1", func(n *kube.Node) { n.Schedulable = false }) }, "warning kubernetes node-i-1: the node was cordoned, and not by Quorate"},
		"a static pod is missing": {func(f *Facts) { f.Kubernetes.Pods = slices.Delete(f.Kubernetes.Pods, 5, 6) }, "failure kubernetes node-i-b: the control-plane node has no kube-scheduler pod"},
		"a pod of the system is unhealthy": {func(f *Facts) {
			f.Kubernetes.Pods = append(f.Kubernetes.Pods, kube.Pod{Name: "kube-system/dns", Critical: true, Problem: "is pending"})
		}, "failure kubernetes kube-system/dns: it is pending"},
		"a kubelet is newer":                {func(f *Facts) { node(f, "i-1", func(n *kube.Node) { n.Version = "v1.37.0" }) }, "failure kubernetes node-i-1: the kubelet runs v1.37.0, newer than the API server's v1.36.3"},
		"a kubelet is four versions behind": {func(f *Facts) { node(f, "i-1", func(n *kube.Node) { n.Version = "v1.32.9" }) }, "failure kubernetes node-i-1: the kubelet runs v1.32.9, more than 3 minor versions older than the API server's v1.36.3"},
		"a version that nobody can read":    {func(f *Facts) { node(f, "i-1", func(n *kube.Node) { n.Version = "new" }) }, "unknown kubernetes node-i-1: the kubelet reports the invalid version \"new\""},
		"backups are late":                  {func(f *Facts) { f.Backups[1].Backup.Value = testTime.Add(-3 * time.Hour) }, "warning backups main: the newest backup in s3://state/backups/main is 3 h old"},
		"backups are days old":              {func(f *Facts) { f.Backups[1].Backup.Value = testTime.AddDate(0, 0, -3) }, "failure backups main: the newest backup in s3://state/backups/main is 3 days old"},
		"there is no backup":                {func(f *Facts) { f.Backups[1].Backup.Value = time.Time{} }, "failure backups main: there is no backup in s3://state/backups/main, and no volume snapshot"},
		"backups cannot be listed":          {func(f *Facts) { f.Backups[1].Backup = Fact[time.Time]{Unknown: "AWS denied s3:ListBucket"} }, "unknown backups main: the age of the newest backup is unknown: AWS denied s3:ListBucket"},
		"nobody knows an etcd cluster":      {func(f *Facts) { f.Backups = nil }, "unknown backups : nothing was found to check"},
		"an API server is silent": {func(f *Facts) {
			f.ServingCertificates[1].Certificate = Fact[*x509.Certificate]{Unknown: "connection refused"}
		}, "unknown certificates master-b: the API server's certificate cannot be read: connection refused"},
		"a certificate ends": {func(f *Facts) {
			f.ServingCertificates[1].Certificate.Value = servingCertExpiringAt(testTime.AddDate(0, 0, 20))
		}, "warning certificates master-b: the API server's certificate expires in 20 days"},
		"a certificate ends tomorrow": {func(f *Facts) {
			f.ServingCertificates[1].Certificate.Value = servingCertExpiringAt(testTime.Add(30 * time.Hour))
		}, "failure certificates master-b: the API server's certificate expires in 30 h"},
		"a certificate has ended": {func(f *Facts) {
			f.ServingCertificates[1].Certificate.Value = servingCertExpiringAt(testTime.AddDate(0, 0, -2))
		}, "failure certificates master-b: the API server's certificate expired 2 days ago"},
		"an authority ends":        {func(f *Facts) { f.At = caCert.NotAfter.AddDate(0, 0, -100); f.ServingCertificates = nil }, "warning certificates kubernetes-ca: the CA certificate of kubernetes-ca is valid until " + caCert.NotAfter.Format(time.DateOnly)},
		"the authority is unknown": {func(f *Facts) { f.CACertificates = Fact[[]*x509.Certificate]{Unknown: "AWS denied s3:GetObject"} }, "unknown certificates kubernetes-ca: the CA certificates cannot be read: AWS denied s3:GetObject"},
		"somebody else signed": {func(f *Facts) {
			_, f.ServingCertificates[1].Certificate.Value = newCertificates(testTime.AddDate(9, 0, 0), testTime.AddDate(1, 0, 0))
		}, "failure certificates master-b: the API server presents a certificate that no CA in the state store signed"},
	} {
		t.Run(name, func(t *testing.T) {
			f := healthyFacts(t)
			c.setup(&f)
			r := RunChecks(f)
			if !slices.Contains(problemLines(r), c.want) {
				t.Errorf("want the finding %q, got:\n%s", c.want, strings.Join(problemLines(r), "\n"))
			}
			onlyWarns := r.Count(Failure)+r.Count(Unknown) == 0
			if onlyWarns != strings.HasPrefix(c.want, "warning") && name != "an authority ends" {
				t.Errorf("the worst finding is not %q:\n%s", c.want, strings.Join(problemLines(r), "\n"))
			}
			if code := r.AddStatus(statusWith(health.Healthy)).ExitCode(); code != min(r.Count(Failure), 1) {
				t.Errorf("exit code = %d for a Healthy cluster with %d failures", code, r.Count(Failure))
			}
			if line := r.AddStatus(statusWith(health.Healthy)).SummaryLine(NoColor); strings.Contains(line, "is healthy") != (r.Count(Failure) == 0) {
				t.Errorf("summary = %q, want it to say healthy only without a failure", line)
			}
			for _, finding := range r.Findings {
				if finding.Severity == Failure && finding.Action == "" {
					t.Errorf("failure without an action: %+v", finding)
				}
			}
		})
	}
}

func TestKarpenterInstanceIsNotReportedAsUnmanaged(t *testing.T) {
	f := healthyFacts(t)
	f.Instances = append(f.Instances, topology.Instance{ID: "i-9", State: "running", Role: topology.Worker, NodePool: "pool"})
	if found := f.checkUnmanagedInstances(); len(found) > 0 {
		t.Error(found)
	}
}

func newReason(text string) condition.Condition {
	return condition.Of(condition.RequestFailed, "why", text)
}

func TestAnOldAPIServerThatIsSilentIsJudgedByItsAge(t *testing.T) {
	f := healthyFacts(t)
	f.Instances[1].Launched = f.At.Add(-490 * day)
	f.ServingCertificates[1].Certificate = Fact[*x509.Certificate]{Unknown: "connection refused"}

	want := []string{"failure certificates master-b: the certificates of instance i-b in master-b may have expired, because it was launched on 2025-04-03"}
	if d := cmp.Diff(want, problemLines(RunChecks(f))); d != "" {
		t.Errorf("findings (-want +got):\n%s", d)
	}
	if got, want := f.EarliestExpiries(f.assessCertificates())["api-server"], f.At.Add(-35*day); !got.Equal(want) {
		t.Errorf("the metric has the expiry %s, want %s", got, want)
	}
}

// servingCertExpiringAt returns a copy of the serving certificate with the given expiry.
func servingCertExpiringAt(at time.Time) *x509.Certificate {
	c := *servingCert
	c.NotAfter = at
	return &c
}

func TestSkippedChecksHaveNoFindingsAndAreListed(t *testing.T) {
	f := healthyFacts(t)
	f.Kubernetes = actual.Kubernetes{}
	r := RunChecks(f, "kubernetes").AddStatus(statusWith(health.Healthy))
	if len(problemLines(r)) > 0 || !slices.Equal(r.SkippedChecks, []string{"kubernetes"}) || !strings.Contains(r.SummaryLine(NoColor), "(without kubernetes)") {
		t.Errorf("problems = %v, summary = %s; want a healthy cluster with the kubernetes check skipped", problemLines(r), r.SummaryLine(NoColor))
	}
}

func statusWith(state health.State) status.Status {
	return status.Status{Name: "ha.example.com", Health: health.Report{State: state}, Sync: status.Synced}
}

func TestSkippingACheckDoesNotChangeTheVerdict(t *testing.T) {
	r := RunChecks(healthyFacts(t), "kubernetes").AddStatus(statusWith(health.Degraded))
	if got, want := r.SummaryLine(NoColor), "ha.example.com is degraded (without kubernetes)"; got != want || r.ExitCode() != 1 {
		t.Errorf("summary = %q with exit code %d, want %q and 1", got, r.ExitCode(), want)
	}
}

func TestBackupAgeIsComparedWithTheInterval(t *testing.T) {
	for hours, want := range map[time.Duration]Severity{30: OK, 50: Warning, 100: Failure} {
		times := BackupTimes{Interval: 24 * time.Hour, Backup: Fact[time.Time]{Value: testTime.Add(-hours * time.Hour)}}
		if got := checkBackupAge(times, testTime).Severity; got != want {
			t.Errorf("a daily backup after %d hours: severity = %v, want %v", hours, got, want)
		}
	}
}

func TestRecentSnapshotCountsAsABackup(t *testing.T) {
	f := healthyFacts(t)
	f.Backups[0].Backup.Value, f.Backups[0].Snapshot.Value = testTime.AddDate(0, 0, -3), testTime.Add(-time.Hour)
	if r := RunChecks(f); len(problemLines(r)) > 0 {
		t.Error(problemLines(r))
	}
}

func TestLostQuorumRunbookIsLinkedOnlyIfEtcdHasNoLeader(t *testing.T) {
	for leader, want := range map[string]bool{"a": false, "": true} {
		f := healthyFacts(t)
		etcd := &f.Health.Value.Etcd[0]
		etcd.Leader, etcd.Members[1].Health = leader, topology.MemberUnknown
		if got := slices.ContainsFunc(RunChecks(f).Findings, func(f Finding) bool { return strings.Contains(f.Action, "#quorum-is-lost") }); got != want {
			t.Errorf("leader %q: links to the runbook = %t, want %t", leader, got, want)
		}
	}
}

func withRepair(reason condition.Condition) func(*Facts) {
	return func(f *Facts) { f.Repairs = []condition.Condition{reason.WithSubject(groupRef("master-b"))} }
}

func TestWriteTextFormatsTheReportAsATable(t *testing.T) {
	f := healthyFacts(t)
	f.Health.Value.Nodes[1].FailedChecks = []condition.Condition{condition.Of(condition.VolumeNotAttached, "volume", "volume/b.etcd-main", "instance", "i-b")}
	f.Plan.Changes = []diff.Change{{Ref: groupRef("nodes"), Effect: diff.Roll}}
	f.Kubernetes = actual.Kubernetes{}
	var b strings.Builder
	if err := WriteText(&b, RunChecks(f).AddStatus(statusWith(health.Degraded)), func(s Severity, text string) string { return text }); err != nil {
		t.Fatal(err)
	}
	const want = `Cluster:    ha.example.com
Health:     Degraded
Sync:       Synced

STATE    CHECK          SUBJECT   FINDING
warning  manifest       -         1 change is not applied yet
                                  → quorate plan shows the changes; the service or quorate apply makes them
ok       lease          -         no process is changing the cluster
ok       instances      -         2 instances are in service in 1 group
failure  control-plane  master-b  volume/b.etcd-main is not attached to instance i-b yet (launched 1 h ago)
                                  → if Sync above shows no replacement, follow https://github.com/quorate/quorate/blob/main/docs/how-to/on-call.md#a-control-plane-node-is-down
ok       etcd           events    members a, b, c are healthy, and a is the leader; quorum survives the loss of 1 member
ok       etcd           events    the largest database takes 100 MiB of 2.0 GiB (5%); defragmenting would free 10 MiB
ok       etcd           main      members a, b, c are healthy, and a is the leader; quorum survives the loss of 1 member
ok       etcd           main      the largest database takes 100 MiB of 2.0 GiB (5%); defragmenting would free 10 MiB
ok       repairs        -         no rollout has halted, and nothing needs a repair
ok       templates      -         all instances of 4 groups use the current launch template
ok       launches       -         no group fails to launch an instance
ok       dns            -         2 records exist, and none is a placeholder
unknown  kubernetes     -         nodes, pods and versions are unknown: there is no access to Kubernetes
                                  → give access with --kubeconfig or --keys-from-state
ok       drains         -         no node is known to be draining
ok       backups        events    the newest backup in s3://state/backups/events is 10 min old
ok       backups        main      the newest backup in s3://state/backups/main is 10 min old
ok       certificates   -         4 certificates checked; the first expires in 365 days

ha.example.com is degraded; the checks found 1 failure, 1 unknown result, 1 warning
`
	if diff := cmp.Diff(want, b.String()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
