package etcdclient

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// normalizeNames replaces the names in all member lists with those of the manifest. A member that has not started has no name,
// and is matched by its peer URL.
func (r round) normalizeNames(cluster Cluster) {
	for _, answer := range r {
		for i := range answer.members {
			entry := &answer.members[i]
			if entry.name == "" {
				entry.name = cluster.nameByPeerURL(entry.peer)
			} else {
				entry.name = cluster.manifestName(entry.name)
			}
		}
	}
}

// nameByPeerURL returns the name of the desired member with the given peer URL, or "".
func (c Cluster) nameByPeerURL(peerURL string) string {
	parsed, err := url.Parse(peerURL)
	if err != nil {
		return ""
	}
	if parsed.Host == "" {
		return "" // it would match a member without a peer address
	}

	for _, member := range c.Members {
		if strings.EqualFold(member.Peer, parsed.Host) {
			return member.Name
		}
	}
	return ""
}

// displayName returns the member's name, or its hexadecimal ID if it has none.
func (e memberEntry) displayName() string {
	if e.name == "" {
		return fmt.Sprintf("%x", e.id)
	}
	return e.name
}

// findMember returns the member with the given name, which must exist.
func (c Cluster) findMember(name string) Member {
	i := slices.IndexFunc(c.Members, func(m Member) bool { return m.Name == name })
	return c.Members[i]
}
