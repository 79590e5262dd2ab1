package preflight

import (
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"
)

// statement is a part of the policy that a bucket or a key has. What it leaves out, it says by the opposite: NotPrincipal
// for all other principals, NotAction for everything else.
type statement struct {
	Effect            string
	Principal, Action any
}

// allowedBy is whom the policy of a resource lets do something, whatever the conditions: accounts, roles, services, or "*".
func allowedBy(policy, action string) ([]string, error) {
	var document struct{ Statement json.RawMessage }
	if err := json.Unmarshal([]byte(policy), &document); err != nil {
		return nil, fmt.Errorf("read the policy: %w", err)
	}
	var statements []statement
	if json.Unmarshal(document.Statement, &statements) != nil {
		statements = make([]statement, 1) // IAM takes one without brackets
		if err := json.Unmarshal(document.Statement, &statements[0]); err != nil {
			return nil, fmt.Errorf("read the policy: %w", err)
		}
	}
	var who []string
	for _, s := range statements {
		if s.Effect == "Allow" && slices.ContainsFunc(texts(s.Action), func(pattern string) bool {
			covers, err := path.Match(strings.ToLower(pattern), strings.ToLower(action))
			return covers && err == nil
		}) {
			who = append(who, texts(s.Principal)...)
		}
	}
	return who, nil
}

// texts are all that a policy says in one place, where it may say one thing, several, or several by what they are.
func texts(v any) []string {
	var all []string
	switch v := v.(type) {
	case nil:
		return []string{"*"}
	case string:
		return []string{v}
	case []any:
		for _, item := range v {
			all = append(all, texts(item)...)
		}
	case map[string]any:
		for _, item := range v {
			all = append(all, texts(item)...)
		}
	}
	return all
}
