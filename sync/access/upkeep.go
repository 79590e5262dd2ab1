package access

import (
	"context"
	"errors"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/preflight"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/status/upkeep"
)

// UpkeepFacts plans a cluster, and returns the facts that say what is due in it.
func (x Inspector) UpkeepFacts(ctx context.Context, cluster desired.Cluster) (upkeep.Facts, error) {
	explain := func(err error) error { return errors.New(printable.WithoutDialErrors(apply.ReasonOf(err).Cause())) }

	planner, err := x.Provider.Planner(ctx, cluster)
	if err != nil {
		return upkeep.Facts{}, explain(err)
	}

	// A job may have no credentials on purpose, and the retries of a call would take most of a minute for each cluster.
	opened, err := x.Provider.clusterClients(ctx, cluster)
	if err != nil {
		return upkeep.Facts{}, explain(err)
	}
	_, err = opened.reader.STS.GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{}, func(o *sts.Options) { o.Retryer = aws.NopRetryer{} })
	if err != nil && awscall.IsCredentialsError(err) {
		return upkeep.Facts{}, explain(err)
	}

	// Without AWS, kops would run for nothing.
	if _, err := planner.Identity.Account(ctx); err != nil {
		return upkeep.Facts{}, explain(err)
	}

	// Whether AWS would accept the plan says nothing about what is due, and the caller reads the channel itself.
	planner.Preflight = func(context.Context, preflight.Input) (preflight.Findings, error) { return preflight.Findings{}, nil }
	planner.Backups = nil
	planner.Channels = nil

	planned, err := planner.Plan(ctx, cluster)
	if err != nil {
		return upkeep.Facts{}, explain(err)
	}
	if !planned.Compared {
		return upkeep.Facts{}, fmt.Errorf("its plan is refused; run quorate plan %s", cluster.File)
	}
	return planned.UpkeepFacts(), nil
}
