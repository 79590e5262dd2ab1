// Package archtest enforces the architecture rules that the compiler cannot check.
//
// It contains only tests. Start with table_test.go, which lists what each package may import, and why. An import that is not
// listed fails the tests, and so does a package without a row. Other tests check, for example, that package actual only reads
// AWS, and that private keys are opened in one place.
package archtest
