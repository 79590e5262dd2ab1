package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
)

// localManifests are the manifests of the paths on a command line, read as the service reads a commit.
type localManifests struct {
	units    map[string]manifests.Unit
	clusters []desired.Cluster // of the units without errors
	problems []desired.Problem
	rules    []gitrepo.File // the quorate.yaml files
}

// readManifests reads files and folders. store is for clusters without a configBase; judge may be nil.
func readManifests(ctx context.Context, store string, judge desired.Judge, paths ...string) (localManifests, error) {
	listing, rules, err := gitrepo.ListLocal(paths...)
	if err != nil {
		return localManifests{}, fmt.Errorf("read manifests: %w", err)
	}
	m := localManifests{units: (&manifests.Reader{Judge: judge, Expand: access.ExpandTemplates(ctx), Schema: access.KopsSchema(ctx), Parallel: runtime.GOMAXPROCS(0)}).Read(listing, store), rules: rules}
	m.clusters, m.problems = manifests.Valid(m.units)
	for _, r := range listing.Refused {
		if gitrepo.IsYAML(r.Path) {
			m.problems = append(m.problems, desired.Problem{File: listing.LocalName(r.Path), Severity: desired.Warning, Message: "not read: " + r.Reason})
		}
	}
	return m, nil
}

// withKops calls build with a judge that adds what kops has against manifests. If all is set the clusters get what kops
// makes of them; else it is only asked about those that have an error already.
func withKops(ctx context.Context, all bool, build func(desired.Judge) error) error {
	kops, err := access.NewOfflineRenderer()
	if err != nil {
		return err
	}
	var failure error
	var once sync.Once // clusters are judged in parallel
	err = build(bootfiles.Judge(ctx, kops, all, func(err error) { once.Do(func() { failure = err }) }))
	return errors.Join(err, failure)
}

// errProblems ends a command whose problems are printed already.
var errProblems = exitError(codeError)

// noCluster is for files in which nothing is wrong, because nothing is in them. Warnings may say why.
func noCluster(paths []string, warnings []desired.Problem) error {
	var why strings.Builder
	for _, w := range warnings {
		fmt.Fprint(&why, "\n", w)
	}
	return fmt.Errorf("no cluster in %s; a manifest is a .yaml file with a kops document of kind Cluster%s", strings.Join(paths, ", "), why.String())
}
