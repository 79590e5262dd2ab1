package permissions

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
)

// MaxSize is how many characters a managed policy may have, white space not counted. IAM has no higher quota.
const MaxSize = 6144

// A Document is a managed policy, as IAM takes it.
type Document struct {
	Version   string
	Statement []Statement
}

// A Statement allows actions on resources, under conditions.
type Statement struct {
	Sid       string
	Effect    string
	Action    List
	Resource  List
	Condition Conditions `json:",omitempty"`
}

// Conditions are values by operator and key.
type Conditions map[string]map[string]List

// List is written without brackets where it has one element, as IAM allows.
type List []string

// MarshalJSON writes a text or a list of texts.
func (l List) MarshalJSON() ([]byte, error) {
	if len(l) == 1 {
		return json.Marshal(l[0])
	}
	return json.Marshal([]string(l))
}

// Plan is what a role needs to observe and plan; it allows no change.
func Plan(s Scope) ([]Document, error) { return pack(s, observing) }

// Apply is what a role needs that carries plans out. It begins with what [Plan] gives.
func Apply(s Scope) ([]Document, error) {
	plan, err := pack(s, observing)
	if err != nil {
		return nil, err
	}
	more, err := pack(s, changing)
	return append(plan, more...), err
}

// Write writes the documents as JSON, one after another.
func Write(w io.Writer, documents ...Document) error {
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	for _, d := range documents {
		if err := encoder.Encode(d); err != nil {
			return err
		}
	}
	return nil
}

// pack writes the statements into as few documents as hold them in this order.
func pack(s Scope, grants []grant) ([]Document, error) {
	var statements []Statement
	for _, g := range grants {
		if statement, applies := g.statement(s); applies {
			statements = append(statements, splitStatement(statement)...)
		}
	}
	var documents []Document
	for _, statement := range statements {
		if last := len(documents) - 1; last >= 0 {
			with := documents[last]
			with.Statement = append(slices.Clip(with.Statement), statement)
			if size(with) <= MaxSize {
				documents[last] = with
				continue
			}
		}
		alone := Document{"2012-10-17", []Statement{statement}}
		if n := size(alone); n > MaxSize {
			return nil, fmt.Errorf("the statement %s has %d characters for that many clusters, and IAM takes %d in a policy; make roles for fewer of them", statement.Sid, n, MaxSize)
		}
		documents = append(documents, alone)
	}
	return documents, nil
}

// splitStatement divides the resources of a statement that does not fit into one policy. It cannot divide conditions.
func splitStatement(s Statement) []Statement {
	if len(s.Resource) == 1 || size(Document{"2012-10-17", []Statement{s}}) <= MaxSize {
		return []Statement{s}
	}
	first := s
	second := s
	half := len(s.Resource) / 2
	first.Sid = s.Sid + "1"
	first.Resource = s.Resource[:half]
	second.Sid = s.Sid + "2"
	second.Resource = s.Resource[half:]
	return append(splitStatement(first), splitStatement(second)...)
}

func size(d Document) int {
	text, _ := json.Marshal(d) // it is made of strings
	return len(strings.Join(strings.Fields(string(text)), ""))
}

// statement writes a grant for a scope; it may have nothing to allow there.
func (g grant) statement(s Scope) (Statement, bool) {
	written := Statement{Sid: g.id, Effect: "Allow", Action: slices.DeleteFunc(strings.Fields(g.actions), s.leavesToOthers), Resource: []string{"*"}}
	if g.on != nil {
		written.Resource = g.on(s)
	}
	if g.when != nil {
		written.Condition = g.when(s)
	}
	return written, len(written.Resource) > 0 && len(written.Action) > 0
}
