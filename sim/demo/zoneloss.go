package demo

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

// The region has one zone more than the cluster uses.
const lostZone, spareZone = "us-east-1c", "us-east-1d"

var regionZones = []string{"us-east-1a", "us-east-1b", lostZone, spareZone}

// loseZone takes a zone down, moves its control-plane node with one commit, and restores the zone. It returns the new manifest.
func (d *runner) loseZone(ctx context.Context, manifest string) (string, error) {
	d.printHeading("Zone " + lostZone + " fails; one commit moves its control-plane node to " + spareZone)
	d.env.region.ZoneDown(lostZone) //nolint:contextcheck // the region has its own context
	if _, err := d.awaitResult(ctx, "the outage is noticed", func(r result) bool { return r.Report.ControlPlane != nil && !r.Report.ControlPlane.Ready() }); err != nil {
		return "", err
	}
	d.logf("etcd runs on two of its three members, and the client goes on writing.")
	manifest = withNodeMoved(manifest)
	if err := d.env.repo.push(manifest, "Move the control-plane node out of "+lostZone); err != nil {
		return "", err
	}
	moved, err := d.awaitResult(ctx, "the control-plane node has moved", func(r result) bool {
		inSpareZone := func(v topology.Volume) bool { return v.Zone == spareZone }
		return r.Status.Converged && slices.ContainsFunc(topology.EtcdVolumes(r.Planned.State.Topology), inSpareZone)
	})
	if err != nil {
		return "", err
	}
	d.env.region.ZoneUp(lostZone) //nolint:contextcheck // the region has its own context
	d.logf("Three voting members again. %s has recovered; its %d old volumes are kept, and no instance attaches them.", lostZone, len(moved.Planned.State.Facts.RetiredVolumes))
	return manifest, nil
}

var lostSubnet = regexp.MustCompile(`(?m)^([ \t]*- )` + lostZone + `$`)

// withNodeMoved returns the manifest with a subnet in the spare zone, and with the lost zone's control-plane group moved to it.
func withNodeMoved(manifest string) string {
	documents := documentEnd.Split(manifest, -1)
	for i, d := range documents {
		if controlPlane.MatchString(d) {
			documents[i] = lostSubnet.ReplaceAllString(d, "${1}"+spareZone)
		}
	}
	last := "    zone: " + lostZone + "\n"
	added := "  - name: " + spareZone + "\n    cidr: 172.20.128.0/19\n    type: Public\n    zone: " + spareZone + "\n"
	return strings.Replace(strings.Join(documents, "---"), last, last+added, 1)
}

// memberZones returns the sorted zones that have an etcd member.
func memberZones(t topology.Topology) (zones []string) {
	for _, v := range topology.EtcdVolumes(t) {
		zones = append(zones, v.Zone)
	}
	slices.Sort(zones)
	return slices.Compact(zones)
}
