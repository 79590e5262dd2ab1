package main

import (
	"cmp"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/sync/approval/rules"
)

// stateStoreFlag is kops's --state, for manifests without configBase.
func stateStoreFlag(c *cobra.Command, store *string) {
	c.Flags().StringVar(store, "state-store", "", "state store (s3://BUCKET) for manifests without configBase (default stateStore in quorate.yaml, then $KOPS_STATE_STORE)")
}

// stateStore is what the flag says or, without it, the rules of the repository that the manifests are in.
func stateStore(flag, manifests string) string {
	return cmp.Or(flag, storeAbove(manifests), os.Getenv("KOPS_STATE_STORE"))
}

// storeAbove searches for quorate.yaml in the folder of the manifests and in those above it, up to the root of the
// repository, where the file belongs.
func storeAbove(manifests string) string {
	for folder, err := filepath.Abs(manifests); err == nil; folder = filepath.Dir(folder) {
		if data, missing := os.ReadFile(filepath.Join(folder, rules.File)); missing == nil {
			return storeIn(data)
		}
		if _, missing := os.Stat(filepath.Join(folder, ".git")); missing == nil || filepath.Dir(folder) == folder {
			break
		}
	}
	return ""
}

// storeIn is what the rules say; nothing if they are broken, which others tell.
func storeIn(data []byte) string {
	read, _ := rules.Read(data)
	return read.StateStore
}
