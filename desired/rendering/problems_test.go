package rendering

import (
	"strings"
	"testing"
)

func TestAMissingImageIsReportedWithItsRegion(t *testing.T) {
	j := &job{}
	j.request.Account.Region = "us-east-1"
	problems := j.parseProblems("nodes", `spec.image: Invalid value: "ami-0": specified image "ami-0" is invalid: could not find Image for "ami-0"`)
	const want = `image "ami-0" was not found in us-east-1`
	if len(problems) != 1 || !strings.HasSuffix(problems[0].Message, want) {
		t.Errorf("problems = %+v, want one that ends with %q", problems, want)
	}
}
