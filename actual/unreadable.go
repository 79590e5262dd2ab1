package actual

import (
	"context"
	"slices"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// unlessDenied makes a denied call no error if the lifecycle overrides do not need the answer. That works for IAM's kinds,
// which other resources refer to by name. The calls of one kind run one after another.
func unlessDenied(kind topology.Kind, all ...func(context.Context, *observation) error) (tolerant calls) {
	for _, call := range all {
		tolerant = append(tolerant, func(ctx context.Context, o *observation) error {
			if o.isUnreadable(kind) {
				return nil
			}
			err := call(ctx, o)
			if _, denied := awsapi.Denied(err); !denied || !o.mayBeUnreadable(kind) {
				return err
			}
			o.denied.Store(kind, true)
			return nil
		})
	}
	return tolerant
}

func (o *observation) mayBeUnreadable(kind topology.Kind) bool {
	if kind == topology.KindOIDCProvider { // roles need the ARN of a wanted one
		return len(o.wanted(kind)) == 0 && o.mayBeUnreadable(topology.KindIAMRole)
	}
	return len(o.shared[kind]) == 0 && !slices.ContainsFunc(topology.TasksOf(kind), func(t topology.Task) bool {
		lifecycle := o.scope.Lifecycles.Find(t.Name, "").Lifecycle
		return lifecycle != topology.Ignore && lifecycle != topology.WarnIfInsufficientAccess
	})
}

func (o *observation) isUnreadable(kind topology.Kind) bool {
	_, denied := o.denied.Load(kind)
	return denied
}

func (o *observation) unreadableKinds() []topology.Kind {
	return slices.DeleteFunc(topology.Kinds(), func(kind topology.Kind) bool { return !o.isUnreadable(kind) })
}

// belongsToOthers reports whether a resource is wanted, and someone else creates it. It then needs no tags of the cluster.
func (o *observation) belongsToOthers(kind topology.Kind, name string) bool {
	return slices.Contains(o.wanted(kind), name) && !o.scope.Lifecycles.Manages(topology.Ref{Kind: kind, Name: name})
}
