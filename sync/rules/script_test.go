package rules

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/tools/txtar"
)

var update = flag.Bool("update", false, "rewrite the answers")

// Each script in testdata evaluates requests against its rules. A line that starts with a keyword sets fields for all later
// requests. A line that starts with "?" evaluates a request, and the indented line below it is the expected verdict.
func TestVerdictScripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txtar")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no scripts in testdata: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txtar"), func(t *testing.T) { runScript(t, file) })
	}
}

func runScript(t *testing.T, file string) {
	archive, err := txtar.ParseFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if len(archive.Files) != 2 {
		t.Fatalf("the archive has %d files, want 2", len(archive.Files))
	}
	rules, problems := Read(archive.Files[0].Data)
	for _, p := range problems {
		t.Error(p)
	}
	want := string(archive.Files[1].Data)
	var got strings.Builder
	q := Request{Resources: 100}
	for line := range strings.Lines(want) {
		if strings.HasPrefix(line, "  ") {
			continue // an expected verdict, which is regenerated
		}
		got.WriteString(line)
		switch words := strings.Fields(line); {
		case len(words) == 0 || words[0] == "#":
		case words[0] == "?":
			request := q
			if err := request.applyWords(words[1:]); err != nil {
				t.Fatalf("%s: %v", line, err)
			}
			fmt.Fprintf(&got, "  %s\n", rules.Decide(request))
		default:
			if err := q.applyWords(words); err != nil {
				t.Fatalf("%s: %v", line, err)
			}
		}
	}
	if *update {
		archive.Files[1].Data = []byte(got.String())
		if err := os.WriteFile(file, txtar.Format(archive), 0o600); err != nil {
			t.Fatal(err)
		}
		return
	}
	if d := cmp.Diff(want, got.String()); d != "" {
		t.Errorf("transcript (-want +got):\n%s", d)
	}
}

// String formats the verdict as it appears in the scripts.
func (v Verdict) String() string {
	text := v.Answer.String()
	if v.Reason.IsSet() {
		text += ": " + v.Reason.String()
	}
	if !v.Until.IsZero() {
		text += " [ask again " + v.Until.UTC().Format(time.DateTime) + "Z]"
	}
	return text
}

// applyWords sets the fields of the request from the words of a script line.
func (q *Request) applyWords(words []string) (err error) {
	next := func() (word string) {
		if len(words) == 0 {
			err = fmt.Errorf("something is missing")
			return ""
		}
		word, words = words[0], words[1:]
		return word
	}
	for len(words) > 0 && err == nil {
		switch verb := next(); verb {
		case "at":
			day, hour, zoneName := next(), next(), next()
			zone, zoneErr := time.LoadLocation(zoneName)
			if zoneErr != nil {
				return zoneErr
			}
			q.Now, err = time.ParseInLocation(time.DateTime, day+" "+hour+":00", zone)
		case "may":
			q.Cluster = next()
			q.Path = "clusters/" + q.Cluster + "/cluster.yaml"
		case "change":
			q.NeededSlot, err = parseSlot(next())
		case "begun":
			q.Begun, q.AdmittedAt, q.Slot = true, q.Now, q.NeededSlot
		case "was":
			q.Slot, err = parseSlot(next())
		case "destroys":
			q.DestroyCount, err = strconv.Atoi(next())
		case "overridden":
			q.Overridden = true
		case "other":
			err = q.addOtherCluster(next(), next())
		default:
			return fmt.Errorf("nobody understands %q", verb)
		}
	}
	return err
}

// addOtherCluster adds a cluster that is behind, unhealthy, halted, busy or rolling. Any other state is parsed as the duration
// for which the cluster has been healthy.
func (q *Request) addOtherCluster(name, state string) error {
	o := ClusterState{Cluster: name, Path: "clusters/" + name + "/cluster.yaml"}
	switch state {
	case "behind":
	case "unhealthy":
		o.UpToDate, o.UnhealthyReason = true, "node i-1 is not ready"
	case "halted":
		o.Begun, o.NeedsPerson, o.Failed, o.Blocker = true, true, true, "the roll halted"
	case "busy":
		o.Begun, o.UpToDate, o.Slot = true, true, OrdinarySlot
	case "rolling":
		o.Begun, o.UpToDate, o.Slot = true, true, QuorumSlot
	default:
		since, err := time.ParseDuration(state)
		if err != nil {
			return err
		}
		o.UpToDate, o.Healthy = true, q.Now.Add(-since)
	}
	q.Others = append(q.Others, o)
	return nil
}

// parseSlot returns the slot of the kind of change that a script names.
func parseSlot(change string) (Slot, error) {
	switch change {
	case "nothing":
		return NoSlot, nil
	case "rolling", "destructive":
		return OrdinarySlot, nil
	case "quorum-affecting":
		return QuorumSlot, nil
	}
	return NoSlot, fmt.Errorf("%q is no kind of change", change)
}
