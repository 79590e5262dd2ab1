package review

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/test/framework/testsize"
)

var (
	seeds     = flag.Int("seeds", 0, "how many generated sequences of merges to check")
	firstSeed = flag.Int("first", 1, "the first seed")
)

// A toggle is a field of the manifests with two values. The first is the example's.
type toggle struct {
	values [2]string
	// isRisky says whether a change to each value needs an approval.
	isRisky [2]bool
}

var (
	machineType = toggle{[2]string{"t3.medium\n  minSize: 3", "t3.large\n  minSize: 3"}, [2]bool{true, true}}
	sshAccess   = toggle{[2]string{"sshAccess:\n  - 10.0.0.0/8", "sshAccess:\n  - 0.0.0.0/0"}, [2]bool{false, true}}
	costTag     = toggle{[2]string{"spec:\n  api:", "spec:\n  cloudLabels: {team: shop}\n  api:"}, [2]bool{false, false}}
)

// A setting is a toggle of one cluster.
type setting struct {
	cluster string
	toggle
}

// settings has the index of a value for each setting.
type settings map[setting]int

// A merger makes random pushes and merges. It knows, without asking the product, which values have reached the branch unapproved.
type merger struct {
	*forge
	random *rand.Rand
	all    []setting
	// head is what the branch has. unapproved has the settings of the pushes and merges that lacked an approval, with the commit.
	head       settings
	unapproved map[setting]string
	// behindHold are the settings that have changed since their cluster got such a commit.
	behindHold map[setting]bool
	// proposed has what each open pull request sets.
	proposed map[int]settings
	// mayRelease has the clusters for which a pull request was approved while they had unapproved settings.
	mayRelease map[int][]string
}

func TestGeneratedMergesAreHeldExactlyIfTheyLackApprovals(t *testing.T) {
	count := *seeds
	if count == 0 {
		count = testsize.Choose(3, 6)
	}

	for seed := *firstSeed; seed < *firstSeed+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			clusters := []string{"one.example.com", "two.example.com"}
			m := merger{
				forge:  newForge(t, []host.Kind{host.GitHub, host.GitLab, host.Gitea}[seed%3], clusters...),
				random: rand.New(rand.NewPCG(uint64(seed), 0)),
				head:   settings{}, unapproved: map[setting]string{}, behindHold: map[setting]bool{},
				proposed: map[int]settings{}, mayRelease: map[int][]string{},
			}
			for _, cluster := range clusters {
				m.all = append(m.all, setting{cluster, machineType}, setting{cluster, sshAccess}, setting{cluster, costTag})
			}

			events := []func(){
				m.propose, m.propose, m.propose, m.approveOne, m.approveOne, m.mergeOne, m.mergeOne, m.mergeOne, m.updateOne,
				m.pushOne, m.revertOne, m.releaseOne, m.verify, m.verify, m.reviewAll, m.restartOrLose,
				m.pullOne, m.relocate, m.dismissReviewer,
			}
			for range 48 {
				events[m.random.IntN(len(events))]()
			}

			for m.verify(); len(m.unapproved) > 0; m.verify() {
				m.revertOne()
			}
		})
	}
}

func (s setting) String() string {
	return s.cluster + " " + strings.Join(strings.Fields(s.values[1]), " ")
}

// set commits a value.
func (m *merger) set(s setting, value int) {
	m.edit(m.fileOf(s.cluster), s.values[1-value], s.values[value])
}

// pickSetting returns a setting whose value on the branch is approved, or is not.
func (m *merger) pickSetting(isUnapproved bool) (setting, bool) {
	candidates := slices.DeleteFunc(slices.Clone(m.all), func(s setting) bool { return (m.unapproved[s] != "") != isUnapproved })
	if len(candidates) == 0 {
		return setting{}, false
	}
	return candidates[m.random.IntN(len(candidates))], true
}

// pickPull returns an open pull request. It first closes those that the branch has overtaken, as their authors would.
func (m *merger) pickPull() (int, bool) {
	for number, wanted := range m.proposed {
		for s, value := range wanted {
			if _, isOpen := m.proposed[number]; isOpen && (m.head[s] == value || m.unapproved[s] != "") {
				m.close(number)
				delete(m.proposed, number)
			}
		}
	}

	numbers := slices.Sorted(maps.Keys(m.proposed))
	if len(numbers) == 0 {
		return 0, false
	}
	return numbers[m.random.IntN(len(numbers))], true
}

