package awssim

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"
)

// savedRegion is the format that [Region.Save] writes. It omits faults, policies and principals, which are configuration.
type savedRegion struct {
	State  *state
	Images map[string]image
	Trail  []trailEvent
	Random []byte // the state of the ID generator, so that no ID is reused
	Named  map[string]uint64
}

// Save returns everything that exists in the account, as JSON for [Region.Restore]. The contents of volumes stay in
// [Config.Dir]. Save fails while a resource is being created or deleted, because timers cannot be saved.
func (r *Region) Save() ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.world.checkStable(); err != nil {
		return nil, fmt.Errorf("save the region: %w", err)
	}
	random, err := r.ids.source.MarshalBinary()
	if err != nil {
		return nil, err
	}
	return json.Marshal(savedRegion{State: r.world.state, Images: r.images, Trail: r.trail, Random: random, Named: r.ids.countByName})
}

func (w *world) checkStable() error {
	var problems []error
	check := func(id, state string) {
		switch state {
		case "pending", "shutting-down", "stopping", "creating", "attaching", "detaching", "deleting":
			problems = append(problems, fmt.Errorf("%s is %s", id, state))
		}
	}
	for id, i := range w.Instances {
		check(id, i.State)
	}
	for id, v := range w.Volumes {
		check(id, v.State)
		if v.Attachment != nil {
			check(id, v.Attachment.State)
		}
	}
	for id, s := range w.Snapshots {
		check(id, s.State)
	}
	for id, g := range w.NATGateways {
		check(id, g.State)
	}
	for arn, b := range w.LoadBalancers {
		if !b.Active {
			check(arn, "creating")
		}
	}
	return errors.Join(problems...)
}

// Restore loads the output of [Region.Save] into a new region. Running instances boot again.
func (r *Region) Restore(data []byte) error {
	var saved savedRegion
	source := new(rand.PCG)
	if err := errors.Join(json.Unmarshal(data, &saved), source.UnmarshalBinary(saved.Random)); err != nil {
		return fmt.Errorf("restore the region: %w", err)
	}
	r.update(func(w *world) {
		w.state = saved.State
		for _, n := range w.Interfaces {
			w.indexInterface(n)
		}

		r.images = saved.Images
		r.trail = saved.Trail
		r.ids.countByName = saved.Named
		*r.ids.source = *source
		w.restartTimers()
		for _, i := range sortedRows(w.Instances) {
			if i.State == "running" {
				w.boot(i)
			}
		}
	})
	return nil
}

// restartTimers restarts all periodic work.
func (w *world) restartTimers() {
	for _, g := range sortedRows(w.ScalingGroups) {
		w.watchScalingGroup(g)
		for _, action := range sortedRows(g.Schedule) {
			w.scheduleNextRun(g.Name, *action)
		}
	}
	for _, g := range sortedRows(w.TargetGroups) {
		for _, t := range sortedRows(g.Targets) {
			w.region.probeAfter(time.Duration(g.Check.Interval)*time.Second, targetRegistration{g.ARN, t.key(), t.Since})
		}
	}
	for _, b := range sortedRows(w.Classic) {
		for id, m := range b.Members {
			w.region.probeClassicAfter(time.Duration(b.Check.Interval)*time.Second, classicRegistration{b.Name, id, m.Since})
		}
	}
	for name, a := range w.Alarms {
		w.watchAlarm(name, a.Made, a.Period)
	}
}
