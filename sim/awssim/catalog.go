package awssim

import "github.com/quorate/quorate/desired/instancetype"

// A Catalog is what AWS and the publishers of images have changed since the simulator was built.
type Catalog struct {
	// Release is a date such as 20260901. Parameters and wildcards then lead to images of that day.
	Release string `json:"imageRelease,omitempty"`
	// Deregistered are the ids of images that no longer exist.
	Deregistered []string `json:"deregistered,omitempty"`
	// Unpublished makes parameters and wildcards lead to no image. Images are still found by id.
	Unpublished bool `json:"unpublished,omitempty"`
	// NewTypes are instance types that Quorate's table lacks, each with the name of a known one that it resembles.
	NewTypes map[string]string `json:"newTypes,omitempty"`
}

// SetCatalog replaces what was set before.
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
