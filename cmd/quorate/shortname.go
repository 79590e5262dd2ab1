package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

var firstLabelPattern = regexp.MustCompile(`^[a-z0-9][a-z0-9-]*$`)

// acceptShortName lets a command that only reads take ha for ha.example.com, unless a file or a folder has that name. Call it once
// the command has its flags and its RunE.
func acceptShortName(cmd *cobra.Command, selected *selection, service *serviceClient) {
	parseArgs, run := cmd.Args, cmd.RunE

	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 && selected.name == "" && firstLabelPattern.MatchString(args[0]) {
			if _, err := os.Stat(args[0]); errors.Is(err, fs.ErrNotExist) {
				service.shortName = args[0]
				return parseArgs(cmd, nil)
			}
		}
		return parseArgs(cmd, args)
	}

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if service.shortName != "" {
			name, err := completeName(cmd.Context(), selected, service)
			if err != nil {
				return err
			}
			selected.name, selected.named = name, name
		}
		return run(cmd, args)
	}
}

// completeName returns the one cluster whose name begins with the short name, among those of the service or else of the manifests.
func completeName(ctx context.Context, selected *selection, service *serviceClient) (string, error) {
	var names []string
	if service.url == "" {
		names = listClusterNames(ctx, selected.paths)
	} else {
		board, err := service.getBoard(ctx)
		if err != nil {
			return "", asClusterError(err)
		}
		for _, cluster := range board.Clusters {
			names = append(names, cluster.Name)
		}
	}

	short := service.shortName
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, short+".") })
	switch len(names) {
	case 0:
		return "", fmt.Errorf("there is no path %s, and no known cluster's name begins with %q; give a path or a whole name", short, short+".")
	case 1:
		return names[0], nil
	}
	return "", fmt.Errorf("%s may be %s; give the whole name", short, strings.Join(slices.Sorted(slices.Values(names)), " or "))
}
