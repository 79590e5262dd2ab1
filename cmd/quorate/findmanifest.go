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

// A manifestSummary has the fields of a Cluster document that are needed to find its state store and to tell whether it is
// paused. The document does not have to be valid.
type manifestSummary struct{ file, name, configBase, region, paused string }

// maxSearchedEntries limits the directory entries that are visited, because the command may be run in a large home directory.
const maxSearchedEntries = 20_000

// findManifest searches paths for the cluster's Cluster document, and returns a zero summary if there is none. It fails if two
// documents have different state stores.
func findManifest(ctx context.Context, cluster string, paths []string) (manifestSummary, error) {
	var found manifestSummary
	for _, root := range paths {
		files, err := listYAMLFiles(root)
		if err != nil {
			return manifestSummary{}, err
		}

		for _, file := range files {
			for _, summary := range summarizeFile(ctx, cluster, file) {
				if found.file != "" && found.configBase != summary.configBase {
					return manifestSummary{}, fmt.Errorf(
						"%s and %s put %s into different state stores; choose one with --file or --state-store", found.file, file, cluster)
				}
				found = summary
			}
		}
	}
	return found, nil
}

// summarizeFile returns a summary of each Cluster document in the file that has the cluster's name.
func summarizeFile(ctx context.Context, cluster, file string) []manifestSummary {
	content := readIfMentions(ctx, cluster, file)

	var summaries []manifestSummary
	for _, document := range documentSeparator.Split(string(content), -1) {
		if summary := summarizeManifest(document); summary.name == cluster {
			summary.file = file
			summaries = append(summaries, summary)
		}
	}
	return summaries
}

// readIfMentions returns the content of file if it contains the cluster's name, and nil otherwise. For a
// quorate-template.yaml, it returns the manifests that kops generates from the templates named there.
func readIfMentions(ctx context.Context, cluster, file string) []byte {
	data, _ := os.ReadFile(file) // an unreadable file is skipped
	if !strings.Contains(string(data), cluster) {
		return nil
	}

	if filepath.Base(file) != templates.ConfigFile {
		return data
	}

	local, err := readManifests(ctx, "", nil, file)
	if err != nil {
		return nil // a broken file must not keep a cluster from being paused; quorate validate reports it
	}
	for _, unit := range local.units {
		if len(unit.Files) > 0 {
			return unit.Files[0].Data
		}
	}
	return nil
}

// listYAMLFiles returns the YAML files below root, or root itself if it is a file. It skips hidden and unreadable folders.
func listYAMLFiles(root string) ([]string, error) {
	var files []string
	visited := 0
	visit := func(path string, entry fs.DirEntry, err error) error {
		isRoot := path == root
		if err != nil && isRoot {
			return err
		}

		visited++
		if visited > maxSearchedEntries {
			return filepath.SkipAll
		}
		if err != nil {
			return filepath.SkipDir
		}

		switch {
		case entry.IsDir() && !isRoot && strings.HasPrefix(entry.Name(), "."):
			return filepath.SkipDir
		case !entry.IsDir() && (isRoot || gitrepo.IsYAML(path)):
			files = append(files, path)
		}
		return nil
	}

	if err := filepath.WalkDir(root, visit); err != nil {
		return nil, fmt.Errorf("read manifests: %w", err)
	}
	return files, nil
}

var (
	documentSeparator = regexp.MustCompile(`(?m)^---.*$`)
	// regionOfZone captures us-east-1 in "zone: us-east-1a", in YAML or JSON.
	regionOfZone = regexp.MustCompile(`\bzone"?: *["']?([a-z]{2}(?:-[a-z]+)+-\d+)`)

	// These capture kind, metadata.name and spec.configBase in a document that is not valid YAML.
	kindLine       = regexp.MustCompile(`(?m)^kind: *["']?(\w+)`)
	nameLine       = regexp.MustCompile(`(?m)^metadata:.*\n(?:[ \t#].*\n|\n)*?[ \t]+name: *["']?([^\s"']+)`)
	configBaseLine = regexp.MustCompile(`(?m)^[ \t]+configBase: *["']?([^\s"']+)`)
)

// summarizeManifest extracts the summary from one YAML document. It returns a zero summary if the kind is not Cluster.
func summarizeManifest(document string) manifestSummary {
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
	if err := yaml.Unmarshal([]byte(document), &doc); err != nil {
		doc.Kind = match(kindLine)
		doc.Metadata.Name = match(nameLine)
		doc.Spec.ConfigBase = match(configBaseLine)
	}

	if doc.Kind != "Cluster" {
		return manifestSummary{}
	}
	return manifestSummary{
		name:       doc.Metadata.Name,
		configBase: strings.TrimRight(doc.Spec.ConfigBase, "/"),
		region:     match(regionOfZone),
		paused:     desired.PauseReason(doc.Metadata.Annotations["quorate.dev/paused"]),
	}
}
