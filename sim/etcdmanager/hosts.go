package etcdmanager

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"

	"golang.org/x/net/dns/dnsmessage"
)

// hosts stands in for /etc/hosts in a manager's container, because the members' names are not in DNS. A process cannot have its
// own /etc/hosts, so hosts is an in-process DNS server.
type hosts struct {
	mu     sync.Mutex
	byName map[string]netip.Addr
}

// useHosts replaces the default resolver with one that knows only the given names.
func useHosts(byName map[string]netip.Addr) *hosts {
	h := &hosts{byName: byName}
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		server, client := net.Pipe()
		go h.serve(server)
		return client, nil
	}}
	return h
}

func (h *hosts) set(byName map[string]netip.Addr) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.byName = byName
}

// serve answers DNS queries on one connection. As with DNS over TCP, each message is prefixed with its length.
func (h *hosts) serve(conn net.Conn) {
	defer conn.Close()
	for {
		var length uint16
		if err := binary.Read(conn, binary.BigEndian, &length); err != nil {
			return
		}
		query := make([]byte, length)
		if _, err := io.ReadFull(conn, query); err != nil {
			return
		}
		answer, err := h.answer(query)
		if err != nil {
			return
		}
		if _, err := conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(answer))), answer...)); err != nil {
			return
		}
	}
}

func (h *hosts) answer(query []byte) ([]byte, error) {
	var m dnsmessage.Message
	if err := m.Unpack(query); err != nil {
		return nil, err
	}
	if len(m.Questions) != 1 {
		return nil, errors.New("a query has one question")
	}
	q := m.Questions[0]
	h.mu.Lock()
	addr, known := h.byName[strings.TrimSuffix(q.Name.String(), ".")]
	h.mu.Unlock()
	m.Response, m.RecursionAvailable, m.Additionals = true, true, nil
	switch {
	case !known:
		m.RCode = dnsmessage.RCodeNameError
	case q.Type == dnsmessage.TypeA:
		m.Answers = []dnsmessage.Resource{{
			Header: dnsmessage.ResourceHeader{Name: q.Name, Type: q.Type, Class: q.Class},
			Body:   &dnsmessage.AResource{A: addr.As4()},
		}}
	}
	return m.Pack()
}
