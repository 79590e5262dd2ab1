// Command instancetypes generates the table of EC2 instance types in internal/instancetype.
//
// It queries every enabled region of the account, because no region offers all types. `make instance-types` runs it.
// Credentials and endpoints come from the environment of the AWS SDK.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/instancetype"
)

func main() {
	region := flag.String("region", "us-east-1", "region in which to list the enabled regions")
	source := flag.String("source", "AWS", "source of the data, for the table's header")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	if err := run(ctx, os.Stdout, *region, *source, time.Now()); err != nil {
		fmt.Fprintln(os.Stderr, "instancetypes:", awscall.Explain(err))
		os.Exit(1)
	}
}

// header takes the numbers of types and regions, the source and the date.
const header = "# The %d instance types that %d regions sell, as %s answered on %s.\n" +
	"# Made by `make instance-types` from DescribeInstanceTypes and DescribeInstanceTypeOfferings; do not edit.\n"

// run writes the table of all instance types that at least one region offers, as CSV.
func run(ctx context.Context, out io.Writer, queryRegion, source string, now time.Time) error {
	regions, err := listRegions(ctx, queryRegion)
	if err != nil {
		return fmt.Errorf("list the enabled regions: %w", err)
	}

	all := map[string]instancetype.Type{}
	for _, region := range regions {
		offered, err := listOfferedTypes(ctx, region)
		if err != nil {
			return fmt.Errorf("list the instance types of region %s: %w", region, err)
		}
		maps.Copy(all, offered)
	}
	if len(all) == 0 {
		return fmt.Errorf("none of %d regions sells any instance type", len(regions))
	}

	table := fmt.Appendf(nil, header, len(all), len(regions), source, now.UTC().Format(time.DateOnly))
	table = fmt.Appendln(table, strings.Join(instancetype.Columns, ","))
	for _, name := range slices.Sorted(maps.Keys(all)) {
		table = fmt.Appendln(table, all[name].Line())
	}

	if _, err := out.Write(table); err != nil {
		return fmt.Errorf("write the table: %w", err)
	}
	return nil
}

// listRegions returns the sorted names of the regions that are enabled in the account. The request goes to queryRegion.
func listRegions(ctx context.Context, queryRegion string) ([]string, error) {
	clients, err := awsapi.Load(ctx, awsapi.Options{Region: queryRegion})
	if err != nil {
		return nil, err
	}
	out, err := clients.EC2.DescribeRegions(ctx, &ec2.DescribeRegionsInput{})
	if err != nil {
		return nil, err
	}

	names := awsapi.MapToStrings(out.Regions, func(r types.Region) *string { return r.RegionName })
	slices.Sort(names)
	return names, nil
}

// listOfferedTypes returns the instance types that can be launched in the region, by name. DescribeInstanceTypes alone also
// lists a few that the region does not offer.
func listOfferedTypes(ctx context.Context, region string) (map[string]instancetype.Type, error) {
	clients, err := awsapi.Load(ctx, awsapi.Options{Region: region})
	if err != nil {
		return nil, err
	}

	offeringPages := ec2.NewDescribeInstanceTypeOfferingsPaginator(clients.EC2, &ec2.DescribeInstanceTypeOfferingsInput{
		LocationType: types.LocationTypeRegion,
	})
	offerings, err := awsapi.CollectPages(ctx, offeringPages,
		func(page *ec2.DescribeInstanceTypeOfferingsOutput) []types.InstanceTypeOffering {
			return page.InstanceTypeOfferings
		})
	if err != nil {
		return nil, err
	}

	typePages := ec2.NewDescribeInstanceTypesPaginator(clients.EC2, &ec2.DescribeInstanceTypesInput{})
	described, err := awsapi.CollectPages(ctx, typePages,
		func(page *ec2.DescribeInstanceTypesOutput) []types.InstanceTypeInfo { return page.InstanceTypes })
	if err != nil {
		return nil, err
	}

	isOffered := map[types.InstanceType]bool{}
	for _, offering := range offerings {
		isOffered[offering.InstanceType] = true
	}

	found := map[string]instancetype.Type{}
	for _, info := range described {
		if isOffered[info.InstanceType] {
			found[string(info.InstanceType)] = discovery.ConvertInstanceType(info)
		}
	}
	return found, nil
}
