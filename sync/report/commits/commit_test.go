package commits

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

func failToPlan(context.Context, desired.Cluster) (planning.Planned, error) {
	return planning.Planned{}, errors.New("no credentials")
}

func TestUnobservableClusterIsNotReportedAsDeleted(t *testing.T) {
	got := New(Config{Plan: failToPlan}).checkDeletion(t.Context(), desired.Cluster{Policy: desired.Policy{Deletion: true}})
	if got.state != commitstatus.Error || !strings.Contains(got.text, "no credentials") {
		t.Errorf("status = %s: %s; want an error that mentions the credentials", got.state, got.text)
	}
}
