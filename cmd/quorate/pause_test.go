package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
)

// executeLine runs a command line in this process, and returns all that it printed.
func executeLine(t *testing.T, line string) (string, error) {
	t.Helper()
	var out strings.Builder
	root := rootCommand()
	root.SetOut(&out)
	root.SetErr(&out)
	root.SetArgs(strings.Fields(line))
	err := root.ExecuteContext(t.Context())
	return out.String(), err
}

// A pauseFixture is an empty state store, and a current folder with the manifest of a cluster in it.
type pauseFixture struct {
	*testing.T
	region *awssim.Region
	store  *state.Store
}

const pausableManifest = `kind: Cluster
metadata:
  name: small.example.com
spec:
  configBase: s3://state.example.com/small.example.com
`

func newPauseFixture(t *testing.T) pauseFixture {
	t.Helper()
	f := pauseFixture{T: t, region: awssim.New(awssim.Config{})}
	t.Cleanup(f.region.Close)
	f.region.AddBucket("state.example.com")
	url, stop, err := f.region.Listen("127.0.0.1:0")
	f.must(err)
	t.Cleanup(stop)
	t.Setenv("AWS_ENDPOINT_URL", url)
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "hunter2")
	t.Setenv("KOPS_STATE_STORE", "")
	t.Chdir(t.TempDir())
	f.writeManifest(pausableManifest)

	cluster := desired.Cluster{Name: "small.example.com", Region: "us-east-1", ConfigBase: "s3://state.example.com/small.example.com"}
	f.store, err = access.New(access.Config{}).ClusterStore(t.Context(), cluster)
	f.must(err)
	return f
}

func (f pauseFixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f pauseFixture) writeManifest(text string) {
	f.Helper()
	f.must(os.WriteFile("small.yaml", []byte(text), 0o600))
}

// A pauseCase is one command, and whether the cluster is paused afterwards.
type pauseCase struct {
	setup func(pauseFixture)
	args  string
	// want matches the output, followed by the error.
	want   string
	fails  bool
	paused bool
}

func (c pauseCase) check(f pauseFixture) {
	f.Helper()
	if c.setup != nil {
		c.setup(f)
	}
	out, err := executeLine(f.T, c.args)
	got := fmt.Sprint(out, err)
	if (err != nil) != c.fails || !regexp.MustCompile(c.want).MatchString(got) {
		f.Errorf("want fails = %t, and %s in\n%s", c.fails, c.want, got)
	}
	if strings.Contains(got, "hunter2") {
		f.Errorf("the output has the secret key:\n%s", got)
	}
	f.region.SetIntercept(nil)
	stored, err := f.store.PauseState(f.Context())
	f.must(err)
	if paused := stored.Pause != nil; paused != c.paused {
		f.Errorf("paused = %t, want %t", paused, c.paused)
	}
}

func TestPauseFindsItsClusterOrChangesNothing(t *testing.T) {
	for name, c := range map[string]pauseCase{
		"a cluster that does not exist yet": {
			args:   "pause small.example.com --reason sale",
			want:   `is paused\..*\nWarning: s3://state.example.com has nothing else .*\nTo continue: quorate resume small.example.com --state-store s3://state.example.com\n`,
			paused: true,
		},
		"an invalid manifest": {
			setup:  func(f pauseFixture) { f.writeManifest(pausableManifest + "  cloudProvider: [aws\n") },
			args:   "pause small.example.com --reason sale",
			want:   `^small.example.com is paused\.`,
			paused: true,
		},
		"no reason": {
			args:  "pause small.example.com",
			want:  `^--reason is required`,
			fails: true,
		},
		"a name that no manifest has": {
			args:  "pause smal.example.com --reason sale",
			want:  `^no manifest in \. names the state store of smal.example.com`,
			fails: true,
		},
		"a name that the state store does not have": {
			args:  "pause smal.example.com --reason sale --state-store s3://state.example.com",
			want:  `^there is no cluster smal.example.com in s3://state.example.com`,
			fails: true,
		},
		"a misspelled state store": {
			args:  "pause small.example.com --reason sale --state-store s3://stat.example.com",
			want:  `stat\.example\.com`,
			fails: true,
		},
		"a path as the name": {
			args:  "pause ../small.example.com --reason sale",
			want:  `^name one cluster`,
			fails: true,
		},
		"keys that AWS rejects": {
			setup: func(f pauseFixture) {
				f.region.SetIntercept(func(awssim.Call) awssim.Outcome { return awssim.InvalidCredentials })
			},
			args:  "pause small.example.com --reason sale",
			want:  `^AWS does not accept the credentials: [^\n]*$`,
			fails: true,
		},
	} {
		t.Run(name, func(t *testing.T) { c.check(newPauseFixture(t)) })
	}
}

func TestResumeSaysWhetherTheClusterContinues(t *testing.T) {
	for name, c := range map[string]pauseCase{
		"only the state store is known": {
			setup: func(f pauseFixture) {
				f.must(os.Remove("small.yaml"))
				f.Setenv("KOPS_STATE_STORE", "s3://state.example.com")
			},
			args: "resume small.example.com",
			want: `^Ended the pause of small.example.com: sale \(by arn:aws:`,
		},
		"it was resumed already": {
			setup: func(f pauseFixture) {
				_, err := f.store.Resume(f.Context(), state.Request{By: "bob"})
				f.must(err)
			},
			args: "resume small.example.com",
			want: `^small.example.com was not paused`,
		},
		"a misspelled name": {
			args:   "resume smal.example.com --state-store s3://state.example.com",
			want:   `^there is no cluster smal.example.com`,
			fails:  true,
			paused: true,
		},
		"the write is denied": {
			setup:  func(f pauseFixture) { f.region.SetIntercept(awssim.OnOperation("s3", "PutObject", awssim.Deny)) },
			args:   "resume small.example.com",
			want:   `^[^\n]*s3:PutObject[^\n]*$`,
			fails:  true,
			paused: true,
		},
		"the annotation still pauses it": {
			setup: func(f pauseFixture) {
				f.writeManifest(strings.Replace(pausableManifest, "spec:", "  annotations: {quorate.dev/paused: freeze}\nspec:", 1))
			},
			args:  "resume small.example.com",
			want:  `still paused by the annotation quorate.dev/paused \(freeze\); remove it from small.yaml`,
			fails: true,
		},
		"its rollout has halted": {
			setup: func(f pauseFixture) {
				f.must(state.Update(f.Context(), f.store, status.StoredFileName, func(s *status.Stored) error {
					s.Status.Operation = status.Operation{Halted: true, Halt: condition.Of(condition.RollHalted)}
					return nil
				}))
			},
			args:  "resume small.example.com",
			want:  `^Ended the pause.*\n.*has halted, and quorate resume does not end that`,
			fails: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newPauseFixture(t)
			_, err := executeLine(t, "pause small.example.com --reason sale")
			f.must(err)
			c.check(f)
		})
	}
}
