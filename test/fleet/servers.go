package fleet

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/keyset"
	"github.com/quorate/quorate/sim/kubesim"
	"github.com/quorate/quorate/test/framework/kopstest"
)

// A cluster is the state of one cluster that the fake API servers and etcd members serve.
type cluster struct {
	name string
	// created maps an AWS action, such as CreateVpc, to the ID of the first resource that it created.
	created map[string]string
	// volumes are the IDs of the etcd volumes, by zone.
	volumes     map[string][]string
	kubernetes  *kubesim.Cluster
	unreachable atomic.Bool
	faults      atomic.Pointer[Faults]
	// hidesEtcdPods omits the etcd-manager pods from pod lists, so that a client cannot use port forwarding.
	hidesEtcdPods atomic.Bool

	mu    sync.Mutex
	nodes map[string]*node       // by instance ID
	tls   map[string]*tls.Config // by the name of the CA
}

// A node simulates the software on a running instance. It implements [awssim.Process].
type node struct {
	cluster *cluster
	host    awssim.Guest
	// member is the node's member name in both etcd clusters. It is empty for a worker.
	member  string
	kubelet *kubesim.Node
	done    chan struct{}
}

func (n *node) Done() <-chan struct{} { return n.done }

func (n *node) Kill() {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	if n.cluster.nodes[n.host.InstanceID] == n {
		delete(n.cluster.nodes, n.host.InstanceID)
		n.kubelet.Stop()
		n.cluster.kubernetes.DeleteNode(n.host.InstanceID)
		close(n.done)
	}
}

func (n *node) isUp() bool { return !n.cluster.currentFaults().isDead(n.member) }

// listNodes returns copies of the nodes, sorted by instance ID.
func (c *cluster) listNodes() (nodes []node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(c.nodes)) {
		nodes = append(nodes, *c.nodes[id])
	}
	return nodes
}

// servers are the API servers and etcd members of all clusters. They use no sockets. One HTTP server and one gRPC server accept
// in-memory connections, and identify the cluster by the local address, which is an [endpoint].
type servers struct {
	t           testing.TB
	clusters    map[string]*cluster // not changed after the first boot
	authorities map[string]keyset.Keyset
	kubernetes  *listener
	etcd        *listener
	byAddress   sync.Map // of *node, by private address
	booted      chan struct{}
}

const kubernetesCA, etcdCA = "kubernetes-ca", "etcd-clients-ca"

func startServers(t testing.TB, template *Template, clusters map[string]*cluster) *servers {
	t.Helper()
	s := &servers{t: t, clusters: clusters, authorities: map[string]keyset.Keyset{}, kubernetes: newListener(), etcd: newListener(), booted: make(chan struct{}, 1)}
	for _, name := range []string{kubernetesCA, etcdCA} {
		var err error
		s.authorities[name], err = keyset.Parse([]byte(template.Objects["pki/private/"+name+"/keyset.yaml"]))
		check(t, err)
	}
	api := &http.Server{Handler: s.routeKubernetes(), ErrorLog: log.New(io.Discard, "", 0)}
	members := grpc.NewServer()
	etcdserverpb.RegisterClusterServer(members, etcdMember{})
	etcdserverpb.RegisterMaintenanceServer(members, etcdMember{})
	go api.Serve(s.kubernetes)
	go func() { _ = members.Serve(s.etcd) }() // returns when Stop is called
	t.Cleanup(func() {
		api.Close()
		members.Stop()
	})
	return s
}

// boot implements [awssim.Boot]. A node is ready as soon as its instance is running and has attached its etcd volumes.
// It never boots if the state store does not match its user data.
func (s *servers) boot(ctx context.Context, host awssim.Guest) (awssim.Process, error) {
	machine, err := kubesim.Configure(host, "s3://"+kopstest.Bucket+"/"+host.Tags[topology.TagCluster])
	if err != nil {
		return nil, err
	}

	host.UserData = nil
	host.FindInstance = nil // Kill deletes the Node
	n := &node{cluster: s.clusters[host.Tags[topology.TagCluster]], host: host, done: make(chan struct{})}
	if topology.RoleOf(host.Tags) == topology.ControlPlane {
		for !n.attachVolumes() {
			select {
			case <-ctx.Done():
				return nil, ctx.Err()
			case <-time.After(time.Second): // the volumes are still attached to the previous instance
			}
		}
	}

	machine.Host = host
	machine.KubeletUp = n.isUp
	machine.APIServerUp = n.isUp
	n.kubelet = n.cluster.kubernetes.AddNode(machine)
	n.kubelet.Register()

	n.cluster.mu.Lock()
	n.cluster.nodes[host.InstanceID] = n
	n.cluster.mu.Unlock()
	s.byAddress.Store(host.PrivateIP.String(), n)
	select {
	case s.booted <- struct{}{}:
	default:
	}
	return n, nil
}

// attachVolumes attaches the etcd volumes of the node's zone, and reports whether it succeeded. It uses the IDs recorded at
// creation, because searching for the volumes would scan the whole account.
func (n *node) attachVolumes() bool {
	zone := n.host.Zone
	n.member = zone[len(zone)-1:] // kops names members after their zones
	for i, id := range n.cluster.volumes[zone] {
		if _, err := n.host.Attach(id, fmt.Sprintf("/dev/xvd%c", 'u'+i)); err != nil {
			return false
		}
	}
	return true
}

