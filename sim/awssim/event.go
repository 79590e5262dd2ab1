package awssim

import (
	"encoding/json"
	"slices"
	"time"
)

// event is an event that an AWS service sends to EventBridge.
type event struct {
	Version    string         `json:"version"`
	ID         string         `json:"id"`
	DetailType string         `json:"detail-type"`
	Source     string         `json:"source"`
	Account    string         `json:"account"`
	Time       time.Time      `json:"time"`
	Region     string         `json:"region"`
	Resources  []string       `json:"resources"`
	Detail     map[string]any `json:"detail"`
}

// publish delivers an event to the targets of every enabled rule that matches it. Only SQS queues are supported as targets.
func (w *world) publish(source, detailType, resource string, detail map[string]any) {
	body, err := json.Marshal(event{
		Version: "0", ID: w.region.ids.uuid(), DetailType: detailType, Source: source, Account: w.account(),
		Time: w.now().Truncate(time.Second), Region: w.region.cfg.Region, Resources: []string{resource}, Detail: detail,
	})
	if err != nil {
		panic("an event is plain data: " + err.Error())
	}
	for _, r := range sortedRows(w.EventRules) {
		if r.State != "ENABLED" || !matchesEventPattern(r.Pattern, body) {
			continue
		}
		for _, t := range sortedRows(r.Targets) {
			for _, q := range w.Queues {
				if q.ARN == t.ARN && q.allowsSendFrom("events.amazonaws.com") {
					w.enqueue(q, string(body))
				}
			}
		}
	}
}

// matchesEventPattern reports whether an event matches a pattern. Only exact string matching is simulated.
func matchesEventPattern(pattern string, body []byte) bool {
	var wanted, fields map[string]any
	if json.Unmarshal([]byte(pattern), &wanted) != nil || json.Unmarshal(body, &fields) != nil {
		return false
	}
	return matchesPatternFields(fields, wanted)
}

func matchesPatternFields(fields, wanted map[string]any) bool {
	for key, want := range wanted {
		switch want := want.(type) {
		case map[string]any:
			inner, ok := fields[key].(map[string]any)
			if !ok || !matchesPatternFields(inner, want) {
				return false
			}
		case []any:
			if !slices.ContainsFunc(want, func(v any) bool { return isString(v) && v == fields[key] }) {
				return false
			}
		}
	}
	return true
}

func isString(v any) bool {
	_, ok := v.(string)
	return ok
}

// stringOrList is a policy element that may be a single string or a list of strings.
type stringOrList []string

func (t *stringOrList) UnmarshalJSON(b []byte) error {
	var one string
	if json.Unmarshal(b, &one) == nil {
		*t = stringOrList{one}
		return nil
	}
	return json.Unmarshal(b, (*[]string)(t))
}

// allowsSendFrom reports whether the queue's policy allows an AWS service to send messages. If not, AWS drops the event.
func (q *queue) allowsSendFrom(service string) bool {
	var policy struct {
		Statement []struct {
			Effect           string
			Principal        struct{ Service stringOrList }
			Action, Resource stringOrList
		}
	}
	if json.Unmarshal([]byte(q.Attributes["Policy"]), &policy) != nil {
		return false
	}
	for _, s := range policy.Statement {
		if s.Effect == "Allow" && slices.Contains(s.Principal.Service, service) &&
			slices.Contains(s.Action, "sqs:SendMessage") && slices.Contains(s.Resource, q.ARN) {
			return true
		}
	}
	return false
}
