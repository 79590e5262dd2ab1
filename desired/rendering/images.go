package rendering

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

func (p *proxy) describeImages(form url.Values) xmlText {
	name := strings.TrimPrefix(form.Get("Owner.1")+"/"+form.Get("Filter.1.Value.1"), "self/")
	image, found := p.findImage(cmp.Or(form.Get("ImageId.1"), name))
	if !found {
		return element("imagesSet")
	}
	return element("imagesSet", element("item",
		element("imageId", image.ID),
		element("architecture", image.Architecture),
		element("rootDeviceName", image.RootDevice)))
}

// getParameter answers SSM's GetParameter, which kops calls for an image named "ssm:PARAMETER".
func (p *proxy) getParameter(w http.ResponseWriter, r *http.Request) {
	var request struct{ Name string }
	_ = json.NewDecoder(r.Body).Decode(&request) // a malformed request gets ParameterNotFound

	var response any = map[string]string{"__type": "ParameterNotFound", "message": "there is no parameter " + request.Name}
	if image, found := p.findImage("ssm:" + request.Name); found {
		response = map[string]any{"Parameter": map[string]string{"Value": image.ID}}
	} else {
		w.WriteHeader(http.StatusBadRequest)
	}
	_ = json.NewEncoder(w).Encode(response) // fails only if kops has exited
}

// findImage looks up an image by its name in the manifest or by its AMI ID, and records the match in the output. If the request is
// only for the AWS resources (p.Sketch), an unknown image gets a placeholder.
func (p *proxy) findImage(name string) (Image, bool) {
	var image Image
	if known, found := p.matchImageName(name); found {
		name = known
		image = p.Images[known]
	} else if p.Sketch { // the channel's default image
		image = placeholderImage(name, "x86_64")
		if strings.Contains(name, "arm64") {
			image.Architecture = "arm64"
		}
	} else {
		return Image{}, false
	}

	p.updateRecorded(func(output *updateOutput) {
		if output.Images[image.ID] == "" {
			output.Images[image.ID] = name
		}
	})
	return image, true
}

// matchImageName returns the key in p.Images for a name or an AMI ID. kops resolves owner aliases, so an unknown OWNER/NAME also
// matches by NAME alone.
func (p *proxy) matchImageName(name string) (string, bool) {
	_, withoutOwner, hasOwner := strings.Cut(name, "/")
	mayIgnoreOwner := hasOwner && p.Images[name].ID == ""

	for _, known := range slices.Sorted(maps.Keys(p.Images)) {
		_, knownWithoutOwner, _ := strings.Cut(known, "/")
		matchesWithoutOwner := mayIgnoreOwner && knownWithoutOwner == withoutOwner
		if known == name || p.Images[known].ID == name || matchesWithoutOwner {
			return known, true
		}
	}
	return "", false
}

// usedImages returns the images that the groups use, with placeholder AMI IDs except in Karpenter's groups. kops writes the IDs
// only into launch templates and Karpenter's node classes. The topology's launch templates have the image's name instead, so a
// new AMI needs no new run of kops.
func (j *job) usedImages() map[string]Image {
	images := map[string]Image{}
	for _, group := range j.documents.groups {
		spec := group.mapField("spec")
		wanted := spec.stringField("image")
		usesKarpenter := spec.stringField("manager") == "Karpenter"

		for name, image := range j.request.Images {
			mayUse := name == wanted || wanted == "" // a group without an image gets the channel's
			switch {
			case usesKarpenter && name == wanted:
				images[name] = image
			case mayUse && images[name].ID == "":
				images[name] = placeholderImage(name, image.Architecture)
			}
		}
	}
	return images
}

// placeholderImage returns an image whose AMI ID is derived from its name. A name that is an AMI ID is kept.
func placeholderImage(name, architecture string) Image {
	const idDigits = 17 // as in a real AMI ID

	image := Image{ID: "ami-" + hashOf(name)[:idDigits], Architecture: architecture, RootDevice: DefaultRootDevice}
	if strings.HasPrefix(name, "ami-") {
		image.ID = name
	}
	return image
}
