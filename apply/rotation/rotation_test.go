package rotation

import (
	"crypto/ed25519"
	"crypto/x509"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kopskeyset"
	"github.com/quorate/quorate/internal/topology"
)

const (
	ca    = kopskeyset.KubernetesCA
	peers = "etcd-peers-ca-main"
)

var (
	now     = time.Date(2027, 1, 8, 12, 0, 0, 0, time.UTC)
	written = now.Add(-time.Hour)

	template = topology.LaunchTemplate{Name: "nodes", UserData: "new"}
	workers  = topology.AutoScalingGroup{Name: "nodes", Role: topology.Worker, LaunchTemplate: template.Ref()}
)

// key returns a self-signed key. Key 5 was issued two years ago, and all others an hour ago.
func key(id string) kopskeyset.Key {
	private := ed25519.NewKeyFromSeed([]byte(strings.Repeat(id, ed25519.SeedSize)))
	fields := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: written, IsCA: true, BasicConstraintsValid: true}
	if id == "5" {
		fields.NotBefore = now.AddDate(-2, 0, 0)
	}

	der, err := x509.CreateCertificate(nil, fields, fields, private.Public(), private)
	if err != nil {
		panic(err)
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		panic(err)
	}
	return kopskeyset.Key{ID: id, Certificate: certificate}
}

// keysets returns kubernetes-ca and etcd-peers-ca-main. "1 *2 3" stands for an older, a primary and a staged key.
func keysets(ofCA, ofPeers string) (all []kopskeyset.State) {
	for i, text := range []string{ofCA, ofPeers} {
		state := kopskeyset.State{Name: []string{ca, peers}[i], Modified: written}
		for id := range strings.FieldsSeq(text) {
			switch {
			case id == "unread":
				state.Unpublished = true
			case id[0] == '*':
				state.Primary = key(id[1:])
			case state.IsKnown():
				state.Staged = key(id)
			default:
				state.Older = append(state.Older, key(id))
			}
		}
		all = append(all, state)
	}
	return all
}

func mustTopology(resources ...topology.Resource) topology.Topology {
	all, err := topology.New(resources...)
	if err != nil {
		panic(err)
	}
	return all
}

// atRest returns a cluster whose nodes have its keysets.
func atRest(all []kopskeyset.State) Cluster {
	resources := mustTopology(template, workers)
	worker := topology.Instance{ID: "i-1", Group: workers.Ref(), Role: topology.Worker, Template: template.Digest(), State: "running"}
	return Cluster{
		At:      now,
		Keysets: all,
		State:   actual.State{Topology: resources, Instances: []topology.Instance{worker}},
		Want:    resources,
		Plan:    diff.Plan{Cluster: "a.example.com"},
		Live:    &Live{KarpenterKnows: true},
	}
}

func decide(in Input, record kopskeyset.Record, ids ...string) Decision {
	in.Confirmations = confirm.NewLedger(confirm.Scope{Cluster: "a", ConfirmationIDs: ids}, confirm.Record{})
	return Next(in, record)
}

// decideConfirmed confirms what the decision asks for, and decides again.
func decideConfirmed(in Input, record kopskeyset.Record) Decision {
	id, _ := decide(in, record).Wait.Args["confirm"].(string)
	return decide(in, record, id)
}

func describe(d Decision) string {
	switch {
	case d.Write.IsSet():
		return "write " + string(d.Write.Step) + " " + strings.Join(d.Write.Keysets(), " ")
	case d.Wait.IsSet():
		return strings.TrimSpace(string(d.Wait.MessageID) + " " + string(d.Step))
	}
	return "nothing"
}

