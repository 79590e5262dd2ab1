// Package render formats plans for users and programs.
//
// A [Plan] lists the changes in the order in which they will be applied, each with the reason for its position. Use [JSON] for
// programs, [Text] for a terminal, and [Markdown] for a pull request. All three start with the same [Summary], and print only
// values that package diff has formatted for display.
package render
