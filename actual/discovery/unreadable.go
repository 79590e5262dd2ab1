package discovery

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// This file finds the tags of Quorate's that this release cannot read.

// listTags returns the tags of everything of the cluster, by the name of their owner. It must run after the conversions.
func (o *discovery) listTags(marks map[topology.Ref]topology.Tags) map[string]topology.Tags {
	byOwner := map[string]topology.Tags{}
	for ref, resource := range o.resources {
		// The conversions leave out the marks, and what a load balancer replaces.
		balancerTags := o.loadBalancers.tags[o.bindings[ref]]
		byOwner[ref.String()] = topology.TagsOf(resource).With(marks[ref]).With(balancerTags)
	}
	for _, instance := range o.ec2Instances {
		byOwner[aws.ToString(instance.InstanceId)] = ec2Tags(instance.Tags)
	}
	for _, leftover := range o.leftovers {
		byOwner[leftover.ID] = leftover.Tags
	}
	return byOwner
}

// findNewerTag returns a condition if a newer release wrote one of the tags.
func findNewerTag(byOwner map[string]topology.Tags) condition.Condition {
	for _, owner := range slices.Sorted(maps.Keys(byOwner)) {
		if reason := format.FindNewerTag(owner, byOwner[owner]); reason.IsSet() {
			return reason
		}
	}
	return condition.Condition{}
}

// findDamagedTag returns a condition if one of the tags that record work in progress cannot be parsed.
func findDamagedTag(byOwner map[string]topology.Tags) condition.Condition {
	for _, owner := range slices.Sorted(maps.Keys(byOwner)) {
		tags := byOwner[owner]
		marks := groupstatus.ParseMarks(format.MigrateTags(tags))

		for _, key := range slices.Sorted(maps.Keys(tags)) {
			err := marks.Damaged[key]
			if !isValidTag(key, tags[key]) || (key == topology.TagHalted && marks.Halt.IsTruncated()) {
				err = fmt.Errorf("%q is not a value that Quorate writes", tags[key])
			}
			if err != nil {
				return condition.Of(condition.TagDamaged, "key", printable.Line(key), "owner", owner, "why", printable.Line(err.Error()))
			}
		}
	}
	return condition.Condition{}
}

// isValidTag checks the tags that have a syntax and are no marks of a group. It leaves out [topology.TagReadyAfter], which only improves
// an estimate.
func isValidTag(key, value string) bool {
	switch {
	case key == topology.TagLeaving:
		_, err := time.Parse(time.RFC3339, value)
		return err == nil
	case key == topology.TagRelabeled:
		_, err := topology.ParseRelabel(value)
		return err == nil
	case key == topology.TagLeadershipTransfer:
		return actual.ParseTransferAttempts(value).Count > 0
	case key == topology.TagReplaces:
		_, ok := topology.ParseReplacesTag(value)
		return ok
	case strings.HasPrefix(key, topology.TagMountedSize):
		_, err := strconv.Atoi(value)
		return err == nil
	}
	return true
}
