package awssim

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"regexp"
	"slices"
	"strings"
	"time"
)

// image is an AMI. The catalog is unbounded: every name with a known publisher's prefix is an image, whose ID is derived from
// the name.
type image struct {
	ID           string
	Name         string
	OwnerID      string
	Architecture string
	RootDevice   string
}

// publishers maps image name prefixes to the publisher's documented account ID and to the root device of its images.
var publishers = []struct {
	prefix, owner, rootDevice string
}{
	{"ubuntu/images/", "099720109477", "/dev/sda1"},
	{"debian-", "136693071363", "/dev/xvda"},
	{"al2023-ami-", "137112412989", "/dev/xvda"},
	{"amzn2-ami-", "137112412989", "/dev/xvda"},
	{"Flatcar-", "075585003325", "/dev/xvda"},
	{"RHEL-", "309956199498", "/dev/sda1"},
	{"Rocky-", "792107900819", "/dev/sda1"},
}

// wellKnownImages are the images that DescribeImages returns without a name filter.
var wellKnownImages = []string{
	"ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20260801",
	"ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-arm64-server-20260801",
	"ubuntu/images/hvm-ssd-gp3/ubuntu-resolute-26.04-amd64-server-20260801",
	"ubuntu/images/hvm-ssd-gp3/ubuntu-resolute-26.04-arm64-server-20260801",
	"debian-13-amd64-20260801-2200",
	"debian-13-arm64-20260801-2200",
	"al2023-ami-2023.8.20260801.0-kernel-6.12-x86_64",
	"Flatcar-stable-4230.2.1-hvm",
}

// namedImage returns the image with the given name, or false if the name has no known publisher's prefix.
func namedImage(name string) (image, bool) {
	for _, p := range publishers {
		if strings.HasPrefix(name, p.prefix) {
			h := fnv.New64a()
			h.Write([]byte(name))
			return image{fmt.Sprintf("ami-0%016x", h.Sum64()), name, p.owner, architectureOf(name), p.rootDevice}, true
		}
	}
	return image{}, false
}

func architectureOf(imageName string) string {
	if strings.Contains(imageName, "arm64") || strings.Contains(imageName, "aarch64") {
		return "arm64"
	}
	return "x86_64"
}

var imageID = regexp.MustCompile(`^ami-([0-9a-f]{8}|[0-9a-f]{17})$`)

// image looks up an image by ID. Any well-formed ID exists unless it is all zeros or deregistered, so that manifests with an
// AMI ID work. An image that was looked up by name before keeps that name.
func (w *world) image(id string) (image, error) {
	m := imageID.FindStringSubmatch(id)
	if m == nil {
		return image{}, refuse("InvalidAMIID.Malformed", "Invalid id: \"%s\"", id)
	}
	if strings.Trim(m[1], "0") == "" || slices.Contains(w.region.catalog.Deregistered, id) {
		return image{}, refuse("InvalidAMIID.NotFound", "The image id '[%s]' does not exist", id)
	}
	if i, known := w.region.images[id]; known {
		return i, nil
	}
	return image{id, "simulated-" + id, w.account(), "x86_64", "/dev/xvda"}, nil
}

// rememberImage records an image that was found by name, for later launches by ID.
func (r *Region) rememberImage(i image) { r.images[i.ID] = i }

var imageFilters = filterTable[image]{
	"image-id":            func(_ *world, i image) []string { return one(i.ID) },
	"name":                func(_ *world, i image) []string { return one(i.Name) },
	"architecture":        func(_ *world, i image) []string { return one(i.Architecture) },
	"owner-id":            func(_ *world, i image) []string { return one(i.OwnerID) },
	"root-device-name":    func(_ *world, i image) []string { return one(i.RootDevice) },
	"state":               func(*world, image) []string { return one("available") },
	"virtualization-type": func(*world, image) []string { return one("hvm") },
	"root-device-type":    func(*world, image) []string { return one("ebs") },
	"image-type":          func(*world, image) []string { return one("machine") },
	"is-public":           func(*world, image) []string { return boolValue(true) },
}

type describeImagesInput struct {
	IDs               []string `wire:"ImageId"`
	Owners            []string `wire:"Owner"`
	ExecutableBy      []string `wire:"ExecutableBy"`
	IncludeDeprecated bool
	query
}

type describeImagesOutput struct {
	Images    items[imageXML] `xml:"imagesSet"`
	NextToken string          `xml:"nextToken,omitempty"`
}

func (w *world) describeImages(in describeImagesInput) (describeImagesOutput, error) {
	for _, owner := range in.Owners {
		if !validOwner.MatchString(owner) {
			return describeImagesOutput{}, refuse("InvalidUserID.Malformed", "Invalid user id: \"%s\"", owner)
		}
	}

	rows := map[string]image{}
	for _, name := range w.candidateImageNames(in.Filters) {
		i, exists := w.publishedImage(name)
		isHidden := !in.IncludeDeprecated && slices.Contains(w.region.catalog.Deprecated, i.ID)
		if exists && !isHidden && isOwnedBy(i, in.Owners) {
			rows[i.ID] = i
			w.region.rememberImage(i)
		}
	}
	for _, id := range in.IDs {
		i, err := w.image(id)
		if err != nil {
			return describeImagesOutput{}, err
		}
		rows[id] = i
	}
	list, next, err := describe(w, rows, in.IDs, in.query, imageFilters, "InvalidAMIID.NotFound")
	return describeImagesOutput{itemsOf(list, w.imageXML), next}, err
}

