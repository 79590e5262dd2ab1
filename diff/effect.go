package diff

// An Effect is what applying a change does to a resource. Effects are ordered: if the fields of a resource have different
// effects, the highest one applies.
type Effect int

const (
	// None means that nothing differs.
	None Effect = iota
	// Create creates the resource.
	Create
	// InPlace updates the resource without touching any instance.
	InPlace
	// Roll replaces the instances of a group in a rolling update. Before it terminates a control-plane instance, Quorate checks
	// that etcd would keep quorum. Only [Change.Old] says which instances go: an empty or a held group rolls out a template with none.
	Roll
	// Replace deletes the resource and creates a new one in its place.
	Replace
	// Delete deletes the resource.
	Delete
	// Retire deletes an etcd volume once a snapshot of it has completed. It appears only in a plan that deletes the whole
	// cluster.
	Retire
	// Forbid marks a change that is refused. Its reason says why, and what to do instead.
	Forbid
)

var effectNames = map[Effect]string{
	None:    "none",
	Create:  "create",
	InPlace: "in-place",
	Roll:    "roll",
	Replace: "replace",
	Delete:  "delete",
	Retire:  "retire",
	Forbid:  "forbid",
}

func (e Effect) String() string { return effectNames[e] }

// MarshalText writes the effect's name.
func (e Effect) MarshalText() ([]byte, error) { return []byte(e.String()), nil }
