package permissions

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
)

// MaxSize is how many characters a managed policy may have, white space not counted. IAM has no higher quota.
const MaxSize = 6144

// policyVersion is the current version of IAM's policy language.
const policyVersion = "2012-10-17"

// A Document is an IAM managed policy in IAM's JSON format.
type Document struct {
	Version   string
	Statement []Statement
}

func newDocument(statements ...Statement) Document {
	return Document{Version: policyVersion, Statement: statements}
}

// A Statement allows or denies actions on resources, under conditions.
type Statement struct {
	Sid       string
	Effect    string
	Action    List
	Resource  List
	Condition Conditions `json:",omitempty"`
}

// Conditions maps a condition operator and a condition key to the values to compare with.
type Conditions map[string]map[string]List

// List is a list of strings in a policy. A single element is written without brackets, as IAM allows.
type List []string

// MarshalJSON encodes a list of one element as a string, and any other list as an array.
func (l List) MarshalJSON() ([]byte, error) {
	if len(l) == 1 {
		return json.Marshal(l[0])
	}
	return json.Marshal([]string(l))
}

// Plan returns the policies that a role needs to observe and plan. They allow no change, and no read of a secret.
func Plan(s Scope) ([]Document, error) {
	return packDocuments(s, slices.Concat(planGrants, []grant{secretAddonsDenial}))
}

// Apply returns the policies that a role needs to apply plans. The list starts with what [Plan] allows.
func Apply(s Scope) ([]Document, error) {
	plan, err := packDocuments(s, planGrants)
	if err != nil {
		return nil, err
	}
	apply, err := packDocuments(s, applyGrants)
	if err != nil {
		return nil, err
	}
	return append(plan, apply...), nil
}

// CanEscalate reports whether the policies let their role give any permission to a role that it can then assume.
func CanEscalate(documents []Document) bool {
	for _, document := range documents {
		for _, statement := range document.Statement {
			if statement.Condition == nil && slices.Contains(statement.Action, "iam:PutRolePolicy") {
				return true
			}
		}
	}
	return false
}

// Write writes the documents as JSON, one after another.
func Write(w io.Writer, documents ...Document) error {
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	for _, document := range documents {
		if err := encoder.Encode(document); err != nil {
			return fmt.Errorf("write a policy: %w", err)
		}
	}
	return nil
}

// packDocuments renders the statement templates (grants), in order, into as few policies as [MaxSize] allows.
func packDocuments(s Scope, grants []grant) ([]Document, error) {
	var statements []Statement
	for _, g := range grants {
		if statement, applies := g.toStatement(s); applies {
			statements = append(statements, splitStatement(statement)...)
		}
	}

	var documents []Document
	for _, statement := range statements {
		if last := len(documents) - 1; last >= 0 {
			extended := documents[last]
			extended.Statement = append(slices.Clip(extended.Statement), statement)
			if policySize(extended) <= MaxSize {
				documents[last] = extended
				continue
			}
		}

		alone := newDocument(statement)
		if size := policySize(alone); size > MaxSize {
			return nil, fmt.Errorf("the statement %s needs %d characters for these clusters, but IAM allows %d in a policy; "+
				"make roles for fewer of them", statement.Sid, size, MaxSize)
		}
		documents = append(documents, alone)
	}
	return documents, nil
}

// splitStatement divides the resources of a statement that does not fit into one policy. It cannot divide conditions.
func splitStatement(s Statement) []Statement {
	if len(s.Resource) == 1 || policySize(newDocument(s)) <= MaxSize {
		return []Statement{s}
	}

	half := len(s.Resource) / 2

	first := s
	first.Sid = s.Sid + "1"
	first.Resource = s.Resource[:half]

	second := s
	second.Sid = s.Sid + "2"
	second.Resource = s.Resource[half:]

	return append(splitStatement(first), splitStatement(second)...)
}

// policySize returns the size of a policy as IAM counts it: the characters of its JSON without white space.
func policySize(d Document) int {
	text, _ := json.Marshal(d) // cannot fail: a policy contains only strings
	return len(strings.Join(strings.Fields(string(text)), ""))
}

// toStatement renders the statement template for the account and clusters in s. It returns false if no action or no resource is
// left.
func (g grant) toStatement(s Scope) (Statement, bool) {
	statement := Statement{
		Sid:      g.sid,
		Effect:   "Allow",
		Action:   slices.DeleteFunc(strings.Fields(g.actions), s.isExcludedByLifecycle),
		Resource: []string{"*"},
	}
	if g.denies {
		statement.Effect = "Deny"
	}
	if g.resources != nil {
		statement.Resource = g.resources(s)
	}
	if g.conditions != nil {
		statement.Condition = g.conditions(s)
	}

	if len(statement.Resource) == 0 || len(statement.Action) == 0 {
		return Statement{}, false
	}
	return statement, true
}

//go:embed role.yaml
var roleTemplate string

// policyResource starts the resource of one managed policy. It takes the policy's number and the version of IAM's language.
const policyResource = `  Policy%d:
    Type: AWS::IAM::ManagedPolicy
    Properties:
      Roles: [!Ref Role]
      PolicyDocument:
        Version: %q
        Statement:
`

// WriteCloudFormation writes a CloudFormation template, in YAML, of a role that has the documents as managed policies.
func WriteCloudFormation(w io.Writer, documents ...Document) error {
	template := []byte(roleTemplate)
	for i, document := range documents {
		template = fmt.Appendf(template, policyResource, i+1, document.Version)
		for _, statement := range document.Statement {
			text, err := json.Marshal(statement) // on one line, because a template above 51,200 bytes must be uploaded to S3
			if err != nil {
				return fmt.Errorf("encode the statement %s: %w", statement.Sid, err)
			}
			template = fmt.Appendf(template, "          - %s\n", text)
		}
	}

	if _, err := w.Write(template); err != nil {
		return fmt.Errorf("write the template: %w", err)
	}
	return nil
}
