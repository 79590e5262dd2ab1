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

// An offering is an instance type in a zone.
type offering struct{ instanceType, zone string }

// groupsWithNewPlacement returns the groups that are new, or whose instance types or subnets change, sorted by name.
func groupsWithNewPlacement(in Input) []topology.AutoScalingGroup {
	typeChanged := map[topology.Ref]bool{}
	for _, change := range changesOf[topology.LaunchTemplate](in) {
		typeChanged[change.Ref] = !change.isDelete() && change.touches("instanceType")
	}

	groups := map[topology.Ref]topology.AutoScalingGroup{}
	for _, change := range changesOf[topology.AutoScalingGroup](in) {
		if !change.isDelete() && (change.touches("mixed") || change.touches("subnets")) {
			groups[change.Ref] = change.want
		}
	}
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Want) {
		if typeChanged[group.LaunchTemplate] {
			groups[group.Ref()] = group
		}
	}
	return slices.SortedFunc(maps.Values(groups), func(a, b topology.AutoScalingGroup) int { return strings.Compare(a.Name, b.Name) })
}

// describeOfferings returns which of the groups' instance types AWS offers in which of their zones, using one query for all
// groups. It returns nil if the groups name no instance type.
func describeOfferings(ctx context.Context, api *ec2.Client, in Input, groups []topology.AutoScalingGroup) (map[offering]bool, error) {
	var types, zones []string
	for _, group := range groups {
		template, _ := topology.Find[topology.LaunchTemplate](in.Want, group.LaunchTemplate)
		types = append(types, instanceTypesOf(group, template)...)
		zones = append(zones, group.Zones...)
	}
	if len(types) == 0 {
		return nil, nil
	}

	types = slices.Compact(slices.Sorted(slices.Values(types)))
	zones = slices.Compact(slices.Sorted(slices.Values(zones)))

	maxTypes := max(awsapi.MaxFilterValues-len(zones), 1) // the zones count towards the same limit
	found, err := awsapi.CollectBatches(types, maxTypes, func(batch []string) ([]ec2types.InstanceTypeOffering, error) {
		pages := ec2.NewDescribeInstanceTypeOfferingsPaginator(api, &ec2.DescribeInstanceTypeOfferingsInput{
			LocationType: ec2types.LocationTypeAvailabilityZone,
			Filters: []ec2types.Filter{
				awsapi.Filter("instance-type", batch...),
				awsapi.Filter("location", zones...),
			},
		})
		return awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeInstanceTypeOfferingsOutput) []ec2types.InstanceTypeOffering {
			return p.InstanceTypeOfferings
		})
	})
	if err != nil {
		return nil, fmt.Errorf("list the zones that offer %s: %w", strings.Join(types, ", "), err)
	}

	offered := map[offering]bool{}
	for _, entry := range found {
		offered[offering{instanceType: string(entry.InstanceType), zone: aws.ToString(entry.Location)}] = true
	}
	return offered, nil
}

// checkOfferings reports a problem if a zone of a group offers none of the group's instance types. If only some types are
// missing, it adds a warning: AWS launches the other types, but the author should know.
func checkOfferings(
	in Input,
	groups []topology.AutoScalingGroup,
	zones map[string]ec2types.AvailabilityZone,
	offered map[offering]bool,
	findings *Findings,
) {
	for _, group := range groups {
		template, found := topology.Find[topology.LaunchTemplate](in.Want, group.LaunchTemplate)
		types := instanceTypesOf(group, template)
		if !found || len(types) == 0 {
			continue
		}

		for _, zone := range group.Zones {
			// zones is nil if they could not be listed.
			if _, exists := zones[zone]; !exists && zones != nil {
				continue // checkZones reports that
			}

			missing := slices.DeleteFunc(slices.Clone(types), func(name string) bool {
				return offered[offering{instanceType: name, zone: zone}]
			})
			names := strings.Join(missing, ", ")

			switch {
			case len(missing) == len(types):
				findings.addProblem(group.Ref(), condition.Of(condition.TypeNotOffered,
					"types", names,
					"zone", zone,
					"elsewhere", formatOtherZones(missing, group, offered),
				))
			case len(missing) > 0:
				findings.addWarning("AWS does not offer %s in zone %s, so instances of %s there use the other types", names, zone, group.Name)
			}
		}
	}
}

// formatOtherZones returns ", only in ZONES" with the group's zones that offer its only instance type. It returns "" if none does,
// or if there are several types.
func formatOtherZones(types []string, group topology.AutoScalingGroup, offered map[offering]bool) string {
	if len(types) != 1 {
		return ""
	}

	others := slices.DeleteFunc(slices.Clone(group.Zones), func(zone string) bool {
		return !offered[offering{instanceType: types[0], zone: zone}]
	})
	if len(others) == 0 {
		return ""
	}
	return ", only in " + strings.Join(others, ", ")
}
