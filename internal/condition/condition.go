// Package condition defines the reasons why a cluster waits or fails, who can resolve each of them, and how.
//
// A [Condition] is a message from this package's catalog, with parameters. [Of] creates one at the place where a wait, a refusal
// or a failure arises. Statuses, web pages, logs and metrics display its text and its [Code]. Code that makes a decision asks
// [Condition.Is], and never parses the text.
//
// The catalog has one file per subject, such as etcd.go. Add a new message to the code that asks for the same response, and add
// a code only for a new response. docs/reference/conditions.md is generated from the catalog (go test ./internal/condition -update).
// A test in internal/archtest checks that each message is used, with exactly the parameters of its text and remedy.
package condition

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/printable"
)

// An Actor is who can resolve a condition. It is one of the constants below, or the owner of a workload, such as "Deployment/web".
type Actor string

// The actors.
const (
	AWS      Actor = "AWS"
	Service  Actor = "quorate"
	Author   Actor = "author"   // commits to the repository
	Reviewer Actor = "reviewer" // approves pull requests
	Operator Actor = "operator" // runs the service, and may act in AWS and in the cluster
)

// IsPerson reports whether the actor is a person, as opposed to AWS or Quorate itself.
func (a Actor) IsPerson() bool { return a != "" && a != AWS && a != Service }

// A Condition is a message with its parameters. The zero value means that there is no condition.
type Condition struct {
	Code      Code      `json:"code"`
	MessageID MessageID `json:"messageID,omitempty"`
	// About names the resource or instance group concerned. It is empty if the condition concerns the whole cluster.
	About string `json:"about,omitempty"`
	// Who can resolve the condition.
	Who Actor `json:"who,omitempty"`
	// Since is when the condition began. Until is when Quorate takes its next step, for example after a timeout.
	// Each is zero if unknown.
	Since time.Time `json:"since,omitzero"`
	Until time.Time `json:"until,omitzero"`
	// Args holds the parameters by name. Each value is a string, an int, a [Long] or a nested Condition.
	Args map[string]any `json:"args,omitempty"`
	// Cases are the nodes or pods that a finding counts, oldest first. Read them with [Condition.ListCases].
	Cases []Case `json:"-"`
	// Override is the value of quorate.dev/confirm with which a user can skip this wait. It is empty for most conditions.
	Override string `json:"override,omitempty"`
	// Before and After are added around the message, for example to show progress or the error code from AWS.
	Before string `json:"-"`
	After  string `json:"-"`
	// JudgedRemedy, if set, replaces the remedy of the catalog; see [Condition.AdvisesTermination].
	JudgedRemedy string `json:"-"`
	// Target is the cluster that the commands in the remedy are for; see [Condition.For].
	Target Target `json:"-"`
	// Decoded is set if the condition was read from JSON. Its texts are used instead of the local catalog's, because the
	// process that wrote them may be another version of Quorate.
	Decoded *Sentences `json:"-"`
}

// Sentences holds the rendered texts of a condition.
type Sentences struct {
	// Whole is the full message: Cause, followed by Remedy if the message includes the remedy.
	Whole  string `json:"what"`
	Cause  string `json:"cause"`
	Remedy string `json:"action,omitempty"`
}

// A Long is a parameter with a short form, which is used where space is limited. See [Condition.Shorten].
type Long struct{ Whole, Short string }

func (l Long) String() string { return l.Whole }

// MarshalText encodes the long form, so that the parameter is a plain string in JSON.
func (l Long) MarshalText() ([]byte, error) { return []byte(l.Whole), nil }

// Of returns a condition with the message's code and default actor. args alternates parameter names and values, as in
// log/slog. Values other than an int, a Condition or a Long are converted to strings.
func Of(id MessageID, args ...any) Condition {
	c := Condition{
		Code:      messages[id].code,
		MessageID: id,
		Who:       messages[id].actor,
	}

	for i := 0; i+1 < len(args); i += 2 {
		value := args[i+1]
		switch v := value.(type) {
		case int, Condition, Long:
		case time.Duration:
			value = printable.Duration(v)
		default:
			value = fmt.Sprint(value)
		}

		if c.Args == nil {
			c.Args = map[string]any{}
		}
		c.Args[fmt.Sprint(args[i])] = value
	}
	return c
}

