package format

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// The frozen state of the releases has the common keys. These are the ones that need a rare situation.
func TestMigrationsFromFormat1(t *testing.T) {
	for name, tc := range map[string]struct{ document, stored, want string }{
		"the statuses of groups": {
			"rollout.json",
			`{"backstops":{"trials":{"g":{"version":"2"}},"interrupted":{"g":{"version":"1"}},
				"marks":{"g":{"quorate.dev/halted":"at=T image=ami-1 launch=l"}},"replacements":{"g":{"switched":true,"canary":"i-1"}}}}`,
			`{"backstops":{"replacements":{"g":{"canary":"i-1"}}},
				"statuses":{"g":{"trial":{"version":"2"},"interrupted":{"version":"1"},"tags":{"quorate.dev/halted":"at=T launch=l"}}}}`,
		},
		"evicted workloads": {
			"rollout.json",
			`{"baseline":{"ready":{"w":1}},"removal":{"ready":{"w":2},"drains":{"i-1":{"moved":9}}},"evicted":{"w":3},"moving":{"w":true},
				"waveSizes":{"w":4},"successors":{"w":{"from":"T"}},"unrecovered":{"w":{"ready":3,"since":"S","moved":1}},"watches":{"evicted/w":{"moved":2}}}`,
			`{"baseline":{},"removal":{"drains":{"i-1":{}}},"watches":{"evicted/w":{}},
				"workloads":{"w":{"baseline":1,"readyAtRemoval":2,"ready":3,"moving":true,"waveSize":4,"from":"T","moved":2}},
				"watch":{"workloads":{"w":{"evicted":true,"best":3,"room":3,"shortSince":"S"}}}}`,
		},
		"what a load balancer is owed": {
			"rollout.json",
			`{"active":true,"groups":{"a":2,"b":3},"baseline":{"balancers":{"a":["lb"],"b":["lb"],"c":["other"]},"unreadBalancers":["x"]}}`,
			`{"active":true,"groups":{"a":2,"b":3},"baseline":{},"backstops":{"owed":{"lb":{"targets":5}}}}`,
		},
		"a finished rollout owes nothing": {
			"rollout.json",
			`{"groups":{"a":2},"baseline":{"balancers":{"a":["lb"]}}}`,
			`{"groups":{"a":2},"baseline":{}}`,
		},
		"the digest of the accepted manifests": {
			"settings.json",
			`{"digest":"d"}`,
			`{"digest":"d","specDigest":"d"}`,
		},
		"promotion": {
			"promotion.json",
			`{"data":{"a":{"risk":"quorum-affecting","halted":true,"stuck":true},"b":{"risk":"rolling"},"c":{"slot":"quorum"}}}`,
			`{"data":{"a":{"slot":"quorum","needsPerson":true,"failed":true},"b":{"slot":"ordinary"},"c":{"slot":"quorum"}}}`,
		},
		"a halt that has ended": {
			"notifications.json",
			`{"data":{"clusters":{"a":{"sync":{"wasHalted":true}}}}}`,
			`{"data":{"clusters":{"a":{"sync":{"ended":["halted"]}}},"problems":{},"environments":{}}}`,
		},
		"recent rollouts": {
			"rollouts.json",
			`{"data":{"a":[{"planned":[{"f":"1"}],"heldGroups":["g"],"own":{}},{"planned":["1"]}]}}`,
			`{"data":{"a":[{"groups":["g"]},{"planned":["1"]}]}}`,
		},
		"a closed pull request": {
			"shown-plans.json",
			`{"data":{"7":{"files":"f","closed":"T"}}}`,
			`{"data":{"7":{"merged":"T"}}}`,
		},
		"values of other types are left to the decoder": {
			"rollout.json",
			`{"backstops":[],"baseline":1,"statuses":"","watches":{"a":null}}`,
			`{"backstops":[],"baseline":1,"statuses":"","watches":{"a":null}}`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			var want map[string]any
			if err := json.Unmarshal([]byte(tc.want), &want); err != nil {
				t.Fatal(err)
			}

			// 0.1.0 has the present shape under the earlier label, so the result must come out unchanged too.
			for _, stored := range []string{tc.stored, tc.want} {
				var got map[string]any
				if err := Unmarshal(".quorate/a/"+tc.document, []byte(stored), &got); err != nil {
					t.Fatal(err)
				}
				if diff := cmp.Diff(want, got); diff != "" {
					t.Errorf("%s\n(-want +got):\n%s", stored, diff)
				}
			}
		})
	}
}

func TestTheDamageOfFormat2MovesToTheWatch(t *testing.T) {
	const stored = `{"formatVersion":2,"portClosedAt":"P",
		"workloads":{"w":{"ready":3,"damage":{"ready":2,"since":"S","limit":900}}},
		"backstops":{"owed":{"given/arn:targetgroup/shop/1":{"targets":4,"workloads":["w"]},"given/a1b2":{"targets":2},"given/fine":{"targets":1}}},
		"watches":{"i-1":{},"target/i-2":{"since":"T","problem":{"ignoreAs":"load-balancer/a1b2"}}},
		"starved":{"load-balancer/shop":{"text":"long","short":"short","ignoreAs":"load-balancer/shop"}}}`
	const migrated = `{"workloads":{"w":{"ready":3}},
		"backstops":{"owed":{"given/arn:targetgroup/shop/1":{"targets":4,"workloads":["w"]},"given/a1b2":{"targets":2},"given/fine":{"targets":1}}},
		"watches":{"i-1":{}},
		"watch":{"written":"P","disturbed":"P","unproven":true,
			"workloads":{"w":{"evicted":true,"best":2,"room":2,"shortSince":"S"}},
			"balancers":{
				"target-group/shop":{"best":4,"workloads":["w"],"shortSince":null,"damaged":true,"problem":{"text":"long","short":"short"}},
				"classic-elb/a1b2":{"best":2,"workloads":null,"shortSince":"T"}}}}`

	var want, got map[string]any
	if err := errors.Join(json.Unmarshal([]byte(migrated), &want), Unmarshal("rollout.json", []byte(stored), &got)); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
