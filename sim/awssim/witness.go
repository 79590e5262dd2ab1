package awssim

import (
	"maps"
	"slices"
	"time"
)

// These methods let tests check the effects of a client's calls. They bypass all injected faults.

// Snapshot is a snapshot of a volume.
type Snapshot struct {
	ID        string
	Tags      map[string]string
	Begun     time.Time
	Completed bool
}

// Snapshots returns all snapshots, in no particular order.
func (r *Region) Snapshots() []Snapshot {
	r.mu.Lock()
	defer r.mu.Unlock()
	var list []Snapshot
	for id, s := range r.world.Snapshots {
		list = append(list, Snapshot{ID: id, Tags: maps.Clone(r.world.Tags[id]), Begun: s.Start, Completed: s.State == "completed"})
	}
	return list
}

// Registered reports whether an instance is registered with a target group and is not draining.
func (r *Region) Registered(instanceID string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, g := range r.world.TargetGroups {
		for _, t := range g.Targets {
			if t.ID == instanceID && t.State != targetDraining {
				return true
			}
		}
	}
	return false
}

// Draining reports whether a target group still drains the connections of an instance.
func (r *Region) Draining(instanceID string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, g := range r.world.TargetGroups {
		for _, t := range g.Targets {
			if t.ID == instanceID && t.State == targetDraining {
				return true
			}
		}
	}
	return false
}

// TargetState returns the state of an instance in a target group, such as "healthy" or "draining". It is empty if it is no target.
func (r *Region) TargetState(arn, instanceID string) string {
	r.mu.Lock()
	defer r.mu.Unlock()

	if g, exists := r.world.TargetGroups[arn]; exists {
		for _, t := range g.Targets {
			if t.ID == instanceID {
				return string(t.State)
			}
		}
	}
	return ""
}

// HealthyTargets returns the set of the IDs of a target group's healthy targets.
func (r *Region) HealthyTargets(arn string) map[string]bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	healthy := map[string]bool{}
	if g, exists := r.world.TargetGroups[arn]; exists {
		for _, t := range g.Targets {
			if t.State == targetHealthy {
				healthy[t.ID] = true
			}
		}
	}
	return healthy
}

// Healthy reports whether an instance is registered with at least one target group, and is healthy in all of them.
func (r *Region) Healthy(instanceID string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	found := false
	for _, g := range r.world.TargetGroups {
		for _, t := range g.Targets {
			if t.ID != instanceID {
				continue
			}
			if found = true; t.State != targetHealthy {
				return false
			}
		}
	}
	return found
}

// A Template is the part of a launch template version by which tests tell versions apart.
type Template struct {
	Type     string
	Image    string // an AMI ID
	KeyName  string
	UserData string // in base64
	RootGiB  int    // the size of the first block device, or 0
}

func (d launchTemplateData) summarize() Template {
	t := Template{Type: d.InstanceType, Image: d.ImageID, KeyName: d.KeyName, UserData: d.UserData}
	if len(d.BlockDevices) == 0 {
		return t
	}

	if root := d.BlockDevices[0].EBS; root != nil && root.VolumeSize != nil {
		t.RootGiB = *root.VolumeSize
	}
	return t
}

// A Group is an Auto Scaling group.
type Group struct {
	Name              string
	Min, Max, Desired int
	TemplateID        string
	// Version is a number, $Latest or $Default. Launches is that version of the launch template, and Latest is the newest.
	// With a mixed instances policy, Launches has the type that the policy prefers.
	Version          string
	Launches, Latest Template
	// LaunchTags are the tags that its version of the launch template gives an instance.
	LaunchTags map[string]string
	// Lifecycles has the state of each instance, such as InService, by its ID.
	Lifecycles map[string]string
	// Protected has the IDs of the instances with scale-in protection, and ScaledIn of those that the group chose to terminate.
	Protected, ScaledIn []string
	Suspended           []string // the names of processes, sorted
	Tags                map[string]string
}

