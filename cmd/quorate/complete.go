package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/arn"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
)

// kopsReads are the variables that kops takes into what instances boot from, as it does when a user runs it: where
// programs are downloaded from, and where a state store is that is not in S3 itself.
var kopsReads = []string{"KOPS_BASE_URL", "KOPS_FEATURE_FLAGS", "S3_ENDPOINT", "S3_REGION", "S3_ACCESS_KEY_ID", "S3_SECRET_ACCESS_KEY"}

// renderer is the kops beside this program, which keeps its answers from run to run.
func (r *reach) renderer() (*rendering.Renderer, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.kops != nil {
		return r.kops, nil
	}
	cache, err := os.UserCacheDir()
	if err == nil {
		cache = filepath.Join(cache, "quorate", "kops")
	} // without a home, nothing is kept
	region, hosts := os.Getenv("AWS_ENDPOINT_URL"), strings.Fields(os.Getenv("QUORATE_CHECKSUM_HOSTS"))
	found, err := kopsBeside(cache, rendering.Checksums(region, hosts...))
	if err != nil {
		return nil, err
	}
	if found.Region = region; region == "" { // the instances of a simulated region pull no images
		r.registries = found.Registries(os.Environ(), hosts...)
	}
	r.kops = found
	return found, nil
}

// kopsBeside is the one in the folder of this program.
func kopsBeside(cache string, fetch rendering.Fetch) (*rendering.Renderer, error) {
	program, err := os.Executable()
	if err == nil {
		program, err = filepath.EvalSymlinks(program)
	}
	if err != nil {
		return nil, err
	}
	return rendering.New(filepath.Dir(program), cache, fetch), nil
}

// furnisher asks kops what it makes of a cluster, and the state store what is there.
func (r *reach) furnisher(ctx context.Context, cluster desired.Cluster) (*bootfiles.Furnisher, error) {
	kops, err := r.renderer()
	if err != nil {
		return nil, err
	}
	a, err := r.to(ctx, cluster)
	if err != nil {
		return nil, err
	}
	environment := map[string]string{}
	for _, name := range kopsReads {
		if value, set := os.LookupEnv(name); set {
			environment[name] = value
		}
	}
	return &bootfiles.Furnisher{Renderer: kops, Stores: a.stores, Environment: environment, Registries: r.registries, Account: func(ctx context.Context) (bootfiles.Account, error) {
		return r.account(ctx, a.reader.STS, cluster.Name)
	}}, nil
}

// account is whose credentials those for a cluster are.
func (r *reach) account(ctx context.Context, api *sts.Client, cluster string) (bootfiles.Account, error) {
	return remember(r, "account/"+cluster, func() (bootfiles.Account, error) {
		out, err := api.GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{})
		if err != nil {
			return bootfiles.Account{}, err
		}
		caller, err := arn.Parse(aws.ToString(out.Arn))
		return bootfiles.Account{ID: caller.AccountID, Partition: caller.Partition}, err
	})
}

// built are the clusters of manifests, and every problem with them: ours, and what kops has against them. If all is set
// the clusters have what kops makes of them; else it is only asked about those that have an error already. Without a kops there is nothing to add.
func built(ctx context.Context, store string, files []desired.File, all bool) (clusters []desired.Cluster, problems []desired.Problem, err error) {
	kops, err := kopsBeside("", nil)
	if err != nil {
		return nil, nil, err
	}
	clusters, problems = desired.BuildIn(store, files, bootfiles.Judge(ctx, kops, all, func(failure error) {
		if !errors.Is(failure, rendering.ErrNoProgram) {
			err = failure
		}
	}))
	return clusters, problems, err
}

// buckets opens state stores with the clients of the cluster, and asks once where each bucket is.
func (r *reach) buckets(cluster desired.Cluster) *kopsstore.Buckets {
	return kopsstore.NewBuckets(cluster.Region, func(ctx context.Context, region string) (awsapi.Clients, error) {
		return awsapi.Load(ctx, r.options(cluster.Name, region))
	})
}
