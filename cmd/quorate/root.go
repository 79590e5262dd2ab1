package main

import (
	"fmt"
	"runtime/debug"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/internal/cli"
)

// version is set by the linker (see the Makefile). After `go install` it is empty, and the module version is used instead.
var version = ""

func rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   "quorate",
		Short: "Keep highly available kops clusters on AWS in sync with Git",
		Long: `Quorate reads kops v1alpha2 manifests, compares them with what exists in AWS,
and applies the difference. It replaces control-plane nodes one zone at a time,
without losing etcd quorum.`,
	}
	root.Version = versionText()
	root.SetVersionTemplate("quorate {{.Version}}\n")

	addCommandGroup(root, "Plan and apply manifests:",
		importCommand(), validateCommand(), renderCommand(), planCommand(), applyCommand(), upgradeCommand())
	addCommandGroup(root, "Run the service, and read its audit log:", runCommand(), historyCommand())
	addCommandGroup(root, "Inspect clusters:", statusCommand(), checkCommand(), backupsCommand())
	addCommandGroup(root, "Stop and continue changes:", pauseCommand(), resumeCommand(), reconcileCommand())
	addCommandGroup(root, "Recover from lost data:", restoreCommand())
	addCommandGroup(root, "Edit keys and secrets:", secretCommand(), rotateCommand())
	addCommandGroup(root, "Get started:", demoCommand(), simCommand(), iamPolicyCommand(), doctorCommand())
	root.AddCommand(versionCommand(), manCommand())
	root.InitDefaultCompletionCmd()

	// These apply to the commands that exist by now.
	addKopsFlags(root)
	cli.Setup(root)
	enableFlagGroups(root)
	return root
}

// addCommandGroup adds commands to root, and lists them under title in the help.
func addCommandGroup(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title})
	for _, cmd := range commands {
		cmd.GroupID = title
		root.AddCommand(cmd)
	}
}

// manCommand returns the hidden command that `make release` uses to write the manual pages.
func manCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "man FOLDER",
		Short:  "Write the manual pages of all commands into a folder",
		Args:   cobra.ExactArgs(1),
		Hidden: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			cmd.Root().DisableAutoGenTag = true
			header := &doc.GenManHeader{Section: "1", Source: "quorate " + versionText(), Manual: "Quorate"}
			if err := doc.GenManTree(cmd.Root(), header, args[0]); err != nil {
				return fmt.Errorf("write the manual pages: %w", err)
			}
			return nil
		},
	}
}

func versionCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:     "version",
		Short:   "Print the version",
		Args:    cobra.NoArgs,
		Example: "  quorate version --output json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if output == "json" {
				return writeJSON(cmd.OutOrStdout(), map[string]string{"version": versionText()})
			}
			_, err := fmt.Fprintln(cmd.OutOrStdout(), "quorate", versionText())
			return err
		},
	}
	cli.AddOutputFlag(cmd, &output, "text", "json")
	return cmd
}

func versionText() string {
	if version != "" {
		return version
	}
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" {
		return info.Main.Version
	}
	return "development"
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
