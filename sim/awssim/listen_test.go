package awssim_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/sim/awssim"
)

func TestListenServesRequestsUntilStopped(t *testing.T) {
	const latency = 20 * time.Millisecond
	w := newWorld(t, func(c *awssim.Config) { c.Latency = latency })
	url, stop, err := w.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	cfg := w.aws
	cfg.BaseEndpoint = &url
	api := ec2.NewFromConfig(cfg)
	begin := time.Now()
	call(api.DescribeVpcs(t.Context(), nil)).must(t)
	if took := time.Since(begin); took < latency {
		t.Errorf("the call took %s, want at least the configured latency", took)
	}
	if _, _, err := w.Listen(strings.TrimPrefix(url, "http://")); err == nil {
		t.Error("a second Listen on the same address succeeded, want an error")
	}
	stop()
	if err := errOf(api.DescribeVpcs(t.Context(), nil)); err == nil {
		t.Error("a call succeeded after the server was stopped, want an error")
	}
}

func TestUnsignedRequestIsRejected(t *testing.T) {
	w := newWorld(t)
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, *w.aws.BaseEndpoint, strings.NewReader("Action=DescribeVpcs"))
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusForbidden {
		t.Errorf("status = %s, want 403 Forbidden", response.Status)
	}
}
