package notify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"slices"
	"strings"
)

// receiverFactories maps each receiver type to the function that creates such a receiver from its URL.
var receiverFactories = map[string]func(*url.URL) (Receiver, error){
	"slack":   func(u *url.URL) (Receiver, error) { return newHTTPReceiver("slack", u, slackPayload) },
	"teams":   func(u *url.URL) (Receiver, error) { return newHTTPReceiver("teams", u, teamsPayload) },
	"webhook": func(u *url.URL) (Receiver, error) { return newHTTPReceiver("webhook", u, webhookPayload) },
	"email":   newMailReceiver,
}

// A Route is one line of the list of receivers.
type Route struct {
	Receiver
	Selector Selector
	// Source is where the line is written, such as "/etc/quorate/notify:3".
	Source string
}

// ParseRoutes parses one receiver per line: its type, its URL and its selectors, separated by spaces. A word that begins with #
// starts a comment. file names the text in errors, which list every problem and quote nothing, because URLs are secrets.
func ParseRoutes(file, text string) ([]Route, error) {
	var routes []Route
	var errs []error
	for i, line := range strings.Split(text, "\n") {
		words := strings.Fields(line)
		if comment := slices.IndexFunc(words, func(word string) bool { return word[0] == '#' }); comment >= 0 {
			words = words[:comment]
		}
		if len(words) == 0 {
			continue
		}

		route, problems := parseRoute(words)
		route.Source = fmt.Sprintf("%s:%d", file, i+1)
		routes = append(routes, route)
		for _, problem := range problems {
			errs = append(errs, fmt.Errorf("%s: %w", route.Source, problem))
		}
	}

	if len(errs) > 0 {
		return nil, errors.Join(errs...)
	}
	return routes, nil
}

func parseRoute(words []string) (Route, []error) {
	if len(words) < 2 {
		return Route{}, []error{errors.New("the line is incomplete; write slack, teams, webhook or email, a space, and the URL")}
	}

	selector, problems := parseSelector(words[2:])
	receiver, err := parseReceiver(words[0], words[1])
	if err != nil {
		problems = slices.Insert(problems, 0, err)
	}
	return Route{Receiver: receiver, Selector: selector}, problems
}

func parseReceiver(name, address string) (Receiver, error) {
	newReceiver, known := receiverFactories[name]
	if !known {
		return nil, errors.New("the type of receiver is unknown; begin the line with slack, teams, webhook or email")
	}

	u, err := url.Parse(address)
	if err != nil || u.Host == "" { // err is left out, because it quotes the URL
		return nil, fmt.Errorf("%s is not followed by a valid URL; write one with a host, and the selectors after it", name)
	}
	return newReceiver(u)
}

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
