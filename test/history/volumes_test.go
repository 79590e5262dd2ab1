package history

import (
	"fmt"
	"hash/crc32"
	"time"
)

// detachDelay returns how long the application's volume stays attached to an instance after its last pod has gone. It takes 15
// to 40 seconds as a rule. Only a slow detachment outlasts the two reconciles that end a drain in a history.
func (i *instance) detachDelay() time.Duration {
	delays := []time.Duration{20 * time.Second, 40 * time.Second, 150 * time.Second}
	return delays[crc32.ChecksumIEEE([]byte(i.name))%uint32(len(delays))]
}

// runVolumes attaches a volume to each node that has a pod of the application, and detaches it later. Only the Node's status shows
// that. A node that is down keeps its volume.
func (c *cluster) runVolumes() {
	if !c.kube.hasVolumes || !c.isAPIUp() {
		return
	}

	hasPod := map[string]bool{}
	for _, pod := range c.kube.Pods(appNamespace) {
		hasPod[pod.Spec.NodeName] = true
	}

	for _, i := range c.instances {
		switch {
		case !i.isReady():
		case hasPod[i.ID]:
			if !i.hasVolume() {
				c.kube.SetVolumes(i.ID, "vol-"+i.ID)
			}
			i.volumeUsedAt = time.Now()
		case i.hasVolume() && time.Since(i.volumeUsedAt) >= i.detachDelay():
			c.logf("the volume leaves %s", i.name)
			c.kube.SetVolumes(i.ID)
			i.volumeUsedAt = time.Time{}
		}
	}
}

func (i *instance) hasVolume() bool { return !i.volumeUsedAt.IsZero() }

// endsBeforeDetachment finds a termination after which the next pod would wait six minutes for its volume.
func endsBeforeDetachment(c *cluster, removed *instance) string {
	if !removed.works() || !removed.hasVolume() || !c.isAPIUp() {
		return ""
	}
	return fmt.Sprintf("Quorate terminated %s before the application's volume was detached", removed.name)
}
