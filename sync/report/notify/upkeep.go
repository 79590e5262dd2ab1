package notify

import (
	"strings"
	"time"

	"github.com/quorate/quorate/sync/status"
)

// Due is the kind of a notification that a newer Kubernetes, kops or image is due. Nothing fails for it, so it is no problem.
const Due Kind = "due"

// SendDue queues one notification for all versions and images of the status that are due, and that no earlier one has named.
func (n *Notifier) SendDue(s status.Status) {
	n.store.Lock()
	defer n.store.Unlock()

	// Most clusters are due most of the time, so the state is saved only if it has changed.
	news, announced := n.saved.Announced[s.Name].Next(s.Upkeep)
	if announced.Equal(n.saved.Announced[s.Name]) {
		return
	}

	n.saved.Announced[s.Name] = announced
	if len(announced) == 0 {
		delete(n.saved.Announced, s.Name)
	}

	if len(news) > 0 {
		var causes []string
		for _, item := range news {
			causes = append(causes, item.Why.Cause())
		}

		notice := Notice{
			Cluster:   s.Name,
			Commit:    s.Commit,
			Kind:      Due,
			Code:      news[0].Why.Code,
			Sentence:  strings.Join(causes, "; "),
			Remedy:    strings.Join(news.Remedies(), "; "),
			Placement: n.place(s.Name),
			Since:     time.Now(),
		}
		notice.URL = n.pageURL(notice)
		n.enqueueSelected(notice)
	}
	n.saveState()
}
