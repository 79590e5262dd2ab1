// Package observer answers one question: what really happened to a cluster during a chaos test?
//
// Start with [Observer]. It queries etcd and AWS directly, unaffected by the injected faults, and imports no product code.
// A [Watch] covers one test run: it checks each mutating AWS call on arrival ([Watch.Hear]), polls the etcd members
// ([Watch.Sample]), and runs clients whose reads and writes must be linearizable (clients.go). It also plays
// the strangers who must learn nothing (strangers.go).
//
// No finding depends on elapsed time, because the host may be busy. A member is down if its instance is gone or refuses
// connections. One that does not answer is unknown, which is not a violation. The order of a service's connections shows
// when it queried etcd.
package observer
