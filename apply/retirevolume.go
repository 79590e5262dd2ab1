package apply

import (
	"context"
	"maps"
	"time"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// maxTagValue is EC2's limit, in characters.
const maxTagValue = 256

// retireEtcdVolume takes a volume away from its etcd member and keeps its data. etcd-manager finds volumes by their tags, so no
// instance attaches it again, and the next plan creates an empty one in its place without a confirmation. It does not
// detach the volume: an instance that has it goes on using it. extra are further tags to set. It is idempotent.
func (e env) retireEtcdVolume(ctx context.Context, id string, v topology.Volume, reason string, extra topology.Tags) error {
	tags := topology.Tags{
		topology.TagRetiredFrom:   v.Name,
		topology.TagRetiredReason: printable.Shorten(e.now().UTC().Format(time.RFC3339)+" "+reason, maxTagValue),
	}
	maps.Copy(tags, extra)
	// The removal is the commit point. The name goes with it, because kops fails on two volumes of one name.
	if err := e.tag(ctx, id, tagChange{set: tags, drop: []string{topology.TagName, topology.TagEtcdPrefix + v.EtcdCluster}}); err != nil {
		return err
	}
	return e.tag(ctx, id, tagChange{set: topology.Tags{topology.TagName: "retired." + v.Name}})
}
