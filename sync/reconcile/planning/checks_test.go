package planning

import (
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/kubeclient"
)

func TestOnlyAPIsThatTheUpgradeRemovesGetAWarning(t *testing.T) {
	inUse := kubeclient.Deprecations{APIs: []kubeclient.DeprecatedAPI{
		{Name: "batch/v1beta1 cronjobs", RemovedRelease: "1.35"},
		{Name: "v1 componentstatuses"},
		{Name: "v1 events", RemovedRelease: "1.36"},
	}}
	for minor, want := range map[int][]string{
		34: nil,
		35: {"Kubernetes 1.35 removes batch/v1beta1 cronjobs"},
		36: {"Kubernetes 1.35 removes batch/v1beta1 cronjobs", "Kubernetes 1.36 removes v1 events"},
	} {
		if got := describeRemovedAPIs(inUse, minor, 3); !slices.EqualFunc(got, want, strings.HasPrefix) {
			t.Errorf("upgrade to 1.%d: warnings = %q, want %q", minor, got, want)
		}
	}
}
