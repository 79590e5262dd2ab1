package observer

import (
	"net"
	"net/netip"
	"testing"
)

func TestListeningSocketsReportsOnlyOpenListeners(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	name := procAddress(netip.MustParseAddrPort(l.Addr().String()))
	for _, want := range []bool{true, false} {
		open, err := listeningSockets()
		if err != nil {
			t.Fatal(err)
		}
		if open[name] != want {
			t.Errorf("%s: open %t, want %t", name, open[name], want)
		}
		l.Close()
	}
}

func TestAddKeepsTheLowestQuorumMargin(t *testing.T) {
	var all Figures
	for _, up := range []int{3, 2, 3} {
		all.Add(Figures{Fewest: Margins{"main": {3: up}}})
	}
	own := Figures{Fewest: Margins{"main": {3: 2}}}
	own.Add(Figures{})
	for _, f := range []Figures{all, own} {
		if text := f.Fewest.String(); text != "main 2 of 3" {
			t.Errorf("Fewest = %q, want main 2 of 3", text)
		}
	}
}
