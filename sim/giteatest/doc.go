// Package giteatest answers: where is a real Git host to test against?
//
// [Start] runs a real Gitea on loopback, with its database in a file of the test. [Server.Person] makes an account, for
// what users do through the API and through git.
//
// `make integration-programs` installs the program. Tests that use it have the build tag integration.
package giteatest
