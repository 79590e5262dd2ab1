package condition

import (
	"encoding/json"
	"testing"
)

var testTarget = Target{Cluster: "ha.example.com", StateStore: "s3://state"}

func TestTheCommandsOfARemedyAreForOneCluster(t *testing.T) {
	for remedy, want := range map[string]string{
		"run quorate apply --confirm id":               "run quorate apply ha.example.com --confirm id",
		"run quorate rotate promote, or wait":          "run quorate rotate promote ha.example.com, or wait",
		"run quorate resume ha.example.com":            "run quorate resume ha.example.com --state-store s3://state",
		"run quorate backups; see quorate plan":        "run quorate backups ha.example.com --state-store s3://state; see quorate plan ha.example.com",
		"run quorate backups --cluster ha.example.com": "run quorate backups --cluster ha.example.com --state-store s3://state",
		"run quorate status staging.example.com":       "run quorate status staging.example.com",
		"comment /quorate plan":                        "comment /quorate plan",
	} {
		why := Of(Paused)
		why.JudgedRemedy = remedy
		if got := why.For(testTarget).Remedy(); got != want {
			t.Errorf("%q becomes %q, want %q", remedy, got, want)
		}

		// Another condition may quote the remedy.
		why.JudgedRemedy = want
		if got := why.For(testTarget).Remedy(); got != want {
			t.Errorf("%q is completed again, to %q", want, got)
		}
	}
}

func TestAShortRemedyKeepsTheCluster(t *testing.T) {
	if got := Of(DriftForbidden).For(testTarget).Shorten().Remedy(); got != "run quorate plan ha.example.com" {
		t.Errorf("Remedy() = %q", got)
	}
}

func TestARemedyThatAServiceHasSentAsksThatService(t *testing.T) {
	data, err := json.Marshal(Of(Paused, "cluster", testTarget.Cluster).For(testTarget))
	if err != nil {
		t.Fatal(err)
	}
	var decoded Condition
	if err := json.Unmarshal(data, &decoded); err != nil {
		t.Fatal(err)
	}

	const want = "run quorate resume ha.example.com --server https://quorate.example.com"
	if got := decoded.ThroughService("--server https://quorate.example.com").Remedy(); got != want {
		t.Errorf("Remedy() = %q, want %q", got, want)
	}
}
