package chaos

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/sim/chaos/observer"
	"github.com/quorate/quorate/sim/socks"
)

// A Verdict is how a day went. Broken is empty if every promise was kept.
type Verdict struct {
	Plan    Plan
	Figures Figures
	Broken  []string
	// Story is what happened, line by line.
	Story []string
}

// String tells the whole day.
func (v Verdict) String() string {
	return strings.Join(slices.Concat([]string{v.Plan.String()}, v.Story, v.Broken), "\n")
}

// day is a day while it goes on.
type day struct {
	*Stage
	plan     Plan
	watch    *observer.Watch
	calls    *callFaults
	began    time.Time
	stderr   io.Writer
	stopping []func() // the ways of the services to the instances
	// downed is held while a fault keeps members down, so that two of them never do at once.
	downed sync.Mutex
	// ending are faults that end by themselves, and the deaths of services by a call.
	ending sync.WaitGroup

	mu        sync.Mutex
	servants  []*servant
	story     []string
	broken    []string
	figures   Figures
	commitID  string
	converged chan struct{} // of the commit, as halted
	halted    chan struct{}
	last      told
}

// dayLimit is when a day counts as stuck, in simulated time.
const dayLimit = 4 * time.Hour

// playDay commits while everything goes wrong that the plan says, and judges. The error is for what kept the day from
// being played.
func playDay(ctx context.Context, s *Stage, p Plan, stderr io.Writer) (Verdict, error) {
	began := time.Now()
	d := newDay(s, p)
	d.stderr = stderr
	err := d.play(ctx)
	d.figures.Wall = time.Since(began)
	return Verdict{p, d.figures, d.broken, d.story}, err
}

func newDay(s *Stage, p Plan) *day {
	d := &day{Stage: s, plan: p, began: time.Now(), converged: make(chan struct{}, 1), halted: make(chan struct{}, 1)}
	d.figures = Figures{Days: 1, Faults: map[Kind]int{}}
	if p.Services > 1 {
		d.figures.Pairs = 1
	}
	return d
}

func (d *day) play(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d.clock.AfterFunc(dayLimit, cancel)
	d.machineType = d.plan.Course.next(d.machineType)
	text := manifest(d.plan.Course.After, d.machineType)
	d.watch = d.observer.Watch(context.WithoutCancel(ctx), d.plan.Seed)
	d.watch.Wants(d.machineType)
	if d.plan.Course.grows() {
		d.watch.Outdates() // kops tells every API server how many there are
	}
	defer d.Region.SetIntercept(nil)
	defer d.dismiss()
	if err := d.commit(text); err != nil {
		return err
	}
	d.calls = newCallFaults(d, rand.New(rand.NewPCG(d.plan.Seed, 1)))
	d.Region.SetIntercept(d.calls.fate)
	if err := d.employ(); err != nil {
		return err
	}
	endFaults := d.hurt(ctx)
	end := d.await(ctx)
	endFaults()
	if end == halted {
		var err error
		if end, err = d.resume(ctx, text); err != nil {
			return err
		}
	}
	d.note(ctx, end)
	d.dismiss()
	return d.sum(context.WithoutCancel(ctx))
}

// hurt lets the faults of the plan happen. When its end returns, all are over, and every service lives.
func (d *day) hurt(ctx context.Context) (end func()) {
	faulty, endFaults := context.WithCancel(ctx)
	var faults sync.WaitGroup
	for _, f := range d.plan.Faults {
		faults.Go(func() { d.inject(faulty, f) })
	}
	return func() {
		endFaults()
		faults.Wait()
		d.calls.forgive()
		d.ending.Wait()
		d.Region.SetStaleReads(0)
		for k, n := range d.hazards.calm() {
			d.figures.Faults[k] += n
		}
	}
}

// commit makes a manifest what the services see, and from now on wait for.
func (d *day) commit(text string) error {
	c, err := build([]byte(text))
	if err != nil {
		return err
	}
	d.mu.Lock()
	d.commitID = c.Digest
	for _, old := range []chan struct{}{d.converged, d.halted} {
		select {
		case <-old:
		default:
		}
	}
	d.mu.Unlock()
	return d.Stage.commit(text)
}

// ending is how the work on a commit ends.
type ending int

const (
	stuck ending = iota
	done
	halted
)

func (d *day) note(ctx context.Context, end ending) {
	switch {
	case end == stuck:
		d.breach("the %s did not end: %s", d.plan.Course.Name, d.status(ctx))
	case end == halted:
		d.breach("the %s halted although nothing goes wrong any more: %s", d.plan.Course.Name, d.status(ctx))
	case d.plan.Course.grows():
		d.figures.Growths++
	default:
		d.figures.Rolls++
	}
}

var retryID = regexp.MustCompile(`retry-[0-9a-f]{12}`)

// resume judges a roll that halted: a sentence says what to do, and at most one zone is not as it should be.
// Then, as all faults are over, it lets it go on.
func (d *day) resume(ctx context.Context, text string) (ending, error) {
	d.mu.Lock()
	d.figures.Halts++
	said := d.last.Reason
	d.mu.Unlock()
	retry := retryID.FindString(said)
	if !strings.Contains(said, "halted") || retry == "" {
		d.breach("it halted, and nobody is told what to do: %s", said)
	}
	for end := d.clock.Now().Add(momentLimit); !d.nearlyWhole(ctx); wait(ctx, reconcilePause) {
		if ctx.Err() != nil || d.clock.Now().After(end) {
			d.breach("it halted, and more than one zone is away: %s", d.status(ctx))
			break
		}
	}
	d.tell("resumed")
	if err := d.commit(confirmed(text, retry)); err != nil {
		return stuck, err
	}
	return d.await(ctx), nil
}

