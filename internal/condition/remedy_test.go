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
			t.Errorf("%s suggests a termination: give it a safeRemedy, and call quorum.WithSafeRemedy", id)
		}
	}
}

func TestEachRemedyThatRevertsHasOneThatDoesNot(t *testing.T) {
	exempt := map[MessageID]string{
		APIRecordWouldGoStale: "the plan is refused, so nothing has been applied",
		EtcdManagerTooOld:     "the plan is refused, so nothing has been applied",
		ReplacedWhileInUse:    "the plan is refused, so nothing has been applied",
		RestoreConflict:       "the plan is refused, so nothing has been applied",
		EtcdGrowthGated:       "no member has been added yet",
		UpgradeGated:          "the upgrade has not begun",
		UpgradeAwaitsQuorum:   "the upgrade has not begun",
		NotApproved:           "the commit has not been applied",
		RulesNotApproved:      "the commit has not been applied",
		PermitMissing:         "the call was not sent",
		WorkerNotReady:        "it is about an image or instance types, which can always be reverted",
	}

	for id := range messages {
		if remedy := Of(id).WithoutRevert().Remedy(); strings.Contains(remedy, "revert") && exempt[id] == "" {
			t.Errorf("%s suggests a revert: give it a forwardRemedy", id)
		}
	}
}

func TestEachForbiddenChangeSaysHowToReachItsGoal(t *testing.T) {
	exempt := map[MessageID]string{
		EtcdVolumeReassigned: "no commit has asked for it",
		MembersMoveTogether:  "its remedy moves the members",
		StopOverridden:       "its remedy lets the cluster stop",
	}

	for _, id := range messagesOf(CodeChangeForbidden) {
		if messages[id].goal == "" && exempt[id] == "" {
			t.Errorf("%s only says how to take the change back: give it a goal", id)
		}
	}
}

func TestTheGoalIsLeftOutWhereSpaceIsLimited(t *testing.T) {
	refusal := Of(VPCRangeImmutable)

	if got := refusal.Remedy(); !strings.HasPrefix(got, "undo your edit of networkCIDR; to get more addresses, ") {
		t.Errorf("remedy = %q, want the way back, and then the way to the goal", got)
	}
	if got := refusal.Shorten().Remedy(); got != "undo your edit of networkCIDR" {
		t.Errorf("short remedy = %q, want only the way back", got)
	}
}
