// Package kopskeys answers one question: what do we do with the private keys and secrets of a cluster?
//
// [Open] reads a certificate authority with its private key from the cluster's state store: that of [Kubernetes], or of
// [Etcd]. [TLS] signs short-lived client certificates with it in memory, and [Authority.Transport] talks to the API
// servers with them, as `kops export kubeconfig --admin` lets users do. An
// [Authority] never prints its key. [Certificates] reads the half of an authority that is no secret, and [Public] makes
// that half.
//
// [Open] is only for where a person allowed it (--keys-from-state). [PutSecret] and [Rotate] write, and only an
// operator's own command calls them.
package kopskeys
