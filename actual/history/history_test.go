package history

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudtrail"
	trailtypes "github.com/aws/aws-sdk-go-v2/service/cloudtrail/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/permissions"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
)

var noon = time.Date(2026, 11, 21, 12, 0, 0, 0, time.UTC)

// A region is a simulated AWS region with a manual clock. These tests cannot run against moto, because moto 5.2 does not
// implement LookupEvents.
type region struct {
	*awssim.Region
	clock *awssim.ManualClock
	url   string
}

// regionName is not the region that has the events of IAM.
const regionName = "eu-west-1"

func newRegion(t *testing.T) region {
	t.Helper()
	clock := awssim.NewManualClock(noon)
	sim := awssim.New(awssim.Config{Region: regionName, Clock: clock, Seed: 1})
	t.Cleanup(sim.Close)
	url, stop, err := sim.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	return region{sim, clock, url}
}

// clientsFor returns clients that use the given access key.
func (r region) clientsFor(t *testing.T, key string) awsapi.Clients {
	t.Helper()
	t.Setenv("AWS_ENDPOINT_URL", r.url)
	t.Setenv("AWS_ACCESS_KEY_ID", key)
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	clients, err := awsapi.Load(t.Context(), awsapi.Options{Region: regionName, MaxBackoff: time.Millisecond, Guard: func(context.Context, string) error { return nil }, External: true})
	if err != nil {
		t.Fatal(err)
	}
	return clients
}

func tagResource(t *testing.T, c awsapi.Clients, id string) error {
	t.Helper()
	_, err := c.EC2.CreateTags(t.Context(), &ec2.CreateTagsInput{Resources: []string{id}, Tags: []ec2types.Tag{{Key: aws.String("k"), Value: aws.String("v")}}})
	return err
}

func TestChangesListsSuccessfulWritesByOtherPrincipals(t *testing.T) {
	r := newRegion(t)
	r.SetPrincipal("AKIDALICE", "arn:aws:iam::123456789012:user/ops/alice")
	r.SetPrincipal("ASIABOB", "arn:aws:sts::123456789012:assumed-role/Admin/bob@example.com")
	r.SetPrincipal("ASIAOLD", "arn:aws:sts::123456789012:assumed-role/quorate/1699999999")
	r.SetPrincipal("ASIASELF", "arn:aws:sts::123456789012:assumed-role/quorate/1700000000")
	alice, self := r.clientsFor(t, "AKIDALICE"), r.clientsFor(t, "ASIASELF")
	created, err := alice.EC2.CreateVpc(t.Context(), &ec2.CreateVpcInput{CidrBlock: aws.String("10.0.0.0/16")})
	if err != nil {
		t.Fatal(err)
	}
	id := *created.Vpc.VpcId
	for i, c := range []awsapi.Clients{alice, r.clientsFor(t, "ASIABOB"), self, r.clientsFor(t, "ASIAOLD")} {
		r.clock.Advance(time.Minute)
		if err := tagResource(t, c, id); err != nil {
			t.Fatal(i, err)
		}
	}
	if err := tagResource(t, alice, "vpc-00000000000000000"); err == nil {
		t.Fatal("tagging a nonexistent VPC succeeded, want an error")
	}
	trail := FromClients(self)
	lookup := func(id string, since time.Time) []Change {
		changes, err := trail.Changes(t.Context(), regionName, id, since)
		if err != nil {
			t.Fatal(err)
		}
		for i := range changes {
			changes[i].At = changes[i].At.UTC()
		}
		return changes
	}
	if got := lookup(id, noon); len(got) > 0 {
		t.Errorf("changes = %v, want none yet: CloudTrail delivers events after some minutes", got)
	}
	r.clock.Advance(10 * time.Minute)
	bob := Change{"CreateTags", "assumed-role/Admin/bob@example.com", noon.Add(2 * time.Minute)}
	want := []Change{bob, {"CreateTags", "user/ops/alice", noon.Add(time.Minute)}}
	if d := cmp.Diff(want, lookup(id, noon)); d != "" {
		t.Error(d)
	}
	if d := cmp.Diff([]Change{bob}, lookup(id, noon.Add(90*time.Second))); d != "" {
		t.Error(d)
	}
	if got := lookup("vpc-00000000000000000", noon); len(got) > 0 {
		t.Errorf("changes = %v, want none for a call that AWS rejected", got)
	}
}

