package awssim

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
)

// idSource generates AWS resource IDs in the long format that AWS has used since 2018: a prefix, a dash, a zero and 16
// hexadecimal digits.
type idSource struct {
	source *rand.PCG
	rand   *rand.Rand
	seed   uint64
	// countByName counts the IDs that were generated for each name.
	countByName map[string]uint64
}

// newIDSource returns a source that generates the same IDs for the same seed. Seed 0 selects a random seed.
func newIDSource(seed uint64) *idSource {
	if seed == 0 {
		seed = rand.Uint64()
	}
	source := rand.NewPCG(seed, 0)
	return &idSource{source: source, rand: rand.New(source), seed: seed, countByName: map[string]uint64{}}
}

// forName returns a number that depends on the name, but not on which other resources were created before. It becomes part of a
// load balancer's DNS name, which instances boot with.
func (s *idSource) forName(name string) uint64 {
	s.countByName[name]++
	h := fnv.New64a()
	fmt.Fprint(h, name, s.countByName[name])
	return rand.NewPCG(s.seed, h.Sum64()).Uint64()
}

func (s *idSource) next(prefix string) string {
	return fmt.Sprintf("%s-0%016x", prefix, s.rand.Uint64())
}

// uuid generates a UUID, such as a request ID or an Auto Scaling activity ID.
func (s *idSource) uuid() string {
	a, b := s.rand.Uint64(), s.rand.Uint64()
	return fmt.Sprintf("%08x-%04x-4%03x-8%03x-%012x", a>>32, a>>16&0xffff, a&0xfff, b>>52, b&0xffffffffffff)
}

// Reseed makes the next IDs depend only on the seed, and not on the calls so far. A seed that is used twice repeats IDs.
func (r *Region) Reseed(seed uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ids.source.Seed(seed, r.ids.seed)
}
