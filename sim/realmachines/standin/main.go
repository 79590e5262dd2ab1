// Command standin answers one question: what runs in place of a program that the whole-cluster tests do not need?
//
// It waits for a signal. It is the pause container, and the container of etcd-manager while sim/etcdmanager does that job.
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
