package lease

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"time"
)

// Holder is who holds a lease, for messages and so that a process recognises its own.
type Holder struct {
	// Service is what it does, as "quorate run".
	Service string `json:"service"`
	Host    string `json:"host"`
	Process int    `json:"process"`
	// Web and Webhooks are the addresses at which a leader can be asked by the others; empty if it cannot.
	Web      string `json:"web,omitempty"`
	Webhooks string `json:"webhooks,omitempty"`
	// Secret is the secret by which a leader knows the others. Only those who may read the state store have it.
	Secret string `json:"secret,omitempty"`
}

func (h Holder) String() string {
	return fmt.Sprintf("%s on %s (process %d)", h.Service, h.Host, h.Process)
}

// Record is what a lease says. Its times are by the holder's clock, and only for display.
type Record struct {
	// ID is of one holding; Count goes up with each write.
	ID      string    `json:"id"`
	Count   int       `json:"count"`
	Holder  Holder    `json:"holder"`
	Commit  string    `json:"commit,omitempty"`
	Since   time.Time `json:"since"`
	Renewed time.Time `json:"renewed"`
	// Source is what the service follows that had the lease last.
	Source string `json:"source,omitempty"`
	// Seconds is for how long it holds when it is not renewed.
	Seconds float64 `json:"seconds"`
	// Under is the ID of the lease without which this one counts for nothing.
	Under string `json:"parent,omitempty"`
	// Free says that it was given back, and Settled that everything was visible then that the holder had done.
	Free    bool `json:"released,omitempty"`
	Settled bool `json:"settled,omitempty"`
}

// String says who has held the lease since when, and for what.
func (p Record) String() string {
	if p.ID == "" {
		return "its lease was removed"
	}
	text := fmt.Sprintf("%s holds the lease since %s", p.Holder, p.Since.Format(time.RFC3339))
	if p.Commit != "" {
		text += fmt.Sprintf(", for commit %.10s", p.Commit)
	}
	return text
}

func (p Record) time() time.Duration { return time.Duration(p.Seconds * float64(time.Second)) }

func (p Record) text() []byte {
	data, _ := json.MarshalIndent(p, "", "  ") // it has no field that could fail
	return append(data, '\n')
}

// A HeldError is [ErrHeld] with what the lease says.
type HeldError struct{ Record Record }

func (e *HeldError) Error() string { return ErrHeld.Error() + ": " + e.Record.String() }

// Is makes it [ErrHeld].
func (e *HeldError) Is(target error) bool { return target == ErrHeld }

func held(p Record) error { return &HeldError{p} }

// Observe reads a lease, and leaves it alone. One that was never taken is free.
func Observe(ctx context.Context, at Object) (Record, error) {
	p, _, err := observe(ctx, at)
	return p, err
}

func observe(ctx context.Context, at Object) (Record, string, error) {
	data, tag, err := at.Read(ctx)
	if errors.Is(err, fs.ErrNotExist) {
		return Record{Free: true, Settled: true}, "", nil
	}
	if err != nil {
		return Record{}, "", err
	}
	p := Record{Seconds: Time.Seconds()}
	if err := json.Unmarshal(data, &p); err != nil {
		return Record{}, "", fmt.Errorf("it is damaged; remove it when no service works on the cluster: %w", err)
	}
	return p, tag, nil
}
