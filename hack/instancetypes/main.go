// Command instancetypes generates the table of EC2 instance types in desired/instancetype.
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

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired/instancetype"
	"github.com/quorate/quorate/internal/awsapi"
)

func main() {
	region := flag.String("region", "us-east-1", "the region that is asked which regions there are")
	source := flag.String("source", "AWS", "who answers, for the head of the table")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, os.Stdout, *region, *source, time.Now()); err != nil {
		fmt.Fprintln(os.Stderr, "instancetypes:", awsapi.Explain(err))
		os.Exit(1)
	}
}

// run writes the table of all instance types that at least one region offers, as CSV.
func run(ctx context.Context, out io.Writer, region, source string, now time.Time) error {
	regions, err := listRegions(ctx, region)
	if err != nil {
		return err
	}
	all := map[string]instancetype.Type{}
	for _, r := range regions {
		found, err := listOfferedTypes(ctx, r)
		if err != nil {
			return fmt.Errorf("region %s: %w", r, err)
		}
		maps.Copy(all, found)
	}
	if len(all) == 0 {
		return fmt.Errorf("none of %d regions sells any instance type", len(regions))
	}
	table := fmt.Appendf(nil, "# The %d instance types that %d regions sell, as %s answered on %s.\n"+
		"# Made by `make instance-types` from DescribeInstanceTypes and DescribeInstanceTypeOfferings; do not edit.\n%s\n",
		len(all), len(regions), source, now.UTC().Format(time.DateOnly), strings.Join(instancetype.Columns, ","))
	for _, name := range slices.Sorted(maps.Keys(all)) {
		table = fmt.Appendln(table, all[name].Line())
	}
	_, err = out.Write(table)
	return err
}

// listRegions returns the sorted names of the regions that are enabled in the account. The request goes to queryRegion.
func listRegions(ctx context.Context, queryRegion string) ([]string, error) {
	c, err := awsapi.Load(ctx, awsapi.Options{Region: queryRegion})
	if err != nil {
		return nil, err
	}
	out, err := c.EC2.DescribeRegions(ctx, &ec2.DescribeRegionsInput{})
	if err != nil {
		return nil, err
	}
	return slices.Sorted(slices.Values(awsapi.MapToStrings(out.Regions, func(r types.Region) *string { return r.RegionName }))), nil
}

// listOfferedTypes returns the instance types that can be launched in the region, by name. DescribeInstanceTypes alone also
// lists a few that the region does not offer.
func listOfferedTypes(ctx context.Context, region string) (map[string]instancetype.Type, error) {
	c, err := awsapi.Load(ctx, awsapi.Options{Region: region})
	if err != nil {
		return nil, err
	}
	offered, err := awsapi.CollectPages(ctx, ec2.NewDescribeInstanceTypeOfferingsPaginator(c.EC2, &ec2.DescribeInstanceTypeOfferingsInput{LocationType: types.LocationTypeRegion}),
		func(p *ec2.DescribeInstanceTypeOfferingsOutput) []types.InstanceTypeOffering {
			return p.InstanceTypeOfferings
		})
	if err != nil {
		return nil, err
	}
	described, err := awsapi.CollectPages(ctx, ec2.NewDescribeInstanceTypesPaginator(c.EC2, &ec2.DescribeInstanceTypesInput{}),
		func(p *ec2.DescribeInstanceTypesOutput) []types.InstanceTypeInfo { return p.InstanceTypes })
	found := map[string]instancetype.Type{}
	for _, info := range described {
		if slices.ContainsFunc(offered, func(o types.InstanceTypeOffering) bool { return o.InstanceType == info.InstanceType }) {
			found[string(info.InstanceType)] = actual.ConvertInstanceType(info)
		}
	}
	return found, err
}
