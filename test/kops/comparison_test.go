//go:build integration

package kops

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/sim/awssim"
)

// parseWrites reads requests such as "ec2 DeleteVolume VolumeId=a", one to a line.
func parseWrites(t *testing.T, requests string) writes {
	var calls []awssim.Call
	for line := range strings.Lines(requests) {
		words := strings.Fields(line)
		calls = append(calls, awssim.Call{Service: words[0], Operation: words[1], Body: []byte(strings.Join(words[2:], "&"))})
	}

	existing := []awssim.Item{
		{Type: "volume", ID: "vol-0aaaaaaaaaaaaaaaa", Name: "twin"},
		{Type: "volume", ID: "vol-0bbbbbbbbbbbbbbbb", Name: "twin"},
	}
	return must(groupByTarget(calls, nameReplacer(existing, existing))).of(t)
}

// The cases use the real page, so an entry that excuses too much fails them too.
func TestComparisonMatchesRequestsByResource(t *testing.T) {
	for title, tc := range map[string]struct {
		kops, quorate string
		want          []string
	}{
		"two groups' sizes are swapped": {
			kops: `autoscaling CreateAutoScalingGroup AutoScalingGroupName=a MaxSize=1
				autoscaling CreateAutoScalingGroup AutoScalingGroupName=b MaxSize=3`,
			quorate: `autoscaling CreateAutoScalingGroup AutoScalingGroupName=a MaxSize=3
				autoscaling CreateAutoScalingGroup AutoScalingGroupName=b MaxSize=1`,
			want: []string{
				"only Quorate: autoscaling:CreateAutoScalingGroup MaxSize=1 on b",
				"only Quorate: autoscaling:CreateAutoScalingGroup MaxSize=3 on a",
				"only kops: autoscaling:CreateAutoScalingGroup MaxSize=1 on a",
				"only kops: autoscaling:CreateAutoScalingGroup MaxSize=3 on b",
			},
		},
		"a port is opened to another rule's source": {
			kops: `ec2 AuthorizeSecurityGroupIngress GroupId=a IpPermissions.1.ToPort=22 IpPermissions.1.IpRanges.1.CidrIp=10.0.0.0/8
				ec2 AuthorizeSecurityGroupIngress GroupId=a IpPermissions.1.ToPort=443 IpPermissions.1.IpRanges.1.CidrIp=0.0.0.0/0`,
			quorate: `ec2 AuthorizeSecurityGroupIngress GroupId=a IpPermissions.1.ToPort=22 IpPermissions.1.IpRanges.1.CidrIp=10.0.0.0/8
				ec2 AuthorizeSecurityGroupIngress GroupId=a IpPermissions.1.ToPort=443 IpPermissions.1.IpRanges.1.CidrIp=0.0.0.0/0
				ec2 AuthorizeSecurityGroupIngress GroupId=a IpPermissions.1.ToPort=22 IpPermissions.1.IpRanges.1.CidrIp=0.0.0.0/0`,
			want: []string{"only Quorate: ec2:AuthorizeSecurityGroupIngress on a 22 0.0.0.0/0"},
		},
		"another resource of the same name is deleted": {
			kops:    "ec2 DeleteVolume VolumeId=vol-0aaaaaaaaaaaaaaaa",
			quorate: "ec2 DeleteVolume VolumeId=vol-0bbbbbbbbbbbbbbbb",
			want: []string{
				"only Quorate: ec2:DeleteVolume on volume/twin/vol-0bbbbbbbbbbbbbbbb",
				"only kops: ec2:DeleteVolume on volume/twin/vol-0aaaaaaaaaaaaaaaa",
			},
		},
		"order and batching differ": {
			kops: "ec2 CreateTags ResourceId.1=a ResourceId.2=b Tag.1.Key=x Tag.2.Key=y",
			quorate: `ec2 CreateTags ResourceId.1=b Tag.1.Key=y Tag.2.Key=x
				ec2 CreateTags ResourceId.1=a Tag.1.Key=y
				ec2 CreateTags ResourceId.1=a Tag.1.Key=x`,
		},
		"an entry is about other resources": {
			quorate: `elbv2 RemoveTags ResourceArns.member.1=target-group/a TagKeys.member.1=x
				elbv2 RemoveTags ResourceArns.member.1=load-balancer/a TagKeys.member.1=x`,
			want: []string{"only Quorate: elbv2:RemoveTags TagKeys=x on load-balancer/a"},
		},
		"an entry is about the deletion of a cluster": {
			quorate: "elbv2 DeleteListener ListenerArn=a",
			want:    []string{"only Quorate: elbv2:DeleteListener on a"},
		},
	} {
		t.Run(title, func(t *testing.T) {
			page := readWritesPage(t)
			got := page.compare(page.inEdits, parseWrites(t, tc.kops), parseWrites(t, tc.quorate), nil)
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("unlisted differences (-want +got):\n%s", diff)
			}
		})
	}
}

func TestComparisonCountsOnlyWhatCanFail(t *testing.T) {
	const (
		resize = "ec2 ModifyVolume VolumeId=a Size=30 Iops=4000"
		remove = "ec2 DeleteVolume VolumeId=a"
	)
	for title, tc := range map[string]struct {
		kops, quorate, entry string
		want                 bool
	}{
		"one value is excused":        {resize, resize, "ec2:* Size=20", true},
		"any value is excused":        {resize, resize, "ec2:* Size", false},
		"one resource is excused":     {remove, remove, "ec2:* on b", true},
		"any resource is excused":     {remove, remove, "ec2:*", false},
		"no resource gets both calls": {remove, "ec2 DeleteVolume VolumeId=b", "ec2:* on b", false},
	} {
		page := readWritesPage(t)
		page.compare(allowances{parseAllowance("Quorate", tc.entry)}, parseWrites(t, tc.kops), parseWrites(t, tc.quorate), nil)
		if got := len(page.compared) > 0; got != tc.want {
			t.Errorf("%s: counted = %t, want %t", title, got, tc.want)
		}
	}
}

func TestComparisonRejectsRequestWithoutResource(t *testing.T) {
	calls := []awssim.Call{{Service: "kms", Operation: "DisableKey", Body: []byte(`{"KeyId": "a"}`)}}
	if got, err := groupByTarget(calls, strings.NewReplacer()); err == nil {
		t.Errorf("got %v, want an error", got)
	}
}