func (s *servers) awaitBoots(want int) {
	for {
		count := 0
		for range s.byAddress.Range {
			count++
		}
		if count >= want {
			return
		}
		select {
		case <-s.booted:
		case <-time.After(time.Minute):
			s.t.Fatalf("only %d of %d instances have booted", count, want)
		}
	}
}

// An endpoint is the local address of a connection to a fake API server or etcd member.
type endpoint struct {
	cluster *cluster
	// etcd and member are empty for an API server.
	etcd, member string
}

func (endpoint) Network() string  { return "fleet" }
func (e endpoint) String() string { return e.cluster.name + "/" + e.etcd + "/" + e.member }

var (
	balancerHost      = regexp.MustCompile(`^api-(c\d{4})-example-com-`)
	etcdClusterByPort = map[string]string{"4001": "main", "4002": "events"}
	errRefused        = errors.New("connection refused")
)

// dial connects to an API load balancer by its DNS name, or to an etcd member by its address.
func (s *servers) dial(_ context.Context, _, address string) (net.Conn, error) {
	host, port, _ := net.SplitHostPort(address) // an invalid address matches nothing below
	if name := balancerHost.FindStringSubmatch(host); name != nil {
		return s.connect(endpoint{cluster: s.clusters[name[1]+".example.com"]}, host)
	}
	if n, found := s.byAddress.Load(host); found {
		return s.connectEtcd(n.(*node), port)
	}
	return nil, fmt.Errorf("dial %s: no route to host", address)
}

func (s *servers) connectEtcd(n *node, port string) (net.Conn, error) {
	select {
	case <-n.done:
		return nil, errRefused
	default:
	}
	if n.member == "" || etcdClusterByPort[port] == "" || n.cluster.currentFaults().isDead(n.member) {
		return nil, errRefused
	}
	return s.connect(endpoint{n.cluster, etcdClusterByPort[port], n.member}, "*.internal."+n.cluster.name)
}

func (s *servers) connect(to endpoint, serverName string) (net.Conn, error) {
	ca, server := kubernetesCA, s.kubernetes
	if to.etcd != "" {
		ca, server = etcdCA, s.etcd
	}
	config, err := to.cluster.issueTLS(s.authorities[ca], serverName)
	if err != nil {
		return nil, err
	}
	clientEnd, serverEnd, err := newPipe()
	if err != nil {
		return nil, err
	}
	select {
	case server.conns <- tls.Server(serverConn{serverEnd, to}, config):
		return clientEnd, nil
	case <-server.closed:
		return nil, errRefused
	}
}

func (c *cluster) issueTLS(ca keyset.Keyset, serverName string) (*tls.Config, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if config := c.tls[ca.Name]; config != nil {
		return config, nil
	}
	pair, err := ca.Keys[0].Issue(keyset.Subject{Name: c.name, Names: []string{serverName, "api.internal." + c.name, "127.0.0.1"}, Usages: keyset.Server})
	certificate, parseErr := pair.TLS()
	if err := cmp.Or(err, parseErr); err != nil {
		return nil, err
	}
	c.tls[ca.Name] = &tls.Config{
		Certificates: []tls.Certificate{certificate}, NextProtos: []string{"h2", "http/1.1"},
		ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: keyset.Pool(ca.Trusted()),
	}
	return c.tls[ca.Name], nil
}

// newPipe returns an in-memory connection. Unlike net.Pipe it is buffered, so both ends can write at once, as TLS and HTTP/2 do.
func newPipe() (clientEnd, serverEnd net.Conn, err error) {
	const bufferBytes = 16 << 10
	l, accepted := bufconn.Listen(bufferBytes), make(chan net.Conn, 1)
	defer l.Close()
	go func() {
		conn, _ := l.Accept() // if Accept fails, so does Dial
		accepted <- conn
	}()
	clientEnd, err = l.Dial()
	return clientEnd, <-accepted, err
}

// A serverConn discards what the client sends while the cluster is unreachable, so the client's request hangs.
type serverConn struct {
	net.Conn
	local endpoint
}

func (c serverConn) LocalAddr() net.Addr { return c.local }

func (c serverConn) Read(b []byte) (int, error) {
	for discarded := false; ; discarded = true {
		n, err := c.Conn.Read(b)
		switch {
		case os.IsTimeout(err):
			// net/http interrupts a read to upgrade a connection. After bufconn's own error, TLS would never read again.
			return 0, os.ErrDeadlineExceeded
		case err != nil:
			return 0, err
		case c.local.cluster.currentFaults().isDead(c.local.member):
			return 0, io.ErrUnexpectedEOF
		case c.local.cluster.unreachable.Load():
		case discarded:
			return 0, io.ErrUnexpectedEOF // earlier bytes were discarded
		default:
			return n, nil
		}
	}
}

// A listener accepts the connections that are sent on its channel.
type listener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newListener() *listener {
	return &listener{conns: make(chan net.Conn), closed: make(chan struct{})}
}

func (l *listener) Addr() net.Addr { return &net.TCPAddr{} }

func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}
