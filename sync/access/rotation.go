package access

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/cert"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/rotation"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/internal/kopskeyset"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// RotateKeys writes one step of a key rotation for a command, which has no lease. It returns the keysets that it wrote, even beside
// an error.
func (p *Provider) RotateKeys(ctx context.Context, cluster desired.Cluster, write kopskeyset.Write) ([]string, error) {
	return p.rotateKeys(ctx, p.WritableBuckets(cluster), cluster, write)
}

func (p *Provider) rotateKeys(ctx context.Context, stores *kopsstore.Buckets, cluster desired.Cluster, write kopskeyset.Write) ([]string, error) {
	kops, err := p.newKops(ctx, cluster)
	if err != nil {
		return nil, err
	}

	pki := topology.StoreURL(cluster.ConfigBase, cluster.CustomStores(), "pki/")
	folders, err := kopskeys.OpenFolders(ctx, stores, cluster.Name, pki, topology.ParentFolder(cluster.ConfigBase))
	if err != nil {
		return nil, err
	}

	return kopskeys.Rotate(ctx, folders, write, func(keysets map[string]string) (map[string]string, error) {
		return kops.Rotate(ctx, cluster, rendering.Rotation{Step: write.Step, Keysets: keysets})
	})
}

// newKeyWriter returns [apply.Config.RotateKeys]. It writes only while the cluster's lease is held.
func (p *Provider) newKeyWriter(c *clients, cluster desired.Cluster, commit string) func(context.Context, kopskeyset.Write) error {
	stores := kopsstore.NewBuckets(cluster.Region, func(ctx context.Context, region string) (awsapi.Clients, error) {
		return p.newWriteClients(ctx, c, desired.Cluster{Name: cluster.Name, Region: region}, commit)
	})

	return func(ctx context.Context, write kopskeyset.Write) error {
		_, err := p.rotateKeys(ctx, stores, cluster, write)
		return err
	}
}

// keyWatcher drops a cluster's cached CAs when a plan finds that its keysets have changed. The steps of a small cluster can follow each
// other faster than the cache expires, and Quorate would then not trust the new API servers.
type keyWatcher struct {
	planning.Kops
	clients  *clients
	accounts *Accounts
}

func (w keyWatcher) Complete(ctx context.Context, cluster desired.Cluster, state actual.State) (desired.Cluster, actual.State, error) {
	cluster, state, err := w.Kops.Complete(ctx, cluster, state)
	if err != nil {
		return desired.Cluster{}, actual.State{}, err
	}

	digest := cluster.SecretsDigest
	if last := w.clients.secretsDigest.Swap(&digest); last != nil && *last != digest {
		w.accounts.cache.Delete(etcdCacheKey(cluster))
		w.accounts.cache.Delete(adminCacheKey(cluster))
	}
	return cluster, state, nil
}

// describeKubeconfig returns the public part of the cluster's credentials in --kubeconfig, or zero if there are none.
func (c *connector) describeKubeconfig(cluster string) (described rotation.Kubeconfig, _ error) {
	config, err := c.loadKubeconfig(cluster)
	if err == nil && config != nil {
		err = rest.LoadTLSFiles(config)
	}
	if err != nil {
		return rotation.Kubeconfig{}, fmt.Errorf("--kubeconfig: %w", err)
	}
	if config == nil {
		return rotation.Kubeconfig{}, nil
	}

	// What is absent, or in another form, does not come from a keyset.
	described.Trusted, _ = cert.ParseCertsPEM(config.CAData)
	if chain, err := cert.ParseCertsPEM(config.CertData); err == nil {
		described.Client = chain[0]
	}

	var header struct {
		KeyID string `json:"kid"`
	}
	encoded, _, _ := strings.Cut(config.BearerToken, ".")
	if text, err := base64.RawURLEncoding.DecodeString(encoded); err == nil && json.Unmarshal(text, &header) == nil {
		described.TokenKeyID = header.KeyID
	}
	return described, nil
}
