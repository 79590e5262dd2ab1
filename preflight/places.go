package preflight

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// place is an instance type in a zone.
type place struct{ typ, zone string }

// checkPlaces asks which zones there are and what they offer. That a zone does not exist is said once,
// and not again for each type that is not offered there.
func checkPlaces(ctx context.Context, c awsapi.Clients, in Input, f *Findings) error {
	users := zoneUsers(in)
	moves := movedGroups(in)
	if len(users) == 0 && len(moves) == 0 {
		return nil
	}
	var zones map[string]ec2types.AvailabilityZone
	var offered map[place]bool
	err := awsapi.Together(
		func() (err error) { zones, err = knownZones(ctx, c.EC2); return err },
		func() (err error) { offered, err = offers(ctx, c.EC2, in, moves); return err },
	)
	if zones != nil {
		judgeZones(users, zones, in.Region, f)
	}
	if offered != nil {
		judgeOffers(in, moves, zones, offered, f)
	}
	return err
}

// zoneUsers are the first resource of each zone that something is to be made in.
func zoneUsers(in Input) map[string]topology.Ref {
	users := map[string]topology.Ref{}
	use := func(c Change, zones ...string) {
		for _, zone := range zones {
			if _, taken := users[zone]; !taken && c.creates() && topology.Owner(c.Want) == topology.Owned {
				users[zone] = c.Ref
			}
		}
	}
	for _, c := range changesOf[topology.Subnet](in) {
		use(c.Change, c.want.Zone)
	}
	for _, c := range changesOf[topology.Volume](in) {
		use(c.Change, c.want.Zone)
	}
	for _, c := range changesOf[topology.AutoScalingGroup](in) {
		use(c.Change, c.want.Zones...)
	}
	return users
}

func knownZones(ctx context.Context, api *ec2.Client) (map[string]ec2types.AvailabilityZone, error) {
	out, err := api.DescribeAvailabilityZones(ctx, &ec2.DescribeAvailabilityZonesInput{AllAvailabilityZones: aws.Bool(true)})
	if err != nil {
		return nil, err
	}
	zones := map[string]ec2types.AvailabilityZone{}
	for _, z := range out.AvailabilityZones {
		zones[aws.ToString(z.ZoneName)] = z
	}
	return zones, nil
}

// judgeZones refuses zones that no time brings; that a zone is down is for time to repair.
func judgeZones(users map[string]topology.Ref, zones map[string]ec2types.AvailabilityZone, region string, f *Findings) {
	for _, name := range slices.Sorted(maps.Keys(users)) {
		zone, exists := zones[name]
		switch {
		case !exists:
			f.problem(users[name], condition.Of(condition.ZoneMissing, "zone", name, "region", region, "zones", strings.Join(openZones(zones), ", ")))
		case zone.OptInStatus == ec2types.AvailabilityZoneOptInStatusNotOptedIn:
			f.problem(users[name], condition.Of(condition.ZoneNotEnabled, "zone", name, "group", aws.ToString(zone.GroupName), "zones", strings.Join(openZones(zones), ", ")))
		case zone.State != ec2types.AvailabilityZoneStateAvailable && zone.State != ec2types.AvailabilityZoneStateInformation:
			f.warn("zone %s is %s at the moment, so changes in it may be delayed", name, zone.State)
		}
	}
}

// openZones are those that are available now.
func openZones(zones map[string]ec2types.AvailabilityZone) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(zones)), func(name string) bool {
		return zones[name].State != ec2types.AvailabilityZoneStateAvailable || zones[name].OptInStatus == ec2types.AvailabilityZoneOptInStatusNotOptedIn
	})
}

// movedGroups are the groups whose instances come to types or zones that they did not have.
func movedGroups(in Input) []topology.AutoScalingGroup {
	retyped := map[topology.Ref]bool{}
	for _, c := range changesOf[topology.LaunchTemplate](in) {
		retyped[c.Ref] = !c.removes() && c.has("instanceType")
	}
	moves := map[topology.Ref]topology.AutoScalingGroup{}
	for _, c := range changesOf[topology.AutoScalingGroup](in) {
		if !c.removes() && (c.has("mixed") || c.has("subnets")) {
			moves[c.Ref] = c.want
		}
	}
	for _, g := range topology.Of[topology.AutoScalingGroup](in.Want) {
		if retyped[g.LaunchTemplate] {
			moves[g.Ref()] = g
		}
	}
	return slices.SortedFunc(maps.Values(moves), func(a, b topology.AutoScalingGroup) int { return strings.Compare(a.Name, b.Name) })
}

// offers asks where the types of the groups are offered; one question for all.
func offers(ctx context.Context, api *ec2.Client, in Input, groups []topology.AutoScalingGroup) (map[place]bool, error) {
	var types, zones []string
	for _, g := range groups {
		template, _ := topology.Find[topology.LaunchTemplate](in.Want, g.LaunchTemplate)
		types = append(types, typesOf(g, template)...)
		zones = append(zones, g.Zones...)
	}
	if len(types) == 0 {
		return nil, nil
	}
	pages := ec2.NewDescribeInstanceTypeOfferingsPaginator(api, &ec2.DescribeInstanceTypeOfferingsInput{
		LocationType: ec2types.LocationTypeAvailabilityZone,
		Filters:      []ec2types.Filter{awsapi.Filter("instance-type", slices.Compact(slices.Sorted(slices.Values(types)))...), awsapi.Filter("location", slices.Compact(slices.Sorted(slices.Values(zones)))...)},
	})
	found, err := awsapi.All(ctx, pages, func(p *ec2.DescribeInstanceTypeOfferingsOutput) []ec2types.InstanceTypeOffering {
		return p.InstanceTypeOfferings
	})
	if err != nil {
		return nil, err
	}
	offered := map[place]bool{}
	for _, o := range found {
		offered[place{string(o.InstanceType), aws.ToString(o.Location)}] = true
	}
	return offered, nil
}

// judgeOffers asks one type of every group in each of its zones: AWS launches those of a mixed group
// that it can have, but the author should know which it cannot.
func judgeOffers(in Input, groups []topology.AutoScalingGroup, zones map[string]ec2types.AvailabilityZone, offered map[place]bool, f *Findings) {
	for _, g := range groups {
		template, found := topology.Find[topology.LaunchTemplate](in.Want, g.LaunchTemplate)
		types := typesOf(g, template)
		if !found || len(types) == 0 {
			continue
		}
		for _, zone := range g.Zones {
			if _, exists := zones[zone]; !exists && zones != nil {
				continue
			}
			missing := slices.DeleteFunc(slices.Clone(types), func(t string) bool { return offered[place{t, zone}] })
			switch names := strings.Join(missing, ", "); {
			case len(missing) == len(types) && len(types) == 1:
				f.problem(g.Ref(), condition.Of(condition.TypeNotOffered, "types", names, "zone", zone, "elsewhere", elsewhere(missing, g, offered)))
			case len(missing) == len(types):
				f.problem(g.Ref(), condition.Of(condition.NoTypeOffered, "types", names, "zone", zone))
			case len(missing) > 0:
				f.warn("AWS does not offer %s in zone %s, so instances of %s there use the other types", names, zone, g.Name)
			}
		}
	}
}

// elsewhere names the zones of the group that have the type.
func elsewhere(types []string, g topology.AutoScalingGroup, offered map[place]bool) string {
	have := slices.DeleteFunc(slices.Clone(g.Zones), func(zone string) bool { return !offered[place{types[0], zone}] })
	if len(have) == 0 {
		return ""
	}
	return " (but in " + strings.Join(have, ", ") + ")"
}
