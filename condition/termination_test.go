package condition

import (
	"strings"
	"testing"
)

func TestEachRemedyThatTerminatesCanBeJudged(t *testing.T) {
	exempt := map[MessageID]string{
		ControlPlaneScaled:    "it names only instances without an etcd volume",
		EtcdLeaderUnreachable: "it is raised only while the gate is open",
		RestoreOverdue:        "a restore has given up quorum",
		StopCannotDrain:       "it is about workers",
		WorkerNotReady:        "it is about a worker",
		ForeignInstances:      "the instance is in none of the cluster's groups",
	}

	for id, message := range messages {
		if strings.Contains(message.remedy, "terminate") && message.safeRemedy == "" && exempt[id] == "" {
			t.Errorf("%s suggests a termination: give it a safeRemedy, and call quorum.JudgeAdvice", id)
		}
	}
}
