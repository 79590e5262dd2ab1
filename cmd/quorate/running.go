package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sync/reconcile/records"
)

// loadRunningCluster returns the named cluster as --state-store has it. It reads no local file: a manifest of that name may be an
// example or another environment's, and would make a healthy cluster seem to lack members.
func (s *selection) loadRunningCluster(ctx context.Context) ([]desired.Cluster, error) {
	if !strings.HasPrefix(s.store, "s3://") || !clusterNamePattern.MatchString(s.name) {
		return nil, fmt.Errorf("cannot read the cluster %s from %s; give a cluster's name and s3://BUCKET, or a PATH", s.name, s.store)
	}

	located := desired.Cluster{
		Name:       s.name,
		ConfigBase: strings.TrimRight(s.store, "/") + "/" + s.name,
		Region:     cmp.Or(os.Getenv("AWS_REGION"), "us-east-1"),
	}
	store, err := s.healthAccess().ClusterStore(ctx, located)
	if err != nil {
		return nil, explainAWSError(err)
	}
	settings, found, err := records.AcceptedSettings(ctx, store)
	if err != nil {
		return nil, fmt.Errorf("read the last accepted settings of %s: %w", s.name, explainAWSError(err))
	}

	if !found || settings.Name != s.name {
		if settings, err = s.readStoredManifests(ctx, located); err != nil {
			return nil, err
		}
	}
	return []desired.Cluster{settings.Cluster()}, nil
}

// readStoredManifests returns the settings of a cluster that only kops has applied.
func (s *selection) readStoredManifests(ctx context.Context, located desired.Cluster) (desired.Settings, error) {
	store, err := s.healthAccess().Buckets(located).Open(ctx, s.store)
	if err != nil {
		return desired.Settings{}, explainAWSError(err)
	}
	stored, err := kopsstore.Read(ctx, store, s.name)
	if err != nil {
		return desired.Settings{}, explainAWSError(err)
	}

	var files []desired.File
	for _, file := range stored.Files {
		files = append(files, desired.File{Name: file.Name, Data: file.Data})
	}
	clusters, _ := desired.BuildChecked(s.store, files, nil, nil)
	if len(clusters) != 1 {
		return desired.Settings{}, fmt.Errorf("the manifests of %s in %s are not valid; quorate import shows why", s.name, s.store)
	}
	return clusters[0].Settings(), nil
}
