// Package proposals plans a cluster as a pull request proposes it, without trusting its manifests.
//
// A [Planner] is the access to AWS that package review is given. [UpgradeSteps] carries what its plans showed over to the reconcile.
package proposals

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/fleet"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/reconcile/records"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/rules/edits"
)

// Promotion knows the AMIs of the clusters on the branch. promotion.Promotion implements it.
type Promotion interface {
	Earlier(cluster desired.Cluster, proposed []desired.Cluster) rules.Earlier
}

// A Planner plans the clusters of pull requests. All exported fields are required.
type Planner struct {
	// Access is read-only and cannot reach Kubernetes, because the manifests name the API address and the store of the CA, and a
	// pull request could name any. MergedAccess is the service's own, and is used only with merged manifests.
	Access, MergedAccess *access.Provider
	Fleet                *fleet.Fleet
	Promotion            Promotion
	Claims               *identity.Registry
	UpgradeSteps         *UpgradeSteps
	Prices               prices.Table
	// ListCommits returns how a cluster's manifests got from a commit to the head of the branch.
	ListCommits func(ctx context.Context, cluster, base string) edits.History

	// lastLiveFacts maps a cluster name to a planning.LiveFacts with the control-plane status that its last reconcile observed.
	lastLiveFacts sync.Map
}

// Observe must be called after each reconcile. It keeps the cluster's control-plane status for later plans.
func (p *Planner) Observe(cluster string, result reconcile.Result) {
	var live planning.LiveFacts
	if seen := result.Report.ControlPlane; seen != nil {
		live.ControlPlane = new(*seen)
		live.ControlPlane.ControlPlane = seen.Compact()
	}
	p.lastLiveFacts.Store(cluster, live)
}

// maxPullRequestClients bounds the clusters whose clients are cached for pull requests.
const maxPullRequestClients = 100

// Plan computes the plan for a cluster of a pull request, and saves the upgrade steps that it shows. It fails unless
// trustedStore is set, which means that the base branch names the same state store.
func (p *Planner) Plan(ctx context.Context, merge planning.Merge, trustedStore bool) (planning.Proposal, error) {
	c := merge.Result
	if !trustedStore {
		return planning.Proposal{}, untrustedStoreError(c)
	}

	merge.Result = p.UpgradeSteps.AddTo(c)
	if merge.Base != nil {
		merge.Base = new(p.UpgradeSteps.AddTo(*merge.Base))
	}

	p.Access.TrimClients(maxPullRequestClients)
	planner, err := p.Access.Planner(ctx, merge.Result)
	if err != nil {
		return planning.Proposal{}, err
	}
	planner.Prices = p.Prices
	planner.Earlier = p.Promotion.Earlier(c, merge.NewImages)
	planner.Identity.ManagedClaims = p.Claims.List
	planner.UseLiveFacts(ctx, p.liveFacts(c))

	if p.Fleet.IsAcceptedAt(c) {
		if merge.Admitted, err = p.loadAdmitted(ctx, c.Name); err != nil {
			return planning.Proposal{}, err
		}
		merge.History = p.ListCommits(ctx, c.Name, merge.Admitted.Base)
	}

	planned, err := planner.PlanProposal(ctx, merge)
	if err != nil {
		return planned, err
	}
	return planned, p.UpgradeSteps.save(c.SpecDigest, planned.Live.UpgradeSteps)
}

// loadAdmitted reads a managed cluster's record of its edits, from where the service has accepted it. The role that plans may not,
// because the manifests in it can have secrets.
func (p *Planner) loadAdmitted(ctx context.Context, name string) (edits.Record, error) {
	cluster, store := p.Fleet.Inventory()[name].Cluster, records.Store(p.MergedAccess.ClusterStore)

	record, err := store.LoadAdmitted(ctx, cluster)
	if err != nil {
		return edits.Record{}, err
	}
	accepted, err := store.LoadAccepted(ctx, cluster)
	if err != nil {
		return edits.Record{}, fmt.Errorf("read the cluster's settings: %w", err)
	}
	return record.For(accepted), nil
}

// Compare returns the plan between two commits of the branch. It reads nothing of the cluster from AWS.
func (p *Planner) Compare(ctx context.Context, merge planning.Merge) (_ diff.Plan, hasBase bool, _ error) {
	p.Access.TrimClients(maxPullRequestClients)
	planner, err := p.Access.Planner(ctx, merge.Result)
	if err != nil {
		return diff.Plan{}, false, err
	}
	return planner.CompareCommits(ctx, merge)
}

// Kops returns the functions that expand templates and check fields with kops. They work until ctx ends.
func (p *Planner) Kops(ctx context.Context) manifests.Kops {
	return manifests.Kops{Expand: access.ExpandTemplates(ctx), Schema: p.Access.KopsSchema(ctx)}
}

// liveFacts returns the last observed control-plane status of the merged cluster that has the name and region of a proposed
// cluster, and a way to reach its API. If there is no such cluster, opening the API fails.
func (p *Planner) liveFacts(proposed desired.Cluster) planning.LiveFacts {
	if merged, found := p.Fleet.Clusters()[proposed.Name]; found && merged.Region == proposed.Region {
		last, _ := p.lastLiveFacts.Load(merged.Name)
		live, _ := last.(planning.LiveFacts)
		live.OpenAPI = func(ctx context.Context) (planning.UpgradeAPI, error) {
			return p.MergedAccess.OpenUpgradeAPI(ctx, merged)
		}
		return live
	}

	return planning.LiveFacts{OpenAPI: func(context.Context) (planning.UpgradeAPI, error) {
		return nil, errors.New("this service knows no merged cluster of that name and region")
	}}
}

// untrustedStoreError tells the author of a pull request why the cluster's state store is not read, and what to do.
func untrustedStoreError(c desired.Cluster) error {
	if len(c.CustomStores()) > 0 {
		return fmt.Errorf(
			"no merged manifest names all of the configBase, keyStore and secretStore of %s, so none is read; plan it with quorate plan",
			c.Name)
	}
	return fmt.Errorf(
		"no merged manifest names the state store of %s, so it is not read; merge its address into %s first: stateStore: %s",
		c.Name, rules.File, strings.TrimSuffix(c.ConfigBase, "/"+c.Name))
}

// CheckManaged returns an error if a pull request names an existing cluster that the repository does not manage. A plan would
// reveal that cluster's settings. described is set if the base branch has the cluster, or lists it under adopt in quorate.yaml.
func (p *Planner) CheckManaged(ctx context.Context, cluster desired.Cluster, described bool) error {
	if described || p.Fleet.IsAcceptedAt(cluster) {
		return nil
	}

	exists, err := p.Access.ClusterExists(ctx, cluster)
	if err != nil {
		return err
	}
	if !exists {
		exists, err = p.hasResources(ctx, cluster)
		if err != nil {
			return err
		}
	}

	if exists {
		return condition.Fail(condition.Of(condition.ClusterNotManaged, "cluster", cluster.Name))
	}
	return nil
}

// hasResources reports whether any resource in the region has the cluster's tags. This finds a cluster of the same name that uses
// another state store.
func (p *Planner) hasResources(ctx context.Context, c desired.Cluster) (bool, error) {
	planner, err := p.Access.Planner(ctx, c)
	if err != nil {
		return false, err
	}
	found, err := planner.Observe(ctx, planning.ScopeOf(desired.Cluster{Name: c.Name, Region: c.Region}))
	if err != nil {
		return false, fmt.Errorf("search %s for resources of %s: %w", c.Region, c.Name, err)
	}
	return found.Topology.Len() > 0 || len(found.Instances) > 0, nil
}