func TestTheChangesOfAProfileAreFoundWithThePrintedPolicy(t *testing.T) {
	const name = "nodes.ha.example.com"
	r := newRegion(t)
	r.SetPrincipal("AKIDALICE", "arn:aws:iam::123456789012:user/alice")
	_, err := r.clientsFor(t, "AKIDALICE").IAM.CreateInstanceProfile(t.Context(), &iam.CreateInstanceProfileInput{InstanceProfileName: aws.String(name)})
	if err != nil {
		t.Fatal(err)
	}
	r.clock.Advance(10 * time.Minute)

	policy, err := permissions.Apply(permissions.Scope{Clusters: []permissions.Cluster{{Name: "ha.example.com", Region: regionName}}})
	if err != nil {
		t.Fatal(err)
	}
	var text bytes.Buffer
	if err := permissions.Write(&text, policy...); err != nil {
		t.Fatal(err)
	}
	if err := r.EnforceIAM(text.Bytes()); err != nil {
		t.Fatal(err)
	}

	// kops gives a group the name of its profile.
	trail := FromClients(r.clientsFor(t, "AKIDSELF"))
	for kind, want := range map[topology.Kind]int{topology.KindInstanceProfile: 1, topology.KindAutoScalingGroup: 0} {
		if got, err := trail.Changes(t.Context(), kind.EventRegion(regionName), name, noon); len(got) != want || err != nil {
			t.Errorf("the changes of the %s are %v (error: %v), want %d", kind, got, err, want)
		}
	}
}

func TestLookupIsReadOnlyAndReportsDenial(t *testing.T) {
	r := newRegion(t)
	clients := r.clientsFor(t, "AKIDTEST")
	if awscall.IsMutating("LookupEvents") {
		t.Error("IsMutating(LookupEvents) = true, want false")
	}
	if _, err := FromClients(clients).Changes(t.Context(), regionName, "vpc-1", noon); err != nil || r.MutatingCalls() > 0 {
		t.Errorf("got %d mutating calls and error %v, want neither", r.MutatingCalls(), err)
	}
	r.SetIntercept(awssim.OnOperation("cloudtrail", "LookupEvents", awssim.Deny))
	_, err := FromClients(clients).Changes(t.Context(), regionName, "vpc-1", noon)
	if err == nil {
		t.Fatal("Changes succeeded although LookupEvents is denied, want an error")
	}
	if action, denied := awscall.DeniedAction(err); !denied || action != "cloudtrail:LookupEvents" {
		t.Errorf("denied action = %q, want cloudtrail:LookupEvents; error: %v", action, err)
	}
}

// fakeTrail is a CloudTrail and STS client that returns fixed events in AWS's format.
type fakeTrail []trailtypes.Event

func (e fakeTrail) LookupEvents(context.Context, *cloudtrail.LookupEventsInput, ...func(*cloudtrail.Options)) (*cloudtrail.LookupEventsOutput, error) {
	return &cloudtrail.LookupEventsOutput{Events: e}, nil
}

func (fakeTrail) GetCallerIdentity(context.Context, *sts.GetCallerIdentityInput, ...func(*sts.Options)) (*sts.GetCallerIdentityOutput, error) {
	return &sts.GetCallerIdentityOutput{Arn: aws.String("arn:aws:iam::123456789012:user/quorate")}, nil
}

func TestCallerNameIsShortenedAndSanitized(t *testing.T) {
	for name, c := range map[string]struct {
		identity map[string]string
		want     string
	}{
		"a user":            {map[string]string{"type": "IAMUser", "arn": "arn:aws:iam::123456789012:user/alice"}, "user/alice"},
		"the root":          {map[string]string{"type": "Root", "arn": "arn:aws:iam::123456789012:root"}, "root"},
		"a service":         {map[string]string{"type": "AWSService", "invokedBy": "autoscaling.amazonaws.com"}, "autoscaling.amazonaws.com"},
		"nobody with a ARN": {map[string]string{"type": "AWSAccount"}, "named by AWS"},
		"strange letters":   {map[string]string{"type": "AssumedRole", "arn": "arn:aws:sts::123456789012:assumed-role/A/\u202ex\n" + strings.Repeat("y", 300)}, "assumed-role/A/x" + strings.Repeat("y", 112)},
		"in China":          {map[string]string{"type": "IAMUser", "arn": "arn:aws-cn:iam::123456789012:user/alice"}, "user/alice"},
	} {
		text, err := json.Marshal(map[string]any{"userIdentity": c.identity})
		if err != nil {
			t.Fatal(err)
		}
		events := fakeTrail{
			{EventName: aws.String("GetThing"), ReadOnly: aws.String("true"), CloudTrailEvent: aws.String(string(text))},
			{EventName: aws.String("Broken"), CloudTrailEvent: aws.String("{")},
			{EventName: aws.String("DeleteRoute"), EventTime: &noon, ReadOnly: aws.String("false"), Username: aws.String("named by AWS"), CloudTrailEvent: aws.String(string(text))},
		}
		trail := &History{events: events, caller: events}
		got, err := trail.Changes(t.Context(), regionName, "rtb-1", noon)
		if d := cmp.Diff([]Change{{"DeleteRoute", c.want, noon}}, got); d != "" || err != nil {
			t.Errorf("%s: %v\n%s", name, err, d)
		}
	}
}
