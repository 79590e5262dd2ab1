package e2e

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	autoscalingtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
)

// The programs in this file read and change the simulated region without using any of Quorate's code.

// awscallMain is the program: awscall SERVICE ACTION [PARAMETER=VALUE…]
//
// It makes one call of AWS's query protocol (ec2, autoscaling, iam) as the IAM user alice, and prints the XML.
func awscallMain() {
	form := url.Values{"Action": {os.Args[2]}}
	for _, parameter := range os.Args[3:] {
		name, value, _ := strings.Cut(parameter, "=")
		form.Set(name, value)
	}
	sendToRegion(os.Args[1], http.MethodPost, "/", "application/x-www-form-urlencoded", form.Encode())
}

// requestMain is the program: request METHOD PATH [BODY]
//
// It sends a request to the region: to an object (/BUCKET/KEY), to /_age, or to /_kubernetes/CLUSTER/….
func requestMain() {
	sendToRegion("s3", os.Args[1], os.Args[2], "application/json", strings.Join(os.Args[3:], ""))
}

func sendToRegion(service, method, path, contentType, body string) {
	fmt.Printf("%s\n", bytes.TrimSpace(callRegion(service, method, path, contentType, body)))
}

func callRegion(service, method, path, contentType, body string) []byte {
	request, err := http.NewRequest(method, os.Getenv("AWS_ENDPOINT_URL")+path, strings.NewReader(body))
	exitOnError(err)
	request.Header.Set("Content-Type", contentType)
	request.Header.Set("Authorization", authorizationHeader(service))
	response, err := http.DefaultClient.Do(request)
	exitOnError(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	exitOnError(err)
	if response.StatusCode >= 300 {
		exitOnError(fmt.Errorf("%s: %s", response.Status, text))
	}
	return text
}

// alarmMain is the program: alarm NAME OK|ALARM
//
// It puts a CloudWatch alarm on a metric that nothing publishes, so that the treatment of missing data decides its state.
func alarmMain() {
	ctx := context.Background()
	cfg, err := config.LoadDefaultConfig(ctx, config.WithRegion("us-east-1"))
	exitOnError(err)
	_, err = cloudwatch.NewFromConfig(cfg).PutMetricAlarm(ctx, &cloudwatch.PutMetricAlarmInput{
		AlarmName: &os.Args[1], Namespace: aws.String("Shop"), MetricName: aws.String("Errors"), Statistic: "Sum", Period: aws.Int32(60),
		EvaluationPeriods: aws.Int32(1), Threshold: aws.Float64(1), ComparisonOperator: "GreaterThanThreshold",
		TreatMissingData: aws.String(map[string]string{"OK": "notBreaching", "ALARM": "breaching"}[os.Args[2]]),
	})
	exitOnError(err)
}

// showMain is the program: show groups|instances|volumes|snapshots|tags
//
// It prints one sorted line for each resource of that kind in the account.
func showMain() {
	ctx := context.Background()
	cfg, err := config.LoadDefaultConfig(ctx, config.WithRegion("us-east-1"))
	exitOnError(err)
	list := map[string]func(context.Context, aws.Config) []string{
		"groups": listGroups, "instances": listInstances, "volumes": listVolumes, "snapshots": listSnapshots, "tags": listOwnTags,
	}[os.Args[1]]
	if list == nil {
		exitOnError(errors.New("show: unknown kind " + os.Args[1]))
	}
	for _, line := range slices.Sorted(slices.Values(list(ctx, cfg))) {
		fmt.Println(line)
	}
}

// listGroups returns a line for each Auto Scaling group: NAME MIN-MAX version=N, where N is the template version that it launches.
func listGroups(ctx context.Context, cfg aws.Config) (lines []string) {
	out, err := autoscaling.NewFromConfig(cfg).DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{})
	exitOnError(err)
	for _, g := range out.AutoScalingGroups {
		version := launchedVersion(ctx, ec2.NewFromConfig(cfg), g)
		lines = append(lines, fmt.Sprintf("%s %d-%d version=%d", *g.AutoScalingGroupName, *g.MinSize, *g.MaxSize, version))
	}
	return lines
}

