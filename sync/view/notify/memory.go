package notify

import (
	"slices"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/durable"
)

// patience is how many reconciles in a row must fail before a notification: one failure may be transient, and the
// next one is soon.
const patience = 2

// A Notice is the content of a notification.
type Notice struct {
	Cluster, Commit  string
	Kind             Kind
	Code             condition.Code
	Sentence, Remedy string
	// Since is when it was first seen, and Over when it was no more; zero but for Recovered.
	Since, Over time.Time
	// URL is that of a page that tells more; empty if there is none.
	URL string
}

// state is what is remembered of a cluster while something is wrong with it.
type state struct {
	// Troubles are all causes since the cluster was well, in the order in which they were seen first.
	Troubles []trouble `json:"troubles"`
	// Reconciles is how many ended in trouble, one after the other and whatever it was.
	Reconciles int `json:"reconciles"`
}

type trouble struct {
	Cause
	Since time.Time `json:"since"`
	Said  bool      `json:"said"`
}

// memory is by cluster.
type memory map[string]state

// hear takes the cause that a reconcile ended in, or none, and says what is new to users.
func (m memory) hear(cluster string, c Cause, now time.Time) (Notice, bool) {
	s := m[cluster]
	if c.Kind == "" {
		delete(m, cluster)
		return s.over(cluster, now)
	}
	s.Reconciles++
	i := slices.IndexFunc(s.Troubles, func(t trouble) bool { return t.Kind == c.Kind && t.Code == c.Code && t.About == c.About })
	if i < 0 {
		i, s.Troubles = len(s.Troubles), append(s.Troubles, trouble{Cause: c, Since: now})
	}
	t := &s.Troubles[i]
	tell := !t.Said && (c.Kind != Failed || s.Reconciles >= patience)
	t.Said = t.Said || tell
	m[cluster] = s
	return Notice{Cluster: cluster, Kind: c.Kind, Code: c.Code, Sentence: c.Sentence, Remedy: c.Remedy, Since: t.Since}, tell
}

// over tells that all is well again, by the last of the causes that were said.
func (s state) over(cluster string, now time.Time) (Notice, bool) {
	for _, t := range slices.Backward(s.Troubles) {
		if t.Said {
			return Notice{Cluster: cluster, Kind: Recovered, Code: t.Code, Sentence: t.Sentence, Since: t.Since, Over: now}, true
		}
	}
	return Notice{}, false
}

// A parcel is a notice that a receiver has not taken yet.
type parcel struct {
	Notice Notice    `json:"notice"`
	Posted time.Time `json:"posted"`
}

// kept is what a Notifier keeps on the disk. That something was said and that it must be sent are written at
// once, so that no crash comes in between.
type kept struct {
	Said   memory              `json:"said"`
	Outbox map[string][]parcel `json:"outbox"` // by the names of receivers
}

// load reads what an earlier process kept. A damaged file costs a notification that was sent before.
func load(file string) kept {
	k := kept{}
	if durable.ReadJSON(file, &k) != nil || k.Said == nil || k.Outbox == nil {
		return kept{memory{}, map[string][]parcel{}}
	}
	return k
}
