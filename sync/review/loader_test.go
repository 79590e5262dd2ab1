package review

import (
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/sync/rules"
)

func TestAMisspelledKeyInTheRulesIsTheOnlyProblem(t *testing.T) {
	const valid = "apiVersion: quorate.dev/v1\nkind: Rules\nstateStore: s3://state\natOnce: 1\n"
	withoutConfigBase := regexp.MustCompile(`(?m)^  configBase: .*\n`).ReplaceAllString(clusterManifest("one.example.com"), "")

	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		d.push("a", map[string]string{rules.File: valid, "one": withoutConfigBase})
		d.propose(7, "b", map[string]string{rules.File: strings.Replace(valid, "atOnce", "atOnse", 1), "one": withoutConfigBase + "# edited\n"})
		d.startService(t)
		advance(time.Second)

		wantContains(t, "the comment", d.stickyComment(7, commentName),
			"**1 problem in the manifests**", "`quorate.yaml:4 atOnse`", `did you mean "atOnce"?`)
	})
}
