package demo

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/topology"
)

// The region has one zone more than the cluster uses.
const lostZone, spareZone = "us-east-1c", "us-east-1d"

var regionZones = []string{"us-east-1a", "us-east-1b", lostZone, spareZone}

// loseZone fails a zone, moves its control-plane node by one commit, and brings the zone back. It returns the new manifest.
func (s *story) loseZone(ctx context.Context, manifest string) (string, error) {
	s.chapter("Zone " + lostZone + " fails; one commit moves its control-plane node to " + spareZone)
	s.stage.region.ZoneDown(lostZone) //nolint:contextcheck // the region has a context of its own
	if _, err := s.until(ctx, "the outage is noticed", func(r result) bool { return r.Report.Status != nil && !r.Report.Status.Ready() }); err != nil {
		return "", err
	}
	s.tell("etcd runs on two of its three members, and the client goes on writing.")
	manifest = withNodeMoved(manifest)
	if err := s.stage.repo.push(manifest, "Move the control-plane node out of "+lostZone); err != nil {
		return "", err
	}
	moved, err := s.until(ctx, "the control-plane node has moved", func(r result) bool {
		inSpareZone := func(v topology.Volume) bool { return v.Zone == spareZone }
		return r.Status.Converged && slices.ContainsFunc(topology.EtcdVolumes(r.Planned.State.Topology), inSpareZone)
	})
	if err != nil {
		return "", err
	}
	s.stage.region.ZoneUp(lostZone) //nolint:contextcheck // likewise
	s.tell("Three voting members again. %s has recovered; its %d old volumes are kept, and no instance attaches them.", lostZone, len(moved.Planned.State.Facts.RetiredVolumes))
	return manifest, nil
}

var lostSubnet = regexp.MustCompile(`(?m)^([ \t]*- )` + lostZone + `$`)

// withNodeMoved adds a subnet in the spare zone, and gives it to the control-plane group of the lost one.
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

// memberZones are the zones that have a member of etcd, sorted.
func memberZones(t topology.Topology) (zones []string) {
	for _, v := range topology.EtcdVolumes(t) {
		zones = append(zones, v.Zone)
	}
	slices.Sort(zones)
	return slices.Compact(zones)
}
