package main

import (
	"fmt"
	"runtime/debug"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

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

	for _, g := range []struct {
		title    string
		commands []*cobra.Command
	}{
		{"Plan and apply manifests:", []*cobra.Command{
			importCommand(), validateCommand(), renderCommand(), planCommand(), applyCommand(), upgradeCommand(),
		}},
		{"Run the service, and read its audit log:", []*cobra.Command{runCommand(), historyCommand()}},
		{"Inspect clusters:", []*cobra.Command{statusCommand(), checkCommand(), backupsCommand()}},
		{"Stop and continue changes:", []*cobra.Command{pauseCommand(), resumeCommand()}},
		{"Recover from lost data:", []*cobra.Command{restoreCommand()}},
		{"Edit keys and secrets:", []*cobra.Command{secretCommand(), rotateCommand()}},
		{"Get started:", []*cobra.Command{demoCommand(), simCommand(), iamPolicyCommand(), doctorCommand()}},
	} {
		root.AddGroup(&cobra.Group{ID: g.title, Title: g.title})
		for _, c := range g.commands {
			c.GroupID = g.title
			root.AddCommand(c)
		}
	}

	root.AddCommand(versionCommand(), manCommand())
	root.InitDefaultCompletionCmd()
	addKopsFlags(root)
	cli.Setup(root)
	enableFlagGroups(root)
	return root
}

// manCommand returns the hidden command that `make release` uses to write the manual pages.
func manCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "man FOLDER",
		Short:  "Write the manual pages of all commands into a folder",
		Args:   cobra.ExactArgs(1),
		Hidden: true,
		RunE: func(c *cobra.Command, args []string) error {
			c.Root().DisableAutoGenTag = true
			return doc.GenManTree(c.Root(), &doc.GenManHeader{Section: "1", Source: "quorate " + versionText(), Manual: "Quorate"}, args[0])
		},
	}
}

func versionCommand() *cobra.Command {
	var output string
	c := &cobra.Command{
		Use:     "version",
		Short:   "Print the version",
		Args:    cobra.NoArgs,
		Example: "  quorate version --output json",
		RunE: func(c *cobra.Command, _ []string) error {
			if output == "json" {
				return writeJSON(c.OutOrStdout(), map[string]string{"version": versionText()})
			}
			_, err := fmt.Fprintln(c.OutOrStdout(), "quorate", versionText())
			return err
		},
	}
	cli.AddOutputFlag(c, &output, "text", "json")
	return c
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
