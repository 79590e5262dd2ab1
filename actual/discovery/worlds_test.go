package discovery_test

import (
	"context"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/schemas"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/smithy-go/transport/http/protocol/awsquery"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/test/framework/mototest"
)

// image exists in both the simulator and moto.
const image = "099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001"

// onSimulatorAndMoto runs a test against the simulator and, if it is enabled, against moto as an independent implementation of
// AWS.
func onSimulatorAndMoto(t *testing.T, test func(t *testing.T, w *world)) {
	t.Run("simulator", func(t *testing.T) { test(t, newSimulatorWorld(t)) })
	if mototest.Enabled() {
		t.Run("moto", func(t *testing.T) { test(t, newMotoWorld(t)) })
	}
}

// newSimulatorWorld returns a world that is backed by a simulated region with a manual clock.
func newSimulatorWorld(t *testing.T) *world {
	t.Helper()
	clock := awssim.NewManualClock(time.Date(2026, 8, 1, 12, 0, 0, 0, time.UTC))
	region := awssim.New(awssim.Config{Clock: clock, Seed: 1})
	url, stop, err := region.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	w := newWorld(t, url, 1)
	w.region, w.settle = region, func() { clock.Advance(10 * time.Minute) }
	return w
}

var motoServer = mototest.Server{Images: []string{image}}

func TestMain(m *testing.M) {
	defer motoServer.Stop()
	m.Run()
}

func newMotoWorld(t *testing.T) *world {
	t.Helper()
	w := newWorld(t, motoServer.URL(t), motoAttempts)
	w.CloudWatch = cloudwatch.New(w.CloudWatch.Options(), func(o *cloudwatch.Options) {
		o.Protocol = awsquery.New(schemas.GraniteServiceVersion20100801) // moto 5.2 supports only the older query protocol
	})
	return w
}

// motoAttempts allows retries, because moto's web server occasionally closes a connection too early.
const motoAttempts = 3

func newWorld(t *testing.T, url string, attempts int) *world {
	t.Helper()
	t.Setenv("AWS_ENDPOINT_URL", url)
	t.Setenv("AWS_ACCESS_KEY_ID", "AKIDTEST")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	w := &world{calls: &awsapi.Calls{}, t: t, settle: func() {}}
	var err error
	w.Clients, err = awsapi.Load(t.Context(), awsapi.Options{
		Region: "us-east-1", Calls: w.calls, MaxAttempts: attempts, Guard: func(context.Context, string) error { return nil }, External: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	owner, name := image[:12], image[13:]
	out := must[*ec2.DescribeImagesOutput](w)(w.EC2.DescribeImages(t.Context(), &ec2.DescribeImagesInput{
		Owners: []string{owner}, Filters: ec2Filter("name", name),
	}))
	w.ami = *out.Images[0].ImageId
	return w
}
