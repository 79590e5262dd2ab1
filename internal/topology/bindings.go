package topology

import "maps"

// Bindings maps references (the kind and name of a resource) to AWS IDs. Package actual fills it with what it reads from AWS, and
// package apply adds to a copy as it creates resources. It also has each image's AMI ID and root device, each launch template's
// newest version number, the hosted zone's ID, and the URL of the cluster's folder in the state store.
type Bindings map[Ref]string

// ID returns the identifier that AWS calls expect for a reference: an ID, an ARN (load balancers, target groups, listeners) or a
// name (IAM, key pairs, Auto Scaling groups). A reference of [KindGiven] needs no entry, because its name is the AWS ID.
func (b Bindings) ID(ref Ref) (id string, ok bool) {
	if ref.Kind == KindGiven {
		return ref.Name, true
	}
	id, ok = b[ref]
	return id, ok
}

// Clone returns a copy that is never nil, so that the caller can add to it.
func (b Bindings) Clone() Bindings {
	if b == nil {
		return Bindings{}
	}
	return maps.Clone(b)
}
