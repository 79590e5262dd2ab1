package topology

import "maps"

// Bindings maps references to AWS IDs. Package actual fills it with what it observes, and package apply adds to a copy as it
// creates resources. It also has entries that are not resources: [KindImage], [KindRootDevice], [KindTemplateVersion],
// [KindHostedZone] and [KindStateStore].
type Bindings map[Ref]string

// ID returns the identifier that AWS calls expect for a reference: an ID, an ARN (load balancers, target groups, listeners) or
// a name (IAM, key pairs, Auto Scaling groups). The ID of a [Given] reference is its name.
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