// Join returns the first condition, with the messages of the others appended. It returns the zero value for an empty list.
func Join(all []Condition) Condition {
	if len(all) == 0 {
		return Condition{}
	}

	first := all[0]
	for _, c := range all[1:] {
		first = first.Suffix("; " + c.String())
	}
	return first
}

// IsSet reports whether there is a condition, as opposed to the zero value.
func (c Condition) IsSet() bool { return c.MessageID != "" }

// Is reports whether the condition has one of the given messages.
func (c Condition) Is(ids ...MessageID) bool { return slices.Contains(ids, c.MessageID) }

// Prefix returns a copy with text added before the message.
func (c Condition) Prefix(text string) Condition {
	c.Before = text + c.Before
	return c
}

// Suffix returns a copy with text added after the message.
func (c Condition) Suffix(text string) Condition {
	c.After += text
	return c
}

// NamingSubject is [Condition.WithSubject] for a message that is shown on its own. It puts the name before the message, unless
// that begins with it already.
func (c Condition) NamingSubject(about fmt.Stringer) Condition {
	c = c.WithSubject(about)
	if strings.HasPrefix(c.String(), c.About) {
		return c
	}
	return c.Prefix(c.About + ": ")
}

// WithSubject returns a copy whose About field names the given resource or instance group.
func (c Condition) WithSubject(about fmt.Stringer) Condition {
	c.About = about.String()
	return c
}

// WithActor returns a copy with the given actor instead of the message's default.
func (c Condition) WithActor(who Actor) Condition {
	c.Who = who
	return c
}

// WithSince returns a copy with the time when the condition began.
func (c Condition) WithSince(since time.Time) Condition {
	c.Since = since
	return c
}

// WithPeriod returns a copy with the time when the condition began, and the time when Quorate takes its next step.
func (c Condition) WithPeriod(since, until time.Time) Condition {
	c.Since = since
	c.Until = until
	return c
}

// IsSame reports whether both conditions have the same message and concern the same resource. Their parameters may differ.
func (c Condition) IsSame(other Condition) bool {
	return c.MessageID == other.MessageID && c.About == other.About
}

// String returns the message, with its parameters filled in.
func (c Condition) String() string {
	if c.Decoded != nil {
		return c.withAffixes(c.Decoded.Whole)
	}
	return c.withAffixes(c.expand(messages[c.MessageID].text))
}

// withAffixes adds Before and After to text. If After starts with a comma, it drops the full stop that ends text.
func (c Condition) withAffixes(text string) string {
	if strings.HasPrefix(c.After, ",") {
		text = strings.TrimSuffix(text, ".")
	}
	return c.Before + text + c.After
}

// Remedy returns what to do about the condition. It is empty for most conditions that end by themselves.
func (c Condition) Remedy() string {
	if c.Decoded != nil {
		return c.Decoded.Remedy
	}

	remedy := c.expand("{do}")
	if remedy != "" && c.Override != "" {
		remedy += "; "
	}
	return remedy + c.OverrideHint()
}

// OverrideHint returns the part of the remedy that says how to skip the wait, or "" if it cannot be skipped.
func (c Condition) OverrideHint() string {
	if c.Override == "" {
		return ""
	}
	return "if urgent, set quorate.dev/confirm: " + c.Override
}

// Cause returns the message without the remedy, for callers that show the remedy separately.
func (c Condition) Cause() string {
	if c.Decoded != nil {
		return c.withAffixes(c.Decoded.Cause)
	}

	cause, _ := strings.CutSuffix(messages[c.MessageID].text, "{do}")
	return c.withAffixes(c.expand(strings.TrimRight(cause, " ;:,")))
}

// WithRemedy returns the message, followed by the remedy if a person must act or can skip the wait.
func (c Condition) WithRemedy() string {
	if c.Override != "" {
		return c.Cause() + "; " + c.Remedy()
	}

	template := messages[c.MessageID]
	includesRemedy := strings.HasSuffix(template.text, "{do}")
	hasRemedyForPerson := c.Who.IsPerson() && c.Remedy() != ""
	// A quoted error is more specific than a remedy without parameters, such as "fix the reported error".
	onlyQuotesError := template.text == "{why}" && !strings.Contains(template.remedy, "{")
	if includesRemedy || !hasRemedyForPerson || onlyQuotesError {
		return c.String()
	}
	return strings.TrimSuffix(c.String(), ".") + "; " + c.Remedy()
}

