// Package awssim simulates an AWS account in one region.
//
// It serves AWS's wire protocols over HTTP, so the SDK, the aws command and any other client work against it with
// AWS_ENDPOINT_URL. It rejects what AWS rejects, with AWS's error codes, and asynchronous work takes time on a simulated
// clock. Tests can make it throttle, fail, lose responses, return stale reads, or lose a zone.
//
// Start with [Region] (region.go), then read the operation table of a service (ec2.go). The package shares only AWS's data
// on instance types and prices with the product, so that it does not repeat the product's mistakes.
//
// # How a call is served
//
// Region.ServeHTTP takes the service from the credential scope of the signature, and finds the protocol and the operation
// in the service's row (service.go). It counts the call, and asks the [Intercept] whether to inject a fault. Then it runs
// the operation under the region's single lock. A read may run on a slightly older snapshot (stale.go), which is
// transparent to the operation.
//
// # Adding a resource kind
//
//   - Add a file named after the kind. It holds the state struct (plain data with exported fields), the filters, the XML
//     form, and the operations: methods of *world with a typed input and output. subnet.go is a short example.
//   - Add a map to state (world.go) that holds the objects by ID.
//   - Add a row for each operation to the service's table, with reads(…) or mutates(…).
//   - Inputs are structs that decodeForm decodes. Field names or `wire` tags give the parameter names, and unknown
//     parameters are rejected. Outputs are encoding/xml structs. Lists are items[T] (EC2) or members[T] (query protocol).
//   - Return errors with refuse(code, message). Use lookup to find an object, describe to list objects by IDs, filters
//     and pages, and once to make a create call idempotent by its client token.
//   - Schedule asynchronous transitions with world.after and a delay from delay.go. A transition must find its object
//     again, because the object may have been deleted.
//   - Tags are in state.Tags, by resource ID or ARN. Use world.tag, untag and tagsOf.
//   - Add a row to inventory.go, so that crash tests see the kind.
//
// # EC2 helpers for other services
//
//   - world.launch starts an instance from launch template data, and world.terminate terminates one. Both are
//     asynchronous. templateData finds a template version, and launchTemplateData.over applies the caller's overrides.
//     instance.alive and instance.Impaired give the state of an instance.
//   - world.newInterface allocates an address in a subnet, such as for a load balancer node, and world.deleteInterface
//     releases it. interfaceOf finds the network interface of an instance.
//   - world.subnet, vpc, securityGroup, launchTemplate and instance find an object by ID, or return EC2's error. A service
//     with its own error codes translates that error.
//   - Tests and the demo use Instances, KillInstance, RebootInstance, ZoneDown and ZoneUp (guest.go).
//
// # Adding a service
//
// Add a row with the service's protocol to services (service.go), and a file named after the service with its operation
// table. For a new protocol, implement the protocol interface (protocol.go).
package awssim
