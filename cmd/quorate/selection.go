package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	gosync "sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
)

// A selection is the clusters that a command works on, from its PATH arguments and --file, --cluster and --state-store.
type selection struct {
	store, name string
	paths       []string
	// hasPaths is false if paths is only the default.
	hasPaths bool
	// named is the argument that has the form of a cluster's name. If a folder has that name, it is among the paths instead of in name.
	named string
	// head, if set, has the manifests in place of paths.
	head *sync.Head
	// files has those that each loaded cluster was read from, by its name.
	files map[string][]desired.File
	// renderOffline runs kops on every cluster without AWS, and adds its output to the cluster.
	renderOffline bool
	// healthAccess is set by the commands that only report health. For a cluster without valid manifests, they use it to load
	// the last accepted settings: those that Quorate saved in the state store from the last manifests that it allowed to be
	// applied.
	healthAccess func() *access.Provider
	// flags are all flags of the command.
	flags *pflag.FlagSet
}

// addPathFlags adds --file and --state-store, and takes the command's arguments as paths of manifests. The default path is the
// current folder.
func (s *selection) addPathFlags(cmd *cobra.Command) {
	s.flags = cmd.Flags()
	addStateStoreFlag(cmd, &s.store)
	files := addFileFlag(cmd)
	cmd.Args = func(_ *cobra.Command, args []string) error {
		s.paths = append(args, *files...)
		s.hasPaths = len(s.paths) > 0
		if !s.hasPaths {
			s.paths = []string{"."}
		}
		return nil
	}
}

// addFlags is addPathFlags plus the name of a cluster, as the first argument or in --cluster.
func (s *selection) addFlags(cmd *cobra.Command) {
	s.addPathFlags(cmd)
	cmd.Flags().StringVar(&s.name, "cluster", "", "select this cluster, and ignore problems in the others; same as CLUSTER")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("cluster", completeClusterFlag))

	parsePaths := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 || !isClusterName(args[0]) {
			return parsePaths(cmd, args)
		}

		// quorate import names a folder after its cluster.
		s.named = args[0]
		if _, err := os.Stat(s.named); err == nil && !s.readsStateStore() {
			return parsePaths(cmd, args)
		}

		if s.name != "" && s.name != s.named {
			return fmt.Errorf("there is no path %s, and --cluster names another cluster", s.named)
		}
		s.name = s.named
		return parsePaths(cmd, args[1:])
	}
}

// readsStateStore reports whether a name means the cluster that runs from the given state store, whatever the current folder has.
func (s *selection) readsStateStore() bool { return s.healthAccess != nil && s.store != "" }

// isClusterName reports whether an argument has the form of a cluster's name, and not that of a manifest's file.
func isClusterName(arg string) bool {
	return clusterNamePattern.MatchString(arg) && strings.Contains(arg, ".") && !layout.IsYAML(arg)
}

// addFileFlag adds -f as an alternative to PATH arguments, because scripts for kops and kubectl are written that way.
func addFileFlag(cmd *cobra.Command) *[]string {
	return cmd.Flags().StringSliceP("file", "f", nil, "manifest file or folder; same as a PATH argument")
}

func (s *selection) describePaths() string { return strings.Join(s.paths, ", ") }

// takeClusterName makes the name of a cluster the only argument of cmd.
func takeClusterName(cmd *cobra.Command) {
	cmd.Args = func(_ *cobra.Command, args []string) error {
		if len(args) != 1 || !clusterNamePattern.MatchString(args[0]) {
			return fmt.Errorf("name one cluster, as in: quorate %s ha.example.com", cmd.Name())
		}
		return nil
	}
	cmd.ValidArgsFunction = func(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
		return listClusterNames(cmd.Context(), []string{"."}), cobra.ShellCompDirectiveNoFileComp
	}
}

var clusterNamePattern = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{0,252}$`)

// isFolder reports whether path names an existing folder.
func isFolder(path string) bool {
	info, err := os.Stat(path)
	if err != nil {
		return false
	}
	return info.IsDir()
}

// clusterOptions holds the flags that select clusters and give access to them.
type clusterOptions struct {
	selection
	// access returns the provider that the access flags describe. Call it only after the flags are parsed.
	access func() *access.Provider
}

func (o *clusterOptions) addClusterFlags(cmd *cobra.Command) {
	o.addFlags(cmd)
	config := addAccessFlags(cmd, keysByDefault)
	o.access = gosync.OnceValue(func() *access.Provider { return access.New(config()) })
}

// addHealthFlags is addClusterFlags for the commands that also work without valid manifests.
func (o *clusterOptions) addHealthFlags(cmd *cobra.Command) {
	o.addClusterFlags(cmd)
	o.healthAccess = o.access
}
