package awssim

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// SetDenied says what IAM denies to everybody, also where AWS asks for it in the caller's name along the way; nil for
// nothing.
func (r *Region) SetDenied(denied func(Call) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.denied = denied
}

type simulatePolicyInput struct {
	PolicySourceARN string `wire:"PolicySourceArn"`
	ActionNames     []string
	ResourceARNs    []string `wire:"ResourceArns"`
	ContextEntries  []contextEntry
}

type contextEntry struct {
	Name   string   `wire:"ContextKeyName"`
	Type   string   `wire:"ContextKeyType"`
	Values []string `wire:"ContextKeyValues"`
}

type simulatePolicyOutput struct {
	Results members[evaluationXML] `xml:"EvaluationResults"`
	truncation
}

type evaluationXML struct {
	Action   string                  `xml:"EvalActionName"`
	Resource string                  `xml:"EvalResourceName"`
	Decision string                  `xml:"EvalDecision"`
	Unsaid   members[string]         `xml:"MissingContextValues"`
	Named    members[namedResultXML] `xml:"ResourceSpecificResults"`
	// Organizations is nil in an account without service control policies.
	Organizations *organizationsXML `xml:"OrganizationsDecisionDetail"`
}

type organizationsXML struct{ AllowedByOrganizations bool }

// namedResultXML has the keys that are missing, in the place of the evaluation, if the question names a resource.
type namedResultXML struct {
	Resource string          `xml:"EvalResourceName"`
	Decision string          `xml:"EvalResourceDecision"`
	Unsaid   members[string] `xml:"MissingContextValues"`
}

// simulatePolicy tells what the policies of a user or a role would say to calls, and which keys their conditions ask
// for that nobody gave.
func (w *world) simulatePolicy(in simulatePolicyInput) (simulatePolicyOutput, error) {
	rights := w.region.rights
	if strings.Contains(in.PolicySourceARN, ":role/") {
		var err error
		if rights, err = w.rightsOfRole(path.Base(in.PolicySourceARN)); err != nil {
			return simulatePolicyOutput{}, err
		}
	}
	context := map[string][]string{}
	for _, e := range in.ContextEntries {
		context[strings.ToLower(e.Name)] = e.Values
	}
	if len(in.ResourceARNs) == 0 {
		in.ResourceARNs = one("*")
	}
	var out simulatePolicyOutput
	for _, action := range in.ActionNames {
		for _, resource := range in.ResourceARNs {
			out.Results.Members = append(out.Results.Members, w.evaluation(rights, question{action, resource, context}))
		}
	}
	return out, nil
}

func (w *world) evaluation(rights policy, q question) evaluationXML {
	e := evaluationXML{Action: q.action, Resource: q.resource, Decision: "allowed"}
	if len(w.region.traits.SCPs) > 0 {
		e.Organizations = &organizationsXML{!w.hasSCP(SCPConditional)}
	}
	if w.hasSCP(SCPConditional) {
		e.Decision = "implicitDeny"
		return e
	}
	service, operation, _ := strings.Cut(q.action, ":")
	if w.region.denied != nil && w.region.denied(Call{Service: service, Operation: operation}) {
		e.Decision = "explicitDeny"
		return e
	}
	if w.region.rights == nil {
		return e
	}
	if allowed, why := rights.verdict(q); !allowed {
		e.Decision = "implicitDeny"
		if strings.Contains(why, "explicit deny") {
			e.Decision = "explicitDeny"
		}
	}
	if unsaid := (members[string]{rights.unsaid(q)}); q.resource == "*" {
		e.Unsaid = unsaid
	} else {
		e.Named.Members = []namedResultXML{{q.resource, e.Decision, unsaid}}
	}
	return e
}

// unsaid are the keys without which nobody can tell whether the statements about a question apply.
func (p policy) unsaid(q question) []string {
	keys := map[string]bool{}
	for _, s := range p {
		for _, asked := range s.Condition {
			for key := range asked {
				if _, known := q.context[strings.ToLower(key)]; !known && s.concerns(q) {
					keys[key] = true
				}
			}
		}
	}
	return slices.Sorted(maps.Keys(keys))
}