// Shorten returns a copy in which the remedy and each [Long] parameter are replaced by their short forms.
func (c Condition) Shorten() Condition {
	template := messages[c.MessageID]
	c.JudgedRemedy = cmp.Or(c.JudgedRemedy, template.shortRemedy)
	if template.goal != "" {
		c.JudgedRemedy = cmp.Or(c.JudgedRemedy, template.remedy)
	}

	c.Target.StateStore = ""
	c.Args = maps.Clone(c.Args)
	for name, value := range c.Args {
		if long, ok := value.(Long); ok {
			c.Args[name] = long.Short
		}
	}
	return c
}

// expand replaces {do} in text by the remedy, and each {parameter} in either by its value.
func (c Condition) expand(text string) string {
	var pairs []string
	for name, value := range c.Args {
		pairs = append(pairs, "{"+name+"}", fmt.Sprint(value))
	}
	fill := strings.NewReplacer(pairs...).Replace

	before, after, hasRemedy := strings.Cut(text, "{do}")
	if !hasRemedy {
		return fill(text)
	}
	remedy := fill(cmp.Or(c.JudgedRemedy, messages[c.MessageID].wholeRemedy()))
	return fill(before) + c.Target.completeCommands(remedy) + fill(after)
}

// jsonCondition is the JSON form of a condition: its fields and its rendered texts.
type jsonCondition struct {
	Sentences
	// Reason and Details are those of [Condition.Describe]. They follow from the cause, so they are not decoded.
	Reason  string `json:"reason"`
	Details string `json:"details,omitempty"`
	plainCondition
}

// plainCondition is a [Condition] without its methods, so that encoding it does not call MarshalJSON again.
type plainCondition Condition

// MarshalJSON encodes the fields together with the rendered texts.
func (c Condition) MarshalJSON() ([]byte, error) {
	sentences := Sentences{
		Whole:  c.String(),
		Cause:  c.Cause(),
		Remedy: c.Remedy(),
	}
	description := c.Describe("")

	return json.Marshal(jsonCondition{
		Sentences:      sentences,
		Reason:         description.Reason,
		Details:        description.Details,
		plainCondition: plainCondition(c),
	})
}

// UnmarshalJSON decodes the fields, and keeps the rendered texts in [Condition.Decoded].
func (c *Condition) UnmarshalJSON(data []byte) error {
	var decoded jsonCondition
	if err := json.Unmarshal(data, &decoded); err != nil {
		return fmt.Errorf("decode a condition: %w", err)
	}

	*c = Condition(decoded.plainCondition)
	c.Decoded = &decoded.Sentences
	return nil
}

// First returns the first of the conditions that is not zero, or the zero condition.
func First(all ...Condition) Condition {
	if i := slices.IndexFunc(all, Condition.IsSet); i >= 0 {
		return all[i]
	}
	return Condition{}
}

// A Case is one of the things that a condition counts, such as one of 50 workers that are not ready.
type Case struct {
	// About identifies it from one observation to the next. The missing instances of a group all have the group's.
	About string
	// Instance is the ID of the EC2 instance concerned, or empty.
	Instance string
	Since    time.Time
}

// ListCases returns what the condition counts, oldest first. A condition without [Condition.Cases] is its own only case.
func (c Condition) ListCases() []Case {
	if len(c.Cases) == 0 {
		return []Case{{About: c.About, Since: c.Since}}
	}
	return c.Cases
}

// Count returns the number of cases, which is at least 1.
func (c Condition) Count() int { return max(1, len(c.Cases)) }

// maxAlike is how many conditions with one message are worth reading one by one.
const maxAlike = 3

// Fold returns the conditions in their order. Of more than three with the same message it keeps only the first. Their number
// comes before its text, because a commit status is truncated.
func Fold(all []Condition) []Condition {
	counts := map[MessageID]int{}
	for _, c := range all {
		counts[c.MessageID]++
	}

	var kept []Condition
	isFolded := map[MessageID]bool{}
	for _, c := range all {
		count := counts[c.MessageID]
		if count <= maxAlike {
			kept = append(kept, c)
		} else if !isFolded[c.MessageID] {
			isFolded[c.MessageID] = true
			kept = append(kept, c.Prefix(fmt.Sprintf("%d like this: ", count)))
		}
	}
	return kept
}
