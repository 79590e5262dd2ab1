package discovery

import (
	"context"
	"slices"

	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/topology"
)

// tolerateAccessDenied wraps the AWS calls that read one kind of resource, so that "access denied" marks the kind as unreadable
// instead of failing, if the cluster's kops lifecycle overrides allow that. The kind's later calls are then skipped. This only
// works for IAM kinds, which other resources refer to by name.
func tolerateAccessDenied(kind topology.Kind, all ...func(context.Context, *discovery) error) (tolerant roundCalls) {
	for _, call := range all {
		tolerant = append(tolerant, func(ctx context.Context, o *discovery) error {
			if o.isUnreadable(kind) {
				return nil
			}

			err := call(ctx, o)
			if _, denied := awscall.DeniedAction(err); denied && o.mayBeUnreadable(kind) {
				o.denied.Store(kind, true)
				return nil
			}
			return err
		})
	}
	return tolerant
}

// mayBeUnreadable reports whether the observation can do without a kind. That requires that the manifest names no existing
// resource of the kind, and that all its kops tasks have the lifecycle Ignore or WarnIfInsufficientAccess.
func (o *discovery) mayBeUnreadable(kind topology.Kind) bool {
	if kind == topology.KindOIDCProvider { // roles need the ARN of a desired provider
		return len(o.wantedNames(kind)) == 0 && o.mayBeUnreadable(topology.KindIAMRole)
	}

	if len(o.shared[kind]) > 0 {
		return false
	}

	for _, task := range topology.TasksOf(kind) {
		lifecycle := o.scope.Lifecycles.Find(task.Name, "").Lifecycle
		if lifecycle != topology.Ignore && lifecycle != topology.WarnIfInsufficientAccess {
			return false
		}
	}
	return true
}

func (o *discovery) isUnreadable(kind topology.Kind) bool {
	_, denied := o.denied.Load(kind)
	return denied
}

func (o *discovery) unreadableKinds() []topology.Kind {
	return slices.DeleteFunc(topology.Kinds(), func(kind topology.Kind) bool { return !o.isUnreadable(kind) })
}

// isExternallyManaged reports whether a resource is desired, but its lifecycle leaves its creation to another tool. Such a
// resource does not need the cluster's tags.
func (o *discovery) isExternallyManaged(kind topology.Kind, name string) bool {
	return slices.Contains(o.wantedNames(kind), name) && !o.scope.Lifecycles.Manages(topology.Ref{Kind: kind, Name: name})
}
