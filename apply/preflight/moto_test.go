//go:build integration

package preflight

import (
	"testing"
)

// This test fails once moto supports EC2 quotas, as a reminder to extend the contract test.
func TestContractMotoLacksLimits(t *testing.T) {
	clients := connect(t, motoServer.URL(t))
	if n, err := getQuotaLimit(t.Context(), clients.Quotas, elasticIPQuota); err == nil {
		t.Errorf("moto now supports EC2 quotas (%d elastic IPs); compare them with the simulator's", n)
	}
}
