package awssim

import (
	"slices"
	"time"
)

type groupClassicInput struct {
	AutoScalingGroupName string
	LoadBalancerNames    []string
}

func (w *world) checkClassic(names []string) error {
	for _, name := range names {
		if w.Classic[name] == nil {
			return invalidScaling("Provided Load Balancers may not be valid. Please ensure they exist and try again.")
		}
	}
	return nil
}

// attachClassic attaches Classic load balancers and registers the instances that are in service. As in AWS, attaching a load
// balancer twice is not an error.
func (w *world) attachClassic(in groupClassicInput) (none, error) {
	return w.onScalingGroup(in.AutoScalingGroupName, func(g *scalingGroup) error {
		if err := w.checkClassic(in.LoadBalancerNames); err != nil {
			return err
		}
		for _, name := range in.LoadBalancerNames {
			if slices.Contains(g.Classic, name) {
				continue
			}
			g.Classic = append(g.Classic, name)
			for _, i := range g.Instances {
				if i.State == "InService" && g.isProcessActive("AddToLoadBalancer") {
					w.addClassicMember(w.Classic[name], i.ID)
				}
			}
		}
		return nil
	})
}

func (w *world) detachClassic(in groupClassicInput) (none, error) {
	return w.onScalingGroup(in.AutoScalingGroupName, func(g *scalingGroup) error {
		for _, name := range in.LoadBalancerNames {
			if !slices.Contains(g.Classic, name) {
				return invalidScaling("Trying to remove Load Balancers that are not part of the group: %s", name)
			}
		}
		for _, i := range g.Instances {
			w.deregisterFromClassics(in.LoadBalancerNames, i.ID)
		}
		g.Classic = slices.DeleteFunc(slices.Clone(g.Classic), func(have string) bool { return slices.Contains(in.LoadBalancerNames, have) })
		return nil
	})
}

// registerWithClassics registers an instance with those of the named Classic load balancers that still exist.
func (w *world) registerWithClassics(names []string, id string) {
	for _, name := range names {
		if b := w.Classic[name]; b != nil {
			w.addClassicMember(b, id)
		}
	}
}

// deregisterFromClassics deregisters an instance from the named Classic load balancers and returns the longest draining time.
func (w *world) deregisterFromClassics(names []string, id string) time.Duration {
	var longest time.Duration
	for _, name := range names {
		if b := w.Classic[name]; b != nil {
			longest = max(longest, w.removeClassicMember(b, id))
		}
	}
	return longest
}
