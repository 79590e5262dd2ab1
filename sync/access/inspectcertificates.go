package access

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/view/findings"
)

// Certificates returns those of the API servers that are in service, and the CAs in the state store. It reads no private key.
func (x Inspector) Certificates(ctx context.Context, cluster desired.Cluster, instances []topology.Instance) (found findings.Certificates) {
	ctx, cancel := context.WithTimeout(ctx, factTimeout)
	defer cancel()

	conn, err := x.Provider.connector.connect(ctx, cluster)
	if err != nil {
		found.CACertificates = newFact[[]*x509.Certificate](nil, err)
		return found
	}

	var reads sync.WaitGroup
	reads.Go(func() { found.ServingCertificates = conn.fetchServingCertificates(ctx, instances, cluster.API) })
	reads.Go(func() { found.CACertificates = newFact(conn.readCACertificates(ctx, cluster)) })
	reads.Wait()
	return found
}

func (c connection) readCACertificates(ctx context.Context, cluster desired.Cluster) ([]*x509.Certificate, error) {
	store, err := c.stores.Open(ctx, cluster.ConfigBase)
	if err != nil {
		return nil, err
	}
	return kopskeys.ReadCACertificates(ctx, store)
}

// fetchServingCertificates asks each API server that is in service for its certificate. The result is sorted by group.
func (c connection) fetchServingCertificates(ctx context.Context, instances []topology.Instance, api string) []findings.ServingCertificate {
	servers := slices.DeleteFunc(slices.Clone(instances), func(instance topology.Instance) bool {
		return instance.Role != topology.ControlPlane || !instance.InService()
	})
	slices.SortStableFunc(servers, func(a, b topology.Instance) int { return topology.CompareRefs(a.Group, b.Group) })

	certificates := make([]findings.ServingCertificate, len(servers))
	var handshakes sync.WaitGroup
	for i, server := range servers {
		handshakes.Go(func() {
			certificate, err := c.fetchCertificate(ctx, server, api)
			certificates[i] = findings.ServingCertificate{
				Group:       server.Group,
				Instance:    server.ID,
				Certificate: newFact(certificate, err),
			}
		})
	}
	handshakes.Wait()
	return certificates
}

// apiPort is the port on which an API server listens on its own instance. kops supports no other.
const apiPort = 443

// dialAPIServer connects to the API server on an instance. It first tries through the Kubernetes API, which works wherever
// kubectl does, and then directly.
func (c connection) dialAPIServer(ctx context.Context, instance topology.Instance) (net.Conn, error) {
	dialDirectly := func() (net.Conn, error) {
		return c.prober.Dial(ctx, "tcp", netip.AddrPortFrom(instance.PrivateIP, apiPort).String())
	}

	if c.prober.Forward == nil {
		return dialDirectly()
	}

	conn, forwardErr := c.prober.Forward(ctx, "main", instance.ID, apiPort)
	if forwardErr == nil {
		return conn, nil
	}

	conn, err := dialDirectly()
	if err != nil {
		return nil, fmt.Errorf("through Kubernetes: %w; directly: %w", forwardErr, err)
	}
	return conn, nil
}

// handshakeTimeout bounds connecting to one API server and reading its certificate.
const handshakeTimeout = factTimeout / 3

// fetchCertificate returns the certificate that an API server presents in the TLS handshake. Skipping verification is safe
// here: no data is sent, and checkCertificates checks the signer later.
func (c connection) fetchCertificate(ctx context.Context, instance topology.Instance, serverName string) (*x509.Certificate, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()

	conn, err := c.dialAPIServer(ctx, instance)
	if err != nil {
		return nil, err
	}
	defer conn.Close()

	client := tls.Client(conn, &tls.Config{
		ServerName:         serverName,
		InsecureSkipVerify: true, //nolint:gosec // see above
		MinVersion:         tls.VersionTLS12,
	})
	if err := client.HandshakeContext(ctx); err != nil {
		return nil, fmt.Errorf("open a TLS connection to %s: %w", instance.ID, err)
	}

	chain := client.ConnectionState().PeerCertificates
	if len(chain) == 0 {
		return nil, fmt.Errorf("the API server on %s presents no certificate", instance.ID)
	}
	return chain[0], nil
}
