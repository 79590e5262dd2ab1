//go:build machines

package wholecluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// testKeyRotation rotates all keysets, as docs/how-to/on-call.md describes under QuorateCertificateEnds.
func (c *cluster) testKeyRotation(t *testing.T) {
	// A rotation is not drift, so its rollouts must start even where drift is only reported. The rule that the cloud controller
	// revokes when nodes join is drift, and is corrected in place.
	reporting := c.spec
	reporting.Drift = "report, in place=fix"
	c.commit(t, reporting, "Only report drift that replaces nodes")
	c.awaitStatus(t, `^success: `)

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

	for _, step := range []string{"add", "promote", "distrust"} {
		c.rotateKeys(t, step)
	}

	for name, flags := range oldCredentials {
		_, err := c.tryRun(t.Context(), authenticate+flags)
		if err == nil || !strings.Contains(err.Error(), "You must be logged in") {
			t.Errorf("a request with the old %s returned %v; want it unauthorized", name, err)
		}
	}

	c.commit(t, c.spec, "Correct drift again")
	c.awaitStatus(t, `^success: `)
}

// rotateKeys runs one step of a rotation, and waits until the service has replaced each node once.
func (c *cluster) rotateKeys(t *testing.T, step string) {
	t.Helper()
	defer c.startClients(t)()
	before, launched := c.nodes(t, ""), c.host.boots.Load()

	logf(t, "quorate rotate %s:\n%s", step, c.run(t, "quorate rotate "+step+" clusters"))
	eventually(t, func(context.Context) error {
		if old := c.host.find(func(m *instance) bool { return slices.Contains(before, "node/"+m.InstanceID) }); old != nil {
			return fmt.Errorf("instance %s has not been replaced", old.InstanceID)
		}
		return nil
	})
	c.checkSettled(t)

	if n := int(c.host.boots.Load() - launched); n != len(before) {
		t.Errorf("%s launched %d instances; want %d", step, n, len(before))
	}

	// This gives the clients the new CA after add, and new credentials after promote.
	c.run(t, "kops export kubeconfig --admin")
	c.validate(t)
}
