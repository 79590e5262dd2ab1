package actual

import (
	"slices"

	"github.com/quorate/quorate/topology"
)

// storeSecrets are the wanted ones that are there. Others are ignored, and none is ever opened.
func (l *storeObserver) storeSecrets() []topology.Resource {
	var found []topology.Resource
	for _, secret := range topology.Of[topology.StoreSecret](l.want) {
		if slices.ContainsFunc(secret.Places(), func(path string) bool { _, there := l.found[path]; return there }) {
			found = append(found, secret)
		}
	}
	return found
}