// candidateImageNames returns the well-known names and those in the name filter. For a pattern that matches no well-known name,
// it makes up one matching name for each release.
func (w *world) candidateImageNames(filters []filter) []string {
	names := w.withReleases(wellKnownImages...)
	for _, f := range filters {
		if f.Name != "name" {
			continue
		}
		for _, pattern := range f.Values {
			if !strings.ContainsAny(pattern, "*?") {
				names = append(names, pattern)
			} else if !slices.ContainsFunc(wellKnownImages, func(name string) bool { return matchesWildcard(pattern, name) }) {
				names = append(names, w.withReleases(strings.NewReplacer("*", firstRelease, "?", "0").Replace(pattern))...)
			}
		}
	}
	return names
}

// firstRelease is the date in the names of the well-known images.
const firstRelease = "20260801"

// withReleases returns the names with the date of each release, the current one first, or nil if the catalog is unpublished.
func (w *world) withReleases(names ...string) (released []string) {
	catalog := w.region.catalog
	if catalog.Unpublished {
		return nil
	}

	for _, release := range append([]string{cmp.Or(catalog.Release, firstRelease)}, catalog.EarlierReleases...) {
		for _, name := range names {
			released = append(released, strings.ReplaceAll(name, firstRelease, release))
		}
	}
	return released
}

func (w *world) publishedImage(name string) (image, bool) {
	i, exists := namedImage(name)
	return i, exists && !slices.Contains(w.region.catalog.Deregistered, i.ID)
}

// validOwner matches an account, and EC2's own aliases (API reference, DescribeImages).
var validOwner = regexp.MustCompile(`^(\d{12}|self|amazon|aws-marketplace|aws-backup-vault)$`)

// ownerAliases maps the owner aliases that DescribeImages accepts to account IDs.
var ownerAliases = map[string]string{"amazon": "137112412989"}

func isOwnedBy(i image, owners []string) bool {
	return len(owners) == 0 || slices.ContainsFunc(owners, func(o string) bool {
		return o == i.OwnerID || ownerAliases[o] == i.OwnerID
	})
}

type imageXML struct {
	ID             string             `xml:"imageId"`
	Name           string             `xml:"name"`
	Location       string             `xml:"imageLocation"`
	OwnerID        string             `xml:"imageOwnerId"`
	State          string             `xml:"imageState"`
	Public         bool               `xml:"isPublic"`
	Architecture   string             `xml:"architecture"`
	Type           string             `xml:"imageType"`
	RootDevice     string             `xml:"rootDeviceName"`
	RootDeviceType string             `xml:"rootDeviceType"`
	Virtualization string             `xml:"virtualizationType"`
	Hypervisor     string             `xml:"hypervisor"`
	ENASupport     bool               `xml:"enaSupport"`
	Created        string             `xml:"creationDate"`
	Deprecated     string             `xml:"deprecationTime,omitempty"`
	BlockDevices   items[blockDevice] `xml:"blockDeviceMapping"`
}

func (w *world) imageXML(i image) imageXML {
	var deprecated string
	if slices.Contains(w.region.catalog.Deprecated, i.ID) {
		deprecated = w.now().UTC().Truncate(time.Minute).Format("2006-01-02T15:04:05.000Z")
	}

	size, deleteOnTermination := imageVolumeSize, true
	return imageXML{
		ID:             i.ID,
		Name:           i.Name,
		Location:       i.OwnerID + "/" + i.Name,
		OwnerID:        i.OwnerID,
		State:          "available",
		Public:         true,
		Architecture:   i.Architecture,
		Type:           "machine",
		RootDevice:     i.RootDevice,
		RootDeviceType: "ebs",
		Virtualization: "hvm",
		Hypervisor:     "xen",
		ENASupport:     true,
		Created:        creationDate(i.Name),
		Deprecated:     deprecated,
		BlockDevices: items[blockDevice]{[]blockDevice{{DeviceName: i.RootDevice,
			EBS: &ebsBlockDevice{DeleteOnTermination: &deleteOnTermination, VolumeSize: &size, VolumeType: "gp3"}}}},
	}
}

var dateInName = regexp.MustCompile(`20\d{6}`)

// creationDate returns the date in the name of an image, or else that of the first release.
func creationDate(name string) string {
	created, err := time.Parse("20060102", dateInName.FindString(name))
	if err != nil {
		return creationDate(firstRelease)
	}
	return created.Format("2006-01-02T15:04:05.000Z")
}

// imageVolumeSize is the size in GiB of the root volumes of images.
const imageVolumeSize = 8
