package render

import (
	"fmt"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// listTerminations describes the end of a deleted cluster's instances, as in "terminate 334 instances (us-east-1a, worker)".
func (p Plan) listTerminations() (lines []string) {
	for _, alike := range groupAlike(p.Instances, describePlace) {
		what := "instance " + alike[0].ID
		if len(alike) > 1 {
			what = printable.Count(len(alike), "instance")
		}
		lines = append(lines, "terminate "+what+" "+describePlace(alike[0]))
	}
	return lines
}

// describePlace returns "(ZONE, ROLE)".
func describePlace(instance topology.Instance) string {
	if instance.Role == "" {
		return fmt.Sprintf("(%s)", instance.Zone)
	}
	return fmt.Sprintf("(%s, %s)", instance.Zone, instance.Role)
}
