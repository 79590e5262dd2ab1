package main

import (
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// A flagGroup is the heading under which the help lists related flags.
type flagGroup string

const (
	groupDefault       flagGroup = "Flags" // for flags that were not added to a group
	groupService       flagGroup = "Service flags"
	groupRepository    flagGroup = "Repository flags"
	groupGitHost       flagGroup = "Git host flags"
	groupAWSAccess     flagGroup = "AWS access flags"
	groupClusterAccess flagGroup = "Cluster access flags"
	groupScheduling    flagGroup = "Scheduling flags"
	groupPullRequests  flagGroup = "Pull request flags"
	groupWebUI         flagGroup = "Web UI and sign-in flags"
	groupNotifications flagGroup = "Notification flags"
)

// flagGroups lists all groups, in the order of the help.
var flagGroups = []flagGroup{
	groupDefault, groupService, groupRepository, groupGitHost, groupAWSAccess, groupClusterAccess,
	groupScheduling, groupPullRequests, groupWebUI, groupNotifications,
}

// flagGroupAnnotation is the key of the flag annotation that holds a flag's group.
const flagGroupAnnotation = "group"

// addGroupedFlags adds the flags that define creates to cmd, and lists them under group in the help.
func addGroupedFlags(cmd *cobra.Command, group flagGroup, define func(*pflag.FlagSet)) {
	flags := pflag.NewFlagSet(string(group), pflag.ContinueOnError)
	define(flags)
	flags.VisitAll(func(f *pflag.Flag) {
		cobra.CheckErr(flags.SetAnnotation(f.Name, flagGroupAnnotation, []string{string(group)}))
		cmd.Flags().AddFlag(f)
	})
}

func groupOfFlag(f *pflag.Flag) flagGroup {
	if values := f.Annotations[flagGroupAnnotation]; len(values) > 0 {
		return flagGroup(values[0])
	}
	return groupDefault
}

// formatFlagGroups returns the help for the visible flags of cmd, without the global ones. It has one section per group, and is
// wrapped at width columns.
func formatFlagGroups(cmd *cobra.Command, width int) string {
	var sections []string
	for _, group := range flagGroups {
		flags := pflag.NewFlagSet(string(group), pflag.ContinueOnError)
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if groupOfFlag(f) == group {
				flags.AddFlag(f)
			}
		})
		if flags.HasAvailableFlags() {
			sections = append(sections, string(group)+":\n"+flags.FlagUsagesWrapped(width))
		}
	}
	return strings.Join(sections, "\n")
}

// registerTemplateFuncs runs once, because cobra keeps template functions in a global map without a lock.
var registerTemplateFuncs = sync.OnceFunc(func() { cobra.AddTemplateFunc("formatFlagGroups", formatFlagGroups) })

// enableFlagGroups makes the help of all commands list flags by group. Call it after cli.Setup, whose template it edits.
func enableFlagGroups(root *cobra.Command) {
	registerTemplateFuncs()

	const ungrouped = "Flags:\n{{.LocalFlags.FlagUsagesWrapped 80"
	const grouped = "{{formatFlagGroups . 80"
	root.SetUsageTemplate(strings.Replace(root.UsageTemplate(), ungrouped, grouped, 1))
}
