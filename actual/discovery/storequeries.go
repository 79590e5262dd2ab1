package discovery

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
)

// IsEtcdCreated reports whether etcd-manager has created the etcd cluster whose backup store is at the URL backups.
func IsEtcdCreated(ctx context.Context, stores kopsstore.Opener, backups string) (bool, error) {
	store, err := stores.Open(ctx, backups)
	if err != nil {
		return false, err
	}

	_, err = store.Stat(ctx, "control/etcd-cluster-created")
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("check whether the etcd cluster was created: %w", err)
	}
	return true, nil
}

// ReadImageFiles returns the state store files in which kops refers to container images, oldest first. others are the already
// listed objects that sort after the addons folder. It makes one list call, and one read for each file that is not cached.
func ReadImageFiles(ctx context.Context, store kopsstore.Store, others []kopsstore.Object) ([]topology.BootFile, error) {
	files, err := store.Objects(ctx, kopsstore.AddonsFolder, "")
	if err != nil {
		return nil, err
	}

	for _, object := range others {
		if strings.HasPrefix(object.Key, "igconfig/") || strings.HasPrefix(object.Key, "manifests/") || object.Key == completedSpec {
			files = append(files, object)
		}
	}
	slices.SortStableFunc(files, func(a, b kopsstore.Object) int { return a.LastModified.Compare(b.LastModified) })

	return awsapi.MapConcurrently(ctx, files, func(ctx context.Context, object kopsstore.Object) (topology.BootFile, error) {
		text, err := store.Read(ctx, object.Key)
		if err != nil {
			return topology.BootFile{}, err
		}
		return topology.BootFile{Path: object.Key, Content: string(text)}, nil
	})
}
