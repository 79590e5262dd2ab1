package etcdmanager

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/quorate/quorate/sim/awssim"
)

// devices are the device names for volumes. A manager uses the first free one.
var devices = []string{"/dev/xvdu", "/dev/xvdv", "/dev/xvdx", "/dev/xvdy", "/dev/xvdz"}

// volumeInterval is how long a manager waits before it tries again to attach a volume.
const volumeInterval = time.Minute

// mount waits until it has attached a volume, which determines the member's name. It fails only if ctx is done.
func (m *Manager) mount(ctx context.Context) error {
	for {
		v, err := m.attach()
		if err == nil {
			return nil
		}
		m.log.Info("no volume yet", "tagged", v.ID, "error", err)
		if err := m.Wait(ctx, volumeInterval); err != nil {
			return err
		}
	}
}

// attach uses the volume that is already attached, as after a reboot, or else the first available one in the zone.
func (m *Manager) attach() (awssim.AttachableVolume, error) {
	var free []awssim.AttachableVolume
	for _, v := range m.host.Volumes(m.flags.volumeTags) {
		switch {
		case v.AttachedTo == m.host.InstanceID:
			return v, m.useVolume(v, v.Device)
		case v.State == "available":
			free = append(free, v)
		}
	}
	if len(free) == 0 {
		return awssim.AttachableVolume{}, errors.New("no volume with its tags is free in " + m.host.Zone)
	}
	var err error
	for _, device := range devices {
		if err = m.useVolume(free[0], device); err == nil {
			return free[0], nil
		}
	}
	return free[0], err
}

func (m *Manager) useVolume(v awssim.AttachableVolume, device string) error {
	dir, err := m.host.Attach(v.ID, device)
	if err != nil {
		return fmt.Errorf("attach %s: %w", v.ID, err)
	}
	m.volume = dir
	// The tag has the volume's member, followed by all members: a/a,b,c.
	member, _, _ := strings.Cut(v.Tags[m.flags.nameTag], "/")
	if member == "" {
		member = v.ID
	}
	m.name = m.flags.prefix + "-" + member
	return nil
}
