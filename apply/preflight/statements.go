package preflight

import (
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"
)

// A statement is one statement in the resource policy of a bucket or key. Principal or Action is nil if the statement uses
// NotPrincipal or NotAction instead.
type statement struct {
	Effect            string
	Principal, Action any
}

// allowedPrincipals returns the principals that a resource policy allows to perform the action: accounts, roles, services, or
// "*". It ignores conditions.
func allowedPrincipals(policy, action string) ([]string, error) {
	var document struct{ Statement json.RawMessage }
	if err := json.Unmarshal([]byte(policy), &document); err != nil {
		return nil, fmt.Errorf("read the policy: %w", err)
	}

	var statements []statement
	if json.Unmarshal(document.Statement, &statements) != nil {
		statements = make([]statement, 1) // IAM also accepts a single statement that is not in a list
		if err := json.Unmarshal(document.Statement, &statements[0]); err != nil {
			return nil, fmt.Errorf("read the policy: %w", err)
		}
	}

	var principals []string
	for _, s := range statements {
		if s.Effect == "Allow" && slices.ContainsFunc(flattenStrings(s.Action), func(pattern string) bool {
			covers, err := path.Match(strings.ToLower(pattern), strings.ToLower(action))
			return covers && err == nil
		}) {
			principals = append(principals, flattenStrings(s.Principal)...)
		}
	}
	return principals, nil
}

// flattenStrings returns all strings in a policy element, which can be a string, a list or a map. An absent element yields "*",
// because the NotPrincipal or NotAction in its place may match anything.
func flattenStrings(v any) []string {
	var all []string
	switch v := v.(type) {
	case nil:
		return []string{"*"}
	case string:
		return []string{v}
	case []any:
		for _, item := range v {
			all = append(all, flattenStrings(item)...)
		}
	case map[string]any:
		for _, item := range v {
			all = append(all, flattenStrings(item)...)
		}
	}
	return all
}
