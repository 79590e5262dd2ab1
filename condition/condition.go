// Package condition answers: why does a cluster wait or fail, who can unblock it, and how?
//
// [Of] makes a [Condition] where a wait, a refusal or a failure arises: a [Code] with its parameters. Statuses, pages,
// logs and metrics render it, and no code reads its sentence. What each code says, who can unblock it and how is in tables,
// one file for each subject; start with etcd.go. docs/reference/conditions.md is written from them. internal/archtest checks that
// each code is used, with the parameters that its sentence has.
package condition

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/printable"
)

// A Code names a reason, as Kubernetes names conditions.
type Code string

// An Actor can unblock a condition: one of these, or an owner in the cluster such as "Deployment/web".
type Actor string

// The actors.
const (
	AWS      Actor = "AWS"
	Service  Actor = "quorate"
	Author   Actor = "author"   // commits to the repository
	Reviewer Actor = "reviewer" // approves of what others commit
	Operator Actor = "operator" // runs the service, and may act in AWS and in the cluster
)

// Person reports that nothing happens before a person acts.
func (a Actor) Person() bool { return a != "" && a != AWS && a != Service }

// A row is what the table says of a code.
type row struct {
	who Actor
	// says has its parameters in braces. {do} can only be its end, and stands for do: what to do about it.
	says, means, do string
}

var table = map[Code]row{}

func code(name Code, who Actor, says, means, do string) Code {
	table[name] = row{who, says, means, do}
	return name
}

// A Condition is one reason with its parameters. The zero one is none.
type Condition struct {
	Code Code `json:"code"`
	// About is the resource or the group; empty for the whole cluster.
	About string `json:"about,omitempty"`
	Who   Actor  `json:"who,omitempty"`
	// Since is when it began, and Until when more is done about it; zero where that is not known.
	Since time.Time `json:"since,omitzero"`
	Until time.Time `json:"until,omitzero"`
	// Args are strings, numbers, and the conditions behind this one.
	Args map[string]any `json:"args,omitempty"`
	// Before and After stand around the sentence: how far it is, for how long it lasts, what AWS answered.
	Before string `json:"-"`
	After  string `json:"-"`
	// Decoded is set for a condition that was read from JSON. Its sentences are then those of the process that wrote it.
	Decoded *Sentences `json:"-"`
}

// Sentences are a condition in words.
type Sentences struct {
	// Whole is Cause, followed by Remedy if the code's sentence includes that.
	Whole  string `json:"what"`
	Cause  string `json:"cause"`
	Remedy string `json:"action,omitempty"`
}

// A Long is a parameter with a second form, for a place in which the whole sentence does not fit.
type Long struct{ Whole, Short string }

func (l Long) String() string { return l.Whole }

// MarshalText makes a string of it in JSON.
func (l Long) MarshalText() ([]byte, error) { return []byte(l.Whole), nil }

// Of makes a condition. args are the names of its parameters, each followed by its value.
func Of(code Code, args ...any) Condition {
	c := Condition{Code: code, Who: table[code].who}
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

// Join is the first of several conditions, with the sentences of the others behind its own.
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

// Prefix is the condition with a text before its sentence.
func (c Condition) Prefix(text string) Condition { c.Before = text + c.Before; return c }

// Suffix is the condition with a text behind its sentence.
func (c Condition) Suffix(text string) Condition { c.After += text; return c }

// On is the condition about this resource or group.
func (c Condition) On(about fmt.Stringer) Condition { c.About = about.String(); return c }

// By is the condition with another actor who can unblock it.
func (c Condition) By(who Actor) Condition { c.Who = who; return c }

// Begun is the condition with the time when it began.
func (c Condition) Begun(since time.Time) Condition { c.Since = since; return c }

// Lasting is the condition with the time when it began, and the time when more is done about it.
func (c Condition) Lasting(since, until time.Time) Condition {
	c.Since = since
	c.Until = until
	return c
}

// Same reports that the two are the same reason for the same thing: only numbers in their sentences may differ.
func (c Condition) Same(other Condition) bool { return c.Code == other.Code && c.About == other.About }

// String is the sentence.
func (c Condition) String() string {
	if c.Decoded != nil {
		return c.withAffixes(c.Decoded.Whole)
	}
	return c.withAffixes(c.fill(table[c.Code].says))
}

// withAffixes drops the full stop of a sentence that a suffix continues.
func (c Condition) withAffixes(text string) string {
	if strings.HasPrefix(c.After, ",") {
		text = strings.TrimSuffix(text, ".")
	}
	return c.Before + text + c.After
}

// Remedy is what to do about it; empty where it ends by itself.
func (c Condition) Remedy() string {
	if c.Decoded != nil {
		return c.Decoded.Remedy
	}
	return c.fill("{do}")
}

// Cause is the sentence without what to do about it, for who tells that beside it.
func (c Condition) Cause() string {
	if c.Decoded != nil {
		return c.withAffixes(c.Decoded.Cause)
	}
	cause, _ := strings.CutSuffix(table[c.Code].says, "{do}")
	return c.withAffixes(c.fill(strings.TrimRight(cause, " ;:,")))
}

// WithRemedy is the cause, followed by the remedy if a person must act.
func (c Condition) WithRemedy() string {
	r := table[c.Code]
	quotesError := r.says == "{why}" && !strings.Contains(r.do, "{") // it says more than the general remedy
	switch {
	case strings.HasSuffix(r.says, "{do}"), !c.Who.Person(), c.Remedy() == "", quotesError:
		return c.String()
	}
	return strings.TrimSuffix(c.String(), ".") + "; " + c.Remedy()
}

// Shorten replaces each [Long] parameter by its short form.
func (c Condition) Shorten() Condition {
	c.Args = maps.Clone(c.Args)
	for name, value := range c.Args {
		if long, is := value.(Long); is {
			c.Args[name] = long.Short
		}
	}
	return c
}

func (c Condition) fill(text string) string {
	text = strings.Replace(text, "{do}", table[c.Code].do, 1)
	var values []string
	for name, value := range c.Args {
		values = append(values, "{"+name+"}", fmt.Sprint(value))
	}
	return strings.NewReplacer(values...).Replace(text)
}

// encoded is a condition in JSON.
type encoded struct {
	Sentences
	fields
}

// fields is a [Condition] without its methods.
type fields Condition

// MarshalJSON adds the sentences.
func (c Condition) MarshalJSON() ([]byte, error) {
	return json.Marshal(encoded{Sentences{Whole: c.String(), Cause: c.Cause(), Remedy: c.Remedy()}, fields(c)})
}

// UnmarshalJSON keeps the sentences in [Condition.Decoded].
func (c *Condition) UnmarshalJSON(data []byte) error {
	var e encoded
	if err := json.Unmarshal(data, &e); err != nil {
		return err
	}
	*c = Condition(e.fields)
	c.Decoded = &e.Sentences
	return nil
}
