package etcdclient

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// name gives members the names that the manifest has for them: those that were added and have not started, too.
func (r round) name(c Cluster) {
	for _, a := range r {
		for i, l := range a.members {
			if l.name == "" {
				a.members[i].name = c.nameOf(l.peer)
			} else {
				a.members[i].name = c.plain(l.name)
			}
		}
	}
}

// nameOf is the name of the wanted member with that peer URL, or empty.
func (c Cluster) nameOf(peerURL string) string {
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

// called is a member's name in messages.
func (l listed) called() string {
	if l.name == "" {
		return fmt.Sprintf("%x", l.id)
	}
	return l.name
}

func (v view) listed() []string {
	list := make([]string, 0, len(v.members))
	for _, l := range v.members {
		list = append(list, l.called())
	}
	return list
}

// corrupt names the members whose alarm says that their data is.
func (v view) corrupt(raised alarms) []string {
	var names []string
	for _, l := range v.members {
		if raised.byMember[l.id] == "CORRUPT" {
			names = append(names, l.called())
		}
	}
	return names
}

func (c Cluster) member(name string) Member {
	return c.Members[slices.IndexFunc(c.Members, func(m Member) bool { return m.Name == name })]
}
