package rules

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
)

// An Image is an AMI that a cluster has chosen, and how far the cluster has tested it. It is stored.
type Image struct {
	Use desired.ImageUse `json:"use"`

	// AMI is the image's ID in Region. In another region, it is found by Owner and Name.
	AMI     string    `json:"ami"`
	Region  string    `json:"region"`
	Owner   string    `json:"owner,omitempty"`
	Name    string    `json:"name,omitempty"`
	Created time.Time `json:"created,omitzero"`

	// Since is when the cluster had rolled it out and was healthy, or zero. Until is when quorate.dev/follow-image replaced it, or
	// zero.
	Since time.Time `json:"since,omitzero"`
	Until time.Time `json:"until,omitzero"`
	// Unused is set if its rollout has ended, and no node has run it.
	Unused bool `json:"unused,omitempty"`
}

// IsNewerThan reports whether the image was published after the other. Each region has its own date for the same image.
func (i Image) IsNewerThan(other Image) bool {
	hasSamePublisher := i.Owner == other.Owner || i.Use.IsPublicParameter() // which may use another account in another region
	isSame := hasSamePublisher && i.Name == other.Name
	return !isSame && cmp.Or(i.Created.Compare(other.Created), cmp.Compare(i.Name, other.Name)) > 0
}

// Earlier is what one plan knows of the environments before its cluster. The zero value has none.
type Earlier struct {
	Rules Rules
	// Environment is that of the planned cluster.
	Environment Environment
	// Clusters are the other clusters of the repository, as they were at the time Now.
	Clusters []ClusterState
	Now      time.Time
	// Unread is set in place of Clusters by a command that has not read them. Any of them may use any image.
	Unread bool
	// Revision tells package promotion whether Clusters is out of date.
	Revision int
}

// Exists reports whether any environment comes before the cluster's.
func (e Earlier) Exists() bool { return len(e.Environment.After) > 0 }

// An ImageSource says where a group gets its AMI from. It is zero if no earlier cluster uses the group's image.
type ImageSource struct {
	Cluster string
	// Image is zero while it is not known which AMI that cluster will test.
	Image Image
	// Wait has a reason until the image has soaked.
	Wait Verdict
}

// FindImage returns the AMI that the earlier environments offer for a use. pinned is the AMI that the group has, if any.
//
// That is the newest one that they run. As with a commit, it waits until each of their clusters is healthy and has soaked its own.
// Meanwhile the one before it is offered, if that had soaked and is new to the group. Otherwise a group whose window is rare would
// miss every image of a publisher who releases often.
func (e Earlier) FindImage(use desired.ImageUse, pinned Image) ImageSource {
	if e.Unread && e.Exists() {
		name := e.Environment.After[0]
		return ImageSource{Cluster: name, Wait: Verdict{Answer: Wait, Reason: condition.Of(condition.ImageUntested, "cluster", name)}}
	}

	users := e.ListUsers(use)
	if len(users) == 0 {
		return ImageSource{}
	}

	// What such a cluster runs now is about to be replaced. A group that took it would use up its refresh for nothing.
	for _, user := range users {
		if !user.hasChosen(use) {
			return ImageSource{Cluster: user.Cluster, Wait: e.checkImage(user, Image{})}
		}
	}

	isCurrent := func(_ ClusterState, image Image) bool { return image.Until.IsZero() }
	newest := e.chooseImage(users, use, isCurrent)
	if !newest.Wait.Reason.IsSet() {
		return newest
	}

	hasSoaked := func(user ClusterState, image Image) bool { return e.checkImage(user, image).Answer == Proceed }
	if soaked := e.chooseImage(users, use, hasSoaked); !soaked.Wait.Reason.IsSet() && soaked.Image.IsNewerThan(pinned) {
		return soaked
	}
	return newest
}

// ListUsers returns the nearest earlier clusters that use an image, or whose manifests are unknown. The search goes past an
// environment that has none.
func (e Earlier) ListUsers(use desired.ImageUse) []ClusterState {
	byEnvironment := map[string][]ClusterState{}
	for _, other := range e.Clusters {
		if other.Unreadable || slices.ContainsFunc(other.ImageUses, use.IsSameImage) {
			name := e.Rules.EnvironmentFor(other.Path).Name
			byEnvironment[name] = append(byEnvironment[name], other)
		}
	}

	// An environment names only those above it. With after: [dev, staging], dev is often an image ahead, and staging decides.
	isEarlier := map[string]bool{}
	isOvertaken := map[string]bool{}
	for _, name := range e.Environment.After {
		isEarlier[name] = true
	}

	var users []ClusterState
	for _, environment := range slices.Backward(e.Rules.Environments) {
		if !isEarlier[environment.Name] {
			continue
		}

		own := byEnvironment[environment.Name]
		if !isOvertaken[environment.Name] {
			users = append(users, own...)
		}
		for _, name := range environment.After {
			isEarlier[name] = true
			isOvertaken[name] = isOvertaken[name] || isOvertaken[environment.Name] || len(own) > 0
		}
	}
	return users
}

