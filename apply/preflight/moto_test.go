//go:build integration

package preflight

import (
	"testing"
)

// TestContractMotoLacksLimits fails when moto learns a call, so that the contract can be widened.
func TestContractMotoLacksLimits(t *testing.T) {
	clients := connect(t, motoServer.URL(t))
	if n, err := getQuotaLimit(t.Context(), clients.Quotas, elasticIPQuota); err == nil {
		t.Errorf("moto knows the quotas of EC2: %d elastic IPs; compare them with the simulator's", n)
	}
}
