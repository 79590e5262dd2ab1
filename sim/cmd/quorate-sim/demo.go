package main

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/sim/demo"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

func demoCommand() *cobra.Command {
	var exit bool
	var output string
	c := &cobra.Command{
		Use:     "demo",
		Short:   "Build, roll and repair a cluster on a simulated AWS region",
		Example: "  quorate demo --exit",
		Long: `Start a simulated AWS region, a Git repository and the service. Then commit a
cluster and build it, roll its control plane while a client writes to etcd, and
correct drift. Without --exit, everything stays up for you to try until Ctrl-C.`,
		Args: cobra.NoArgs,
	}
	c.Flags().BoolVar(&exit, "exit", false, "exit at the end, with 0 only if every check succeeded")
	cli.AddOutputFlag(c, &output, "text", "json")
	c.RunE = func(c *cobra.Command, _ []string) error {
		out := c.OutOrStdout()
		if output == "json" {
			out = c.ErrOrStderr() // stdout is reserved for the JSON summary
		}
		file, isFile := out.(*os.File)
		isTerminal := isFile && term.IsTerminal(int(file.Fd()))
		log := slog.New(slog.DiscardHandler)
		cacheDir, err := os.MkdirTemp("", "quorate-demo-kops-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(cacheDir) //nolint:errcheck // a temporary folder
		finder, err := access.NewKopsFinder()
		kops := rendering.New(rendering.Config{Kops: finder, Cache: cacheDir, Checksum: kopsnode.Checksum}) // so that the demo needs no internet
		if err != nil {
			return err
		}
		summary, err := demo.Run(c.Context(), demo.Config{
			Out: out, Live: isTerminal, Manifest: examples.HA, Stay: !exit,
			Serve: func(ctx context.Context, s demo.ServiceConfig) error {
				return serveDemo(ctx, s, kops, log)
			},
			Plan: func(ctx context.Context, proxy string, c desired.Cluster) (planning.Planned, error) {
				planner, err := access.New(access.Config{Proxy: proxy, Environment: access.Environment{Renderer: kops}}).Planner(ctx, c) // shares no clients with the service
				if err != nil {
					return planning.Planned{}, err
				}
				return planner.Plan(ctx, c)
			},
		})
		if err != nil {
			return err
		}
		if output == "json" {
			encoder := json.NewEncoder(c.OutOrStdout())
			encoder.SetIndent("", "  ")
			if err := encoder.Encode(summary); err != nil {
				return err
			}
		}
		if !summary.OK {
			return errors.New("a check of the demo failed")
		}
		return nil
	}
	return c
}

// serveDemo runs the same service as the run command.
func serveDemo(ctx context.Context, s demo.ServiceConfig, kops *rendering.Renderer, log *slog.Logger) error {
	service, err := sync.New(sync.Config{
		Repository: sync.RepositoryConfig{Git: gitrepo.Config{URL: s.Repository, Branch: "main"}, Path: s.Path},
		Schedule:   s.Pace, StateDir: s.State, Version: version, Log: log,
		Access:    access.Config{UseKeys: true, RequireKeys: true, Proxy: s.Proxy, Environment: access.Environment{Renderer: kops, Schema: access.KopsSchema(ctx)}},
		Web:       sync.WebConfig{Address: "127.0.0.1:0", LocalOperators: true},
		Listeners: sync.Listeners{OnPlan: s.OnPlan, OnStep: s.Progress, OnResult: s.OnResult, OnStatus: s.OnStatus, OnListen: s.OnPages},
	})
	if err != nil {
		return err
	}
	return service.Run(ctx)
}
