package topology

import "strings"

// StoreFile is a file of the cluster's kops state store that belongs to no single group: the manifests of
// addons, the completed specification, and what kops reads of a cluster. What instances of one group boot
// from moves with the group ([AutoScalingGroup.BootFiles]).
type StoreFile struct {
	// Path is below the cluster's folder of the store, or a whole URL for what kops keeps elsewhere.
	Path    string `json:"path"`
	Content string `json:"content"`
	// Public files must be readable without credentials. A new one gets a public ACL unless its bucket's policy is public.
	Public bool `json:"public,omitempty"`
	// Pending is why Content cannot be known yet; empty if it is known.
	Pending string `json:"pending,omitempty"`
	// Karpenter replaces its nodes when this file changes, so it is written in the turn of the workers. With are the other
	// files that Karpenter's nodes are made from; the same step writes them afterwards, in this order.
	Karpenter bool       `json:"karpenter,omitempty"`
	With      []BootFile `json:"with,omitempty"`
	// IPsecAddon is Cilium's addon with [NoIPsecKeys], if what is written depends on these keys.
	IPsecAddon string    `json:"ipsecAddon,omitempty"`
	Ownership  Ownership `json:"ownership"`
}

// Channel is the path of the list of addons. The control plane applies an addon when its hash changes there.
const Channel = "addons/bootstrap-channel.yaml"

// KopsVersionFile is the path of the version of kops that wrote the store.
const KopsVersionFile = "kops-version.txt"

// Files are the file itself, and those that are written with it.
func (f StoreFile) Files() []BootFile { return append([]BootFile{{f.Path, f.Content}}, f.With...) }

// StoreURL is where a path below the folder of a cluster is. A manifest can have pki and secrets elsewhere; the map
// has their URLs then.
func StoreURL(base string, elsewhere map[string]string, path string) string {
	if folder, rest, _ := strings.Cut(path, "/"); elsewhere[folder] != "" {
		return elsewhere[folder] + "/" + rest
	}
	return base + "/" + path
}

// Beside is the folder that the folder of a cluster is in. Quorate keeps its notes there, in .quorate: kops refuses to
// delete a cluster whose own folder has a file that it does not know.
func Beside(folder string) string {
	folder = strings.TrimRight(folder, "/")
	if i := strings.LastIndex(folder, "/"); i > 0 && folder[i-1] != '/' {
		return folder[:i]
	}
	return folder // the top of a bucket
}

// NoteURL is where a note is, for the folder of a cluster. The keys of a cluster's notes begin with its name.
func NoteURL(folder, key string) string { return Beside(folder) + "/.quorate/" + key }

func (f StoreFile) Ref() Ref { return Ref{KindStoreFile, f.Path} }
