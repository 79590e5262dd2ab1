// Package kops compares Quorate with the real kops: the clusters that each creates, the requests that each sends, and what each
// keeps. Its tests have the build tag integration.
package kops
