package review

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/desired"
)

// shareNewImages tells the changes of a pull request about each other's new images. If it refreshes staging and prod, the plan of
// prod would otherwise promise the AMI that staging is about to leave.
func shareNewImages(changes []change) {
	var clusters []desired.Cluster
	var sharing []int
	for i, c := range changes {
		if !c.removed && (c.base == nil || !slices.Equal(c.base.ImageUses(), c.want.ImageUses())) {
			clusters = append(clusters, c.want)
			sharing = append(sharing, i)
		}
	}

	// A cluster whose images stay as they are keeps its pins, whatever the others do.
	for _, i := range sharing {
		changes[i].newImages = clusters
	}
}

// describeNewImages returns a text that changes with what [shareNewImages] has told the change.
func (c change) describeNewImages() (text string) {
	for _, cluster := range c.newImages {
		text += fmt.Sprintln(cluster.Name, cluster.ImageUses())
	}
	return text
}
