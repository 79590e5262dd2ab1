package etcdclient

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// normalizeNames replaces the names in all member lists with those of the manifest. A member that has not started has no name,
// and is matched by its peer URL.
func (r round) normalizeNames(c Cluster) {
	for _, a := range r {
		for i, l := range a.members {
			if l.name == "" {
				a.members[i].name = c.nameByPeerURL(l.peer)
			} else {
				a.members[i].name = c.manifestName(l.name)
			}
		}
	}
}

// nameByPeerURL returns the name of the desired member with the given peer URL, or "".
func (c Cluster) nameByPeerURL(peerURL string) string {
	u, err := url.Parse(peerURL)
	if err != nil || u.Host == "" {
		return ""
	}
	for _, m := range c.Members {
		if strings.EqualFold(m.Peer, u.Host) {
			return m.Name
		}
	}
	return ""
}

// displayName returns the member's name, or its hexadecimal ID if it has none.
func (l memberEntry) displayName() string {
	if l.name == "" {
		return fmt.Sprintf("%x", l.id)
	}
	return l.name
}

func (v consensus) memberNames() []string {
	list := make([]string, 0, len(v.members))
	for _, l := range v.members {
		list = append(list, l.displayName())
	}
	return list
}

// corruptMembers returns the names of the members that have raised the CORRUPT alarm.
func (v consensus) corruptMembers(raised alarms) []string {
	var names []string
	for _, l := range v.members {
		if raised.byMember[l.id] == "CORRUPT" {
			names = append(names, l.displayName())
		}
	}
	return names
}

// findMember returns the member with the given name, which must exist.
func (c Cluster) findMember(name string) Member {
	return c.Members[slices.IndexFunc(c.Members, func(m Member) bool { return m.Name == name })]
}
