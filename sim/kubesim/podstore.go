package kubesim

import (
	"maps"
	"slices"
	"strings"
)

// A podStore holds the pods with the indexes that keep a cluster of 1,000 nodes cheap.
type podStore struct {
	byKey map[string]*storedPod
	// The pods that have no node or no Deployment are under "".
	byNamespace, byNode, byDeployment podIndex
}

// A podIndex has lists of pods, each sorted by name. Copy a list before changing the store in a loop over it.
type podIndex map[string][]*storedPod

func (index podIndex) find(name string, p *storedPod) int {
	at, _ := slices.BinarySearchFunc(index[name], p, func(a, b *storedPod) int { return strings.Compare(a.key, b.key) })
	return at
}

func (index podIndex) add(name string, p *storedPod) {
	index[name] = slices.Insert(index[name], index.find(name, p), p)
}

func (index podIndex) remove(name string, p *storedPod) {
	at := index.find(name, p)
	index[name] = slices.Delete(index[name], at, at+1)
	if len(index[name]) == 0 {
		delete(index, name)
	}
}

func newPodStore() podStore {
	return podStore{
		byKey:        map[string]*storedPod{},
		byNamespace:  podIndex{},
		byNode:       podIndex{},
		byDeployment: podIndex{},
	}
}

// add replaces any pod of the same name.
func (s podStore) add(p *storedPod) {
	s.remove(p.key)

	s.byKey[p.key] = p
	s.byNamespace.add(p.object.Namespace, p)
	s.byNode.add(p.object.Spec.NodeName, p)
	s.byDeployment.add(p.deployment, p)
}

func (s podStore) remove(key string) {
	p := s.byKey[key]
	if p == nil {
		return
	}

	delete(s.byKey, key)
	s.byNamespace.remove(p.object.Namespace, p)
	s.byNode.remove(p.object.Spec.NodeName, p)
	s.byDeployment.remove(p.deployment, p)
}

func (s podStore) bind(p *storedPod, node string) {
	s.byNode.remove(p.object.Spec.NodeName, p)
	p.object.Spec.NodeName = node
	s.byNode.add(node, p)
}

// list returns a copy of the list of a namespace, or of all if it is "".
func (s podStore) list(namespace string) (pods []*storedPod) {
	if namespace != "" {
		return slices.Clone(s.byNamespace[namespace])
	}

	for _, name := range slices.Sorted(maps.Keys(s.byNamespace)) {
		pods = append(pods, s.byNamespace[name]...)
	}
	return pods
}
