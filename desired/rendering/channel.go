package rendering

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/desired/channel"
)

// emptyChannel is a kops channel without recommendations, so that only the manifests determine versions.
const emptyChannel = `{"apiVersion": "kops.k8s.io/v1alpha2", "kind": "Channel", "spec": {}}`

// channelLifetime is how long a channel is used before it is fetched again. The kops channel changes about once a month.
const channelLifetime = time.Hour

type fetchedChannel struct {
	text      string
	fetchedAt time.Time
}

// channelImages returns a channel document with only the images that the cluster's channel recommends for its Kubernetes
// version. It returns "" if every group names its image, so that most clusters do not depend on the channel.
func (j *job) channelImages(ctx context.Context) (string, error) {
	lacksImage := func(group object) bool { return group.mapField("spec").stringField("image") == "" }
	if !slices.ContainsFunc(j.documents.groups, lacksImage) {
		return "", nil
	}

	spec := j.documents.cluster.mapField("spec")
	recommend := func(architecture, _ string) string { return "channel/default-image-" + architecture }
	if j.config.Channel != nil {
		loaded, err := channel.Fetch(j.fetchChannel).Load(ctx, spec.stringField("channel"))
		if err != nil {
			return "", fmt.Errorf("a group has no spec.image, and kops's default is unknown: %w", err)
		}
		recommend = loaded.RecommendedImage
	}

	var images []map[string]string
	for _, architecture := range []string{"amd64", "arm64"} {
		if name := recommend(architecture, spec.stringField("kubernetesVersion")); name != "" {
			images = append(images, map[string]string{"providerID": "aws", "architectureID": architecture, "name": name})
		}
	}

	text, err := json.Marshal(map[string]any{
		"apiVersion": "kops.k8s.io/v1alpha2",
		"kind":       "Channel",
		"spec":       map[string]any{"images": images},
	})
	if err != nil {
		return "", fmt.Errorf("encode the channel's images: %w", err)
	}
	return string(text), nil
}

// fetchChannel returns the channel at a URL, and fetches it at most once per channelLifetime. If the fetch fails, it falls back
// to the cached copy and drops the error: the channel rarely changes, and an outage of its host must not block a cluster.
func (r *Renderer) fetchChannel(ctx context.Context, url string) (string, error) {
	r.mu.Lock()
	known := r.channels[url]
	r.mu.Unlock()
	if known.text != "" && time.Since(known.fetchedAt) < channelLifetime {
		return known.text, nil
	}

	entry := entryKey(anyCluster, "channel-"+hashOf(r.config.Region, url))
	text, err := r.config.Channel(ctx, url)
	if err != nil {
		if found := r.cache.Load(entry, &text); !found {
			return "", err
		}
	} else {
		r.cache.Store(entry, text)
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.channels[url] = fetchedChannel{text: text, fetchedAt: time.Now()}
	return text, nil
}
