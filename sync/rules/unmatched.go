package rules

import (
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/printable"
)

// FindUnmatchedEnvironments warns of likely typos in path patterns. It reports each environment that has no cluster, provided that
// some cluster has no environment. manifests maps each cluster name to the path of its manifest.
func (r Rules) FindUnmatchedEnvironments(manifests map[string]string) []desired.Problem {
	members := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(manifests)) {
		environment := r.EnvironmentFor(manifests[name]).Name
		members[environment] = append(members[environment], name)
	}

	unruled := members[""]
	if len(unruled) == 0 {
		return nil
	}

	var warnings []desired.Problem
	for _, env := range r.Environments {
		if len(members[env.Name]) == 0 {
			warnings = append(warnings, desired.Problem{
				File:     File,
				Severity: desired.Warning,
				Message: fmt.Sprintf("environment %s matches no manifest, and no rules apply to %s; check its paths",
					env.Name, printable.JoinFirst(unruled, 3, ", ")),
			})
		}
	}
	return warnings
}
