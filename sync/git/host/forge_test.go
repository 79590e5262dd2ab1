package host_test

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/host"
)

// forge is the in-memory state of one repository on a Git host. fakeGitHub and fakeGitLab each serve it through their own API.
type forge struct {
	mu    sync.Mutex
	roles map[string]host.Role
	// posted holds all posted statuses, oldest first.
	posted map[string][]commitstatus.Status // by commit
	pulls  []*fakePull
	lastID int64
}

type fakePull struct {
	number       int
	author, head string
	fork         bool
	files        []string
	comments     []*comment
	approvals    []approval
	opened       time.Time
	// merged is the merge commit, or empty if the pull request is not merged. mergedBy is the user who merged it.
	merged, mergedBy string
}

type comment struct {
	id               int64
	author, body     string
	created, updated time.Time
}

type approval struct {
	reviewer, head string
	at             time.Time
}

// sre is a team whose only member is bob.
const sre = "acme/sre"

const forgeTip = "6dcb09b5b57875f334f61aebed695e2e4193db5e"

func newForge() *forge {
	return &forge{
		roles:  map[string]host.Role{"robot": host.Admin, "ada": host.Admin, "bob": host.Write, "cleo": host.Read, "mallory": host.None},
		posted: map[string][]commitstatus.Status{},
	}
}

// now returns the current time truncated to seconds, like the timestamps of real hosts.
func (f *forge) now() time.Time { return time.Now().UTC().Truncate(time.Second) }

func (f *forge) nextID() int64 {
	f.lastID++
	return f.lastID
}

// userID returns a user's numeric ID.
func (f *forge) userID(name string) int {
	return 100 + slices.Index(slices.Sorted(maps.Keys(f.roles)), name)
}

func (f *forge) hasCommit(commit string) bool {
	return commit == forgeTip || slices.ContainsFunc(f.pulls, func(p *fakePull) bool { return p.head == commit || p.merged == commit })
}

// pullsWithCommit returns the pull requests whose head or merge commit is commit.
func (f *forge) pullsWithCommit(commit string) []*fakePull {
	return slices.DeleteFunc(slices.Clone(f.pulls), func(p *fakePull) bool { return p.head != commit && p.merged != commit })
}

// openPulls returns the pull requests that are not merged.
func (f *forge) openPulls() []*fakePull {
	return slices.DeleteFunc(slices.Clone(f.pulls), func(p *fakePull) bool { return p.merged != "" })
}

func (f *forge) findPull(number string) *fakePull {
	for _, p := range f.pulls {
		if fmt.Sprint(p.number) == number {
			return p
		}
	}
	return nil
}

// findComment returns the comment with the given ID and the pull request that it is on.
func (f *forge) findComment(id string) (*fakePull, *comment) {
	for _, p := range f.pulls {
		for _, c := range p.comments {
			if fmt.Sprint(c.id) == id {
				return p, c
			}
		}
	}
	return nil, nil
}

func (f *forge) appendComment(p *fakePull, author, body string) *comment {
	c := &comment{id: f.nextID(), author: author, body: body, created: f.now(), updated: f.now()}
	p.comments = append(p.comments, c)
	return c
}

// forgeFixture implements the users' actions by changing a forge directly, without an API.
type forgeFixture struct {
	*forge

	proxy *faultProxy
}

func (g *forgeFixture) faults() faultInjector { return g.proxy }

func (g *forgeFixture) pageSize() int { return 100 }

func (g *forgeFixture) mainTip(*testing.T) string { return forgeTip }

func (g *forgeFixture) statuses(_ *testing.T, commit string) map[string]string {
	g.mu.Lock()
	defer g.mu.Unlock()
	seen := map[string]string{}
	for _, s := range g.posted[commit] {
		seen[s.Context] = string(s.State) + ": " + s.Description
	}
	return seen
}

func (g *forgeFixture) openPullRequest(_ *testing.T, author string, fork bool, files ...string) (number int, head string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	number = len(g.pulls) + 1
	p := &fakePull{number: number, author: author, head: fmt.Sprintf("%040x", 0xabc000+number), fork: fork, files: slices.Sorted(slices.Values(files)), opened: g.now()}
	g.pulls = append(g.pulls, p)
	return number, p.head
}

func (g *forgeFixture) openPullRequests(t *testing.T, count int) {
	for range count {
		g.openPullRequest(t, "bob", false, "many")
	}
}

func (g *forgeFixture) postComment(_ *testing.T, number int, author, body string) int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.appendComment(g.findPull(fmt.Sprint(number)), author, body).id
}

func (g *forgeFixture) updateComment(_ *testing.T, _ int, id int64, body string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	_, c := g.forge.findComment(fmt.Sprint(id))
	c.body, c.updated = body, g.now()
}

func (g *forgeFixture) approve(_ *testing.T, number int, reviewer string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	p := g.findPull(fmt.Sprint(number))
	p.approvals = append(p.approvals, approval{reviewer, p.head, g.now()})
}

func (g *forgeFixture) merge(_ *testing.T, number int, _ string) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	p := g.findPull(fmt.Sprint(number))
	p.merged, p.mergedBy = fmt.Sprintf("%040x", 0xdef000+number), "ada"
	return p.merged
}

func (g *forgeFixture) comments(_ *testing.T, number int) []postedComment {
	g.mu.Lock()
	defer g.mu.Unlock()
	var all []postedComment
	for _, c := range g.findPull(fmt.Sprint(number)).comments {
		all = append(all, postedComment{c.author, c.body})
	}
	return all
}

func (p *fakePull) removeComment(c *comment) {
	p.comments = slices.DeleteFunc(p.comments, func(other *comment) bool { return other == c })
}
