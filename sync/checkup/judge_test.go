package checkup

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

	"github.com/quorate/quorate/actual/vitals"
	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

var testTime = time.Date(2026, 8, 6, 12, 0, 0, 0, time.UTC)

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
	f := Facts{At: testTime, Cluster: desired.Cluster{Name: "ha.example.com", Region: "us-east-1", API: "api.ha.example.com"}}
	var want []topology.Resource
	f.Kubernetes.Value = Kubernetes{Nodes: map[string]kube.Node{}, System: kube.System{Version: "v1.36.3"}}
	for _, report := range []string{"events", "main"} {
		f.ControlPlane.Value.Status.Etcd = append(f.ControlPlane.Value.Status.Etcd, etcdclient.Report{Cluster: quorum.Cluster{Name: report}, Leader: "a", Reasons: map[string]string{}, Sizes: map[string]etcdclient.Size{}})
	}
	add := func(group string, role topology.Role, instances ...string) {
		g := topology.AutoScalingGroup{Name: group, Role: role, Template: "new", Min: len(instances), Max: len(instances), Zones: []string{"us-east-1a"}, Ownership: topology.Owned}
		want = append(want, g)
		live := vitals.Group{Ref: groupRef(group), Desired: len(instances), Version: "2", Versions: map[string]string{},
			RecentActivities: []vitals.Activity{{Description: "Launching a new EC2 instance: " + instances[0], Began: testTime.Add(-2 * time.Hour), Ended: testTime.Add(-time.Hour)}}}
		for _, id := range instances {
			live.Versions[id] = "2"
			f.State.Instances = append(f.State.Instances, topology.Instance{ID: id, Group: groupRef(group), Role: role, Template: "new", State: "running", Lifecycle: "InService", Healthy: true, Launched: testTime.Add(-time.Hour)})
			f.Kubernetes.Value.Nodes[id] = kube.Node{Name: "node-" + id, Instance: id, Ready: true, Schedulable: true, Version: "v1.36.3"}
			if role == topology.ControlPlane {
				for _, component := range kube.ControlPlaneComponents {
					f.Kubernetes.Value.System.Pods = append(f.Kubernetes.Value.System.Pods, kube.Pod{Node: "node-" + id, Component: component, Critical: true})
				}
				f.ServingCertificates = append(f.ServingCertificates, ServingCertificate{Group: groupRef(group), Instance: id, Certificate: Fact[*x509.Certificate]{Value: servingCert}})
			}
		}
		f.Groups.Value = append(f.Groups.Value, live)
	}
	for _, letter := range []string{"a", "b", "c"} {
		add("master-"+letter, topology.ControlPlane, "i-"+letter)
		f.ControlPlane.Value.Status.Nodes = append(f.ControlPlane.Value.Status.Nodes, controlplane.Node{Group: groupRef("master-" + letter), Zone: "us-east-1" + letter, Instance: "i-" + letter, Launched: testTime.Add(-time.Hour)})
		for i := range f.ControlPlane.Value.Status.Etcd {
			f.ControlPlane.Value.Status.Etcd[i].Members = append(f.ControlPlane.Value.Status.Etcd[i].Members, quorum.Member{Name: letter, Zone: "us-east-1" + letter, Health: quorum.Healthy})
			f.ControlPlane.Value.Status.Etcd[i].Sizes[letter] = etcdclient.Size{File: 100 << 20, InUse: 90 << 20, Quota: 2 << 30}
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
	f.Cluster.Topology, f.State.Topology = topologyOf(t, want...), topologyOf(t, have...)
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
	if !r.Healthy || len(problemLines(r)) > 0 {
		t.Errorf("healthy = %v, problems = %v; want a healthy cluster without problems", r.Healthy, problemLines(r))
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
		for _, r := range f.State.Topology.All() {
			if d, ok := r.(topology.DNSRecord); ok && d.Name == name {
				d.Values = []string{value}
				r = d
			}
			all = append(all, r)
		}
		f.State.Topology = topologyOf(t, all...)
	}
	node := func(f *Facts, id string, change func(*kube.Node)) {
		n := f.Kubernetes.Value.Nodes[id]
		change(&n)
		f.Kubernetes.Value.Nodes[id] = n
	}
	main := func(f *Facts) *etcdclient.Report { return &f.ControlPlane.Value.Status.Etcd[1] }
	for name, c := range map[string]struct {
		setup func(f *Facts)
		want  string // one of problemLines; its first word is the highest severity in the report
	}{
		"a change waits": {func(f *Facts) { f.Plan.Changes = []diff.Change{{Ref: groupRef("nodes"), Effect: diff.Roll}} }, "warning manifest : 1 change to AWS to be made"},
		"a change is forbidden": {func(f *Facts) {
			f.Plan.Changes = []diff.Change{{Ref: groupRef("nodes"), Effect: diff.Forbid, Reason: condition.Of(condition.ManifestRefused, "why", "it would destroy")}}
		}, "failure manifest autoscaling-group/nodes: the manifest asks for what is not allowed, so nothing is applied: it would destroy"},
		"the lease is away":      {func(f *Facts) { f.LeaseHolder.Unknown = "S3 is throttling" }, "unknown lease : the cluster's lease cannot be read, so nothing is changed: S3 is throttling"},
		"it is paused":           {func(f *Facts) { f.Cluster.Policy.Paused = "the sale" }, "warning manifest : it is paused: the sale"},
		"a worker starts":        {func(f *Facts) { f.State.Instances[3].Lifecycle = "Pending" }, "failure instances nodes: 1 of 2 instances in service (i-1 is pending for 1 h)"},
		"a worker is missing":    {func(f *Facts) { f.State.Instances = f.State.Instances[:4] }, "failure instances nodes: 1 of 2 instances in service"},
		"a group is missing":     {func(f *Facts) { f.Groups.Value = f.Groups.Value[:3] }, "failure instances nodes: the group is not there"},
		"the groups are unknown": {func(f *Facts) { f.Groups = Fact[[]vitals.Group]{Unknown: "AWS is throttling"} }, "unknown instances : how many instances the groups are meant to have: AWS is throttling"},
		"an instance belongs to nobody": {func(f *Facts) {
			f.State.Instances = append(f.State.Instances, topology.Instance{ID: "i-9", State: "running", Role: topology.Bastion})
		}, "warning instances i-9: it carries the cluster's tags and belongs to no group"},
		"a volume is elsewhere": {func(f *Facts) {
			f.ControlPlane.Value.Status.Nodes[1].FailedChecks = []condition.Condition{condition.Of(condition.VolumeNotAttached, "volume", "volume/b.etcd-main", "instance", "i-b")}
		}, "failure control-plane master-b: volume/b.etcd-main is not attached to instance i-b yet (launched 1 h ago)"},
		"the control plane is unknown":           {func(f *Facts) { f.ControlPlane = Fact[ControlPlaneFacts]{Unknown: "nobody answers"} }, "unknown control-plane : how the control plane is: nobody answers"},
		"nobody has checked control-plane nodes": {func(f *Facts) { f.ControlPlane = Fact[ControlPlaneFacts]{} }, "unknown control-plane : nothing was found to check"},
		"a member is unhealthy": {func(f *Facts) {
			main(f).Members[1].Health = quorum.Unhealthy
			main(f).Reasons["b"] = "it has raised the alarm CORRUPT"
		}, "failure etcd main/b: the member is unhealthy: it has raised the alarm CORRUPT"},
		"etcd is out of space":   {func(f *Facts) { main(f).NoSpace = []uint64{1} }, "failure etcd main: it has raised the alarm NOSPACE, and rejects writes"},
		"a member is unknown":    {func(f *Facts) { main(f).Members[1].Health = quorum.Unknown }, "unknown etcd main/b: nothing more is known"},
		"a node cannot be asked": {withAdvice(repair.Advice{Group: groupRef("master-b"), Reason: condition.Of(condition.ControlPlaneNoAnswer, "why", "no route to host")}), "unknown repairs master-b: the control plane cannot be observed: no route to host"},
		"a member learns":        {func(f *Facts) { main(f).Members[1].Learner = true }, "warning etcd main/b: it is a learner and has no vote yet"},
		"nobody leads":           {func(f *Facts) { main(f).Leader = "" }, "failure etcd main: no leader that a majority agrees on"},
		"a member too few":       {func(f *Facts) { main(f).Members = main(f).Members[:2] }, "warning etcd main: a, b vote and are healthy, a leads; 0 more may fail, as with one member fewer"},
		"a database is nearly full": {func(f *Facts) {
			main(f).Sizes["b"] = etcdclient.Size{File: 1800 << 20, InUse: 1700 << 20, Quota: 2 << 30}
		}, "warning etcd main/b: its database takes 1.8 GiB of 2.0 GiB (88%); defragmenting would free 100 MiB"},
		"a database of an old member":       {func(f *Facts) { main(f).Sizes["b"] = etcdclient.Size{File: 2 << 30, InUse: 1 << 20} }, "failure etcd main/b: its database takes 2.0 GiB of 2.0 GiB (100%); defragmenting would free 2.0 GiB"},
		"a roll has halted":                 {withAdvice(repair.Advice{Group: groupRef("master-b"), Reason: newReason("halted: us-east-1b did not recover").WithSince(testTime.Add(-time.Hour))}), "failure repairs master-b: halted: us-east-1b did not recover (since 1 h)"},
		"a volume hangs":                    {withAdvice(repair.Advice{Group: groupRef("master-b"), Reason: newReason("AWS is detaching it").WithActor(condition.AWS)}), "warning repairs master-b: AWS is detaching it"},
		"a group follows a word":            {func(f *Facts) { f.Groups.Value[3].Version = "$Latest" }, "warning templates nodes: it is not pinned to a version number: it follows $Latest"},
		"an instance is older":              {func(f *Facts) { f.State.Instances[3].Template = "old"; f.Groups.Value[3].Versions["i-1"] = "1" }, "warning templates nodes: 1 of 2 instances run an older template: i-1 (version 1); the group is pinned to version 2"},
		"the last launch failed":            {func(f *Facts) { addFailedLaunch(&f.Groups.Value[3]) }, "warning launches nodes: Launching a new EC2 instance failed 1 min ago: no capacity"},
		"the last launch failed, and hurts": {func(f *Facts) { addFailedLaunch(&f.Groups.Value[3]); f.State.Instances = f.State.Instances[:4] }, "failure launches nodes: Launching a new EC2 instance failed 1 min ago: no capacity"},
		"the API's name is a placeholder":   {func(f *Facts) { record(f, "api.ha.example.com", "203.0.113.123") }, "failure dns api.ha.example.com: it still points to kops's placeholder, 203.0.113.123"},
		"another name is":                   {func(f *Facts) { record(f, "api.internal.ha.example.com", "203.0.113.123") }, "warning dns api.internal.ha.example.com: it still points to kops's placeholder, 203.0.113.123"},
		"there is no Kubernetes":            {func(f *Facts) { f.Kubernetes = Fact[Kubernetes]{Unknown: "there is no access to Kubernetes"} }, "unknown kubernetes : nodes, pods and versions are unknown: there is no access to Kubernetes"},
		"an instance has not joined":        {func(f *Facts) { delete(f.Kubernetes.Value.Nodes, "i-1") }, "failure kubernetes i-1: the instance of nodes has not joined as a node, 1 h after its launch"},
		"a node is not ready": {func(f *Facts) {
			node(f, "i-1", func(n *kube.Node) { n.Ready, n.Reason = false, "its kubelet stopped reporting" })
		}, "failure kubernetes node-i-1: the node is not ready: its kubelet stopped reporting"},
		"a node is cordoned":      {func(f *Facts) { node(f, "i-1", func(n *kube.Node) { n.Schedulable = false }) }, "warning kubernetes node-i-1: the node was cordoned, and not by Quorate"},
		"a static pod is missing": {func(f *Facts) { f.Kubernetes.Value.System.Pods = slices.Delete(f.Kubernetes.Value.System.Pods, 5, 6) }, "failure kubernetes node-i-b: the control-plane node has no pod of kube-scheduler"},
		"a pod of the system is unhealthy": {func(f *Facts) {
			f.Kubernetes.Value.System.Pods = append(f.Kubernetes.Value.System.Pods, kube.Pod{Name: "kube-system/dns", Critical: true, Problem: "is pending"})
		}, "failure kubernetes kube-system/dns: it is pending"},
		"a kubelet is newer":                {func(f *Facts) { node(f, "i-1", func(n *kube.Node) { n.Version = "v1.37.0" }) }, "failure kubernetes node-i-1: the kubelet is of version v1.37.0, newer than the API server's v1.36.3"},
		"a kubelet is four versions behind": {func(f *Facts) { node(f, "i-1", func(n *kube.Node) { n.Version = "v1.32.9" }) }, "failure kubernetes node-i-1: the kubelet is of version v1.32.9, more than 3 minor versions older than the API server's v1.36.3"},
		"a version that nobody can read":    {func(f *Facts) { node(f, "i-1", func(n *kube.Node) { n.Version = "new" }) }, "unknown kubernetes node-i-1: the kubelet's version reads \"new\""},
		"backups are late":                  {func(f *Facts) { f.Backups[1].Backup.Value = testTime.Add(-3 * time.Hour) }, "warning backups main: the newest copy is 3 h old: a backup in s3://state/backups/main"},
		"backups are days old":              {func(f *Facts) { f.Backups[1].Backup.Value = testTime.AddDate(0, 0, -3) }, "failure backups main: the newest copy is 3 days old: a backup in s3://state/backups/main"},
		"there is no backup":                {func(f *Facts) { f.Backups[1].Backup.Value = time.Time{} }, "failure backups main: there is no backup in s3://state/backups/main, and no snapshot of a volume"},
		"backups cannot be listed":          {func(f *Facts) { f.Backups[1].Backup = Fact[time.Time]{Unknown: "AWS denied s3:ListBucket"} }, "unknown backups main: how old the newest copy is: AWS denied s3:ListBucket"},
		"nobody knows an etcd cluster":      {func(f *Facts) { f.Backups = nil }, "unknown backups : nothing was found to check"},
		"an API server is silent": {func(f *Facts) {
			f.ServingCertificates[1].Certificate = Fact[*x509.Certificate]{Unknown: "connection refused"}
		}, "unknown certificates master-b: the certificate of the API server: connection refused"},
		"a certificate ends": {func(f *Facts) {
			f.ServingCertificates[1].Certificate.Value = servingCertExpiringAt(testTime.AddDate(0, 0, 20))
		}, "warning certificates master-b: the API server's certificate ends in 20 days"},
		"a certificate ends tomorrow": {func(f *Facts) {
			f.ServingCertificates[1].Certificate.Value = servingCertExpiringAt(testTime.Add(30 * time.Hour))
		}, "failure certificates master-b: the API server's certificate ends in 30 h"},
		"a certificate has ended": {func(f *Facts) {
			f.ServingCertificates[1].Certificate.Value = servingCertExpiringAt(testTime.AddDate(0, 0, -2))
		}, "failure certificates master-b: the API server's certificate ended 2 days ago"},
		"an authority ends":        {func(f *Facts) { f.At = caCert.NotAfter.AddDate(0, 0, -100); f.ServingCertificates = nil }, "warning certificates kubernetes-ca: the authority 7 ends in 100 days"},
		"the authority is unknown": {func(f *Facts) { f.CACertificates = Fact[[]*x509.Certificate]{Unknown: "AWS denied s3:GetObject"} }, "unknown certificates kubernetes-ca: when the authority ends: AWS denied s3:GetObject"},
		"somebody else signed": {func(f *Facts) {
			_, f.ServingCertificates[1].Certificate.Value = newCertificates(testTime.AddDate(9, 0, 0), testTime.AddDate(1, 0, 0))
		}, "failure certificates master-b: the API server shows a certificate that no CA in the state store signed"},
	} {
		t.Run(name, func(t *testing.T) {
			f := healthyFacts(t)
			c.setup(&f)
			r := RunChecks(f)
			if !slices.Contains(problemLines(r), c.want) {
				t.Errorf("want the finding %q, got:\n%s", c.want, strings.Join(problemLines(r), "\n"))
			}
			if bad := !strings.HasPrefix(c.want, "warning"); r.Healthy == bad && name != "an authority ends" {
				t.Errorf("healthy = %v, want true only for a warning", r.Healthy)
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
	f.State.Instances = append(f.State.Instances, topology.Instance{ID: "i-9", State: "running", Role: topology.Worker, NodePool: "pool"})
	if found := f.checkUnmanagedInstances(); len(found) > 0 {
		t.Error(found)
	}
}

func newReason(text string) condition.Condition {
	return condition.Of(condition.RequestFailed, "why", text)
}

func withAdvice(a repair.Advice) func(*Facts) {
	return func(f *Facts) { f.ControlPlane.Value.Advice = []repair.Advice{a} }
}

// addFailedLaunch appends a failed launch to the group's activities, followed by a launch in progress.
func addFailedLaunch(g *vitals.Group) {
	g.RecentActivities = append(g.RecentActivities, vitals.Activity{Description: "Launching a new EC2 instance.", Message: "no capacity", Failed: true, Began: testTime.Add(-2 * time.Minute), Ended: testTime.Add(-time.Minute)},
		vitals.Activity{Description: "Launching a new EC2 instance.", Began: testTime})
}

// servingCertExpiringAt returns a copy of the serving certificate with the given expiry.
func servingCertExpiringAt(at time.Time) *x509.Certificate {
	c := *servingCert
	c.NotAfter = at
	return &c
}

func TestSkippedChecksHaveNoFindingsAndAreListed(t *testing.T) {
	f := healthyFacts(t)
	f.Kubernetes.Unknown = "there is no access to Kubernetes"
	r := RunChecks(f, "kubernetes")
	if !r.Healthy || !slices.Equal(r.SkippedChecks, []string{"kubernetes"}) || !strings.Contains(r.SummaryLine(NoColor), "(without kubernetes)") {
		t.Errorf("problems = %v, summary = %s; want a healthy cluster with the kubernetes check skipped", problemLines(r), r.SummaryLine(NoColor))
	}
}

func TestRecentSnapshotCountsAsABackup(t *testing.T) {
	f := healthyFacts(t)
	f.Backups[0].Backup.Value, f.Backups[0].Snapshot.Value = testTime.AddDate(0, 0, -3), testTime.Add(-time.Hour)
	if r := RunChecks(f); !r.Healthy || len(problemLines(r)) > 0 {
		t.Error(problemLines(r))
	}
}

func TestLostQuorumRunbookIsLinkedOnlyIfEtcdHasNoLeader(t *testing.T) {
	for leader, want := range map[string]bool{"a": false, "": true} {
		f := healthyFacts(t)
		etcd := &f.ControlPlane.Value.Status.Etcd[0]
		etcd.Leader, etcd.Members[1].Health = leader, quorum.Unknown
		if got := slices.ContainsFunc(RunChecks(f).Findings, func(f Finding) bool { return strings.Contains(f.Action, "#quorum-is-lost") }); got != want {
			t.Errorf("leader %q: links to the runbook = %t, want %t", leader, got, want)
		}
	}
}
