package awssim

import "github.com/quorate/quorate/internal/instancetype"

// A Catalog describes the changes to images and instance types that were published after the simulator was built.
type Catalog struct {
	// Release is a date such as 20260901. SSM parameters and name wildcards resolve to the images of that date.
	Release string `json:"imageRelease,omitempty"`
	// EarlierReleases are the dates of older images that wildcards still match.
	EarlierReleases []string `json:"earlierReleases,omitempty"`
	// SharedParameters has the image IDs in the SSM parameters that other accounts share, by ARN.
	SharedParameters map[string]string `json:"sharedParameters,omitempty"`
	// Deregistered lists the IDs of images that no longer exist.
	Deregistered []string `json:"deregistered,omitempty"`
	// Deprecated lists the IDs of images that a search by name finds only with IncludeDeprecated. They still launch.
	Deprecated []string `json:"deprecated,omitempty"`
	// Unpublished makes SSM parameters and name wildcards resolve to no image. Images are still found by ID.
	Unpublished bool `json:"unpublished,omitempty"`
	// NewTypes maps instance types that Quorate's table lacks to the known types that they resemble.
	NewTypes map[string]string `json:"newTypes,omitempty"`
}

// SetCatalog replaces the region's catalog.
func (r *Region) SetCatalog(c Catalog) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.catalog = c
}

func (w *world) instanceType(name string) (instancetype.Type, bool) {
	if like, isNew := w.region.catalog.NewTypes[name]; isNew {
		t, exists := instancetype.Find(like)
		t.Name = name
		return t, exists
	}
	return instancetype.Find(name)
}
