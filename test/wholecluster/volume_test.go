//go:build machines

package wholecluster

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// attachDevices creates a block device for each volume that is attached to the instance, and the /dev/disk/by-id link that
// identifies the volume on Nitro instances. A volume is backed by a file, so its data outlives the instance.
func (e *environment) attachDevices(ctx context.Context, m *instance) error {
	attached := map[string]bool{}
	defer func() {
		for device := range attached {
			_ = runCommands("losetup -d " + device) // takes effect once the device is unused
		}
	}()
	for ticker := time.NewTicker(time.Second); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		for _, v := range m.Volumes(nil) {
			link := m.hostPath("/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_" + strings.ReplaceAll(v.ID, "-", ""))
			if _, err := os.Lstat(link); err == nil || v.AttachedTo != m.InstanceID || !strings.HasPrefix(v.Device, "/dev/xvd") || v.Device <= "/dev/xvdt" {
				continue
			}
			device, err := createLoopDevice(filepath.Join(e.dir, v.ID+".disk"))
			if err != nil {
				return err
			}
			attached[device] = true
			if err := linkDevice(device, link, m.hostPath("/dev")); err != nil {
				return err
			}
		}
	}
}

// createLoopDevice backs a new device with a file, which it creates if necessary.
func createLoopDevice(file string) (string, error) {
	if _, err := os.Stat(file); err != nil {
		if err := runCommands("truncate -s 4G " + file); err != nil {
			return "", err
		}
	}
	out, err := exec.Command("losetup", "--find", "--show", file).Output()
	return strings.TrimSpace(string(out)), err
}

func linkDevice(device, link, dev string) error {
	var stat unix.Stat_t
	if err := unix.Stat(device, &stat); err != nil {
		return err
	}
	name := fmt.Sprintf("nvme%dn1", unix.Minor(stat.Rdev)+1)
	if err := unix.Mknod(filepath.Join(dev, name), unix.S_IFBLK|0o600, int(stat.Rdev)); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(link), 0o755); err != nil {
		return err
	}
	return os.Symlink("../../"+name, link)
}
