package notify

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
)

// receiverFactories maps each receiver type to the function that creates such a receiver from its URL.
var receiverFactories = map[string]func(*url.URL) (Receiver, error){
	"slack":   func(u *url.URL) (Receiver, error) { return newHTTPReceiver("slack", u, slackPayload) },
	"teams":   func(u *url.URL) (Receiver, error) { return newHTTPReceiver("teams", u, teamsPayload) },
	"webhook": func(u *url.URL) (Receiver, error) { return newHTTPReceiver("webhook", u, webhookPayload) },
	"email":   newMailReceiver,
}

// ReadReceivers reads the receivers from a file in the format of [ParseReceivers].
func ReadReceivers(file string) ([]Receiver, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("read the receivers of notifications: %w", err)
	}
	return ParseReceivers(string(data))
}

// ParseReceivers parses one receiver per line: its type, a space and its URL. Lines that begin with # are comments. URLs are
// secrets, so errors give the line number instead of the line.
func ParseReceivers(text string) ([]Receiver, error) {
	var receivers []Receiver
	var errs []error
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}

		receiver, err := parseReceiver(line)
		if err != nil {
			errs = append(errs, fmt.Errorf("receivers of notifications, line %d: %w", i+1, err))
			continue
		}
		receivers = append(receivers, receiver)
	}

	if len(errs) > 0 {
		return nil, errors.Join(errs...)
	}
	return receivers, nil
}

func parseReceiver(line string) (Receiver, error) {
	name, address, _ := strings.Cut(line, " ")
	newReceiver, known := receiverFactories[name]
	if !known {
		return nil, errors.New("begin it with slack, teams, webhook or email, and a space")
	}

	u, err := url.Parse(strings.TrimSpace(address))
	if err != nil {
		return nil, fmt.Errorf("%s must be followed by a valid URL", name) // err is left out, because it quotes the URL
	}
	if u.Host == "" {
		return nil, fmt.Errorf("%s must be followed by a URL with a host", name)
	}
	return newReceiver(u)
}
