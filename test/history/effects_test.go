package history

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/report/notify"
	"github.com/quorate/quorate/sync/status"
)

// effects has the times of each thing that Quorate has done or claimed, in words that are the same in two runs of a history.
type effects map[string][]time.Time

// add notes something that costs more each time. It does nothing in a history that is compared with no other.
func (e effects) add(what string) {
	if e != nil {
		e[what] = append(e[what], time.Now())
	}
}

// addOnce notes something that is harmless to repeat.
func (e effects) addOnce(what string) {
	if len(e[what]) == 0 {
		e.add(what)
	}
}

// lead is how much earlier than in another run an effect may come. A loss can shift the phase of polls and reconciles.
const lead = 3 * time.Minute

// listBeyond returns the effects that the other run lacks, or has only much later.
func (e effects) listBeyond(other effects) (extra []string) {
	for _, what := range slices.Sorted(maps.Keys(e)) {
		for nth, at := range e[what] {
			if nth >= len(other[what]) {
				extra = append(extra, fmt.Sprintf("%s (%d times, and %d without the loss)", what, len(e[what]), len(other[what])))
				break
			}
			if early := other[what][nth].Sub(at); early > lead {
				extra = append(extra, fmt.Sprintf("%s (%s earlier than without the loss)", what, early.Round(time.Minute)))
				break
			}
		}
	}
	return extra
}

func (c *cluster) describeNode(i *instance) string {
	return fmt.Sprintf("%sa node of %s with %s", c.label(), i.group.name, i.Type)
}

var (
	// bookkeeping matches the requests with which Quorate writes its marks again, protects a node or returns one to service.
	bookkeeping = regexp.MustCompile(`^(CreateOrUpdateTags|(Create|Delete)Tags|SetInstanceProtection|(Suspend|Resume)Processes|Register\w+)$`)
	// backup only adds a way back. Before a node of the control plane ends, Quorate must take another if it cannot find the last.
	backup = "CreateSnapshot"
	// judgedByOutcome is also how Quorate has a template verified. Its switches, sizes and terminations are effects of their own.
	judgedByOutcome = "UpdateAutoScalingGroup"
	// command matches the files whose every write acts: a step of a rotation, and an order to etcd-manager.
	command = regexp.MustCompile(`^PUT .*(/keyset\.yaml|/_command\.json)$`)
	// serial matches what differs between two runs in the name of a file.
	serial = regexp.MustCompile(`\d{4}-\d\d-\d\dT[^/]*`)
)

// addWrite notes a request to AWS.
func (e effects) addWrite(what string) {
	what = serial.ReplaceAllString(what, "TIME")
	switch {
	case command.MatchString(what):
		e.add("sends " + what)
	case !bookkeeping.MatchString(what) && what != backup && what != judgedByOutcome:
		e.addOnce("sends " + what)
	}
}

// recordSuccesses notes where Quorate claims that the head is applied: in the status, a notification or the commit's status.
func (w *world) recordSuccesses(since time.Time) {
	trail := w.readNewTrail()
	for _, c := range w.clusters {
		if c.status.Sync == status.Synced {
			w.checker.effects.addOnce(c.label() + "reports Synced")
		}
		if c.hasNotified(since, notify.Finished) {
			w.checker.effects.addOnce(c.label() + "notifies that a change has finished")
		}

		for nth, made := range c.operator.commits {
			if strings.Contains(trail.Notes[made.hash], "quorate/apply/"+c.name+": success") {
				w.checker.effects.addOnce(fmt.Sprintf("%sreports the success of commit %d", c.label(), nth))
			}
		}
	}
}

// readNewTrail returns the audit log and the commits' statuses. It returns none if they are lost, or the same as at its last call.
func (w *world) readNewTrail() (trail audit.Trail) {
	var commits string
	for _, ref := range w.listNotes() {
		commits += ref.where + ref.content
	}
	if commits == w.readNotes {
		return trail
	}
	w.readNotes = commits

	archive, err := gitrepo.OpenArchive(w.repository.Dir)
	w.must(err)
	if notes, err := archive.Notes(audit.Ref); err == nil {
		trail, err = audit.Load(notes)
		w.must(err)
	}
	return trail
}
