// Package rig assembles the service of quorate run for scenarios, histories and fleets.
//
// A suite commits manifests to a [Repository], gets a configuration from [NewConfig], adds its own etcd, Kubernetes and listeners,
// and calls [Start]. A [Transport] carries the requests to AWS. Nothing here opens a socket, so all of it works in the simulated
// time of [testing/synctest].
package rig

import (
	"context"
	"log/slog"
	"net/http"
	"os"
	gosync "sync"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/gitrepo"
)

// Never is an interval that no test outlasts. It turns off polls or health probes.
const Never = 10_000 * time.Hour

// SetEnvironment replaces the user's settings for AWS with those of a simulated account. Call it from TestMain.
func SetEnvironment() {
	os.Setenv("AWS_ACCESS_KEY_ID", "test")
	os.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	os.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	os.Unsetenv("AWS_PROFILE")
	os.Unsetenv("AWS_ENDPOINT_URL")
	os.Unsetenv("AWS_CA_BUNDLE") // the SDK can add it only to HTTP clients that it has created itself
}

// NewAccess returns the configuration with which the service, or a command beside it, reaches AWS through the transport. Retries
// have no delay, and kops's channel comes from the simulator. If aws is nil, requests go to AWS_ENDPOINT_URL as they would in production.
func NewAccess(aws Transport) access.Config {
	env := access.Environment{Channel: kopsnode.FetchChannel}
	if aws != nil {
		env.HTTP = &http.Client{Transport: aws}
		env.MaxBackoff = awsapi.NoBackoff
	}
	return access.Config{Environment: env}
}

// NewConfig returns the configuration of a service that watches the branch main of a repository. It has the default schedule,
// and discards its log.
func NewConfig(repository, stateDir string, reach access.Config) sync.Config {
	return sync.Config{
		Repository: sync.RepositoryConfig{Git: gitrepo.Config{URL: repository}},
		StateDir:   stateDir,
		Access:     reach,
		Log:        slog.New(slog.DiscardHandler),
	}
}

// A Service runs in the test's process.
type Service struct {
	*sync.Service

	cancel  context.CancelFunc
	running gosync.WaitGroup
}

// Start runs a service until ctx is canceled, [Service.Stop] is called, or the test ends. If the service fails, so does the test.
func Start(ctx context.Context, t testing.TB, cfg sync.Config) *Service {
	t.Helper()
	service, err := sync.New(cfg)
	if err != nil {
		t.Fatalf("assemble the service: %v", err)
	}

	ctx, cancel := context.WithCancel(ctx)
	s := &Service{Service: service, cancel: cancel}
	s.running.Go(func() {
		if err := service.Run(ctx); err != nil {
			t.Errorf("run the service: %v", err)
		}
	})
	t.Cleanup(s.Stop)
	return s
}

// Stop shuts the service down as SIGTERM does, and waits until it has ended.
func (s *Service) Stop() {
	s.cancel()
	s.running.Wait()
}
