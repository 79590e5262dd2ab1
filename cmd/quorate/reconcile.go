package main

import (
	"errors"
	"fmt"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/cli"
)

func reconcileCommand() *cobra.Command {
	var service serviceClient
	cmd := &cobra.Command{
		Use:     "reconcile CLUSTER",
		Short:   "Ask the service to reconcile a cluster now",
		Example: "  quorate reconcile ha.example.com --server https://quorate.example.com",
		Long: `Ask the service to poll Git and reconcile a cluster now, as the button in the
web UI does. Pauses, windows and halts still apply. The command does not wait
for the result; quorate status CLUSTER --wait does.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if _, err := service.post(cmd.Context(), args[0], "check", url.Values{}); err != nil {
				return fmt.Errorf("request a reconcile of %s: %w", args[0], err)
			}

			fmt.Fprintf(cmd.OutOrStdout(), "A reconcile of %s is queued. To follow it: quorate status %[1]s\n", args[0])
			return nil
		},
	}

	takeClusterName(cmd)
	service.addFlags(cmd)
	cli.AddCheck(cmd, func() error {
		if service.url == "" {
			return errors.New("name the service with --server or $QUORATE_SERVER")
		}
		return nil
	})
	return cmd
}
