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
	statements, err := parseStatements(policy)
	if err != nil {
		return nil, err
	}

	var principals []string
	for _, statement := range statements {
		if statement.allows(action) {
			principals = append(principals, flattenStrings(statement.Principal)...)
		}
	}
	return principals, nil
}

func parseStatements(policy string) ([]statement, error) {
	var document struct{ Statement json.RawMessage }
	if err := json.Unmarshal([]byte(policy), &document); err != nil {
		return nil, fmt.Errorf("parse the document: %w", err)
	}

	var statements []statement
	if err := json.Unmarshal(document.Statement, &statements); err == nil {
		return statements, nil
	}

	// IAM also accepts a single statement that is not in a list.
	var only statement
	if err := json.Unmarshal(document.Statement, &only); err != nil {
		return nil, fmt.Errorf("parse the statements: %w", err)
	}
	return []statement{only}, nil
}

// allows reports whether the statement allows an action, by name or through a wildcard.
func (s statement) allows(action string) bool {
	if s.Effect != "Allow" {
		return false
	}

	return slices.ContainsFunc(flattenStrings(s.Action), func(pattern string) bool {
		matches, _ := path.Match(strings.ToLower(pattern), strings.ToLower(action)) // a malformed pattern matches nothing
		return matches
	})
}

// flattenStrings returns all strings in a policy element, which can be a string, a list or a map. An absent element yields "*",
// because the NotPrincipal or NotAction in its place may match anything.
func flattenStrings(element any) []string {
	var all []string
	switch element := element.(type) {
	case nil:
		return []string{"*"}
	case string:
		return []string{element}
	case []any:
		for _, item := range element {
			all = append(all, flattenStrings(item)...)
		}
	case map[string]any:
		for _, item := range element {
			all = append(all, flattenStrings(item)...)
		}
	}
	return all
}
