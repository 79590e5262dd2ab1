package preflight

import (
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/permissions"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
)

// wantFindings runs the preflight, and checks that its problems and warnings contain the given texts.
func wantFindings(t *testing.T, setUp func(*awssim.Region), in Input, problems, warnings []string) {
	t.Helper()
	region, clients := startRegion(t)
	setUp(region)

	found, err := Check(t.Context(), clients, in)
	if err != nil {
		t.Fatal(err)
	}
	if got := reasons(found); !slices.EqualFunc(got, problems, strings.Contains) {
		t.Errorf("problems = %q, want %q", got, problems)
	}
	if !slices.EqualFunc(found.Warnings, warnings, strings.Contains) {
		t.Errorf("warnings = %q, want %q", found.Warnings, warnings)
	}
}

// enforceGeneratedPolicy gives the caller the policy of quorate iam-policy --apply, without one action.
func enforceGeneratedPolicy(t *testing.T, region *awssim.Region, cluster permissions.Cluster, without string) {
	t.Helper()
	policy, err := permissions.Apply(permissions.Scope{Account: "123456789012", Clusters: []permissions.Cluster{cluster}})
	if err != nil {
		t.Fatal(err)
	}

	var text strings.Builder
	if err := permissions.Write(&text, policy...); err != nil {
		t.Fatal(err)
	}
	if err := region.EnforceIAM([]byte(strings.ReplaceAll(text.String(), `"`+without+`"`, `"ec2:Other"`))); err != nil {
		t.Fatal(err)
	}
}

func TestTheDefaultKeyOfTheAccountIsChecked(t *testing.T) {
	const (
		keys    = "arn:aws:kms:us-east-1:123456789012:key/"
		deleted = "00000000-0000-0000-0000-000000000000"
	)
	own := awssim.Traits{DefaultEBSKey: "1"}

	for name, c := range map[string]struct {
		traits             awssim.Traits
		isUnencrypted      bool
		printedFor         string // the default key that quorate iam-policy has seen
		without            string
		problems, warnings []string
	}{
		"the AWS managed key":         {},
		"the policy has the key":      {traits: own, printedFor: keys + "1"},
		"the policy lacks the key":    {traits: own, warnings: []string{"new volumes get KMS key " + keys + "1"}},
		"the role may only read it":   {traits: own, printedFor: keys + "1", without: generateDataKey, problems: []string{generateDataKey}},
		"the role may not read which": {traits: own, without: "ec2:GetEbsDefaultKmsKeyId", warnings: []string{"ec2:GetEbsDefaultKmsKeyId"}},
		"the key is deleted": {
			traits: awssim.Traits{DefaultEBSKey: deleted}, printedFor: keys + deleted, problems: []string{"there is no KMS key"},
		},
		"the volume needs no key": {traits: own, isUnencrypted: true},
		"the account encrypts it all the same": {
			traits: awssim.Traits{DefaultEBSKey: "1", EncryptsVolumes: true}, isUnencrypted: true, warnings: []string{"new volumes get KMS key"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			volume := volumeWith("")
			volume.Encrypted = !c.isUnencrypted
			volume.Tags = topology.BaseTags("ha.example.com", volume.Name)
			in := inputCreating(t, actual.Facts{}, volume)

			setUp := func(region *awssim.Region) {
				region.SetTraits(c.traits)
				cluster := permissions.Cluster{Name: "ha.example.com", Region: in.Region, Topology: in.Want, DefaultEBSKey: c.printedFor}
				enforceGeneratedPolicy(t, region, cluster, c.without)
			}
			wantFindings(t, setUp, in, c.problems, c.warnings)
		})
	}
}

func TestAKeyOfAnotherAccountNeedsAGrant(t *testing.T) {
	const (
		key  = "arn:aws:kms:us-east-1:210987654321:key/1"
		role = "arn:aws:iam::123456789012:role/aws-service-role/autoscaling.amazonaws.com/AWSServiceRoleForAutoScaling"
	)
	volume := volumeWith(key)
	volume.Tags = topology.BaseTags("ha.example.com", volume.Name)

	for name, c := range map[string]struct {
		user       topology.Resource
		lacksGrant bool
		without    string
		problems   []string
	}{
		"Auto Scaling has one":    {user: templateWith(key)},
		"it has none":             {user: templateWith(key), lacksGrant: true, problems: []string{"--key-id " + key + " --grantee-principal " + role}},
		"IAM admits the role":     {user: volume},
		"neither IAM nor a grant": {user: volume, without: generateDataKey, problems: []string{generateDataKey}},
	} {
		t.Run(name, func(t *testing.T) {
			in := inputCreating(t, actual.Facts{}, c.user)
			region, clients := startRegion(t)
			region.SetTraits(awssim.Traits{ForeignKeysLackGrant: c.lacksGrant})
			enforceGeneratedPolicy(t, region, permissions.Cluster{Name: "ha.example.com", Region: in.Region, Topology: in.Want}, c.without)

			found, err := CheckKeys(t.Context(), clients, in)
			if err != nil {
				t.Fatal(err)
			}
			if got := reasons(found); !slices.EqualFunc(got, c.problems, strings.Contains) || len(found.Warnings) > 0 {
				t.Errorf("problems = %q and warnings = %q, want only the problems %q", got, found.Warnings, c.problems)
			}
		})
	}
}

func TestOnlyADenialThatAPolicyCausesBlocks(t *testing.T) {
	const (
		addTags = "elasticloadbalancing:AddTags"
		create  = "elasticloadbalancing:CreateTargetGroup"
	)
	for name, c := range map[string]struct {
		traits             awssim.Traits
		without            string
		problems, warnings []string
	}{
		"the policy lacks the action": {without: addTags, problems: []string{addTags}},
		"the simulator takes no such ARN": {
			traits: awssim.Traits{UnmatchedActions: []string{addTags}}, warnings: []string{addTags},
		},
		"that hides no other denial": {
			traits: awssim.Traits{UnmatchedActions: []string{addTags}}, without: create, problems: []string{create}, warnings: []string{addTags},
		},
		"nor does an action that the simulator does not know": {
			traits: awssim.Traits{UnsimulatedActions: []string{addTags}}, without: create, problems: []string{create},
		},
	} {
		t.Run(name, func(t *testing.T) {
			in := inputCreating(t, actual.Facts{}, topology.TargetGroup{Name: "api", Tags: topology.BaseTags("ha.example.com", "api"), Ownership: topology.Owned})
			setUp := func(region *awssim.Region) {
				region.SetTraits(c.traits)
				enforceGeneratedPolicy(t, region, permissions.Cluster{Name: "ha.example.com", Region: in.Region, Topology: in.Want}, c.without)
			}
			wantFindings(t, setUp, in, c.problems, c.warnings)
		})
	}
}

func TestWhatARestoreNeedsAfterItsStopIsChecked(t *testing.T) {
	for _, action := range []string{"autoscaling:UpdateAutoScalingGroup", "ec2:TerminateInstances", "ec2:CreateSnapshot", "ec2:DeleteTags"} {
		t.Run(action, func(t *testing.T) {
			in := inputCreating(t, actual.Facts{}, volumeWith(""))
			in.Restarted = topology.AutoScalingGroup{Name: "master", Role: topology.ControlPlane, Ownership: topology.Owned}
			wantFindings(t, deny(action), in, []string{action}, nil)
		})
	}
}
