package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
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
	settings, err := s.readRunningSettings(ctx, located)
	if err != nil {
		return nil, err
	}
	return []desired.Cluster{settings.Cluster()}, nil
}

// preferRunningCluster returns the manifests that a search for the name has found, unless another cluster of that name runs from
// their state store.
func (s *selection) preferRunningCluster(ctx context.Context, w io.Writer, local desired.Cluster) desired.Cluster {
	// The cluster may be yet to be created. If the store is down, the status says so.
	running, err := s.readRunningSettings(ctx, local)
	if err != nil || local.IsRevisionOf(running) {
		return local
	}

	fmt.Fprintf(w, "%s has another control plane than the %s that runs; using the state store instead.\n", local.File, local.Name)
	return running.Cluster()
}

// readRunningSettings returns the last accepted settings of a cluster or, if only kops has applied it, those of its stored manifests.
func (s *selection) readRunningSettings(ctx context.Context, located desired.Cluster) (desired.Settings, error) {
	own, err := s.healthAccess().ClusterStore(ctx, located)
	if err != nil {
		return desired.Settings{}, explainAWSError(err)
	}
	settings, found, err := records.AcceptedSettings(ctx, own)
	if err != nil {
		return desired.Settings{}, fmt.Errorf("read the last accepted settings of %s: %w", s.name, explainAWSError(err))
	}
	if found && settings.Name == s.name {
		return settings, nil
	}

	store, err := s.healthAccess().Buckets(located).Open(ctx, located.StateStore())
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
	clusters, _ := desired.BuildChecked(located.StateStore(), files, nil, nil)
	if len(clusters) != 1 {
		return desired.Settings{}, fmt.Errorf("the manifests of %s in %s are not valid; quorate import shows why", s.name, located.StateStore())
	}
	return clusters[0].Settings(), nil
}
