package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/reconcile/records"
)

// loadAcceptedClusters loads the selected clusters that have no valid manifests from their last accepted settings in the state
// store. It prints a notice or an error for each to w.
func (s *selection) loadAcceptedClusters(ctx context.Context, w io.Writer, local localManifests) []desired.Cluster {
	names := []string{s.name}
	if s.name == "" {
		names = local.invalidClusterNames()
	}

	var found []desired.Cluster
	for _, name := range names {
		settings, exists, err := s.readAcceptedSettings(ctx, name)
		if err != nil {
			fmt.Fprintf(w, "%s has no valid manifests, and its last accepted settings cannot be read: %v\n", name, explainAWSError(err))
			continue
		}

		if exists && settings.Name == name {
			fmt.Fprintf(w, "%s has no valid manifests here; using its last accepted settings.\n", name)
			found = append(found, settings.Cluster())
		}
	}
	return found
}

// readAcceptedSettings returns the last accepted settings of a cluster. found is false if it has none, or no known state store.
func (s *selection) readAcceptedSettings(ctx context.Context, name string) (settings desired.Settings, found bool, err error) {
	manifest, _ := findManifest(ctx, name, s.paths) // conflicting manifests were already printed as problems
	configBase := resolveConfigBase(s.store, manifest.ConfigBase, s.paths[0], name)
	if !strings.HasPrefix(configBase, "s3://") || !clusterNamePattern.MatchString(name) {
		return desired.Settings{}, false, nil
	}

	store, err := s.healthAccess().ClusterStore(ctx, desired.Cluster{
		Name:       name,
		ConfigBase: configBase,
		Region:     cmp.Or(manifest.Region, os.Getenv("AWS_REGION"), "us-east-1"),
	})
	if err != nil {
		return desired.Settings{}, false, err
	}
	return records.AcceptedSettings(ctx, store)
}
