// Command standin replaces the programs that the whole-cluster tests do not need.
//
// It only waits for a signal. It runs as the pause container, and as the etcd-manager container while sim/etcdmanager runs etcd.
package main

import (
	"os"
	"os/signal"
	"syscall"
)

func main() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	<-signals
}
