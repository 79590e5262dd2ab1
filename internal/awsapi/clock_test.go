package awsapi_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/internal/awsapi"
)

// A skewedTransport sets the Date header of responses as if AWS's clock were ahead of the local clock.
type skewedTransport struct{ ahead time.Duration }

func (d *skewedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := http.DefaultTransport.RoundTrip(r)
	if err == nil {
		response.Header.Set("Date", time.Now().Add(d.ahead).UTC().Format(http.TimeFormat))
	}
	return response, err
}

func TestNowFollowsAWSClock(t *testing.T) {
	newFixture(t, nil)
	transport := &skewedTransport{}
	clients, err := awsapi.Load(t.Context(), awsapi.Options{Region: "us-east-1", HTTP: &http.Client{Transport: transport}})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ skew, want time.Duration }{{20 * time.Minute, 20 * time.Minute}, {-time.Hour, -time.Hour}, {0, 0}, {45 * time.Second, 0}} {
		transport.ahead = c.skew
		if _, err := clients.EC2.DescribeVpcs(t.Context(), &ec2.DescribeVpcsInput{}); err != nil {
			t.Fatal(err)
		}
		if ahead := time.Until(awsapi.Now()); (ahead - c.want).Abs() > 30*time.Second {
			t.Errorf("AWS's clock is %s ahead, but Now is %s ahead", c.skew, ahead)
		}
	}
}
