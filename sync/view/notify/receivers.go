package notify

import (
	"errors"
	"fmt"
	"net/url"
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
