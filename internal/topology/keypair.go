package topology

// KeyPair is an EC2 key pair for SSH. Its name ends in the key's fingerprint, so changing the key creates a new key pair.
type KeyPair struct {
	Name string `json:"name"`
	// PublicKey is "TYPE BASE64" without the comment. It is empty for a key pair that the cluster does not own, or if AWS does
	// not return it.
	PublicKey string    `json:"publicKey,omitempty"`
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

func (k KeyPair) Ref() Ref { return Ref{Kind: KindKeyPair, Name: k.Name} }

// SSHKeyFolder has the public key of the SSHCredential, below a cluster's folder of the state store.
const SSHKeyFolder = "pki/ssh/public/admin/"
