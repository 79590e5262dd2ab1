package notify

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
)

// A Source reads the list of receivers from a file or the environment. They have no flag, because their addresses are secrets. It is
// not safe for concurrent use.
type Source struct {
	// File lists the receivers. If it is empty, they are read from $QUORATE_NOTIFY.
	File string
	// Extra get notifications in addition to the listed receivers.
	Extra []Receiver
	Log   *slog.Logger

	// routes are the last valid ones.
	routes []Route
}

// Load reads the receivers, and returns an error if they are invalid.
func (s *Source) Load() error {
	text, err := s.readText()
	if err != nil {
		return err
	}
	return s.setRoutes(text)
}

// NewReader returns [Config.Reread]. If the file becomes invalid, the last valid receivers stay. Unless isDeposed is nil, the
// receivers drop their notifications while it returns true.
func (s *Source) NewReader(isDeposed func(context.Context) bool) func() ([]Route, bool) {
	var last *string
	return func() ([]Route, bool) {
		text, err := s.readText()
		if last != nil && text == *last {
			return nil, false
		}
		last = &text

		if err == nil {
			err = s.setRoutes(text)
		}
		if err != nil {
			s.Log.Error("the receivers of notifications stay as they were", "error", err)
		}

		routes := slices.Clone(s.routes)
		for i, route := range routes {
			if isDeposed != nil {
				routes[i].Receiver = leaderReceiver{Receiver: route.Receiver, isDeposed: isDeposed}
			}
		}
		return routes, true
	}
}

func (s *Source) readText() (string, error) {
	if s.File == "" {
		return os.Getenv("QUORATE_NOTIFY"), nil
	}

	data, err := os.ReadFile(s.File)
	if err != nil {
		return "", fmt.Errorf("--notify-file: %w", err)
	}
	return string(data), nil
}

// setRoutes sets s.routes to the receivers in text, followed by s.Extra.
func (s *Source) setRoutes(text string) error {
	routes, err := ParseRoutes(cmp.Or(s.File, "$QUORATE_NOTIFY"), text)
	if err != nil {
		return err
	}

	for _, receiver := range s.Extra {
		routes = append(routes, Route{Receiver: receiver})
	}
	s.routes = routes
	return nil
}

// leaderReceiver wraps a receiver, and drops notifications once this service has lost the leadership.
type leaderReceiver struct {
	Receiver
	isDeposed func(context.Context) bool
}

func (r leaderReceiver) Send(ctx context.Context, n Notice) error {
	if r.isDeposed(ctx) {
		return nil
	}
	return r.Receiver.Send(ctx, n)
}
