package rules

import (
	"encoding/json"
	"testing"
	"time"
)

const threeEnvironments = `apiVersion: quorate.dev/v1
kind: Rules
environments:
- name: dev
  paths: [dev/**]
- name: staging
  paths: [staging/**]
  after: [dev]
  soak: 1h
- name: prod
  paths: [prod/**]
  after: [staging]
  soak: 30m
  timeZone: Europe/Berlin
  windows: [{days: Mon-Thu, from: "08:00", to: "18:00"}]
  freezes: [{from: 2027-01-11, to: 2027-01-14, reason: audit}]
`

func TestForecast(t *testing.T) {
	rules, problems := Read([]byte(threeEnvironments))
	if len(problems) > 0 {
		t.Fatal(problems)
	}

	const window = "the next window (Mon Tue Wed Thu 08:00-18:00 Europe/Berlin)"
	monday := time.Date(2027, time.January, 4, 9, 0, 0, 0, time.UTC) // 10:00 in Berlin
	behind := func(name string) ClusterState { return ClusterState{Cluster: name, Path: name + "/cluster.yaml"} }
	healthySince := func(name string, since time.Time) ClusterState {
		return ClusterState{Cluster: name, Path: name + "/cluster.yaml", UpToDate: true, Healthy: since}
	}

	for name, c := range map[string]struct {
		now          time.Time
		others       []ClusterState
		overridden   bool
		wantWaits    string
		wantEarliest string
		wantMoving   bool
	}{
		"nothing is in the way": {
			now:          monday,
			others:       []ClusterState{healthySince("staging", monday.Add(-time.Hour))},
			wantEarliest: "Mon 4 Jan 10:00 CET",
			wantMoving:   true,
		},
		"the soak has begun": {
			now:          monday,
			others:       []ClusterState{healthySince("staging", monday.Add(-10*time.Minute))},
			wantWaits:    "a soak of 30 min",
			wantEarliest: "Mon 4 Jan 10:20 CET",
		},
		"the soaks of two earlier environments add up": {
			now:          monday,
			others:       []ClusterState{behind("dev"), behind("staging")},
			wantWaits:    "staging to be up to date, then a soak of 30 min",
			wantEarliest: "Mon 4 Jan 11:30 CET",
			wantMoving:   true,
		},
		"staging is unhealthy": {
			now:          monday,
			others:       []ClusterState{healthySince("staging", time.Time{})},
			wantWaits:    "staging to be healthy, then a soak of 30 min",
			wantEarliest: "Mon 4 Jan 10:30 CET",
			wantMoving:   true,
		},
		"the window closes during the soak": {
			now:          monday.Add(7*time.Hour + 45*time.Minute),
			others:       []ClusterState{behind("staging")},
			wantWaits:    "staging to be up to date, then a soak of 30 min, then " + window,
			wantEarliest: "Tue 5 Jan 08:00 CET",
		},
		"the next window opens within a freeze": {
			now:          monday.AddDate(0, 0, 4),
			wantWaits:    "the end of the freeze on Fri 15 Jan 00:00 CET (audit), then " + window,
			wantEarliest: "Mon 18 Jan 08:00 CET",
		},
		"an override skips all of that": {
			now:          monday.AddDate(0, 0, 4),
			others:       []ClusterState{behind("staging")},
			overridden:   true,
			wantEarliest: "Fri 8 Jan 10:00 CET",
			wantMoving:   true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			outlook := rules.Forecast(Request{
				Now:          c.now,
				ClusterState: behind("prod"),
				Others:       c.others,
				Overridden:   c.overridden,
			})

			if got := outlook.DescribeWaits(); got != c.wantWaits {
				t.Errorf("it waits for %q, want %q", got, c.wantWaits)
			}
			if outlook.IsScheduled == c.wantMoving {
				t.Errorf("IsScheduled = %t, want %t", outlook.IsScheduled, !c.wantMoving)
			}

			// quorate status reads the outlook from JSON.
			data, err := json.Marshal(outlook)
			if err != nil {
				t.Fatal(err)
			}
			var decoded Outlook
			if err := json.Unmarshal(data, &decoded); err != nil {
				t.Fatal(err)
			}
			if got := decoded.FormatEarliest(); got != c.wantEarliest {
				t.Errorf("the earliest start is %s, want %s", got, c.wantEarliest)
			}
		})
	}
}

func TestAForecastIncludesTheRolloutsOfEarlierEnvironments(t *testing.T) {
	now := time.Date(2027, time.January, 4, 9, 0, 0, 0, time.UTC)
	rolling := func(name string, minutes time.Duration) ClusterState {
		return ClusterState{Cluster: name, Path: name + "/cluster.yaml", RolloutTime: minutes * time.Minute}
	}
	others := []ClusterState{rolling("dev", 10), rolling("staging/a", 40), rolling("staging/b", 20)}

	for name, c := range map[string]struct {
		atOnce int
		want   time.Duration
	}{
		"the clusters of staging roll together": {want: (10 + 60 + 40 + 30) * time.Minute},
		"they take turns":                       {atOnce: 1, want: (10 + 60 + 40 + 20 + 30) * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			rules, problems := Read([]byte(threeEnvironments))
			if len(problems) > 0 {
				t.Fatal(problems)
			}
			rules.Environments[1].MaxConcurrent = c.atOnce

			outlook := rules.Forecast(Request{Now: now, ClusterState: rolling("prod", 99), Others: others})
			if got := outlook.Earliest.Sub(now); got != c.want {
				t.Errorf("prod starts after %v, want %v", got, c.want)
			}
		})
	}
}
