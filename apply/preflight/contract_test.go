package preflight

import (
	"context"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/test/framework/mototest"
)

var motoServer mototest.Server

func TestMain(m *testing.M) {
	defer motoServer.Stop()
	m.Run()
}

func connect(t *testing.T, url string) awsapi.Clients {
	t.Helper()
	t.Setenv("AWS_ENDPOINT_URL", url)
	t.Setenv("AWS_ACCESS_KEY_ID", "AKIDTEST")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	clients, err := awsapi.Load(t.Context(), awsapi.Options{Region: "us-east-1", MaxAttempts: 3, Guard: func(context.Context, string) error { return nil }, External: true})
	if err != nil {
		t.Fatal(err)
	}
	return clients
}

func simulatedClients(t *testing.T) awsapi.Clients {
	t.Helper()
	_, clients := startRegion(t)
	return clients
}

func startRegion(t *testing.T) (*awssim.Region, awsapi.Clients) {
	t.Helper()
	sim := awssim.New(awssim.Config{Region: "us-east-1", Seed: 1})
	t.Cleanup(sim.Close)
	url, stop, err := sim.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	return sim, connect(t, url)
}

// backends returns clients for the simulator and, if it is enabled, for moto.
func backends(t *testing.T) map[string]awsapi.Clients {
	t.Helper()
	all := map[string]awsapi.Clients{"simulator": simulatedClients(t)}
	if mototest.Enabled() {
		all["moto"] = connect(t, motoServer.URL(t))
	}
	return all
}

// The simulator and moto must agree on the zones, offerings and quotas that the preflight checks read. moto has quotas only for
// VPC.
func TestContractZonesOfferingsAndQuotas(t *testing.T) {
	for name, clients := range backends(t) {
		t.Run(name, func(t *testing.T) {
			zones, err := describeZones(t.Context(), clients.EC2)
			if err != nil || zones["us-east-1a"].State != ec2types.AvailabilityZoneStateAvailable {
				t.Errorf("zone us-east-1a is %q (error %v), want available", zones["us-east-1a"].State, err)
			}
			offered, err := clients.EC2.DescribeInstanceTypeOfferings(t.Context(), &ec2.DescribeInstanceTypeOfferingsInput{
				LocationType: ec2types.LocationTypeAvailabilityZone,
				Filters:      []ec2types.Filter{{Name: aws.String("instance-type"), Values: []string{"t3.medium"}}, {Name: aws.String("location"), Values: []string{"us-east-1a"}}},
			})
			if err != nil || len(offered.InstanceTypeOfferings) != 1 || aws.ToString(offered.InstanceTypeOfferings[0].Location) != "us-east-1a" {
				t.Errorf("offerings of t3.medium = %+v (error %v), want one in us-east-1a", offered, err)
			}
			if n, err := getQuotaLimit(t.Context(), clients.Quotas, vpcQuota); err != nil || n != 5 {
				t.Errorf("VPC quota = %d (error %v), want 5", n, err)
			}
		})
	}
}
