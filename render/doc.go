// Package render answers: how do users and programs read a plan?
//
// A [Plan] has the changes in the order in which they will happen, each with the reason for its place. [JSON] is for
// programs, [Text] for a terminal, and [Markdown] for a pull request. Each begins with the same [Summary], and prints no value that
// diff has not formatted for display.
package render
