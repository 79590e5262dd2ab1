// Package charts tests that the Helm chart renders valid Kubernetes objects, with arguments that quorate accepts.
//
// It contains only tests. The chart is in the directory quorate; start with its values.yaml.
package charts
