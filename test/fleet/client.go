package fleet

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/test/framework/kopstest"
)

const (
	regionName           = "us-east-1"
	accessKey, secretKey = "AKIDTEST", "secret"

	ec2API, elbAPI, scalingAPI, iamAPI = "ec2", "elasticloadbalancing", "autoscaling", "iam"
)

// A client calls the region without the SDK, a network or latency. An error response fails the test.
type client struct {
	t      testing.TB
	region *awssim.Region
}

func (c client) send(method, path string, in call) (body string) {
	c.t.Helper()
	request := httptest.NewRequestWithContext(c.t.Context(), method, path, strings.NewReader(in.Body))
	request.Header.Set("Authorization", fmt.Sprintf("AWS4-HMAC-SHA256 Credential=FLEET/20260101/%s/%s/aws4_request", regionName, in.Service))
	if in.Target != "" {
		request.Header.Set("X-Amz-Target", in.Target)
	}
	response := httptest.NewRecorder()
	c.region.ServeHTTP(response, request)
	if response.Code >= http.StatusMultipleChoices {
		c.t.Fatalf("%s %s %s %.300s: %s", in.Service, path, in.Target, in.Body, response.Body)
	}
	return response.Body.String()
}

// sendForm sends a Query API request and returns the response body. Each parameter is an unescaped NAME=VALUE.
func (c client) sendForm(service, action string, parameters ...string) string {
	c.t.Helper()
	form := url.Values{"Action": {action}}
	for _, p := range parameters {
		name, value, _ := strings.Cut(p, "=")
		form.Set(name, value)
	}
	return c.send(http.MethodPost, "/", call{Service: service, Body: form.Encode()})
}

func (c client) sendObject(method, cluster, path, content string) string {
	c.t.Helper()
	return c.send(method, "/"+kopstest.Bucket+"/"+cluster+"/"+path, call{Service: "s3", Body: content})
}

var (
	dnsName        = regexp.MustCompile(`<DNSName>([^<]+)`)
	volumeZone     = regexp.MustCompile(`<availabilityZone>([^<]+)`)
	groupID        = regexp.MustCompile(`<groupId>([^<]+)`)
	listenerARN    = regexp.MustCompile(`<ListenerArn>([^<]+)`)
	queueURL       = regexp.MustCompile(`"QueueUrl":"([^"]+)`)
	balancerPath   = regexp.MustCompile(`:loadbalancer/([^<]+)`)
	privateAddress = regexp.MustCompile(`<privateIpAddress>([^<]+)`)
)

func (c client) describeBalancer(cluster string) rendering.LoadBalancer {
	c.t.Helper()
	response := c.sendForm(elbAPI, "DescribeLoadBalancers", "Names.member.1="+topology.LoadBalancerName("api", cluster))
	interfaces := c.sendForm(ec2API, "DescribeNetworkInterfaces", "Filter.1.Name=description", "Filter.1.Value.1=ELB "+findAll(balancerPath, response)[0])
	return rendering.LoadBalancer{DNSName: findAll(dnsName, response)[0], Addresses: slices.Compact(slices.Sorted(slices.Values(findAll(privateAddress, interfaces))))}
}

// findAll returns the first capture group of each match.
func findAll(pattern *regexp.Regexp, text string) (found []string) {
	for _, match := range pattern.FindAllStringSubmatch(text, -1) {
		found = append(found, match[1])
	}
	return found
}