// momentLimit is how long members may take to agree, in simulated time.
const momentLimit = 20 * time.Minute

// nearlyWhole reports whether all members serve but those of one zone at most.
func (d *day) nearlyWhole(ctx context.Context) bool {
	looks := d.observer.Look(ctx)
	return slices.ContainsFunc(append(strings.Split(everyMember, ""), ""), looks.Whole)
}

// employ starts the services. Each has a way of its own to the instances.
func (d *day) employ() error {
	for n := range d.plan.Services {
		wrong := time.Duration(0)
		if n > 0 {
			wrong = d.plan.Wrong
		}
		if err := d.servant(fmt.Sprintf("SERVICE%d", n), wrong).start(); err != nil {
			return err
		}
	}
	return nil
}

// servant makes a service that is not started yet.
func (d *day) servant(name string, wrong time.Duration) *servant {
	s := &servant{
		name: name, url: d.url, hear: d.hear, stderr: d.stderr,
		task: assignment{Repository: d.git.dir, StateDir: filepath.Join(d.dir, fmt.Sprint("state-", d.days, "-", name)), Kops: d.kops, Clock: d.time(), Wrong: wrong},
	}
	proxy, stop, err := socks.Listen("127.0.0.1:0", d.hazards.dialer(d.Nodes.DialContext, func() { d.watch.Asked(name) }))
	if err != nil {
		d.breach("%v", err)
		stop = func() {}
	}
	s.task.Proxy = proxy
	d.mu.Lock()
	defer d.mu.Unlock()
	d.servants, d.stopping = append(d.servants, s), append(d.stopping, stop)
	return s
}

// dismiss ends the services, which give back what they hold.
func (d *day) dismiss() {
	d.mu.Lock()
	servants, stopping := slices.Clone(d.servants), d.stopping
	d.stopping = nil
	d.mu.Unlock()
	var all sync.WaitGroup
	for _, s := range servants {
		all.Go(s.end)
	}
	all.Wait()
	for _, stop := range stopping {
		stop()
	}
}

func (d *day) hear(t told) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.figures.Reconciles++
	if t.Reason != d.last.Reason || t.Err != d.last.Err {
		d.tellLocked("pass: %s %s%s", t.State, t.Reason, t.Err)
	}
	d.last = t
	if t.Commit != d.commitID {
		return
	}
	wanted := d.machineType
	if strings.Contains(t.Reason, "halt") {
		wanted = "" // it says so first, and then goes back to what ran before
	}
	d.watch.Wants(wanted)
	if t.Converged {
		raise(d.converged)
	}
	if t.Stopped {
		raise(d.halted)
	}
}

func raise(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// await waits until a service says that all is as it should be, or that it is for people to go on.
func (d *day) await(ctx context.Context) ending {
	again := time.NewTicker(100 * time.Millisecond)
	defer again.Stop()
	for {
		select {
		case <-ctx.Done():
			return stuck
		case <-d.converged:
			return done
		case <-d.halted:
			return halted
		case <-again.C:
			if name := d.died(); name != "" {
				d.breach("service %s ended by itself", name)
				return stuck
			}
		}
	}
}

func (d *day) died() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range d.servants {
		if s.died() && !s.task.Alone {
			return s.name
		}
	}
	return ""
}

// status tells how things are, for a day that did not end.
func (d *day) status(ctx context.Context) string {
	var text []string
	for zone, instances := range d.observer.Masters() {
		for _, m := range instances {
			text = append(text, fmt.Sprintf("%s %s %s up %v", zone, m.ID, m.Type, m.Up))
		}
	}
	slices.Sort(text)
	return fmt.Sprintf("%s%s; %s; %v", d.last.Reason, d.last.Err, strings.Join(text, ", "), d.observer.Look(context.WithoutCancel(ctx)))
}

// sum takes the last look and asks the observer what he saw.
func (d *day) sum(ctx context.Context) error {
	if d.figures.Rolls+d.figures.Growths > 0 {
		d.inspect(ctx)
	}
	findings, err := d.watch.End(ctx)
	d.figures.Figures = d.watch.Figures
	if len(d.broken) > 0 { // the day's own breaches, which the observer does not count
		d.figures.Figures.Add(observer.Figures{Broken: map[observer.Kind]int{observer.Unfinished: 1}})
	}
	for _, f := range findings {
		d.broken = append(d.broken, f.String())
	}
	for _, c := range d.Region.Calls() {
		d.figures.Calls += c.Count
	}
	d.Region.ResetCalls()
	return err
}

// inspect compares the control plane with what was committed, which is said to be done.
func (d *day) inspect(ctx context.Context) {
	masters, looks := d.observer.Masters(), d.observer.Look(ctx)
	for zone, instances := range masters {
		wanted := slices.Contains(zonesOf(d.plan.Course.After), zone)
		if len(instances) != 1 || !wanted || instances[0].Type != d.machineType {
			d.breach("%s has %d control-plane nodes at the end, or one of the old type", zone, len(instances))
		}
	}
	for etcd, l := range looks {
		if len(l) != len(d.plan.Course.After) {
			d.breach("etcd %s has other members at the end than it should: %v", etcd, looks)
		}
	}
}

func (d *day) breach(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.broken = append(d.broken, fmt.Sprintf(format, args...))
}

func (d *day) tell(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.tellLocked(format, args...)
}

func (d *day) tellLocked(format string, args ...any) {
	d.story = append(d.story, fmt.Sprintf("%8s  ", time.Since(d.began).Round(time.Millisecond))+fmt.Sprintf(format, args...))
}

func (d *day) count(k Kind) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.figures.Faults[k]++
}
