package awssim

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// SetDenied sets a predicate for the actions that IAM denies to all callers. It also applies to the actions that AWS performs
// on a caller's behalf. A nil predicate denies nothing.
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
	// Policies are added to the principal's. Boundaries are ignored, as all permissions boundaries are.
	Policies   []string `wire:"PolicyInputList"`
	Boundaries []string `wire:"PermissionsBoundaryPolicyInputList"`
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

// namedResultXML is the result for a specific resource. If a request names a resource, the missing context keys are reported
// here instead of in evaluationXML.
type namedResultXML struct {
	Resource string          `xml:"EvalResourceName"`
	Decision string          `xml:"EvalResourceDecision"`
	Unsaid   members[string] `xml:"MissingContextValues"`
}

// simulatePolicy evaluates actions against the policies of a user or a role. It also reports the condition keys that the
// policies use but that the request does not provide.
func (w *world) simulatePolicy(in simulatePolicyInput) (simulatePolicyOutput, error) {
	permissions := w.region.userPolicy
	if strings.Contains(in.PolicySourceARN, ":role/") {
		var err error
		if permissions, err = w.permissionsOfRole(path.Base(in.PolicySourceARN)); err != nil {
			return simulatePolicyOutput{}, err
		}
	}
	for _, document := range in.Policies {
		added, err := parsePolicy([]byte(document))
		if err != nil {
			return simulatePolicyOutput{}, err
		}
		permissions = slices.Concat(permissions, added)
	}
	if err := w.checkSimulatedActions(in.ActionNames); err != nil {
		return simulatePolicyOutput{}, err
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
			out.Results.Members = append(out.Results.Members, w.simulateRequest(permissions, accessRequest{action, resource, context}))
		}
	}
	return out, nil
}

// checkSimulatedActions applies [Traits.UnsimulatedActions].
func (w *world) checkSimulatedActions(actions []string) error {
	known := slices.DeleteFunc(slices.Clone(actions), func(action string) bool {
		return slices.Contains(w.region.traits.UnsimulatedActions, action)
	})
	if len(known) > 0 && len(known) < len(actions) {
		return refuse("InvalidInput", "These actions cannot be simulated together: %s", strings.Join(actions, ", "))
	}
	return nil
}

func (w *world) simulateRequest(permissions policy, q accessRequest) evaluationXML {
	e := evaluationXML{Action: q.action, Resource: q.resource, Decision: "allowed"}
	if len(w.region.traits.SCPs) > 0 {
		e.Organizations = &organizationsXML{!w.hasSCP(SCPConditional)}
	}
	if w.hasSCP(SCPConditional) || slices.Contains(w.region.traits.UnmatchedActions, q.action) {
		e.Decision = "implicitDeny"
		return e
	}
	service, operation, _ := strings.Cut(q.action, ":")
	if w.region.denied != nil && w.region.denied(Call{Service: service, Operation: operation}) {
		e.Decision = "explicitDeny"
		return e
	}
	if w.region.userPolicy == nil {
		return e
	}
	if allowed, reason := permissions.evaluate(q); !allowed {
		e.Decision = "implicitDeny"
		if strings.Contains(reason, "explicit deny") {
			e.Decision = "explicitDeny"
		}
	}
	if missingKeys := (members[string]{permissions.missingContextKeys(q, e.Decision)}); q.resource == "*" {
		e.Unsaid = missingKeys
	} else {
		e.Named.Members = []namedResultXML{{q.resource, e.Decision, missingKeys}}
	}
	return e
}

// missingContextKeys returns the condition keys that the matching statements use but that the request does not provide. With an
// implicit denial, IAM also names those of all other statements (radkawar/stackd, testdata/aws/iam/simulation.json).
func (p policy) missingContextKeys(q accessRequest, decision string) []string {
	keys := map[string]bool{}
	for _, s := range p {
		if decision != "implicitDeny" && !s.matchesActionAndResource(q) {
			continue
		}

		for _, condition := range s.Condition {
			for key := range condition {
				if _, known := q.context[strings.ToLower(key)]; !known {
					keys[key] = true
				}
			}
		}
	}
	return slices.Sorted(maps.Keys(keys))
}
