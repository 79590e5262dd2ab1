package lease

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/quorate/quorate/internal/format"
)

// Holder identifies the process that holds a lease. It is used in messages, and lets a process recognize its own lease.
type Holder struct {
	// Service is the command that the process runs, such as "quorate run".
	Service string `json:"service"`
	Host    string `json:"host"`
	Process int    `json:"process"`
	// Web and Webhooks are the addresses at which other replicas can reach the leader, the service's active replica. They are
	// empty if it does not listen.
	Web      string `json:"web,omitempty"`
	Webhooks string `json:"webhooks,omitempty"`
	// Secret authenticates other replicas to a leader. Only those who can read the state store know it.
	Secret string `json:"secret,omitempty"`
}

// String names the process for a message. It leaves out the secret.
func (h Holder) String() string {
	return fmt.Sprintf("%s on %s (process %d)", h.Service, h.Host, h.Process)
}

// Record is the stored content of a lease. Its times come from the holder's clock, and play no part in expiry.
type Record struct {
	// ID identifies one acquisition of the lease. Count increases with each write.
	ID      string    `json:"id"`
	Count   int       `json:"count"`
	Holder  Holder    `json:"holder"`
	Commit  string    `json:"commit,omitempty"`
	Since   time.Time `json:"since"`
	Renewed time.Time `json:"renewed"`
	// Source is the Git source of the service that last had the lease.
	Source string `json:"source,omitempty"`
	// Seconds is the lease duration.
	Seconds float64 `json:"seconds"`
	// Parent is the ID of the leader's own lease, under which a service took this one. It is empty for a command.
	Parent string `json:"parent,omitempty"`
	// Released is set if the lease was released. Settled is set if all of the holder's writes were visible in AWS by then.
	Released bool `json:"released,omitempty"`
	Settled  bool `json:"settled,omitempty"`
}

// String says who has held the lease since when, and for which commit.
func (r Record) String() string {
	if r.ID == "" {
		return "its lease was removed"
	}
	text := fmt.Sprintf("%s holds the lease since %s", r.Holder, r.Since.Format(time.RFC3339))
	if r.Commit != "" {
		text += fmt.Sprintf(", for commit %.10s", r.Commit)
	}
	return text
}

func (r Record) duration() time.Duration { return time.Duration(r.Seconds * float64(time.Second)) }

func (r Record) marshal() []byte {
	data, _ := format.MarshalIndent("the lease", r) // it has no field that could fail
	return append(data, '\n')
}

// A HeldError is [ErrHeld] with the record of the current holder.
type HeldError struct{ Record Record }

func (e *HeldError) Error() string { return ErrHeld.Error() + ": " + e.Record.String() }

// Is makes [errors.Is] match [ErrHeld].
func (e *HeldError) Is(target error) bool { return target == ErrHeld }

// Observe reads a lease without changing it. A lease that was never taken is reported as free.
func Observe(ctx context.Context, object Object) (Record, error) {
	data, _, err := object.Read(ctx)
	return decodeRecord(data, err)
}

// decodeRecord returns the record in the result of [Object.Read]. That of a missing object is free.
func decodeRecord(data []byte, readErr error) (Record, error) {
	if errors.Is(readErr, fs.ErrNotExist) {
		return Record{Released: true, Settled: true}, nil
	}
	if readErr != nil {
		return Record{}, readErr
	}

	var record Record
	if err := format.Unmarshal("the lease", data, &record); err != nil {
		return Record{}, err
	}
	return record, nil
}
