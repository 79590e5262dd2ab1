package discovery

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/instancetype"
)

// observeInstanceTypes describes the EC2 instance types that the caller asked for. It uses a filter, because with a list of names
// one typo would fail the whole call.
func observeInstanceTypes(ctx context.Context, o *discovery) error {
	if len(o.scope.InstanceTypes) == 0 {
		return nil
	}

	found, err := awsapi.CollectBatches(o.scope.InstanceTypes, awsapi.MaxFilterValues, func(batch []string) ([]types.InstanceTypeInfo, error) {
		pages := ec2.NewDescribeInstanceTypesPaginator(o.clients.EC2, &ec2.DescribeInstanceTypesInput{
			Filters: []types.Filter{awsapi.Filter("instance-type", batch...)},
		})
		return awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeInstanceTypesOutput) []types.InstanceTypeInfo {
			return p.InstanceTypes
		})
	})
	if err != nil {
		return fmt.Errorf("describe the instance types %s: %w", strings.Join(o.scope.InstanceTypes, ", "), err)
	}

	o.instanceTypes = map[string]instancetype.Type{}
	for _, info := range found {
		o.instanceTypes[string(info.InstanceType)] = ConvertInstanceType(info)
	}
	return nil
}

// ConvertInstanceType extracts the properties that kops and Quorate's checks before an apply need from EC2's description of an
// instance type.
func ConvertInstanceType(info types.InstanceTypeInfo) instancetype.Type {
	converted := instancetype.Type{
		Name:          string(info.InstanceType),
		BareMetal:     aws.ToBool(info.BareMetal),
		Burstable:     aws.ToBool(info.BurstablePerformanceSupported),
		VCPUs:         int(aws.ToInt32(valueOrZero(info.VCpuInfo).DefaultVCpus)),
		MemoryMiB:     int(aws.ToInt64(valueOrZero(info.MemoryInfo).SizeInMiB)),
		Interfaces:    int(aws.ToInt32(valueOrZero(info.NetworkInfo).MaximumNetworkInterfaces)),
		AddressesEach: int(aws.ToInt32(valueOrZero(info.NetworkInfo).Ipv4AddressesPerInterface)),
	}
	converted.Nitro = info.Hypervisor == types.InstanceTypeHypervisorNitro || converted.BareMetal

	for _, architecture := range valueOrZero(info.ProcessorInfo).SupportedArchitectures {
		converted.Architectures = append(converted.Architectures, string(architecture))
	}
	slices.Sort(converted.Architectures)

	for _, gpu := range valueOrZero(info.GpuInfo).Gpus {
		converted.GPUs += int(aws.ToInt32(gpu.Count))
	}
	for _, disk := range valueOrZero(info.InstanceStorageInfo).Disks {
		converted.Disks += int(aws.ToInt32(disk.Count))
	}
	return converted
}
