// Package health is the only definition of a healthy cluster.
//
// [Assess] is a pure function from an [Observation] of AWS, etcd and Kubernetes to a [Report]. It needs neither Git nor
// kops nor valid manifests. [Validate] is the part that kops validate cluster checks; rollouts compare it with a baseline.
package health
