package awssim

import "time"

// AWS accepts maxModifications of a volume within any modificationPeriod (API reference, ModifyVolume).
const (
	maxModifications   = 4
	modificationPeriod = 24 * time.Hour
)

// volumeModification is the latest modification of a volume. The volume's own fields have the new values from the start.
type volumeModification struct {
	State    string // modifying, optimizing, completed
	Original volumeSettings
	Target   volumeSettings
	Start    time.Time
	End      time.Time
}

// volumeSettings holds the settings that ModifyVolume changes.
type volumeSettings struct {
	Type       string
	Size       int
	IOPS       int
	Throughput int
}

func (v *volume) settings() volumeSettings {
	return volumeSettings{v.Type, v.Size, v.IOPS, v.Throughput}
}

type modifyVolumeInput struct {
	VolumeID   string `wire:"VolumeId"`
	Size       *int
	VolumeType string
	IOPS       *int `wire:"Iops"`
	Throughput *int
}

type modifyVolumeOutput struct {
	Modification volumeModificationXML `xml:"volumeModification"`
}

func (w *world) modifyVolume(in modifyVolumeInput) (modifyVolumeOutput, error) {
	v, err := w.volume(in.VolumeID)
	if err != nil {
		return modifyVolumeOutput{}, err
	}
	target, err := w.modifiedSettings(v, in)
	if err != nil {
		return modifyVolumeOutput{}, err
	}
	v.Changes = &volumeModification{State: "modifying", Original: v.settings(), Target: target, Start: w.now()}
	v.Type, v.Size, v.IOPS, v.Throughput = target.Type, target.Size, target.IOPS, target.Throughput
	v.Modified = append(v.Modified, w.now())
	w.advanceModification(v.ID, v.Changes.Start)
	return modifyVolumeOutput{newVolumeModificationXML(v)}, nil
}

// modifiedSettings validates a modification and returns the resulting settings. Omitted settings keep their values, except
// that a new type resets IOPS and throughput to its defaults.
func (w *world) modifiedSettings(v *volume, in modifyVolumeInput) (volumeSettings, error) {
	if v.Changes != nil && v.Changes.State != "completed" {
		return volumeSettings{}, refuse("IncorrectModificationState", "The last modification of %s is %s", v.ID, v.Changes.State)
	}
	if oldest := len(v.Modified) - maxModifications; oldest >= 0 && w.now().Before(v.Modified[oldest].Add(w.scaled(modificationPeriod))) {
		return volumeSettings{}, refuse("VolumeModificationRateExceeded", "%s has been modified too often in the last 24 hours", v.ID)
	}
	if in.Size != nil && *in.Size < v.Size {
		return volumeSettings{}, refuse("InvalidParameterValue", "New size cannot be smaller than existing size")
	}
	if v.State == "creating" {
		return volumeSettings{}, refuse("IncorrectState", "Volume %s is in the state creating", v.ID)
	}
	next := *v
	if in.Size != nil {
		next.Size = *in.Size
	}
	if in.VolumeType == "" || in.VolumeType == v.Type {
		in.VolumeType = v.Type
		limits := volumeTypes[v.Type]
		if in.IOPS == nil && limits.maxIOPS > 0 {
			in.IOPS = &v.IOPS
		}
		if in.Throughput == nil && limits.throughput {
			in.Throughput = &v.Throughput
		}
	}
	if err := next.setPerformance(in.VolumeType, in.IOPS, in.Throughput); err != nil {
		return volumeSettings{}, err
	}
	return next.settings(), nil
}

// advanceModification moves the modification that began at start through its states.
func (w *world) advanceModification(id string, start time.Time) {
	w.after(volumeModifyDelay, func(w *world) {
		v, exists := w.Volumes[id]
		if !exists || !v.Changes.Start.Equal(start) {
			return
		}
		if v.Changes.State == "modifying" {
			v.Changes.State = "optimizing"
			w.advanceModification(id, start)
			return
		}
		v.Changes.State, v.Changes.End = "completed", w.now()
	})
}

var volumeModificationFilters = filterTable[*volume]{
	"volume-id":          func(_ *world, v *volume) []string { return one(v.ID) },
	"modification-state": func(_ *world, v *volume) []string { return one(v.Changes.State) },
}

type describeModificationsOutput struct {
	Modifications items[volumeModificationXML] `xml:"volumeModificationSet"`
	NextToken     string                       `xml:"nextToken,omitempty"`
}

func (w *world) describeVolumesModifications(in describeVolumesInput) (describeModificationsOutput, error) {
	rows := map[string]*volume{}
	for id, v := range w.Volumes {
		if v.Changes != nil {
			rows[id] = v
		}
	}
	for _, id := range in.VolumeIDs {
		if _, err := w.volume(id); err != nil {
			return describeModificationsOutput{}, err
		}
	}
	list, next, err := describe(w, rows, in.VolumeIDs, in.query, volumeModificationFilters, "InvalidVolumeModification.NotFound")
	return describeModificationsOutput{itemsOf(list, newVolumeModificationXML), next}, err
}

type volumeModificationXML struct {
	VolumeID           string     `xml:"volumeId"`
	State              string     `xml:"modificationState"`
	OriginalType       string     `xml:"originalVolumeType"`
	OriginalSize       int        `xml:"originalSize"`
	OriginalIOPS       int        `xml:"originalIops,omitempty"`
	OriginalThroughput int        `xml:"originalThroughput,omitempty"`
	TargetType         string     `xml:"targetVolumeType"`
	TargetSize         int        `xml:"targetSize"`
	TargetIOPS         int        `xml:"targetIops,omitempty"`
	TargetThroughput   int        `xml:"targetThroughput,omitempty"`
	Progress           int        `xml:"progress"`
	Start              time.Time  `xml:"startTime"`
	End                *time.Time `xml:"endTime"`
}

func newVolumeModificationXML(v *volume) volumeModificationXML {
	m := v.Changes
	x := volumeModificationXML{
		v.ID, m.State,
		m.Original.Type, m.Original.Size, m.Original.IOPS, m.Original.Throughput,
		m.Target.Type, m.Target.Size, m.Target.IOPS, m.Target.Throughput,
		0, m.Start, nil,
	}
	if m.State == "completed" {
		x.Progress, x.End = 100, &m.End
	}
	return x
}
