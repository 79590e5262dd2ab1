// Package web serves the web UI, its JSON API, the health probes and the metrics endpoint.
//
// Start with [Handler], which has the routes. A [Board] stores the results of reconciles, [Plans] stores the plans of pull
// requests, and [Health] answers liveness and readiness probes. The pages are also served as JSON: see pages/openapi.yaml.
// live.go updates open pages, and access.go and signin.go decide who may see them.
// No request calls AWS or changes a cluster.
package web
