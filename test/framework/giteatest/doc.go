// Package giteatest runs a real Gitea server for tests.
//
// [Start] runs it on loopback, with its database in a temporary file. [Server.CreateUser] creates an account. A test can use it to
// act as a user through the API and through git.
//
// `make integration-programs` installs Gitea. Tests that use it have the build tag integration.
package giteatest
