package condition

import (
	"encoding/json"
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestEveryDefinitionIsComplete(t *testing.T) {
	for id, def := range messages {
		if def.actor == "" || def.text == "" || def.explanation == "" {
			t.Errorf("%s: definition = %+v, want an actor, a message and an explanation", id, def)
		}
		if before, _, hasRemedy := strings.Cut(def.text, "{do}"); hasRemedy && (def.remedy == "" || before+"{do}" != def.text) {
			t.Errorf("%s: {do} must be at the end of the message, and needs a remedy", id)
		}
		if def.actor.IsPerson() && def.remedy == "" {
			t.Errorf("%s: the %s must act, but the definition has no remedy", id, def.actor)
		}
	}
}

func TestCauseIsCompleteWithoutRemedy(t *testing.T) {
	dangling := regexp.MustCompile(`\b(and|or|but|so|because|if|unless|until|when|while|after|before|as|at|by|for|from|in|of|to|with|without|that|the|an?)$`)
	for id, def := range messages {
		if cause := Of(id).Cause(); strings.HasSuffix(def.text, "{do}") && !regexp.MustCompile(`[;:] \{do\}$`).MatchString(def.text) || dangling.MatchString(cause) {
			t.Errorf("%s: the cause %q is not a complete sentence without its remedy", id, cause)
		}
	}
}

func TestJSONRoundTripKeepsMessages(t *testing.T) {
	sent := Of(ControlPlaneRecovers, "zone", "a", "missing", Of(NodeNotJoined, "instance", "i-1"), "since", time.Hour).WithActor(Operator).Prefix("1/3: ").Suffix("!")
	text, err := json.Marshal(sent)
	var got Condition
	if err := errors.Join(err, json.Unmarshal(text, &got)); err != nil {
		t.Fatal(err)
	}
	if got.WithRemedy() != sent.WithRemedy() || got.Cause() != sent.Cause() || got.Who != Operator {
		t.Errorf("decoded message = %q with actor %s, want %q with the same cause and the operator as actor", got.WithRemedy(), got.Who, sent.WithRemedy())
	}
}

func TestAConditionKeepsItsParameters(t *testing.T) {
	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	c := Of(NodeNotReady, "node", "i-1", "why", "PLEG is not healthy").WithSince(noon)
	if later := Of(NodeNotReady, "node", "i-1", "why", "no CNI"); !c.IsSame(later) || c.IsSame(Of(Paused, "why", "so")) {
		t.Error("IsSame must be true if only a parameter differs, and false if the message differs")
	}

	text, err := json.Marshal(c)
	const want = `{"what":"node i-1 is not ready: PLEG is not healthy","cause":"node i-1 is not ready: PLEG is not healthy",` +
		`"reason":"node i-1 is not ready","details":"PLEG is not healthy","code":"Validating","messageID":"NodeNotReady","who":"quorate",` +
		`"since":"2026-03-01T12:00:00Z","args":{"node":"i-1","why":"PLEG is not healthy"}}`
	if err != nil || string(text) != want {
		t.Errorf("Marshal = %s, %v; want the message, cause, code, actor, time and parameters", text, err)
	}
}

func TestMessageForAPersonEndsWithRemedy(t *testing.T) {
	for id, def := range messages {
		if !def.actor.IsPerson() || def.text == "{why}" {
			continue
		}
		if got := Of(id).WithRemedy(); !strings.HasSuffix(got, def.wholeRemedy()) {
			t.Errorf("%s: WithRemedy = %q, want it to end with the remedy", id, got)
		}
	}
}

func TestAStoredConditionKeepsItsMessage(t *testing.T) {
	for name, test := range map[string]struct {
		stored string
		code   Code
		id     MessageID
	}{
		"of this release":    {`{"code":"RestoreNoBackup","messageID":"RestoreBackupCorrupt"}`, CodeRestoreNoBackup, RestoreBackupCorrupt},
		"of a newer release": {`{"code":"NewCode","messageID":"NewMessage"}`, "NewCode", "NewMessage"},
		"that is not set":    {`{"code":""}`, "", ""},
	} {
		var got Condition
		if err := json.Unmarshal([]byte(test.stored), &got); err != nil {
			t.Fatal(err)
		}
		if got.Code != test.code || got.MessageID != test.id {
			t.Errorf("a condition %s has code %q and message %q, want %q and %q", name, got.Code, got.MessageID, test.code, test.id)
		}
	}
}
