package awssim

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"os"
)

// software tracks the guest process of an instance from boot to exit.
type software struct {
	stop   context.CancelFunc
	exited chan struct{}
	err    error // returned by Boot; safe to read once exited is closed
}

// boot starts the software of a running instance, unless its zone is down.
func (w *world) boot(i *instance) {
	r := w.region
	i.Impaired = w.DownZones[i.Zone]
	if i.Impaired || r.cfg.Boot == nil || !w.shouldBoot(i) {
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	s := &software{stop: stop, exited: make(chan struct{})}
	previous := r.software[i.ID]
	r.software[i.ID] = s
	guest := r.newGuest(w, i) // must be built while the lock is held
	r.running.Go(func() { s.run(ctx, previous, r.cfg.Boot, guest) })
}

// run boots the guest and kills its process when the instance is powered off. On a reboot, it first waits for the previous
// process to exit.
func (s *software) run(ctx context.Context, previous *software, boot Boot, guest Guest) {
	defer close(s.exited)
	defer s.stop()
	if previous != nil {
		<-previous.exited
	}
	process, err := boot(ctx, guest)
	if err != nil {
		s.err = err
		return
	}
	select {
	case <-ctx.Done():
		process.Kill()
		<-process.Done()
	case <-process.Done():
	}
}

// newGuest returns the guest's view of an instance. The caller must hold the region's lock.
func (r *Region) newGuest(w *world, i *instance) Guest {
	id := i.ID
	return Guest{
		InstanceID:   id,
		InstanceType: i.Type,
		Zone:         i.Zone,
		Image:        i.Image.Name,
		Profile:      i.Profile,
		Role:         w.roleOfProfile(i.Profile),
		PrivateIP:    i.PrivateIP,
		UserData:     i.userData(),
		Tags:         maps.Clone(w.Tags[id]),
		Volumes:      func(tags map[string]string) []AttachableVolume { return r.attachableVolumes(id, tags) },
		Attach:       func(volumeID, device string) (string, error) { return r.attachForGuest(id, volumeID, device) },
		Receive:      r.receive,
		Delete:       r.deleteMessage,
		Complete:     r.completeAction,
		Read:         r.ReadObject,
		Write:        r.WriteObject,
		List:         r.ListObjects,
		Remove:       r.RemoveObject,
		Now:          r.Now,
		CurrentTags:  func() map[string]string { return r.TagsOf(id) },
		FindInstance: r.FindInstance,
	}
}

func (r *Region) attachableVolumes(instanceID string, tags map[string]string) []AttachableVolume {
	r.mu.Lock()
	defer r.mu.Unlock()
	w := r.world
	i, err := w.instance(instanceID)
	if err != nil {
		return nil
	}
	var list []AttachableVolume
	for _, id := range sortedKeys(w.Volumes, func(id string) bool { return w.Volumes[id].Zone == i.Zone && matchesTags(w.Tags[id], tags) }) {
		v := w.Volumes[id]
		a := AttachableVolume{ID: id, State: v.State, Tags: maps.Clone(w.Tags[id])}
		if v.Attachment != nil {
			a.AttachedTo, a.Device = v.Attachment.InstanceID, v.Attachment.Device
		}
		list = append(list, a)
	}
	return list
}

// matchesTags reports whether tags include all of the required tags. An empty required value matches any value.
func matchesTags(tags, required map[string]string) bool {
	for k, want := range required {
		if v, tagged := tags[k]; !tagged || want != "" && v != want {
			return false
		}
	}
	return true
}

// attachForGuest attaches a volume on behalf of a guest and returns the volume's directory. The attachment completes
// immediately: the time that AWS needs for it counts as part of the boot.
func (r *Region) attachForGuest(instanceID, volumeID, device string) (string, error) {
	if r.cfg.Dir == "" {
		return "", errors.New("attach a volume: the region has no folder to keep volumes in")
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	a := r.world.attachmentOf(volumeID, instanceID)
	if a == nil || a.Device != device || a.State == "detaching" {
		v, err := r.world.attach(volumeID, instanceID, device)
		if err != nil {
			return "", err
		}
		a = v.Attachment
	}
	a.State = "attached"
	r.saveSnapshot()
	dir := r.volumeDir(volumeID)
	return dir, os.MkdirAll(dir, 0o700)
}

// powerOff kills the guest of an instance, like a power failure. It does not wait for the process to exit.
func (r *Region) powerOff(instanceID string) {
	if s := r.software[instanceID]; s != nil {
		s.stop()
	}
}

// afterGuestExit runs a state transition as soon as the instance's guest has exited. Until then, the instance's volumes must
// not be attached to another instance. The caller must hold the region's lock.
func (r *Region) afterGuestExit(instanceID string, transition func(*world, string)) {
	s := r.software[instanceID]
	if s == nil {
		transition(r.world, instanceID)
		return
	}
	select {
	case <-s.exited:
		transition(r.world, instanceID)
	default:
		r.running.Go(func() {
			<-s.exited
			r.update(func(w *world) { transition(w, instanceID) })
		})
	}
}

// Instance is the simulator's internal view of an instance, for tests and the demo.
type Instance struct {
	ID        string
	Type      string
	Zone      string
	State     string // pending, running, shutting-down, terminated
	Impaired  bool   // its zone is down
	PrivateIP netip.Addr
	Tags      map[string]string
	// Template is what the instance was launched from.
	Template Template
	// Up is true if the guest is booting or running.
	Up bool
	// BootError is set if the guest failed to boot.
	BootError error
}

// Instances returns all instances, including recently terminated ones, sorted by ID. It copies them under the region's lock, so
// use [Region.FindInstance] to ask about one.
func (r *Region) Instances() []Instance {
	r.mu.Lock()
	defer r.mu.Unlock()

	list := make([]Instance, 0, len(r.world.Instances))
	for _, i := range sortedRows(r.world.Instances) {
		list = append(list, r.copyInstance(i))
	}
	return list
}

// FindInstance returns one of [Region.Instances], in constant time.
func (r *Region) FindInstance(id string) (instance Instance, found bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	i, found := r.world.Instances[id]
	if !found {
		return Instance{}, false
	}
	return r.copyInstance(i), true
}

// copyInstance must be called under the region's lock.
func (r *Region) copyInstance(i *instance) Instance {
	copied := Instance{
		ID:        i.ID,
		Type:      i.Type,
		Zone:      i.Zone,
		State:     i.State,
		Impaired:  i.Impaired,
		PrivateIP: i.PrivateIP,
		Tags:      maps.Clone(r.world.Tags[i.ID]),
		Template:  i.Data.summarize(),
	}

	if s := r.software[i.ID]; s != nil {
		select {
		case <-s.exited:
			copied.BootError = s.err
		default:
			copied.Up = true
		}
	}
	return copied
}

// KillInstance kills the guest of an instance, like a kernel panic. EC2 still reports the instance as running. KillInstance
// waits for the guest to exit, so that the next health check fails.
func (r *Region) KillInstance(instanceID string) {
	r.mu.Lock()
	s := r.software[instanceID]
	r.mu.Unlock()
	if s != nil {
		s.stop()
		<-s.exited
	}
}

// RebootInstance kills the guest of a running instance and boots it again.
func (r *Region) RebootInstance(instanceID string) {
	r.update(func(w *world) {
		if i, exists := w.Instances[instanceID]; exists && i.State == "running" {
			r.powerOff(instanceID)
			w.boot(i)
		}
	})
}

// ZoneDown simulates a zone outage. The zone's instances lose power and fail their status checks, launches in the zone fail
// with InsufficientInstanceCapacity, and its volumes cannot be attached.
func (r *Region) ZoneDown(zone string) {
	r.update(func(w *world) {
		w.DownZones[zone] = true
		for id, i := range w.Instances {
			if i.Zone == zone && i.alive() {
				i.Impaired = true
				r.powerOff(id)
			}
		}
	})
}

// ZoneUp ends a zone outage. Instances that were not terminated in the meantime boot again.
func (r *Region) ZoneUp(zone string) {
	r.update(func(w *world) {
		if !w.DownZones[zone] {
			return
		}
		delete(w.DownZones, zone)
		for _, i := range w.Instances {
			if i.Zone != zone || !i.alive() {
				continue
			}
			i.Impaired = false
			if i.State == "running" {
				w.boot(i)
			}
		}
	})
}

// Close stops all activity in the region. It kills all guests and waits for them to exit.
func (r *Region) Close() {
	r.mu.Lock()
	r.closed = true
	for id := range r.software {
		r.powerOff(id)
	}
	r.forwarding.closeAll()
	r.mu.Unlock()
	r.running.Wait()
}
