package karpenter

import (
	"fmt"
	"testing"
)

func TestAClosedPoolDoesNotDrift(t *testing.T) {
	const manifest = `apiVersion: karpenter.k8s.aws/v1
kind: EC2NodeClass
metadata: {name: spot}
spec:
  userData: |
    #!/bin/bash
---
apiVersion: karpenter.sh/v1
kind: NodePool
metadata: {name: spot}
spec:
  limits: {nodes: "5"}
  template: {metadata: {labels: {spot: "true"}}}
`
	for replicas, wantLimits := range map[string]string{"": "map[cpu:0]", "  replicas: 2\n": "map[nodes:0]"} {
		open := ParseAddon(manifest + replicas)
		text, err := open.ClosedDocuments("spot")
		if err != nil {
			t.Fatal(err)
		}

		closed := ParseAddon(text)
		if got := fmt.Sprint(closed.find(kindNodePool, "spot").Spec["limits"]); got != wantLimits {
			t.Errorf("the limits are %s, want %s", got, wantLimits)
		}
		if closed.Pool("spot").Template != open.Pool("spot").Template {
			t.Errorf("the template has changed:\n%s", text)
		}
		if isStatic := replicas != ""; open.Pool("spot").Closed || closed.Pool("spot").Closed != isStatic {
			t.Errorf("Closed is %t before and %t after, want false and %t", open.Pool("spot").Closed, closed.Pool("spot").Closed, isStatic)
		}
		if again, _ := closed.ClosedDocuments("spot"); again != text {
			t.Errorf("the next plan would write the pool again:\n%s", again)
		}
	}
}

func TestAHoldChangesOnlyTheBudgetsOfItsPool(t *testing.T) {
	pool := func(name string) string {
		return "apiVersion: karpenter.sh/v1\nkind: NodePool\nmetadata: {name: " + name + "}\nspec:\n  template: {spec: {expireAfter: 720h}}\n"
	}
	manifest := pool("a") + "---\n" + pool("b")

	text, err := WithHold(manifest, "a")
	if err != nil {
		t.Fatal(err)
	}

	held := ParseAddon(text)
	if !held.IsHeld("a") || held.IsHeld("b") {
		t.Errorf("want only the pool a held in:\n%s", text)
	}
	if held.Pool("a") != ParseAddon(manifest).Pool("a") {
		t.Error("the hold has changed the pool's template, so its nodes would drift")
	}

	const want = "map[budgets:[map[nodes:10%] map[nodes:0 reasons:[Drifted]]] consolidateAfter:0s]"
	if got := fmt.Sprint(held.find(kindNodePool, "a").Spec["disruption"]); got != want {
		t.Errorf("disruption = %s, want %s", got, want)
	}
}
