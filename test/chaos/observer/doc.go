// Package observer independently verifies what happens to a cluster during a chaos test.
//
// Start with [Observer]. It queries etcd and AWS directly, unaffected by the injected faults, and imports no product code.
// A [Watch] covers one test run. It checks each mutating AWS call on arrival ([Watch.CheckCall]), polls the etcd members
// ([Watch.Sample]), and runs clients whose reads and writes must be linearizable (clients.go). It also acts as untrusted
// hosts and browsers, to check that neither tokens nor cluster data leak to them (strangers.go).
//
// No finding depends on elapsed time, because the host may be busy. A member is down if its instance is gone or refuses
// connections. A member that does not respond is unknown, which is not a violation. The order of a service's connections
// shows when it queried etcd.
package observer
