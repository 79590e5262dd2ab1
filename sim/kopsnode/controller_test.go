package kopsnode

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kubesim"
)

// kops-controller asks EC2 about each worker under the region's lock. If that costs more with every instance, the requests of a
// thousand workers time out in the queue, and their retries keep the lock taken.
func TestBootstrapCostDoesNotGrowWithTheRegion(t *testing.T) {
	countAllocations := func(instances int) float64 {
		guest := bootInstances(t, instances)[0]
		controller := &node{host: guest, kubernetes: kubesim.New(kubesim.Config{}).AddNode(kubesim.Machine{})}

		return testing.AllocsPerRun(5, func() {
			body := strings.NewReader(`{"apiVersion": "` + bootstrapVersion + `"}`)
			request := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/bootstrap", body)
			request.Header.Set("Authorization", authPrefix+guest.InstanceID)

			response := httptest.NewRecorder()
			controller.serveBootstrap(response, request)
			if response.Code != http.StatusOK {
				t.Fatalf("kops-controller answers %d, want 200", response.Code)
			}
		})
	}

	alone := countAllocations(1)
	if crowded := countAllocations(1000); crowded > 2*alone {
		t.Errorf("a request allocates %.0f times among 1,000 instances, and %.0f times with one", crowded, alone)
	}
}

// bootInstances launches instances together in a new region, and returns their guests. They run no software.
func bootInstances(t *testing.T, count int) []awssim.Guest {
	t.Helper()

	booted := make(chan awssim.Guest, count)
	clock := awssim.NewManualClock(time.Now())
	region := awssim.New(awssim.Config{
		Clock: clock,
		Boot: func(_ context.Context, guest awssim.Guest) (awssim.Process, error) {
			booted <- guest
			return nil, errors.New("the instance has no software")
		},
	})
	t.Cleanup(region.Close)

	const tags = "TagSpecification.1.ResourceType=instance&TagSpecification.1.Tag.1.Key=Name&TagSpecification.1.Tag.1.Value=nodes"
	vpc := createInEC2(t, region, "vpc", "CreateVpc&CidrBlock=172.20.0.0/16")
	subnet := createInEC2(t, region, "subnet", "CreateSubnet&CidrBlock=172.20.0.0/19&AvailabilityZone=us-east-1a&VpcId="+vpc)
	createInEC2(t, region, "i", fmt.Sprintf(
		"RunInstances&ImageId=ami-0123456789abcdef0&InstanceType=t3.medium&MinCount=1&MaxCount=%d&SubnetId=%s&%s", count, subnet, tags))
	clock.Advance(time.Minute)

	var guests []awssim.Guest
	for range count {
		guests = append(guests, <-booted)
	}
	return guests
}

// createInEC2 sends an action with its parameters, and returns the first ID in the response that has the prefix. It avoids the
// SDK, which takes longer to link than the test to run.
func createInEC2(t *testing.T, region *awssim.Region, prefix, action string) string {
	t.Helper()

	request := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/?Action="+action, nil)
	request.Header.Set("Authorization", "Credential=AKIDSIMULATED/20260801/us-east-1/ec2/aws4_request")
	response := httptest.NewRecorder()
	region.ServeHTTP(response, request)
	if response.Code != http.StatusOK {
		t.Fatalf("%s: %s", action, response.Body)
	}
	return regexp.MustCompile(`\b` + prefix + `-0\w+`).FindString(response.Body.String())
}
