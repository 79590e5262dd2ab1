package identity

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/state"
)

// SettingsDocument holds the settings of the last manifests that were allowed to proceed, in the cluster's folder of Quorate's
// state.
const SettingsDocument = "settings.json"

// A Survey is what the state stores show about a cluster's claims. A claim is a store, name or AWS resource that the cluster's
// manifests use, and that other clusters may not use unless it is shared.
type Survey struct {
	// New are the claims that the manifests in the cluster's state store do not make yet.
	New []desired.Claim
	// OtherClaimants are the other clusters that already have one of the new claims.
	OtherClaimants []desired.Claims
}

// CheckClaims returns an error with [condition.ClaimConflict] if the cluster newly claims something that belongs to another
// cluster.
func (k *Checker) CheckClaims(ctx context.Context, cluster desired.Cluster) error {
	survey, err := k.SurveyClaims(ctx, cluster)
	if err != nil {
		return err
	}

	var managed []desired.Claims
	if k.ManagedClaims != nil {
		managed = k.ManagedClaims()
	}
	return survey.Check(cluster, managed)
}

// Check returns an error if one of the cluster's new claims belongs to another cluster. It does no I/O. managed are the claims of
// the service's clusters. The error names the other cluster only if it is one of those.
func (s Survey) Check(cluster desired.Cluster, managed []desired.Claims) error {
	conflict, found := desired.FindConflict(cluster.Name, s.New, slices.Concat(managed, s.OtherClaimants))
	if !found {
		return nil
	}

	owner := "another cluster"
	claim := conflict.Claim
	if slices.ContainsFunc(managed, func(m desired.Claims) bool { return m.Cluster == conflict.Owner }) {
		owner = conflict.Owner
	}
	var sharing condition.Long
	if conflict.Shareable() {
		sharing.Whole = fmt.Sprintf(", which could allow this with quorate.dev/share: %s=%s", claim.Kind, cluster.Name)
	}

	at := cluster.Problem(claim.Group, claim.Field, "")
	what := condition.Long{
		Whole: fmt.Sprintf("%s:%d: %s: %s", at.File, at.Line, claim.Field, claim.Value),
		Short: lastFieldName(claim.Field),
	}
	return condition.Fail(condition.Of(condition.ClaimConflict, "what", what, "owner", owner, "sharing", sharing))
}

// lastFieldName returns the last field of a YAML path. It leaves out a quoted key, which can contain dots:
// spec.cloudLabels["kubernetes.io/cluster/prod"] gives cloudLabels.
func lastFieldName(path string) string {
	fields, _, _ := strings.Cut(path, `["`)
	return fields[strings.LastIndex(fields, ".")+1:]
}

// SurveyClaims finds the cluster's new claims, and the clusters that already have them. It is read-only. Without a new claim, it
// reads only the cluster's own folder. Otherwise it also reads the manifests of sibling clusters, and of the clusters above and
// directly below each store that the cluster names.
func (k *Checker) SurveyClaims(ctx context.Context, cluster desired.Cluster) (Survey, error) {
	own := desired.NormalizeStore(cluster.ConfigBase)
	if !strings.HasPrefix(own, "s3://") {
		return Survey{}, nil // the planner refuses it
	}

	claims := cluster.Claims()
	stored, err := k.readClaims(ctx, own, allManifests)
	if err != nil {
		return Survey{}, fmt.Errorf("read the cluster's stored manifests: %w", err)
	}

	survey := Survey{New: claims.Items}
	if stored.Cluster == cluster.Name {
		survey.New = claims.Without(stored.Items)
		if len(survey.New) == 0 {
			return Survey{}, nil
		}
	}

	folders, err := k.findNeighbors(ctx, own, survey.New)
	if err != nil {
		return Survey{}, fmt.Errorf("list the other clusters in the state store: %w", err)
	}

	scope := onlyCluster
	if slices.ContainsFunc(survey.New, func(claim desired.Claim) bool { return claim.Group != "" }) {
		scope = allManifests
	}
	neighbors, err := awsapi.MapConcurrently(ctx, folders, func(ctx context.Context, folder string) (desired.Claims, error) {
		other, err := k.readClaims(ctx, folder, scope)
		if err != nil {
			return desired.Claims{}, err
		}
		if !holdsAny(other, survey.New) {
			return desired.Claims{}, nil
		}
		return k.completeHolder(ctx, cluster, folder, other), nil
	})
	if err != nil {
		return Survey{}, fmt.Errorf("read the manifests of the other clusters in the state store: %w", err)
	}

	// The cluster's own folder may hold another cluster. If it cannot be read, it is not taken for a claimant of itself.
	neighbors = append(neighbors, stored)
	survey.OtherClaimants = slices.DeleteFunc(neighbors, func(neighbor desired.Claims) bool {
		return len(neighbor.Items) == 0 || (neighbor.Cluster == "" && neighbor.Items[0].Value == own)
	})
	return survey, nil
}

