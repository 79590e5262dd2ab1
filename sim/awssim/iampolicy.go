package awssim

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// policy holds a caller's permissions: the statements of all policy documents that apply to the caller.
type policy []policyStatement

// policyStatement has the supported elements of an identity-based policy statement. Any other element is rejected, because
// ignoring it would lead to wrong decisions.
type policyStatement struct {
	ID        string `json:"Sid"`
	Effect    string
	Action    oneOrMore[string]
	Resource  oneOrMore[string]
	Condition map[string]map[string]oneOrMore[string] // by operator and key
}

// oneOrMore is a JSON list whose brackets IAM allows to be omitted if it has one element.
type oneOrMore[T any] []T

// UnmarshalJSON accepts a list or a single element.
func (l *oneOrMore[T]) UnmarshalJSON(data []byte) error {
	if data[0] != '[' {
		data = slices.Concat([]byte("["), data, []byte("]"))
	}
	strict := json.NewDecoder(bytes.NewReader(data))
	strict.DisallowUnknownFields()
	return strict.Decode((*[]T)(l))
}

// parsePolicy parses one policy document, or several concatenated ones.
func parsePolicy(documents []byte) (policy, error) {
	var all policy
	for decoder := json.NewDecoder(bytes.NewReader(documents)); ; {
		var document struct{ Statement oneOrMore[policyStatement] }
		if err := decoder.Decode(&document); errors.Is(err, io.EOF) && len(all) > 0 {
			return all, nil
		} else if err != nil {
			return nil, fmt.Errorf("read an IAM policy: %w", err)
		}
		for _, s := range document.Statement {
			if s.Effect != "Allow" && s.Effect != "Deny" {
				return nil, fmt.Errorf("read an IAM policy: the effect %q is neither Allow nor Deny", s.Effect)
			}
			for operator := range s.Condition {
				if _, known := parseOperator(operator); !known {
					return nil, fmt.Errorf("read an IAM policy: the operator %s is not simulated", operator)
				}
			}
		}
		all = append(all, document.Statement...)
	}
}

// accessRequest is one action on one resource for IAM to authorize. The context holds the condition keys that AWS provides for
// the request, in lower case.
type accessRequest struct {
	action, resource string
	context          map[string][]string
}

// evaluate applies IAM's evaluation logic: an explicit deny overrides any allow, and the default is to deny. The reason is
// meaningful only for a denial.
func (p policy) evaluate(q accessRequest) (allowed bool, reason string) {
	reason = "because no identity-based policy allows the " + q.action + " action"
	for _, s := range p {
		switch applies := s.applies(q); {
		case applies && s.Effect == "Deny":
			return false, "with an explicit deny in an identity-based policy"
		case applies:
			allowed = true
		}
	}
	return allowed, reason
}

// matchesActionAndResource reports whether the statement covers the request, ignoring its conditions.
func (s policyStatement) matchesActionAndResource(q accessRequest) bool {
	action := func(pattern string) bool { return matchesWildcard(strings.ToLower(pattern), strings.ToLower(q.action)) }
	resource := func(pattern string) bool { return matchesWildcard(pattern, q.resource) }
	return slices.ContainsFunc(s.Action, action) && slices.ContainsFunc(s.Resource, resource)
}

func (s policyStatement) applies(q accessRequest) bool {
	if !s.matchesActionAndResource(q) {
		return false
	}
	for operator, keys := range s.Condition {
		compare, _ := parseOperator(operator)
		for key, expected := range keys {
			if !compare.isSatisfied(expected, q.context[strings.ToLower(key)]) {
				return false
			}
		}
	}
	return true
}

// conditionOperator is a parsed IAM condition operator.
type conditionOperator struct {
	match        func(expected, actual string) bool
	negated      bool // no value may match
	forAllValues bool // ForAllValues: every value must match, which is also true if there are none
	ifExists     bool // …IfExists
}

func parseOperator(operator string) (c conditionOperator, known bool) {
	operator, c.ifExists = strings.CutSuffix(operator, "IfExists")
	operator, c.forAllValues = strings.CutPrefix(operator, "ForAllValues:")
	operator = strings.TrimPrefix(operator, "ForAnyValue:")
	c.negated = strings.Contains(operator, "Not")
	switch strings.Replace(operator, "Not", "", 1) {
	case "StringEquals":
		c.match = func(expected, actual string) bool { return expected == actual }
	case "StringLike", "ArnLike", "ArnEquals":
		c.match = matchesWildcard
	case "Bool":
		c.match = strings.EqualFold
	case "Null":
	default:
		return c, false
	}
	return c, true
}

func (c conditionOperator) isSatisfied(expected, actual []string) bool {
	if c.match == nil { // the Null operator tests whether the key is missing
		return slices.Equal(expected, []string{fmt.Sprint(len(actual) == 0)})
	}
	if len(actual) == 0 {
		return c.forAllValues || c.ifExists || c.negated
	}
	matches := func(value string) bool {
		return slices.ContainsFunc(expected, func(w string) bool { return c.match(w, value) })
	}
	if c.forAllValues {
		return !slices.ContainsFunc(actual, func(value string) bool { return matches(value) == c.negated })
	}
	return slices.ContainsFunc(actual, matches) != c.negated
}