// launchedVersion returns the number of the template version that a group launches. The group itself may only say $Latest.
func launchedVersion(ctx context.Context, client ec2.DescribeLaunchTemplateVersionsAPIClient, g autoscalingtypes.AutoScalingGroup) int64 {
	launched, err := client.DescribeLaunchTemplateVersions(ctx, &ec2.DescribeLaunchTemplateVersionsInput{
		LaunchTemplateId: g.LaunchTemplate.LaunchTemplateId,
		Versions:         []string{*g.LaunchTemplate.Version},
	})
	exitOnError(err)
	return *launched.LaunchTemplateVersions[0].VersionNumber
}

// listInstances returns a line for each instance that is not terminated: NAME TYPE STATE ID.
func listInstances(ctx context.Context, cfg aws.Config) (lines []string) {
	out, err := ec2.NewFromConfig(cfg).DescribeInstances(ctx, &ec2.DescribeInstancesInput{})
	exitOnError(err)
	for _, reservation := range out.Reservations {
		for _, i := range reservation.Instances {
			if i.State.Name != "terminated" {
				lines = append(lines, fmt.Sprintf("%s %s %s %s", nameTag(i.Tags), i.InstanceType, i.State.Name, *i.InstanceId))
			}
		}
	}
	return lines
}

// listVolumes returns a line for each etcd volume: NAME ID.
func listVolumes(ctx context.Context, cfg aws.Config) (lines []string) {
	out, err := ec2.NewFromConfig(cfg).DescribeVolumes(ctx, &ec2.DescribeVolumesInput{})
	exitOnError(err)
	for _, v := range out.Volumes {
		if name := nameTag(v.Tags); strings.Contains(name, ".etcd-") {
			lines = append(lines, name+" "+*v.VolumeId)
		}
	}
	return lines
}

// listSnapshots returns a line for each snapshot: VOLUME STATE ID.
func listSnapshots(ctx context.Context, cfg aws.Config) (lines []string) {
	out, err := ec2.NewFromConfig(cfg).DescribeSnapshots(ctx, &ec2.DescribeSnapshotsInput{OwnerIds: []string{"self"}})
	exitOnError(err)
	for _, s := range out.Snapshots {
		lines = append(lines, fmt.Sprintf("%s %s %s", *s.VolumeId, s.State, *s.SnapshotId))
	}
	return lines
}

// listOwnTags returns a line for each of Quorate's tags on a group or a resource of EC2: RESOURCE KEY=VALUE.
// It leaves out terminated instances, which keep their tags.
func listOwnTags(ctx context.Context, cfg aws.Config) (lines []string) {
	instances := strings.Fields(strings.Join(listInstances(ctx, cfg), " "))
	add := func(resource, key, value *string) {
		isTerminated := strings.HasPrefix(*resource, "i-") && !slices.Contains(instances, *resource)
		if strings.HasPrefix(*key, "quorate.dev/") && !isTerminated {
			lines = append(lines, fmt.Sprintf("%s %s=%s", *resource, *key, aws.ToString(value)))
		}
	}

	out, err := autoscaling.NewFromConfig(cfg).DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{})
	exitOnError(err)
	for _, group := range out.AutoScalingGroups {
		for _, tag := range group.Tags {
			add(group.AutoScalingGroupName, tag.Key, tag.Value)
		}
	}

	for pages := ec2.NewDescribeTagsPaginator(ec2.NewFromConfig(cfg), &ec2.DescribeTagsInput{}); pages.HasMorePages(); {
		page, err := pages.NextPage(ctx)
		exitOnError(err)
		for _, tag := range page.Tags {
			add(tag.ResourceId, tag.Key, tag.Value)
		}
	}
	return lines
}

func nameTag(tags []ec2types.Tag) (name string) {
	for _, tag := range tags {
		if *tag.Key == "Name" {
			name = *tag.Value
		}
	}
	return cmp.Or(name, "-")
}
