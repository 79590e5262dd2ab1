package access

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/sandbox"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/access/findings"
)

// checkKops checks that the kops version that the cluster needs is available.
func (d *doctor) checkKops(ctx context.Context) []findings.Finding {
	stored, storedErr := d.storedKopsVersion(ctx)
	chosen, err := d.cluster.ChooseKopsVersion(stored)
	if unsupported, ok := errors.AsType[*kopsbin.UnsupportedError](err); ok {
		return newFinding(findings.Failure, unsupported.Cause(), unsupported.Remedy())
	}

	version := cmp.Or(chosen, kopsbin.DefaultVersion)
	need := "the cluster needs kops " + version

	binary, err := FindKops(ctx, version)
	if missing, ok := errors.AsType[*kopsbin.NotFoundError](err); ok {
		return newFinding(findings.Failure, need+", but "+missing.Cause(), missing.Remedy)
	}
	if unsupported, ok := errors.AsType[*kopsbin.UnsupportedError](err); ok {
		return newFinding(findings.Failure, need+", but "+unsupported.Cause(), unsupported.Remedy())
	}
	if err != nil {
		return errorFinding(err, "")
	}

	switch {
	case storedErr != nil:
		return skippedFinding("kops " + binary.Version + " is installed, but the cluster's version cannot be read from the bucket: " +
			awscall.Explain(storedErr))
	case kopsbin.IsUntested(version):
		return newFinding(findings.Warning, need+", which is installed, but untested with this Quorate", "update Quorate when you can")
	case stored == "":
		return okFinding("the cluster will be created with kops %s", version)
	default:
		return okFinding("%s, which is installed", need)
	}
}

func checkSandbox(context.Context) []findings.Finding {
	if err := sandbox.Check(); err != nil {
		return newFinding(findings.Warning, "kops runs unconfined, so the service plans no pull request by default: "+err.Error(),
			"use Linux 5.13 or later with Landlock, and a seccomp profile that allows it, as RuntimeDefault does")
	}
	return okFinding("the kernel confines kops")
}

// storedKopsVersion returns the kops version that the state store records for the cluster. The version is empty for a new
// cluster.
func (d *doctor) storedKopsVersion(ctx context.Context) (string, error) {
	if d.aws == nil {
		return "", errors.New("it needs credentials")
	}
	return readKopsVersion(ctx, d.aws.stores, d.cluster)
}

func readKopsVersion(ctx context.Context, stores *kopsstore.Buckets, cluster desired.Cluster) (string, error) {
	store, err := stores.Open(ctx, cluster.ConfigBase)
	if err != nil {
		return "", err
	}

	objects, err := store.Objects(ctx, topology.KopsVersionFile, "")
	if err != nil {
		return "", err
	}
	if len(objects) == 0 {
		return "", nil
	}

	text, err := store.Read(ctx, topology.KopsVersionFile)
	if err != nil {
		return "", err
	}
	return strings.TrimSpace(string(text)), nil
}
