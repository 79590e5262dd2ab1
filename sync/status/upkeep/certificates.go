package upkeep

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

const day = 24 * time.Hour

// A Notice says how long before its expiry a certificate is [Due], and then [Required].
type Notice struct{ Due, Required time.Duration }

// A node gets its certificates when it boots, and its notice includes a monthly maintenance window. A CA needs more, because its
// rotation takes days and involves the cluster's clients. The chart's alert has the same periods.
var (
	NodeNotice      = Notice{Due: 30 * day, Required: 7 * day}
	AuthorityNotice = Notice{Due: 180 * day, Required: 30 * day}
)

// Judge returns the state of a certificate.
func (n Notice) Judge(expires, now time.Time) State {
	switch left := expires.Sub(now); {
	case left < n.Required:
		return Required
	case left < n.Due:
		return Due
	}
	return Current
}

// assessAuthorities returns one item for the keysets that expire on the same day.
func (f Facts) assessAuthorities() []Item {
	if len(f.Authorities) == 0 && f.Unplanned != "" {
		return []Item{Item{Kind: Authority}.notCompared(Unknown, f.Unplanned)}
	}

	var items []Item
	for _, keyset := range slices.Sorted(maps.Keys(f.Authorities)) {
		first := slices.MinFunc(f.Authorities[keyset], time.Time.Compare)
		last := slices.MaxFunc(f.Authorities[keyset], time.Time.Compare)
		item := Item{Kind: Authority, State: AuthorityNotice.Judge(first, f.Now), Subjects: []string{keyset}, Expires: first}

		// A keyset that also has a young certificate is half rotated, and must not be rotated again.
		item.Requested = item.State.IsDue() && AuthorityNotice.Judge(last, f.Now) == Current
		items = append(items, item)
	}

	slices.SortStableFunc(items, func(a, b Item) int { return a.Expires.Compare(b.Expires) })
	items = mergeItems(items, func(a, b Item) bool {
		isSameDay := formatDate(a.Expires) == formatDate(b.Expires)
		return isSameDay && a.Requested == b.Requested
	})

	for i := range items {
		item := &items[i]
		slices.Sort(item.Subjects)
		if !item.State.IsDue() {
			continue
		}

		keysets, date := printable.JoinFirst(item.Subjects, 2, ", "), formatDate(item.Expires)
		item.Why = condition.Of(condition.AuthorityExpires, "keysets", keysets, "date", date)
		if item.Requested {
			item.Why = condition.Of(condition.AuthorityRetires, "keysets", keysets, "date", date)
		}
		item.Why.About = strings.Join(item.Subjects, ",")
		item.Requested = item.Requested || f.RotationWaits
	}
	return items
}

// assessNodes judges each group by its oldest instance. The groups that are current share two items: with an API server, and without.
func (f Facts) assessNodes() []Item {
	var items []Item
	for _, oldest := range (health.Cluster{Instances: f.Instances}).ListOldestNodes() {
		items = append(items, f.assessNode(oldest))
	}

	items = mergeItems(items, func(a, b Item) bool { return a.State == Current && b.State == Current && a.ServesAPI == b.ServesAPI })
	for _, item := range items {
		slices.Sort(item.Subjects)
	}
	return items
}

func (f Facts) assessNode(oldest topology.Instance) Item {
	owner := oldest.Owner()
	expires := health.EstimateExpiry(oldest.Launched)
	item := Item{
		Kind:      NodeCertificates,
		State:     NodeNotice.Judge(expires, f.Now),
		Subjects:  []string{owner.Name},
		Expires:   expires,
		ServesAPI: oldest.Role.ServesAPI(),
	}

	if at := slices.IndexFunc(f.Groups, func(group Group) bool { return group.Group == owner }); at >= 0 {
		isInTime := func(rollAt time.Time) bool {
			return rollAt.After(oldest.Launched) && (rollAt.Before(expires) || !rollAt.After(f.Now))
		}
		item.Subjects = []string{f.Groups[at].InstanceGroup}
		item.Requested = item.State.IsDue() && slices.ContainsFunc(f.Groups[at].RollAt, isInTime)
	}

	switch {
	case !f.Now.Before(expires):
		item.Why = condition.Of(condition.CertificatesOverdue,
			"instance", oldest.ID,
			"group", owner.Name,
			"launched", formatDate(oldest.Launched),
		).WithSubject(owner)
	case item.State.IsDue():
		item.Why = condition.Of(condition.CertificatesExpire,
			"instance", oldest.ID,
			"group", owner.Name,
			"earliest", formatDate(expires),
			"latest", formatDate(expires.Add(health.CertificateSkew)),
		).WithSubject(owner)
	}
	return item
}
