package discovery

import (
	"slices"

	"github.com/quorate/quorate/internal/topology"
)

// storeSecrets returns the desired secrets that exist. It never reads their content, and ignores all other secrets.
func (s *storeObserver) storeSecrets() []topology.Resource {
	exists := func(path string) bool {
		_, ok := s.found[path]
		return ok
	}

	var found []topology.Resource
	for _, secret := range topology.Of[topology.StoreSecret](s.want) {
		if slices.ContainsFunc(secret.CandidatePaths(), exists) {
			found = append(found, secret)
		}
	}
	return found
}
