package recording

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
)

// A CommandLog writes the audit records of one command on one cluster. It leaves them in the state store, from where the service
// moves them to the audit log. It is also the [reconcile.Source] of the command's reconciles.
//
// Each step is announced before it runs, and no record is revised. So a command that is killed has said what it may have done,
// and the service need not know whether it still runs.
//
// The zero value is for a cluster that no service manages, and writes nothing. A CommandLog is not safe for concurrent use.
type CommandLog struct {
	reconcile.Operator

	store      *state.Store
	author     string
	invocation audit.Invocation

	// announced has the effect and the resource of each step that a record has announced.
	announced []string
	// lastCode is the condition code of the last reconcile that was recorded.
	lastCode string
	// ownSteps are the steps outside of reconciles, for the last record.
	ownSteps []audit.Step
	// unsent are the records that the state store does not have yet, and count is the number of all records.
	unsent []audit.Record
	count  int
}

// NewCommandLog returns the log of a command that author runs on the managed cluster with this store. It sets the invocation's ID.
func NewCommandLog(store *state.Store, author string, invocation audit.Invocation) *CommandLog {
	invocation.ID = time.Now().UTC().Format("20060102T150405Z-") + rand.Text() // so that a listing is in the order of time
	return &CommandLog{store: store, author: author, invocation: invocation}
}

// Begin records that the command is about to change the cluster. planned is nil if it has no plan. After an error, the command
// must change nothing.
func (l *CommandLog) Begin(ctx context.Context, planned *planning.Planned) error {
	text := "began " + l.invocation.DescribeSource()
	if planned == nil {
		return l.announce(ctx, audit.Record{}, text)
	}

	record := NewStartRecord(reconcile.Result{Planned: *planned}, "")
	record.Fields = changelog.ListPlannedEdits(planned.Plan)
	return l.announce(ctx, record, text+": "+planned.Render().Summary())
}

// RecordStart announces a plan with steps that the earlier ones lacked, as in the second step of an upgrade.
func (l *CommandLog) RecordStart(ctx context.Context, result reconcile.Result, _ string) error {
	result.Status = status.Build(result.StatusInput())
	record := NewStartRecord(result, "")

	isNew := func(step audit.Step) bool { return !slices.Contains(l.announced, nameStep(step)) }
	if !slices.ContainsFunc(record.Steps, isNew) {
		return nil
	}
	return l.announce(ctx, record, "continued: "+result.Planned.Render().Summary())
}

func nameStep(step audit.Step) string { return step.Effect + " " + step.Ref }

// announce writes a record whose steps have not run yet.
func (l *CommandLog) announce(ctx context.Context, record audit.Record, text string) error {
	for i, step := range record.Steps {
		record.Steps[i].State = "planned"
		l.announced = append(l.announced, nameStep(step))
	}

	record.Result = audit.Command
	record.Reason = l.invocation.Command + " " + text
	return l.write(ctx, record, time.Now())
}

// RecordReconcile records what a reconcile has changed or refused, if anything. It also works after ctx has ended.
func (l *CommandLog) RecordReconcile(ctx context.Context, cluster desired.Cluster, result reconcile.Result, began time.Time) {
	record, worthRecording := buildRecord(result)
	repeatsRefusal := record.Result == audit.Refused && record.Code == l.lastCode
	if !worthRecording || repeatsRefusal {
		return
	}
	l.lastCode = record.Code

	fillRecord(result, &record, cluster, "", "")
	if record.Result == audit.Changed {
		record.Reason = "by " + l.invocation.Command
	}

	// A node that is out of service must not wait for this. The next write tries again, and End reports a lasting failure.
	_ = l.write(ctx, record, began)
}

// RunStep calls change, which writes to AWS outside of a reconcile, and returns its error. Its requests become a step of the last
// record.
func (l *CommandLog) RunStep(ctx context.Context, effect, ref string, change func(context.Context) error) error {
	var requests awsapi.Requests
	outcome := apply.Outcome{State: apply.Done, Began: time.Now()}

	err := change(awsapi.WithRequests(ctx, &requests))
	if err != nil {
		outcome.State = apply.Failed
	}

	outcome.Requests, outcome.RequestCount = requests.All()
	if outcome.RequestCount > 0 {
		step := StepOf(outcome)
		step.Effect = effect
		step.Ref = ref
		l.ownSteps = append(l.ownSteps, step)
	}
	return err
}

// End records how the command has ended, also after ctx has. It leaves out the text of commandErr, which could quote a secret. An
// error means that some records are lost.
func (l *CommandLog) End(ctx context.Context, commandErr error) error {
	ending := "failed"
	if commandErr == nil {
		ending = "succeeded"
	} else if ctx.Err() != nil {
		ending = "was stopped"
	}

	record := audit.Record{Result: audit.Command, Reason: l.invocation.Command + " " + ending, Steps: l.ownSteps}
	return l.write(ctx, record, time.Now())
}

// write completes a record, and leaves it in the state store after any that could not be written before.
func (l *CommandLog) write(ctx context.Context, record audit.Record, began time.Time) error {
	if l.store == nil {
		return nil
	}

	l.count++
	record.ID = fmt.Sprintf("%s-%05d", l.invocation.ID, l.count)
	record.Invocation = l.invocation
	record.Author = l.author
	record.Trigger = "cli"
	record.Began = began
	record.Ended = time.Now()
	l.unsent = append(l.unsent, record)

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), writeTimeout)
	defer cancel()

	for len(l.unsent) > 0 {
		if err := l.store.LeaveRecord(ctx, l.unsent[0].ID, l.unsent[0]); err != nil {
			return fmt.Errorf("leave an audit record for the service: %w", err)
		}
		l.unsent = l.unsent[1:]
	}
	return nil
}