// hasChosen reports whether the cluster has an AMI for each group with the image, as its manifests now ask for it.
func (c ClusterState) hasChosen(use desired.ImageUse) bool {
	lacksAMI := func(wanted desired.ImageUse) bool {
		return wanted.IsSameImage(use) && !slices.ContainsFunc(c.Images, func(image Image) bool { return image.Use == wanted })
	}
	return !c.Unreadable && !slices.ContainsFunc(c.ImageUses, lacksAMI)
}

// chooseImage returns the best of the users' images that count, with the first wait of any user.
func (e Earlier) chooseImage(users []ClusterState, use desired.ImageUse, counts func(ClusterState, Image) bool) ImageSource {
	var source ImageSource
	best := make([]Image, len(users))
	for i, user := range users {
		for _, image := range user.Images {
			isWanted := image.Use.IsSameImage(use) && slices.Contains(user.ImageUses, image.Use)
			if isWanted && counts(user, image) && image.isBetterThan(best[i]) {
				best[i] = image
			}
		}
		if best[i].isBetterThan(source.Image) {
			source = ImageSource{Cluster: user.Cluster, Image: best[i]}
		}
	}

	for i, user := range users {
		own := best[i]
		switch {
		case own.Unused && !source.Image.Unused:
			continue // another cluster has the nodes to test it
		case own.Use.Follow && source.Image.IsNewerThan(own):
			own = Image{} // it is about to take the newer one, and may fail with it
		}

		if verdict := e.checkImage(user, own); verdict.Answer != Proceed {
			source.Wait = verdict
			break
		}
	}
	return source
}

// isBetterThan prefers an image that has nodes, and then the newer one.
func (i Image) isBetterThan(other Image) bool {
	switch {
	case i.AMI == "" || other.AMI == "":
		return i.AMI != ""
	case i.Unused != other.Unused:
		return other.Unused
	}
	return i.IsNewerThan(other)
}

// checkImage blocks an image until an earlier cluster has been healthy with it for the soak. The zero image has not begun.
func (e Earlier) checkImage(user ClusterState, image Image) Verdict {
	env := e.Environment
	verdict := evaluation{env: env}.checkEarlierCluster(e.Rules.EnvironmentFor(user.Path).Name, user, "")
	verdict.WaitsFor = []string{user.Cluster}
	if verdict.Answer != Proceed {
		return verdict
	}

	verdict.Answer = Wait
	isReplaced := !image.Until.IsZero()
	switch {
	case image.Unused:
		verdict.Reason = condition.Of(condition.ImageNotRun, "cluster", user.Cluster, "ami", image.AMI)
		return verdict
	case image.Since.IsZero(), isReplaced && image.Until.Sub(image.Since) < env.Soak:
		verdict.Reason = condition.Of(condition.ImageUntested, "cluster", user.Cluster)
		return verdict
	case isReplaced:
		return proceed
	}

	// Whatever restarts the soak of a commit also restarts that of an image.
	since := image.Since
	if user.Healthy.After(since) {
		since = user.Healthy
	}
	verdict.Until = since.Add(env.Soak)
	if !e.Now.Before(verdict.Until) {
		return proceed
	}

	verdict.Reason = condition.Of(condition.ImageSoaks,
		"environment", env.Name,
		"ready", FormatTime(verdict.Until.In(env.zone())),
		"cluster", user.Cluster,
		"ami", image.AMI,
		"since", FormatTime(since.In(env.zone())),
	)
	return verdict
}

// checkImages blocks a plan with an AMI, or an edit of what nodes launch, that no earlier environment has soaked.
func (e evaluation) checkImages() Verdict {
	if !e.ImageWait.Reason.IsSet() {
		return proceed
	}
	if e.ImageWait.Until.IsZero() {
		return e.ImageWait
	}
	return e.withLaterWait(e.ImageWait)
}

// forecastImages adds the wait for an image to the outlook of the earlier environments, unless that covers it.
func (e evaluation) forecastImages(outlook Outlook) Outlook {
	wait := e.ImageWait
	endsLater := wait.Until.After(outlook.Earliest)
	if !wait.Reason.IsSet() || (len(outlook.Waits) > 0 && !endsLater) {
		return outlook
	}

	what := "a tested image"
	if wait.Reason.Is(condition.EditNotRun, condition.ChangeSoaks, condition.OtherUnobserved) {
		what = "an earlier environment's nodes to run the change"
	}
	outlook.Waits = append(outlook.Waits, what)
	if endsLater {
		outlook.Earliest = wait.Until
		outlook.IsScheduled = true
	}
	return outlook
}