func (m *merger) propose() {
	if _, found := m.pickSetting(false); !found {
		return
	}

	wanted := settings{}
	number := m.open(func() {
		for range 1 + m.random.IntN(3) {
			s, found := m.pickSetting(false)
			if _, isSet := wanted[s]; found && !isSet {
				wanted[s] = 1 - m.head[s]
				m.set(s, wanted[s])
				if isLong := m.random.IntN(6) == 0; isLong {
					for range 6 {
						m.set(s, m.head[s])
						m.set(s, wanted[s])
					}
				}
			}
		}
	})
	m.proposed[number] = wanted
	m.t.Logf("#%d proposes %v", number, wanted)
}

// approveOne has a reviewer read the plan, and approve.
func (m *merger) approveOne() {
	number, found := m.pickPull()
	if !found {
		return
	}

	m.reviewAll()
	m.approve(number)
	m.mayRelease[number] = m.listHeld()
	m.t.Logf("#%d is approved", number)
}

func (m *merger) updateOne() {
	if number, found := m.pickPull(); found {
		m.t.Logf("#%d is updated", number)
		m.updateBranch(number)
	}
}

func (m *merger) pickStyle() mergeStyle {
	styles := mergeStyles[m.kind]
	return styles[m.random.IntN(len(styles))]
}

func (m *merger) mergeOne() {
	number, found := m.pickPull()
	if !found {
		return
	}

	wanted, isApproved := m.proposed[number], len(m.reviews[number]) > 0
	if !isApproved && !m.prepareUnapproved(wanted) {
		return
	}

	style := m.pickStyle()

	// GitLab's rebase replaces the commit that was approved. Only the service's record then says what the reviewer has seen, so the
	// approval must be as new as that record, and the service must judge the merge before it loses it.
	if needsRecord := isApproved && m.kind == host.GitLab && (style == rebase || style == rebaseAndMerge); needsRecord {
		m.verify()
		m.reviewAll()
		m.approve(number)
		m.mayRelease[number] = m.listHeld()
		defer m.verify()
	}

	m.t.Logf("#%d is merged by %s", number, style)
	m.merge(number, style)
	delete(m.proposed, number)
	m.land(wanted, isApproved)

	// Whether the reviewer was shown all that is held depends on the commits since, so the service may decide either way.
	if len(m.mayRelease[number]) > 0 {
		holds := m.poll()
		maps.DeleteFunc(m.unapproved, func(s setting, _ string) bool {
			return slices.Contains(m.mayRelease[number], s.cluster) && !holds[s.cluster].Reason.IsSet()
		})
	}
}

// prepareUnapproved reports whether the result of landing values without an approval is beyond doubt. It is not if they undo what has
// never been authorized. It closes the approved pull requests that set the same, because that very difference has its approvals.
func (m *merger) prepareUnapproved(values settings) bool {
	for s := range values {
		if m.behindHold[s] && slices.Contains(m.listHeld(), s.cluster) {
			return false
		}
	}

	for number, wanted := range m.proposed {
		for s := range values {
			if _, overlaps := wanted[s]; overlaps && len(m.reviews[number]) > 0 && m.proposed[number] != nil {
				m.close(number)
				delete(m.proposed, number)
			}
		}
	}
	return true
}

// land records a push or a merge. It is judged as a whole for each cluster, so its free edits wait with the others.
func (m *merger) land(values settings, isApproved bool) {
	held := m.listHeld()
	maps.DeleteFunc(m.behindHold, func(s setting, _ bool) bool { return !slices.Contains(held, s.cluster) })

	lacksApproval := map[string]bool{}
	for s, value := range values {
		m.head[s], m.behindHold[s] = value, slices.Contains(held, s.cluster)
		lacksApproval[s.cluster] = lacksApproval[s.cluster] || (s.isRisky[value] && !isApproved)
	}
	for s := range values {
		if lacksApproval[s.cluster] {
			m.unapproved[s] = m.git("rev-parse", "main")
		}
	}
}