// Groups returns all Auto Scaling groups, sorted by name.
func (r *Region) Groups() []Group {
	r.mu.Lock()
	defer r.mu.Unlock()

	var list []Group
	for _, g := range sortedRows(r.world.ScalingGroups) {
		lifecycles := map[string]string{}
		var protected, scaledIn []string
		for _, i := range g.Instances {
			lifecycles[i.ID] = i.State
			if i.Protected {
				protected = append(protected, i.ID)
			}
			if i.ScaledIn {
				scaledIn = append(scaledIn, i.ID)
			}
		}

		launches := r.world.summarizeTemplate(g.Template.ID, g.Template.Version)
		if g.Mixed != nil && len(g.Mixed.Overrides) > 0 {
			launches.Type = g.Mixed.Overrides[0].Type
		}

		list = append(list, Group{
			Name:       g.Name,
			Min:        g.Min,
			Max:        g.Max,
			Desired:    g.Desired,
			TemplateID: g.Template.ID,
			Version:    g.Template.Version,
			Launches:   launches,
			Latest:     r.world.summarizeTemplate(g.Template.ID, "$Latest"),
			LaunchTags: r.world.launchTags(g.Template),
			Lifecycles: lifecycles,
			Protected:  protected,
			ScaledIn:   scaledIn,
			Suspended:  slices.Sorted(maps.Keys(g.Suspended)),
			Tags:       maps.Clone(r.world.Tags[g.ARN]),
		})
	}
	return list
}

// summarizeTemplate returns the zero value if the version does not exist.
func (w *world) summarizeTemplate(id, version string) Template {
	template, exists := w.LaunchTemplates[id]
	if !exists {
		return Template{}
	}

	v, err := template.version(version)
	if err != nil {
		return Template{}
	}
	return v.Data.summarize()
}

// launchTags returns nil if the version does not exist.
func (w *world) launchTags(choice templateChoice) map[string]string {
	_, version, err := w.templateData(templateVersionReference{
		templateReference: templateReference{LaunchTemplateID: choice.ID},
		Version:           choice.Version,
	})
	if err != nil {
		return nil
	}

	tags := map[string]string{}
	for _, spec := range version.Data.TagSpecifications {
		if spec.ResourceType != "instance" {
			continue
		}
		for _, t := range spec.Tags {
			tags[t.Key] = t.Value
		}
	}
	return tags
}

// A Volume is an EBS volume.
type Volume struct {
	ID         string
	Zone       string
	SizeGiB    int
	AttachedTo string // an instance ID, or empty
	Tags       map[string]string
}

// Volumes returns the volumes that have a tag with the given key, sorted by ID.
func (r *Region) Volumes(tagKey string) []Volume {
	r.mu.Lock()
	defer r.mu.Unlock()

	var list []Volume
	for _, v := range sortedRows(r.world.Volumes) {
		if _, tagged := r.world.Tags[v.ID][tagKey]; !tagged {
			continue
		}

		found := Volume{
			ID:      v.ID,
			Zone:    v.Zone,
			SizeGiB: v.Size,
			Tags:    maps.Clone(r.world.Tags[v.ID]),
		}
		if v.Attachment != nil {
			found.AttachedTo = v.Attachment.InstanceID
		}
		list = append(list, found)
	}
	return list
}

// TagsOf returns the tags of an EC2 resource.
func (r *Region) TagsOf(id string) map[string]string {
	r.mu.Lock()
	defer r.mu.Unlock()

	return maps.Clone(r.world.Tags[id])
}

// LaunchedWith returns the IDs of the volumes and the network interface that were created with an instance, and that it still has.
func (r *Region) LaunchedWith(instanceID string) (ids []string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	i, exists := r.world.Instances[instanceID]
	if !exists {
		return nil
	}

	for _, v := range r.world.volumesOf(instanceID) {
		device := v.Attachment.Device
		isMapped := slices.ContainsFunc(i.Data.BlockDevices, func(d blockDevice) bool { return d.DeviceName == device })
		if isMapped || device == i.Image.RootDevice {
			ids = append(ids, v.ID)
		}
	}
	if n := r.world.interfaceOf(instanceID); n != nil {
		ids = append(ids, n.ID)
	}
	return ids
}
