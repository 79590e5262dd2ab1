package history

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"time"

	"github.com/quorate/quorate/test/framework/rig"
)

// slowLatency is the time that EC2 and Auto Scaling take to answer while AWS is slow.
const slowLatency = 3 * time.Second

var (
	errKilled      = errors.New("the process was killed")
	errUnreachable = errors.New("no route to host")
)

// A call is a request to EC2, Auto Scaling or Elastic Load Balancing. It is zero for the other services.
type call struct {
	action string
	// parameters leave out what differs between two attempts at the same write.
	parameters url.Values
}

func parseCall(request *http.Request) (call, error) {
	service, _, _ := strings.Cut(request.URL.Host, ".")
	if service != "ec2" && service != "autoscaling" && service != "elasticloadbalancing" {
		return call{}, nil
	}

	body, err := io.ReadAll(request.Body)
	if err != nil {
		return call{}, fmt.Errorf("read the request: %w", err)
	}
	request.Body = io.NopCloser(bytes.NewReader(body))

	parameters, err := url.ParseQuery(string(body))
	if err != nil {
		return call{}, fmt.Errorf("parse the request: %w", err)
	}
	parameters.Del("ClientToken")
	parameters.Del("SourceVersion")
	return call{action: parameters.Get("Action"), parameters: parameters}, nil
}

func (c call) isWrite() bool {
	isRead := strings.HasPrefix(c.action, "Describe") || strings.HasPrefix(c.action, "Get") || c.parameters.Has("DryRun")
	return c.action != "" && !isRead
}

// awaitTurn delays a request by up to a millisecond, depending on its content. Concurrent ones so take effect in the same order
// each time that a history is played.
func awaitTurn(content string) {
	time.Sleep(1 + time.Duration(crc32.ChecksumIEEE([]byte(content)))%time.Millisecond)
}

// callAWS serves a request of the process.
func (p *process) callAWS(request *http.Request) (*http.Response, error) {
	w := p.world
	c, err := parseCall(request)
	if err != nil {
		return nil, err
	}

	var current outages
	w.act(func() { current = w.outages })
	if refusal := refuseS3(request, current.s3); refusal != nil {
		return refusal, nil
	}

	var fault string
	if c.action != "" {
		fault = current.aws
	}
	if fault == "slow" {
		time.Sleep(slowLatency)
	}

	// The steps of a plan run concurrently, and each begins by reading its group.
	if c.isWrite() || c.parameters.Has("AutoScalingGroupNames.member.1") {
		awaitTurn(c.parameters.Encode())
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	switch {
	case p.isDead():
		return nil, errKilled
	case fault == "down":
		return nil, errUnreachable
	case c.isWrite():
		return p.write(c, request)
	}
	return p.read(c, request), nil
}

// refuseS3 returns the error with which S3 answers a request during an outage, or nil.
func refuseS3(request *http.Request, outage string) *http.Response {
	if !strings.Contains(request.URL.Host, "s3.") {
		return nil
	}

	response := httptest.NewRecorder()
	isRead := request.Method == http.MethodGet || request.Method == http.MethodHead
	switch {
	case outage == "down":
		http.Error(response, "<Error><Code>ServiceUnavailable</Code></Error>", http.StatusServiceUnavailable)
	case outage == "read-only" && !isRead:
		http.Error(response, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
	default:
		return nil
	}
	return response.Result()
}

func (p *process) read(c call, request *http.Request) *http.Response {
	w := p.world
	if isPreflight := c.action == "DescribeInstanceTypeOfferings" || c.action == "RunInstances"; isPreflight {
		w.region.SetUnoffered()
		defer w.refuseType()
	}

	response := rig.Serve(w.region, request)
	w.objectRequests.add(request, response.Code)
	if writesStateStore(request) {
		p.recordWrite(request.Method+" "+request.URL.Path, response)
	}
	return misread(c, response)
}

func (p *process) write(c call, request *http.Request) (*http.Response, error) {
	w := p.world
	if w.outages.aws == "stale" {
		w.region.SetStaleReads(tick) // reads miss this write until the next tick, or the next write
	}

	w.reseed(c.parameters.Encode())
	response := rig.Serve(w.region, request)
	p.recordWrite(c.action, response)
	w.observe(byQuorate)
	if response.Code == http.StatusOK {
		w.checker.onWrite(p, c)
	}
	w.fireTrigger()

	p.writesLeft--
	if p.writesLeft == 0 {
		p.die()
	}
	if p.isDead() {
		return nil, errKilled
	}
	return response.Result(), nil
}

// misreadings are the values that AWS accepts, and returns differently. They stand for the surprises that we do not know yet.
var misreadings = map[string]struct{ written, read string }{
	"DescribeLaunchTemplateVersions": {
		written: fmt.Sprintf("<volumeSize>%d<", misreadRootGiB),
		read:    fmt.Sprintf("<volumeSize>%d<", misreadRootGiB+1),
	},
	"DescribeAutoScalingGroups": {
		written: "<CapacityRebalance>true<",
		read:    "<CapacityRebalance>false<",
	},
}

func misread(c call, response *httptest.ResponseRecorder) *http.Response {
	if m, found := misreadings[c.action]; found {
		response.Body = bytes.NewBuffer(bytes.ReplaceAll(response.Body.Bytes(), []byte(m.written), []byte(m.read)))
	}

	result := response.Result()
	result.ContentLength = int64(response.Body.Len())
	return result
}
