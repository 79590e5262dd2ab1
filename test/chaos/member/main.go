// Command member runs an etcd member for a simulated node.
//
// Any program that simulates nodes can also run as one of their members. This one does nothing else, so it starts in a third
// of the time.
package main

import (
	"fmt"
	"os"

	"github.com/quorate/quorate/sim/etcdmanager"
)

func main() {
	code, isMember := etcdmanager.Main()
	if !isMember {
		fmt.Fprintln(os.Stderr, "member: only a simulated node starts this program")
		code = 2
	}
	os.Exit(code)
}