// findNeighbors returns the folders, other than the cluster's own, that may have the config of a cluster with a conflicting
// claim.
func (k *Checker) findNeighbors(ctx context.Context, own string, claims []desired.Claim) ([]string, error) {
	parents := []string{topology.ParentFolder(own)}
	var folders []string
	for _, claim := range claims {
		if !claim.IsStore() || !strings.HasPrefix(claim.Value, "s3://") || strings.HasPrefix(claim.Value, own+"/") {
			continue
		}
		parents = append(parents, claim.Value)
		folders = append(folders, listWithAncestors(claim.Value)...)
	}

	for _, parent := range parents {
		names, err := k.listFolders(ctx, parent)
		if err != nil && !isInaccessible(err) {
			return nil, err
		}
		for _, name := range names {
			if !strings.HasPrefix(name, ".") {
				folders = append(folders, parent+"/"+name)
			}
		}
	}

	slices.Sort(folders)
	return slices.DeleteFunc(slices.Compact(folders), func(folder string) bool { return folder == own }), nil
}

// listWithAncestors returns a folder and all folders above it, up to its bucket.
func listWithAncestors(folder string) []string {
	folders := []string{folder}
	for parent := topology.ParentFolder(folder); parent != folder; parent = topology.ParentFolder(folder) {
		folders = append(folders, parent)
		folder = parent
	}
	return folders
}

func (k *Checker) listFolders(ctx context.Context, url string) ([]string, error) {
	store, err := k.Stores.Open(ctx, url)
	if err != nil {
		return nil, err
	}
	return kopsstore.Folders(ctx, store)
}

// isInaccessible reports whether err means that a bucket is missing, or that access was denied. If the cluster needs that bucket,
// the plan fails later.
func isInaccessible(err error) bool {
	_, denied := awscall.DeniedAction(err)
	return denied || awscall.Code(err) == "NoSuchBucket"
}

// A manifestScope says which of a cluster's stored manifests are read.
type manifestScope int

const (
	onlyCluster manifestScope = iota
	allManifests
)

// readClaims returns the claims of the cluster in a folder, or the zero value if there is none. A cluster whose config can be
// listed but not read claims only its folder.
func (k *Checker) readClaims(ctx context.Context, folder string, scope manifestScope) (desired.Claims, error) {
	store, objects, err := k.findConfig(ctx, folder)
	if isInaccessible(err) {
		return desired.Claims{}, nil
	}
	if err != nil {
		return desired.Claims{}, err
	}
	if len(objects) == 0 {
		return desired.Claims{}, nil
	}

	if scope == allManifests {
		groups, err := store.Objects(ctx, "instancegroup/", "")
		if err != nil {
			return desired.Claims{}, err
		}
		objects = append(objects, groups...)
	}

	files, err := awsapi.MapConcurrently(ctx, objects, func(ctx context.Context, object kopsstore.Object) (desired.File, error) {
		data, err := store.Read(ctx, object.Key)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // it may have been deleted since it was listed
			return desired.File{}, err
		}
		return desired.File{Name: object.Key, Data: data}, nil
	})
	if isInaccessible(err) {
		return desired.Claims{Items: []desired.Claim{{Kind: desired.ClaimStateStore, Value: folder}}}, nil
	}
	if err != nil {
		return desired.Claims{}, err
	}

	if claims, found := desired.StoredClaims(folder, files); found {
		return claims, nil
	}
	return desired.Claims{}, nil
}

// findConfig opens a folder, and returns its Cluster manifest as the only object, or no object.
func (k *Checker) findConfig(ctx context.Context, folder string) (kopsstore.Store, []kopsstore.Object, error) {
	store, err := k.Stores.Open(ctx, folder)
	if err != nil {
		return nil, nil, err
	}

	objects, err := store.Objects(ctx, "config", "")
	if err != nil {
		return nil, nil, err
	}
	return store, slices.DeleteFunc(objects, func(object kopsstore.Object) bool { return object.Key != "config" }), nil
}

// holdsAny reports whether one of the holder's claims overlaps one of claims.
func holdsAny(holder desired.Claims, claims []desired.Claim) bool {
	return slices.ContainsFunc(claims, func(claim desired.Claim) bool { return slices.ContainsFunc(holder.Items, claim.Overlaps) })
}

// completeHolder adds what Quorate has recorded about holder, the other cluster in folder: what it shares, and whether it was
// deleted, which frees all its claims except stores. If those records cannot be read, nothing is shared or freed.
func (k *Checker) completeHolder(ctx context.Context, cluster desired.Cluster, folder string, holder desired.Claims) desired.Claims {
	if holder.Cluster == "" {
		return holder
	}

	store, err := k.Store(ctx, desired.Cluster{Name: holder.Cluster, Region: cluster.Region, ConfigBase: folder})
	if err != nil {
		return holder
	}
	if settings, _, err := state.Get[desired.Settings](ctx, store, SettingsDocument); err == nil {
		holder.Shares = desired.Shares(settings.Annotations[""]) // those of the Cluster, not of an instance group
	}

	// A deletion leaves an empty record.
	if known, found, err := state.Get[Identity](ctx, store, document); err == nil && found && known.Account == "" {
		holder.Items = slices.DeleteFunc(holder.Items, func(claim desired.Claim) bool { return !claim.IsStore() })
	}
	return holder
}
