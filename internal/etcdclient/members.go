package etcdclient

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/etcdstatus"
)

// normalizeNames replaces the names in all member lists with those of the manifest. A member that has not started has no name,
// and is matched by its peer URL.
func (r round) normalizeNames(cluster etcdstatus.Cluster) {
	for _, answer := range r {
		for i := range answer.members {
			entry := &answer.members[i]
			if entry.name == "" {
				entry.name = nameByPeerURL(cluster, entry.peer)
			} else {
				entry.name = manifestName(cluster, entry.name)
			}
		}
	}
}

// nameByPeerURL returns the name of the desired member with the given peer URL, or "".
func nameByPeerURL(c etcdstatus.Cluster, peerURL string) string {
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
func findMember(c etcdstatus.Cluster, name string) etcdstatus.Member {
	i := slices.IndexFunc(c.Members, func(m etcdstatus.Member) bool { return m.Name == name })
	return c.Members[i]
}

// manifestName returns the manifest's name for a name in etcd's member list. An unknown name is returned unchanged.
func manifestName(c etcdstatus.Cluster, listed string) string {
	for _, m := range c.Members {
		if listed == etcdstatus.ManagerName(c.Name, m.Name) {
			return m.Name
		}
	}
	return listed
}
