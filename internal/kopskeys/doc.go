// Package kopskeys reads and writes the private keys and secrets in a cluster's kops state store.
//
// [Open] reads the certificate authority of [Kubernetes] or [Etcd] with its private key. [ClientTLSConfig] uses it to sign
// short-lived client certificates in memory, and [Authority.Transport] uses those to call the API servers, like a user after
// `kops export kubeconfig --admin`. An [Authority] never prints its key. [ReadCACertificates] reads only the public CA
// certificates, and [StripPrivateKeys] strips the private keys from a keyset.
//
// Call [Open] only if the user has allowed it (--keys-from-state). [SecretStore] and [Rotate] write to the state store, so
// they need the role that applies.
package kopskeys