func TestNext(t *testing.T) {
	const both = " " + peers + " " + ca
	begun := kopskeyset.Record{Seen: []string{"a"}, Request: "a", Retires: map[string]string{ca: "1", peers: "1"}}
	promoting := begun
	promoting.Writing = kopskeyset.NewWrite(kopskeyset.Promote, keysets("*1 2", "*1 2"))

	tests := map[string]struct {
		ca, peers, request, accepted string
		record                       kopskeyset.Record
		isFirst, confirms            bool
		want                         string
		isOwed                       bool
	}{
		"no request":               {ca: "*1", peers: "*1", want: "nothing"},
		"a new value":              {ca: "*1", peers: "*1", request: "a", want: "write add" + both, isOwed: true},
		"named keysets":            {ca: "*1", peers: "*1", request: "a:" + ca, want: "write add " + ca, isOwed: true},
		"adopted, created or lost": {ca: "*1", peers: "*1", request: "a", isFirst: true, want: "nothing"},
		"only the record is lost":  {ca: "*2", peers: "*2", request: "a", accepted: "a", want: "nothing"},
		"a revert to an old value": {ca: "*3", peers: "*3", request: "a", accepted: "b", record: kopskeyset.Record{Seen: []string{"a", "b"}}, want: "nothing"},

		"killed before the first write": {ca: "*1", peers: "*1", request: "a", record: begun, want: "write add" + both, isOwed: true},
		"reverted before it":            {ca: "*1", peers: "*1", record: begun, want: "nothing"},
		"added":                         {ca: "*1 2", peers: "*1 2", request: "a", record: begun, want: "RotationUnconfirmed promote", isOwed: true},
		"added and confirmed":           {ca: "*1 2", peers: "*1 2", request: "a", record: begun, confirms: true, want: "write promote" + both, isOwed: true},
		"promoted":                      {ca: "1 *2", peers: "1 *2", request: "a", record: begun, want: "RotationUnconfirmed distrust", isOwed: true},
		"promoted and confirmed":        {ca: "1 *2", peers: "1 *2", request: "a", record: begun, confirms: true, want: "write distrust" + both, isOwed: true},
		"distrusted":                    {ca: "*2", peers: "*2", request: "a", record: begun, want: "nothing"},
		"a command has promoted one":    {ca: "1 *2", peers: "*1 2", request: "a", record: begun, confirms: true, want: "write promote " + peers, isOwed: true},
		"a keyset is unread":            {ca: "unread", peers: "*1 2", request: "a", record: begun, want: "RotationUnread", isOwed: true},

		"killed between two keysets":        {ca: "*1 2", peers: "unread", request: "a", record: promoting, want: "write promote" + both, isOwed: true},
		"the same, and then reverted":       {ca: "*1 2", peers: "1 *2", record: promoting, want: "write promote" + both, isOwed: true},
		"confirmed, killed, and taken back": {ca: "*1 2", peers: "*1 2", request: "a", record: promoting, want: "RotationUnconfirmed promote", isOwed: true},
		"half promoted, without a record":   {ca: "*1 2", peers: "1 *2", request: "a", isFirst: true, want: "RotationLeftOpen promote"},

		"removed after add":     {ca: "*1 2", peers: "*1 2", record: begun, want: "RotationLeftOpen promote"},
		"changed after add":     {ca: "*1 2", peers: "*1 2", request: "b", record: begun, want: "RotationUnconfirmed promote", isOwed: true},
		"changed after promote": {ca: "1 *2", peers: "1 *2", request: "b:" + ca, record: begun, want: "write add " + ca, isOwed: true},

		"begun by kops":                     {ca: "*1 2", peers: "*1", want: "RotationLeftOpen promote"},
		"begun by kops, and confirmed":      {ca: "*1 2", peers: "*1", confirms: true, want: "write promote " + ca, isOwed: true},
		"an old key is still trusted":       {ca: "1 *2", peers: "*1", want: "RotationLeftOpen distrust"},
		"a request despite that key":        {ca: "1 *2", peers: "*1", request: "a", want: "write add" + both, isOwed: true},
		"a request takes over a recent key": {ca: "*1 2", peers: "*1", request: "a", want: "write add " + peers, isOwed: true},
		"but not a forgotten one":           {ca: "*1 5", peers: "*1", request: "a", want: "write add" + both, isOwed: true},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			in := Input{
				Cluster:  atRest(keysets(tt.ca, tt.peers)),
				Request:  kopskeyset.Request{Value: tt.request},
				Accepted: kopskeyset.Request{Value: tt.accepted},
				IsFirst:  tt.isFirst,
			}
			if _, only, isNamed := strings.Cut(tt.request, ":"); isNamed {
				in.Request.Keysets = []string{only}
			}

			got := decide(in, tt.record)
			if tt.confirms {
				got = decideConfirmed(in, tt.record)
			}
			if describe(got) != tt.want || got.IsOwed != tt.isOwed {
				t.Errorf("got %q (owed: %t), want %q (owed: %t)", describe(got), got.IsOwed, tt.want, tt.isOwed)
			}
			if got.Write.IsSet() != got.Record.Writing.IsSet() {
				t.Errorf("the record has the write %v, and the decision %v", got.Record.Writing, got.Write)
			}
			if tt.request != "" && !slices.Contains(got.Record.Seen, tt.request) {
				t.Errorf("the record lacks the value: %v", got.Record.Seen)
			}
			if tt.want != "nothing" && !HasStep(in, tt.record) {
				t.Error("HasStep is false")
			}
		})
	}
}

