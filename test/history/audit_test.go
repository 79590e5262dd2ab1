package history

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/report/audit"
)

// An acceptedWrite is a request of Quorate that has changed something in AWS.
type acceptedWrite struct {
	what, requestID string
	at              time.Time
	by              *process
}

var requestIDPattern = regexp.MustCompile(`(?i)<requestId>([^<]+)<`)

// recordWrite remembers a write, unless AWS has refused it.
func (p *process) recordWrite(what string, response *httptest.ResponseRecorder) {
	if response.Code >= http.StatusMultipleChoices {
		return
	}

	write := acceptedWrite{
		what:      what,
		requestID: response.Header().Get("X-Amz-Request-Id"),
		at:        time.Now(),
		by:        p,
	}
	if match := requestIDPattern.FindSubmatch(response.Body.Bytes()); match != nil {
		write.requestID = string(match[1])
	}
	p.world.checker.writes = append(p.world.checker.writes, write)
	p.world.checker.effects.addWrite(what)
}

// writesStateStore reports whether a request changes one of kops's files. Quorate's own records are not audited.
func writesStateStore(request *http.Request) bool {
	isWrite := request.Method == http.MethodPut || request.Method == http.MethodDelete
	return isWrite && strings.Contains(request.URL.Host, "s3.") && !strings.Contains(request.URL.Path, "/.quorate/")
}

// checkAuditLog applies the rules about the audit log, once the world is at rest. Its last records may wait for a poll.
func (p player) checkAuditLog() {
	began := time.Now()
	for isDone := false; !isDone && !p.isOver(); {
		p.act(func() {
			trail := p.readTrail()
			isBroken := func(r rule) bool { return r.auditLog != nil && r.auditLog(p.world, trail) != "" }
			broken := slices.IndexFunc(rules, isBroken)

			isDone = broken < 0 || time.Since(began) >= reactionTime
			if isDone && broken >= 0 {
				p.checker.report(rules[broken], rules[broken].auditLog(p.world, trail))
			}
		})
		if !isDone {
			p.playMinute()
		}
	}
}

// readTrail reads the audit log as quorate history --verify does.
func (w *world) readTrail() audit.Trail {
	archive, err := gitrepo.OpenArchive(w.repository.Dir)
	w.must(err)
	notes, err := archive.Notes(audit.Ref)
	if errors.Is(err, gitrepo.ErrNoNotes) {
		return audit.Trail{HasCommit: archive.HasCommit} // the test of losses deletes them
	}
	w.must(err)
	trail, err := audit.Load(notes)
	w.must(err)

	losses, err := archive.FindLosses(audit.Ref, audit.Root)
	w.must(err)
	for _, loss := range losses {
		trail.Losses = append(trail.Losses, audit.LostFile(loss))
	}
	trail.HasCommit = archive.HasCommit
	return trail
}

func failsVerification(_ *world, trail audit.Trail) string {
	if findings := trail.Verify().Findings; len(findings) > 0 {
		return "nobody has touched the audit log, and it fails its verification: " + findings[0].Text
	}
	return ""
}

// mayBeIn reports whether a record covers a write whose request ID has died with its process.
func (write acceptedWrite) mayBeIn(record audit.Record) bool {
	wasRunning := !record.Began.After(write.at) && write.at.Sub(record.Began) < reactionTime
	isUnanswered := func(request audit.Request) bool { return request.ID == "" && request.Operation == write.what }
	return wasRunning && (record.Result == audit.Interrupted || slices.ContainsFunc(record.AllRequests(), isUnanswered))
}

func omitsWrite(w *world, trail audit.Trail) string {
	records := trail.Records()
	isListed := map[string]bool{}
	for _, record := range records {
		for _, request := range record.AllRequests() {
			isListed[request.ID] = true
		}
	}

	for _, write := range w.checker.writes {
		isCovered := isListed[write.requestID] || (write.by.isDead() && slices.ContainsFunc(records, write.mayBeIn))
		if !isCovered {
			return fmt.Sprintf("no audit record has the write %s at %s", write.what, w.format(write.at))
		}
	}
	return ""
}

func omitsCommit(w *world, trail audit.Trail) (text string) {
	applied := map[string][]changelog.Commit{}
	for _, entry := range trail.Entries() {
		if entry.Result == audit.Succeeded {
			applied[entry.Cluster] = append(applied[entry.Cluster], entry.Commits...)
		}
	}

	for _, c := range w.clusters {
		text = cmp.Or(text, c.findUnnamedCommit(applied[c.name]))
	}
	return text
}

// findUnnamedCommit allows only the last commits to be missing, if they cancel each other out and none was ever shown as applied.
func (c *cluster) findUnnamedCommit(named []changelog.Commit) string {
	commits := c.operator.commits
	isNamed := func(made *commit) bool { return changelog.Index(named, made.hash) >= 0 }

	for at, made := range commits {
		if !made.changesManifests || isNamed(made) {
			continue
		}

		wasApplied := func(later *commit) bool {
			return isNamed(later) || (later.wasSynced && later.manifest(c.name) != commits[at-1].manifest(c.name))
		}
		if at == 0 || slices.ContainsFunc(commits[at:], wasApplied) {
			return fmt.Sprintf("no successful rollout of %s names the commit that %s made at %s", c.name, made.author, c.format(made.at))
		}
		break
	}
	return ""
}

func blamesWrongAuthor(w *world, trail audit.Trail) string {
	for _, record := range trail.Records() {
		c := w.clusterOf(record.Cluster)
		if c == nil {
			continue
		}

		var authors []string
		for _, named := range record.Commits {
			made := find(c.operator.commits, func(made *commit) bool { return made.hash == named.Hash })
			if made == nil || !made.changesManifests || changelog.JoinAuthors(named) != made.author {
				return fmt.Sprintf("record %d of %s says that %s changed it in %q", record.Sequence, c.name, named.Authors, named.Subject)
			}
			authors = append(authors, made.author)
		}

		for author := range strings.SplitSeq(record.Author, ", ") {
			if author != "" && !slices.Contains(authors, author) {
				return fmt.Sprintf("record %d of %s names %s, who has made none of its commits", record.Sequence, c.name, author)
			}
		}
	}
	return ""
}
