package main

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/sim/sketchtest"
)

func TestAPullRequestCannotMakeTheServiceReadAnotherStateStore(t *testing.T) {
	region := stateBucket(t, nil)
	r := &reach{calls: &awsapi.Calls{}, kops: sketchtest.New(t).Renderer}
	plan := r.plansProposals(prices.Table{})
	if _, err := plan(t.Context(), exampleCluster(t), false); err == nil || !strings.Contains(err.Error(), "no merged manifest names the state store") {
		t.Errorf("the plan came to %v", err)
	}
	for _, call := range region.Calls() {
		if strings.EqualFold(call.Service, "s3") {
			t.Errorf("the service called %s", call.Operation)
		}
	}
}