func TestAnIDDoesNotRepeatAStepThatWasTakenBack(t *testing.T) {
	in := Input{Cluster: atRest(keysets("*1 2", "*1"))}
	id := decide(in, kopskeyset.Record{}).Wait.Args["confirm"].(string)

	in.Keysets[0].Modified = now
	if got := describe(decide(in, kopskeyset.Record{}, id)); got != "RotationLeftOpen promote" {
		t.Errorf("got %q", got)
	}
}

func TestNoStepIsWrittenWhileANodeMayLackTheLast(t *testing.T) {
	old := []diff.OldInstance{{Instance: topology.Instance{ID: "i-1"}, Outdated: true}}
	instances := []diff.FieldChange{{Path: diff.InstancesField, Effect: diff.Roll}}
	roll := diff.Change{Ref: workers.Ref(), Effect: diff.Roll, Want: workers, Have: workers, Old: old, Fields: instances}
	forAge := roll
	forAge.Old = []diff.OldInstance{{}}

	mark := func(marks groupstatus.Marks) func(*Cluster) {
		return func(c *Cluster) { c.State.Facts.Marks = map[topology.Ref]groupstatus.Marks{workers.Ref(): marks} }
	}
	addKarpenterNode := func(c *Cluster, launched time.Time) {
		pool := topology.NodePool{Name: "flex"}.Ref()
		c.State.Instances = append(c.State.Instances,
			topology.Instance{ID: "i-2", NodePool: "flex", Pool: pool, Role: topology.Worker, Launched: launched})
	}
	ignoreWorkers := topology.LifecycleOverrides{{Task: "LaunchTemplate", Lifecycle: "Ignore"}}

	waits, blocked := condition.RotationWaits, condition.RotationBlocked
	const open condition.MessageID = ""
	tests := map[string]struct {
		edit func(*Cluster)
		// forCA and forPeers are the results for a keyset that workers have, and for one that they lack.
		forCA, forPeers condition.MessageID
	}{
		"at rest":            {func(*Cluster) {}, open, open},
		"an outdated node":   {func(c *Cluster) { c.Plan.Changes = []diff.Change{roll} }, waits, waits},
		"a node that is old": {func(c *Cluster) { c.Plan.Changes, c.IsRolloutActive = []diff.Change{forAge}, true }, open, open},
		"reported as drift":  {func(c *Cluster) { c.Reported = []diff.Change{roll} }, blocked, blocked},
		"held":               {func(c *Cluster) { c.Plan.Held = map[topology.Ref][]diff.OldInstance{workers.Ref(): old} }, blocked, open},
		"no image":           {func(c *Cluster) { c.Plan.Blocked = []condition.Condition{condition.Of(condition.NodesHeld)} }, blocked, blocked},
		"may roll back":      {mark(groupstatus.Marks{RolledFrom: groupstatus.RollbackPoint{Version: "1", At: now}}), waits, open},
		"halted":             {mark(groupstatus.Marks{IsHalted: true}), waits, waits},
		"not validated":      {func(c *Cluster) { c.IsRolloutActive = true }, waits, waits},
		"stopped":            {func(c *Cluster) { c.Stopped = true }, blocked, blocked},
		"restoring":          {func(c *Cluster) { c.Restoring = true }, waits, waits},
		"not ready":          {func(c *Cluster) { c.Live.ControlPlane = condition.Of(condition.ZoneDown) }, waits, waits},
		"a legacy name":      {func(c *Cluster) { c.Keysets[0].Modified = time.Time{} }, blocked, open},

		"a group that is only kept":    {func(c *Cluster) { c.Want = mustTopology() }, blocked, open},
		"a group of others is current": {func(c *Cluster) { c.Lifecycles = ignoreWorkers }, open, open},
		"a group of others is not": {func(c *Cluster) {
			c.Lifecycles = ignoreWorkers
			c.State.Instances[0].Template = "old"
		}, blocked, open},

		"Karpenter is current":     {func(c *Cluster) { addKarpenterNode(c, now) }, open, open},
		"Karpenter has not judged": {func(c *Cluster) { addKarpenterNode(c, written.Add(-time.Minute)) }, waits, open},
		"Karpenter has found drift": {func(c *Cluster) {
			addKarpenterNode(c, now)
			c.Plan.LeftToKarpenter = []string{"i-2"}
		}, waits, open},
		"Karpenter never acts": {func(c *Cluster) {
			addKarpenterNode(c, written.Add(-time.Minute))
			c.At = now.Add(karpenterPatience)
		}, blocked, open},
		"Karpenter does not answer": {func(c *Cluster) {
			addKarpenterNode(c, now)
			c.Live.KarpenterKnows = false
		}, waits, waits},

		"the kubeconfig lacks the new CA": {func(c *Cluster) { c.Live.Kubeconfig.Trusted = []*x509.Certificate{key("1").Certificate} }, blocked, open},
		"the kubeconfig has it": {func(c *Cluster) {
			c.Live.Kubeconfig.Trusted = []*x509.Certificate{key("1").Certificate, key("2").Certificate}
		}, open, open},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			for i, want := range []condition.MessageID{tt.forCA, tt.forPeers} {
				cluster := atRest(keysets("*1 2", "*1 2"))
				tt.edit(&cluster)
				cluster.Keysets = cluster.Keysets[i : i+1]
				id := requestConfirmation(confirm.Scope{Cluster: "a"}, kopskeyset.Promote, cluster.Keysets).ID

				got := decide(Input{Cluster: cluster}, kopskeyset.Record{}, id)
				if got.Wait.MessageID != want || got.Write.IsSet() != (want == open) {
					t.Errorf("a commit for %s: %s, want %q", cluster.Keysets[0].Name, describe(got), want)
				}

				write, wait := Request(cluster, confirm.NewLedger(confirm.Scope{}, confirm.Record{}), kopskeyset.Promote, cluster.Keysets)
				if wait.MessageID != want || write.IsSet() != (want == open) {
					t.Errorf("the command for %s: %q, want %q", cluster.Keysets[0].Name, wait, want)
				}
			}
		})
	}
}

func TestDistrustWaitsForQuoratesOwnCredentials(t *testing.T) {
	tests := []struct {
		keyset string
		own    Kubeconfig
		isCut  bool
	}{
		{ca, Kubeconfig{Client: key("1").Certificate}, true},
		{ca, Kubeconfig{Client: key("2").Certificate}, false},
		{ca, Kubeconfig{TokenKeyID: tokenKeyID(key("1"))}, false},
		{kopskeyset.ServiceAccount, Kubeconfig{TokenKeyID: tokenKeyID(key("1"))}, true},
		{kopskeyset.ServiceAccount, Kubeconfig{TokenKeyID: tokenKeyID(key("2"))}, false},
		{kopskeyset.ServiceAccount, Kubeconfig{}, false},
	}
	for i, tt := range tests {
		cluster := atRest(keysets("1 *2", "*1")[:1])
		cluster.Keysets[0].Name = tt.keyset
		cluster.Live.Kubeconfig = tt.own
		cluster.At = now.Add(tokenRenewal)

		if got := decideConfirmed(Input{Cluster: cluster}, kopskeyset.Record{}); got.Write.IsSet() == tt.isCut {
			t.Errorf("case %d: %s", i, describe(got))
		}
	}
}
