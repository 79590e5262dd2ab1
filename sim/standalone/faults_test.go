package standalone

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kopsnode"
)

func TestFaultsDetermineCallOutcome(t *testing.T) {
	create := awssim.Call{Service: "ec2", Operation: "CreateVpc", Mutating: true, N: 6}
	describe := awssim.Call{Service: "ec2", Operation: "DescribeVpcs", N: 6}
	cases := []struct {
		name             string
		faults           Faults
		create, describe awssim.Outcome
	}{
		{"a good day", Faults{}, awssim.Proceed, awssim.Proceed},
		{"one action denied", Faults{Deny: []string{"ec2:CreateVpc"}}, awssim.Deny, awssim.Proceed},
		{"actions denied as IAM writes them", Faults{Deny: []string{"EC2:describe*"}}, awssim.Proceed, awssim.Deny},
		{"every third call throttled", Faults{Throttle: 3}, awssim.Throttle, awssim.Throttle},
		{"every fourth call throttled", Faults{Throttle: 4}, awssim.Proceed, awssim.Proceed},
		{"every second call an internal error", Faults{ServerErrors: 2}, awssim.ServerError, awssim.ServerError},
		{"answers to changing calls lost", Faults{LoseAnswers: 1}, awssim.DropResponse, awssim.Proceed},
		{"denied before throttled", Faults{Deny: []string{"ec2:*"}, Throttle: 1}, awssim.Deny, awssim.Deny},
		{"refused before denied", Faults{RefuseKeys: true, Deny: []string{"ec2:*"}}, awssim.InvalidCredentials, awssim.InvalidCredentials},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			if got := tc.faults.intercept(create); got != tc.create {
				t.Errorf("CreateVpc: outcome = %d, want %d", got, tc.create)
			}
			if got := tc.faults.intercept(describe); got != tc.describe {
				t.Errorf("DescribeVpcs: outcome = %d, want %d", got, tc.describe)
			}
		})
	}
}

func TestFaultsAreSetAndReadOverHTTP(t *testing.T) {
	s := &faultInjector{region: awssim.New(awssim.Config{}), nodes: &kopsnode.Nodes{}, zones: []string{"us-east-1a", "us-east-1b"}}
	cases := []struct {
		name, method, body string
		code               int
		wantBody           string
	}{
		{"none at first", http.MethodGet, "", http.StatusOK, `"throttle": 0`},
		{"set", http.MethodPut, `{"throttle": 3, "stale": "5s", "zonesDown": ["us-east-1b"]}`, http.StatusOK, `"stale": "5s"`},
		{"read", http.MethodGet, "", http.StatusOK, `"us-east-1b"`},
		{"an unknown fault", http.MethodPut, `{"throtle": 3}`, http.StatusBadRequest, `unknown field "throtle"`},
		{"an unknown zone", http.MethodPut, `{"zonesDown": ["us-east-1f"]}`, http.StatusBadRequest, `zone "us-east-1f": the region has us-east-1a, us-east-1b`},
		{"a workload without a namespace", http.MethodPut, `{"crashWorkloads": ["coredns"]}`, http.StatusBadRequest, `write a namespace and a name`},
		{"no action", http.MethodPut, `{"deny": ["CreateVpc"]}`, http.StatusBadRequest, `deny "CreateVpc": write it as IAM does`},
		{"a pattern that is none", http.MethodPut, `{"deny": ["ec2:[a"]}`, http.StatusBadRequest, `write it as IAM does`},
		{"what was refused changed nothing", http.MethodGet, "", http.StatusOK, `"throttle": 3`},
		{"healed", http.MethodPut, `{}`, http.StatusOK, `"throttle": 0`},
		{"another method", http.MethodPost, `{}`, http.StatusMethodNotAllowed, "use GET or PUT"},
	}
	for _, tc := range cases {
		response := httptest.NewRecorder()
		s.ServeHTTP(response, httptest.NewRequest(tc.method, FaultsPath, strings.NewReader(tc.body)))
		if response.Code != tc.code || !strings.Contains(response.Body.String(), tc.wantBody) {
			t.Errorf("%s: unexpected response: %d %s", tc.name, response.Code, response.Body)
		}
	}
}
