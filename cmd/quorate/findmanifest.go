package main

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/sync/git/gitrepo"
)

// A manifestSummary is what pause and resume need of a Cluster document. The document need not be valid.
type manifestSummary struct{ file, name, configBase, region, paused string }

// maxSearched bounds the directory entries that are visited: the command may be run in a home directory.
const maxSearched = 20_000

// findManifest returns a zero summary if no readable file describes the cluster.
func findManifest(ctx context.Context, cluster string, paths []string) (found manifestSummary, err error) {
	for _, root := range paths {
		files, err := yamlFilesBelow(root)
		if err != nil {
			return found, err
		}
		for _, file := range files {
			for _, document := range documentSeparator.Split(string(readIfAbout(ctx, cluster, file)), -1) {
				m := summarize(document)
				if m.file = file; m.name != cluster {
					continue
				}
				if found.file != "" && found.configBase != m.configBase {
					return found, fmt.Errorf("%s and %s put %s into different state stores; choose one with --file or --state-store", found.file, file, cluster)
				}
				found = m
			}
		}
	}
	return found, nil
}

// readIfAbout returns the manifests of a file that mentions the cluster. Those of a template config are its expanded templates.
func readIfAbout(ctx context.Context, cluster, file string) []byte {
	data, _ := os.ReadFile(file) // one that cannot be read describes nothing
	if !strings.Contains(string(data), cluster) {
		return nil
	}
	if filepath.Base(file) != templates.ConfigFile {
		return data
	}
	m, _ := readManifests(ctx, "", nil, file)
	for _, u := range m.units {
		if len(u.Files) > 0 {
			return u.Files[0].Data
		}
	}
	return nil
}

// yamlFilesBelow skips hidden and unreadable folders.
func yamlFilesBelow(root string) (files []string, err error) {
	visited := 0
	err = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch visited++; {
		case err != nil && path == root:
			return fmt.Errorf("read manifests: %w", err)
		case visited > maxSearched:
			return filepath.SkipAll
		case err != nil, entry.IsDir() && path != root && strings.HasPrefix(entry.Name(), "."):
			return filepath.SkipDir
		case !entry.IsDir() && (path == root || gitrepo.IsYAML(path)):
			files = append(files, path)
		}
		return nil
	})
	return files, err
}

var (
	documentSeparator = regexp.MustCompile(`(?m)^---.*$`)
	regionOfZone      = regexp.MustCompile(`\bzone"?: *["']?([a-z]{2}(?:-[a-z]+)+-\d+)`)
	// These read a document whose YAML is broken.
	kindLine       = regexp.MustCompile(`(?m)^kind: *["']?(\w+)`)
	nameLine       = regexp.MustCompile(`(?m)^metadata:.*\n(?:[ \t#].*\n|\n)*?[ \t]+name: *["']?([^\s"']+)`)
	configBaseLine = regexp.MustCompile(`(?m)^[ \t]+configBase: *["']?([^\s"']+)`)
)

// summarize returns no name for a document that is no Cluster.
func summarize(document string) manifestSummary {
	match := func(pattern *regexp.Regexp) string {
		if m := pattern.FindStringSubmatch(document); m != nil {
			return m[1]
		}
		return ""
	}
	var doc struct {
		Kind     string
		Metadata struct {
			Name        string
			Annotations map[string]string
		}
		Spec struct {
			ConfigBase string `yaml:"configBase"`
		}
	}
	if yaml.Unmarshal([]byte(document), &doc) != nil {
		doc.Kind, doc.Metadata.Name, doc.Spec.ConfigBase = match(kindLine), match(nameLine), match(configBaseLine)
	}
	if doc.Kind != "Cluster" {
		return manifestSummary{}
	}
	return manifestSummary{
		name: doc.Metadata.Name, configBase: strings.TrimRight(doc.Spec.ConfigBase, "/"), region: match(regionOfZone),
		paused: desired.PauseReason(doc.Metadata.Annotations["quorate.dev/paused"]),
	}
}