func (m *merger) pushOne() {
	s, found := m.pickSetting(false)
	if values := (settings{s: 1 - m.head[s]}); found && m.prepareUnapproved(values) {
		m.t.Logf("a push sets %v", values)
		m.set(s, values[s])
		m.land(values, false)
	}
}

// revertOne takes back, in one commit, what an unapproved push or merge has done to one cluster.
func (m *merger) revertOne() {
	picked, found := m.pickSetting(true)
	if !found {
		return
	}

	before, commit := m.git("rev-parse", "main"), m.unapproved[picked]
	for _, s := range m.all {
		if s.cluster == picked.cluster && m.unapproved[s] == commit {
			m.t.Logf("a push reverts %v", s)
			m.head[s] = 1 - m.head[s]
			m.set(s, m.head[s])
			delete(m.unapproved, s)
		}
	}
	m.git("reset", "-q", "--soft", before)
	m.commit()
}

// releaseOne approves all that is held, in a pull request that changes nothing.
func (m *merger) releaseOne() {
	if len(m.unapproved) == 0 {
		return
	}

	m.verify()
	number := m.open(func() {
		m.write("README.md", fmt.Sprint(m.random.Uint64()))
		m.commit()
	})
	m.review()
	m.approve(number)

	style := m.pickStyle()
	m.t.Logf("#%d releases %v by %s", number, m.listHeld(), style)
	m.merge(number, style)
	clear(m.unapproved)
	m.verify()
}

func (m *merger) reviewAll() {
	m.t.Log("the service reviews")
	m.review()
}

func (m *merger) restartOrLose() {
	if m.random.IntN(2) == 0 {
		m.t.Log("the service restarts")
		m.restart()
	} else {
		m.t.Log("the service loses its records")
		m.loseRecords()
	}
}

// pullOne pushes the result of git pull in a clone that lacks the last few commits.
func (m *merger) pullOne() {
	line := strings.Fields(m.git("rev-list", "--first-parent", "--max-count=4", "main"))
	m.t.Log("a stale clone pulls and pushes")
	m.pullAndPush(line[m.random.IntN(len(line))], m.addNote)
}

// relocate moves a folder, the repository, or all clusters to another shard. All are in one environment, so that needs no approval.
func (m *merger) relocate() {
	kind := m.random.IntN(3)
	if kind == 0 {
		m.t.Log("the repository moves")
		m.moveRepository()
		return
	}

	for number := range m.proposed {
		m.close(number)
		delete(m.proposed, number)
	}

	folder := fmt.Sprint("folder-", m.random.Uint32())
	if kind == 1 {
		cluster := m.all[m.random.IntN(len(m.all))].cluster
		m.t.Logf("%s moves to %s", cluster, folder)
		m.move(cluster, path.Join(m.path, folder))
		return
	}

	// The shard that loses the clusters has judged all that came before.
	m.verify()
	m.t.Logf("the clusters move to the shard of %s", folder)
	for _, cluster := range slices.Sorted(maps.Keys(m.running)) {
		m.move(cluster, folder)
	}
	m.path = folder
	m.loseRecords()
}

// dismissReviewer lets the reviewer leave. That ends the approvals of open pull requests, and no verdict.
func (m *merger) dismissReviewer() {
	m.verify()
	m.t.Logf("%s leaves", m.reviewer)
	m.replaceReviewer()
	for number := range m.proposed {
		delete(m.reviews, number)
		delete(m.mayRelease, number)
	}
}

func (m *merger) listHeld() (clusters []string) {
	for s := range m.unapproved {
		clusters = append(clusters, s.cluster)
	}
	return slices.Compact(slices.Sorted(slices.Values(clusters)))
}

// verify checks that exactly the clusters with an unapproved setting are held, and that they stay without it.
func (m *merger) verify() {
	m.t.Log("the service polls")
	holds := m.wantHeld("after these events", m.listHeld()...)

	for s := range m.unapproved {
		if kept := m.git("show", holds[s.cluster].Commit+":"+holds[s.cluster].Cluster.File); s.isRisky[m.head[s]] && strings.Contains(kept, s.values[m.head[s]]) {
			m.t.Fatalf("%v is applied without an approval", s)
		}
	}
}
