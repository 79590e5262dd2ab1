package preflight

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// checkZonesAndOfferings checks that the plan's zones are usable and offer the instance types of its groups. A zone that does
// not exist is reported once, and not again for each instance type.
func checkZonesAndOfferings(ctx context.Context, clients awsapi.Clients, in Input, findings *Findings) error {
	users := findNewZoneUsers(in)
	groups := groupsWithNewPlacement(in)
	if len(users) == 0 && len(groups) == 0 {
		return nil
	}

	var zones map[string]ec2types.AvailabilityZone
	var offered map[offering]bool
	err := awsapi.RunConcurrently(
		func() (err error) {
			zones, err = describeZones(ctx, clients.EC2)
			return err
		},
		func() (err error) {
			offered, err = describeOfferings(ctx, clients.EC2, in, groups)
			return err
		},
	)

	// If one of the two calls has failed, the answer of the other is still checked.
	if zones != nil {
		checkZones(users, zones, in.Region, findings)
	}
	if offered != nil {
		checkOfferings(in, groups, zones, offered, findings)
	}
	return err
}

// findNewZoneUsers maps each zone in which the plan creates a resource to the first such resource.
func findNewZoneUsers(in Input) map[string]topology.Ref {
	users := map[string]topology.Ref{}
	use := func(change Change, zones ...string) {
		if !change.isCreate() || topology.OwnershipOf(change.Want) != topology.Owned {
			return
		}
		for _, zone := range zones {
			if _, taken := users[zone]; !taken {
				users[zone] = change.Ref
			}
		}
	}

	for _, change := range changesOf[topology.Subnet](in) {
		use(change.Change, change.want.Zone)
	}
	for _, change := range changesOf[topology.Volume](in) {
		use(change.Change, change.want.Zone)
	}
	for _, change := range changesOf[topology.AutoScalingGroup](in) {
		use(change.Change, change.want.Zones...)
	}
	return users
}

func describeZones(ctx context.Context, api *ec2.Client) (map[string]ec2types.AvailabilityZone, error) {
	out, err := api.DescribeAvailabilityZones(ctx, &ec2.DescribeAvailabilityZonesInput{AllAvailabilityZones: aws.Bool(true)})
	if err != nil {
		return nil, fmt.Errorf("list the availability zones: %w", err)
	}

	zones := map[string]ec2types.AvailabilityZone{}
	for _, zone := range out.AvailabilityZones {
		zones[aws.ToString(zone.ZoneName)] = zone
	}
	return zones, nil
}

// checkZones reports a problem for a zone that does not exist or is not enabled. An impaired zone only gets a warning, because
// it will recover.
func checkZones(users map[string]topology.Ref, zones map[string]ec2types.AvailabilityZone, region string, findings *Findings) {
	for _, name := range slices.Sorted(maps.Keys(users)) {
		zone, exists := zones[name]
		switch {
		case !exists:
			findings.addProblem(users[name], condition.Of(condition.ZoneMissing,
				"zone", name,
				"region", region,
				"zones", strings.Join(availableZones(zones), ", "),
			))
		case zone.OptInStatus == ec2types.AvailabilityZoneOptInStatusNotOptedIn:
			findings.addProblem(users[name], condition.Of(condition.ZoneNotEnabled,
				"zone", name,
				"group", aws.ToString(zone.GroupName),
				"zones", strings.Join(availableZones(zones), ", "),
			))
		case zone.State != ec2types.AvailabilityZoneStateAvailable && zone.State != ec2types.AvailabilityZoneStateInformation:
			findings.addWarning("zone %s is %s at the moment, so changes in it may be delayed", name, zone.State)
		}
	}
}

// availableZones returns the sorted names of the zones that are enabled and available now.
func availableZones(zones map[string]ec2types.AvailabilityZone) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(zones)), func(name string) bool {
		return zones[name].State != ec2types.AvailabilityZoneStateAvailable ||
			zones[name].OptInStatus == ec2types.AvailabilityZoneOptInStatusNotOptedIn
	})
}
