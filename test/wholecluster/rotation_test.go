//go:build machines

package wholecluster

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// testKeyRotation rotates all keysets by a commit, as docs/how-to/rotate-keys.md describes.
func (c *cluster) testKeyRotation(t *testing.T) {
	c.run(t, "cp .kube/config old-kubeconfig")
	oldCredentials := map[string]string{
		"client certificate":    "",
		"service account token": "--user token-only --token " + c.run(t, "kubectl create token default --duration 3h"),
	}
	c.run(t, "kubectl --kubeconfig old-kubeconfig config set-credentials token-only")

	// The old kubeconfig lacks the new CA. It is the server that must refuse, not the client.
	const authenticate = "kubectl --kubeconfig old-kubeconfig --insecure-skip-tls-verify get --raw /api "
	for _, flags := range oldCredentials {
		c.run(t, authenticate+flags)
	}

	// A rotation is not drift, so its rollouts must start even where drift is only reported. The rule that the cloud controller
	// revokes when nodes join is drift, and is corrected in place.
	rotating := c.spec
	rotating.Drift = "report, in place=fix"
	rotating.RotateKeys = "2027-01"
	rotating.Confirm = c.rollOutStep(t, rotating, "add", "promote")
	rotating.Confirm = c.rollOutStep(t, rotating, "promote", "distrust")
	c.rollOutStep(t, rotating, "distrust", "")

	trusted := countWords(c.run(t, "kops get keypairs | tail -n +2 | cut -f1"))
	all := countWords(c.run(t, "kops get keypairs --distrusted | tail -n +2 | cut -f1"))
	if all["kubernetes-ca"] == 0 {
		t.Errorf("the keysets are %v; want kubernetes-ca among them", all)
	}
	for keyset, count := range all {
		if trusted[keyset] != 1 || count != 2 {
			t.Errorf("%s trusts %d of its %d keys; want one new key, and one that is distrusted", keyset, trusted[keyset], count)
		}
	}

	for name, flags := range oldCredentials {
		_, err := c.tryRun(t.Context(), authenticate+flags)
		if err == nil || !strings.Contains(err.Error(), "You must be logged in") {
			t.Errorf("a request with the old %s returned %v; want it unauthorized", name, err)
		}
	}

	c.commit(t, c.spec, "Correct drift again, and remove the annotations")
	c.awaitStatus(t, `^success: `)
}

// rollOutStep commits the spec, which starts a step of the rotation, and kills the service once a control-plane node is gone. It waits
// until each node has been replaced once, and returns the ID that confirms the next step.
func (c *cluster) rollOutStep(t *testing.T, spec clusterSpec, step, next string) (id string) {
	t.Helper()
	defer c.startClients(t)()
	before, controlPlane, launched := c.nodes(t, ""), c.nodes(t, "control-plane"), c.host.boots.Load()
	isRunning := func(node string) bool {
		return c.host.find(func(m *instance) bool { return "node/"+m.InstanceID == node }) != nil
	}

	c.commit(t, spec, "Rotate the keys: "+step)
	eventually(t, func(context.Context) error {
		if !slices.ContainsFunc(controlPlane, func(node string) bool { return !isRunning(node) }) {
			return errors.New("no control-plane node has been replaced")
		}
		return nil
	})
	must(t, c.restartService())
	logf(t, "killed the service during %s", step)

	if next == "" {
		c.awaitStatus(t, `^success: `)
	} else {
		id = c.awaitConfirmationID(t, next)
	}

	if left := slices.IndexFunc(before, isRunning); left >= 0 {
		t.Fatalf("%s has ended, and %s has not been replaced", step, before[left])
	}
	if n := int(c.host.boots.Load() - launched); n != len(before) {
		t.Errorf("%s launched %d instances; want %d", step, n, len(before))
	}

	// This gives the clients the new CA after add, and new credentials after promote.
	c.run(t, "kops export kubeconfig --admin")
	c.validate(t)
	return id
}

// awaitConfirmationID waits until the service's status asks to confirm a step, and says what clients need by then.
func (c *cluster) awaitConfirmationID(t *testing.T, step string) (id string) {
	t.Helper()
	offer := regexp.MustCompile(step + `-[0-9a-f]{12}`)

	var shown string
	eventually(t, func(ctx context.Context) error {
		shown, _ = c.tryRun(ctx, "quorate status "+clusterName+" --server http://"+serviceAddress+" || true") // it fails while Blocked
		if id = offer.FindString(shown); id == "" {
			return fmt.Errorf("the status does not ask for %s:\n%s", step, shown)
		}
		return nil
	})

	logf(t, "%s", shown)
	if !strings.Contains(strings.Join(strings.Fields(shown), " "), "kops export kubeconfig") {
		t.Errorf("the status does not say what clients need before %s", step)
	}
	return id
}

func countWords(text string) map[string]int {
	counts := map[string]int{}
	for word := range strings.FieldsSeq(text) {
		counts[word]++
	}
	return counts
}
