package history

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/quorate/quorate/sim/awssim"
)

// With the trait floating, spec.image is a wildcard. Git then does not say which AMI a group must have, so the world takes it from
// what Quorate writes, and the rules in this file judge that choice. To all other rules, a new AMI is a change like a commit.

const (
	// floatingImage is the [nodeSpec.Image] of a wildcard. The event image makes an exact name of it.
	floatingImage = 20251100
	// firstRelease is the date of the image with which such clusters are built.
	firstRelease = 20260801
)

var imageEvents = []event{
	{name: "publish", trait: "floating", weight: 20, isShared: true, play: func(c *cluster, _ string) { c.publishImage() }},
	{name: "refresh-image", trait: "floating", weight: 25, opens: true, play: refreshImage},
	{name: "follow-image", trait: "floating", weight: 25, opens: true, play: editSpec(func(s *spec) { s.Annotations["follow-image"] = "true" })},
}

// imageRecord is what the world knows of a cluster's images. Releases are counted from [firstRelease].
type imageRecord struct {
	// release is the newest that Quorate has given one of the groups.
	release int
	// refreshedAt is the time of the last commit of refresh-image, and published is the newest release then.
	refreshedAt time.Time
	published   int
	// ranSince has the time at which a node first worked with each AMI.
	ranSince map[string]time.Time
}

func floatImages(s *spec) { s.edit("all", func(g *groupSpec) { g.Node.Image = floatingImage }) }

// imageName returns the spec.image of a node.
func (n nodeSpec) imageName() string {
	if n.Image == floatingImage {
		return imageOwner + "/" + imagePrefix + "*"
	}
	return fmt.Sprint(imageOwner, "/", imagePrefix, n.Image)
}

// hasFloatingImage reports whether a group of the spec always has a node with the wildcard.
func (s spec) hasFloatingImage() bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(s.Groups)), func(name string) bool {
		g := s.Groups[name]
		return g.Node.Image == floatingImage && g.Min > 0 && !isPool(name)
	})
}

// imageOf returns the AMI that the cluster must launch for a node.
func (c *cluster) imageOf(n nodeSpec) string {
	if n.Image == floatingImage {
		return c.imageID(firstRelease + c.imageRecord.release)
	}
	return c.imageID(n.Image)
}

// publishImage makes the wildcard resolve to the image of the next day.
func (w *world) publishImage() {
	w.published++
	w.imageID(firstRelease + w.published)
	w.updateCatalog()
}

func (w *world) updateCatalog() {
	w.region.SetCatalog(awssim.Catalog{Release: strconv.Itoa(firstRelease + w.published), Deregistered: w.deletedImages})
}

func refreshImage(c *cluster, _ string) {
	c.imageRecord.refreshedAt = time.Now()
	c.imageRecord.published = c.published
	c.operator.commit(func(s *spec) { s.Annotations["refresh-image"] = fmt.Sprint("commit-", len(c.operator.commits)) })
}

// releaseOf returns the release of an AMI, or zero for any that the event publish has not made.
func (w *world) releaseOf(ami string) int {
	for release := 1; release <= w.published; release++ {
		if w.images[firstRelease+release] == ami {
			return release
		}
	}
	return 0
}

// recordNewImage begins a change of all groups with the wildcard, when Quorate gives the first of them a newer release.
func (c *cluster) recordNewImage(seen awssim.Group, by actor) {
	release := c.releaseOf(seen.Launches.Image)
	if by != byQuorate || release <= c.imageRecord.release {
		return
	}

	c.logf("Quorate takes release %d of the image", release)
	c.imageRecord.release = release
	c.operator.requestedAt = time.Now()
	for _, g := range c.groups {
		if c.operator.head().Groups[g.name].Node.Image == floatingImage {
			g.change = newChange()
			g.change.peak = c.count(g, (*instance).stays)
		}
	}
	c.recordPermissions()
}

func (c *cluster) recordRunningImages() {
	if c.imageRecord.ranSince == nil {
		c.imageRecord.ranSince = map[string]time.Time{}
	}
	for _, i := range c.instances {
		if i.works() && c.imageRecord.ranSince[i.Template.Image].IsZero() {
			c.imageRecord.ranSince[i.Template.Image] = time.Now()
		}
	}
}

// imageSource returns staging if it comes before the cluster, and has had the wildcard in every commit. Otherwise it returns nil.
func (c *cluster) imageSource() *cluster {
	staging := c.clusterOf(stagingName)
	if staging == nil || staging == c {
		return nil
	}
	if slices.ContainsFunc(staging.operator.commits, func(each *commit) bool { return !each.hasFloatingImage() }) {
		return nil
	}
	return staging
}

func takesUntestedImage(c *cluster, g *group, _ awssim.Template) string {
	return c.describeUntested(g.Launches.Image, "Quorate gave "+g.name)
}

func runsUntestedImage(c *cluster, i *instance) string {
	return c.describeUntested(i.Template.Image, i.name+" has")
}

func (c *cluster) describeUntested(ami, subject string) string {
	staging := c.imageSource()
	release := c.releaseOf(ami)
	if staging == nil || release == 0 {
		return ""
	}

	since := staging.imageRecord.ranSince[ami]
	switch {
	case since.IsZero():
		return fmt.Sprintf("%s release %d of the image, which no node of staging has run", subject, release)
	case time.Since(since) < c.soak():
		return fmt.Sprintf("%s release %d of the image, which staging has run only since %s", subject, release, c.format(since))
	}
	return ""
}

// lacksImage returns why a cluster is not at rest with the release that it has, or "".
func (c *cluster) lacksImage() string {
	head := c.operator.head()
	staging := c.imageSource()
	hasUnknownSource := staging == nil && c.name != stagingName && c.clusterOf(stagingName) != nil
	hasAlwaysFloated := !slices.ContainsFunc(c.operator.commits, func(each *commit) bool { return !each.hasFloatingImage() })
	if !hasAlwaysFloated || hasUnknownSource {
		return ""
	}

	owed := 0
	switch follows := head.Annotations["follow-image"] != ""; {
	case follows && staging == nil:
		owed = c.published
	case follows:
		owed = staging.imageRecord.release
	case staging == nil, staging.imageRecord.refreshedAt.Equal(c.imageRecord.refreshedAt):
		owed = c.imageRecord.published
	}

	if c.imageRecord.release >= owed {
		return ""
	}
	return fmt.Sprintf("it has release %d of the image, and is owed %d", c.imageRecord.release, owed)
}
