// Package archtest answers one question: which package may import which?
//
// The answer is the table in table_test.go, with a reason for each row. An import that is not in it fails the tests,
// and so does a package without a row. Other tests here hold the code to rules that no compiler knows: package actual
// only reads AWS, private keys are opened in one place, and no text uses a word that docs/development/style.md rejects.
package archtest
