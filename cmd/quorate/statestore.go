package main

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/rules"
)

// addStateStoreFlag adds --state-store, which is like kops's --state. It is used for manifests without configBase.
func addStateStoreFlag(cmd *cobra.Command, store *string) {
	cmd.Flags().StringVar(store, "state-store", "",
		"state store (s3://BUCKET) for manifests without configBase (default stateStore in quorate.yaml, then $KOPS_STATE_STORE)")
}

// resolveStateStore returns the first that is set: the flag, stateStore in the quorate.yaml for the path of the manifests, or
// $KOPS_STATE_STORE.
func resolveStateStore(flag, manifests string) string {
	nearest, _ := findNearestRules(manifests) // quorate validate reports the problems
	return cmp.Or(flag, nearest.StateStore, os.Getenv("KOPS_STATE_STORE"))
}

// nearestRules are the rules of a working copy, with the absolute path of the folder that holds their file.
type nearestRules struct {
	rules.Rules
	folder string
}

// findNearestRules returns the rules and problems of the nearest quorate.yaml in or above the path of the manifests. The search ends
// at the root of the Git repository. A file that cannot be read is skipped with a warning. Without a file, the rules are empty.
func findNearestRules(manifests string) (nearestRules, []desired.Problem) {
	folder, err := filepath.Abs(manifests)
	if err != nil {
		return nearestRules{}, []desired.Problem{unreadableRules(rules.File, err)}
	}

	var skipped []desired.Problem
	for {
		file := filepath.Join(folder, rules.File)
		data, err := os.ReadFile(file)
		if err == nil {
			parsed, problems := rules.Read(data)
			return nearestRules{Rules: parsed, folder: folder}, append(skipped, problems...)
		}

		isAbsent := errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) // the search may start at a file
		if !isAbsent {
			skipped = append(skipped, unreadableRules(file, err))
		}

		_, err = os.Stat(filepath.Join(folder, ".git"))
		isRepositoryRoot := err == nil
		parent := filepath.Dir(folder)
		if isRepositoryRoot || parent == folder {
			return nearestRules{}, skipped
		}
		folder = parent
	}
}

func unreadableRules(file string, err error) desired.Problem {
	return desired.Problem{File: file, Severity: desired.Warning, Message: "not read: " + err.Error()}
}

// resolveConfigBase returns the URL of a cluster's folder in its state store. --state-store (flag) overrides the configBase of
// the manifest. If both are empty, it falls back as [resolveStateStore] does. It returns "" if no state store is known.
func resolveConfigBase(flag, configBase, manifests, cluster string) string {
	if flag == "" && configBase != "" {
		return configBase
	}

	store := resolveStateStore(flag, manifests)
	if store == "" {
		return ""
	}
	return strings.TrimRight(store, "/") + "/" + cluster
}
