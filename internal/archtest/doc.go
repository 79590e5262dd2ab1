// Package archtest answers one question: which package may import which?
//
// The answer is the table in table_test.go, with a reason for each row. An import that is not in it fails the tests,
// and so does a package without a row. Other tests here hold the code to rules that no compiler knows: package actual
// only reads AWS, private keys are opened in one place, and users read the words of docs/reference/glossary.md.
package archtest
