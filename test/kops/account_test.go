//go:build integration

package kops

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/test/framework/kopstest"
)

// An account is what the simulator holds at one moment. No code of the product has a part in reading it.
type account struct {
	// saved restores the region.
	saved []byte
	// nodes has the sorted IDs of the instances outside warm pools.
	nodes []string
	// resources lacks the instances, and what Quorate keeps for itself: records and snapshots.
	resources []awssim.Item
	// settings has the fields of the resources, with names in place of IDs.
	settings writes
}

func readAccount(t *testing.T, w *kopstest.World) account {
	t.Helper()
	eventually(t, func() error { return checkGroupsSettled(w) })
	a := account{saved: saveRegion(t, w)}

	for _, item := range w.Region.Inventory() {
		isRecord := item.Type == "object" && !strings.Contains(item.ID, strings.Split(item.ID, "/")[0]+"/"+name+"/")
		switch {
		case isRecord, item.Type == "snapshot", isWarm(w, item.ID):
		case item.Type == "instance":
			a.nodes = append(a.nodes, item.ID)
		default:
			a.resources = append(a.resources, item)
		}
	}

	a.completeResources(t)
	a.readSettings(t)
	return a
}

func isWarm(w *kopstest.World, id string) bool {
	return slices.ContainsFunc(w.Region.Groups(), func(g awssim.Group) bool { return strings.HasPrefix(g.Lifecycles[id], "Warmed:") })
}

// checkGroupsSettled returns an error while Auto Scaling has yet to launch or to terminate a node.
func checkGroupsSettled(w *kopstest.World) error {
	for _, group := range w.Region.Groups() {
		inService := 0
		for id, lifecycle := range group.Lifecycles {
			instance, _ := w.Region.FindInstance(id)
			switch {
			case lifecycle == "InService" && instance.State == "running":
				inService++
			case lifecycle != "Warmed:Stopped" || instance.State != "stopped":
				return fmt.Errorf("%s of %s is %s and %s", id, group.Name, lifecycle, instance.State)
			}
		}

		if inService < group.Desired { // scale-in protection can keep more
			return fmt.Errorf("%s has %d of %d instances", group.Name, inService, group.Desired)
		}
	}
	return nil
}

// completeResources adds the resources that have no tags and are therefore not in the simulator's inventory. It also names key
// pairs and untagged rules by what tells them apart.
func (a *account) completeResources(t *testing.T) {
	var region struct {
		State struct {
			KeyPairs           map[string]struct{ Name string }
			SecurityGroupRules map[string]struct {
				Protocol, IPv4, IPv6 string
				From                 int
			}
			ScalingGroups map[string]struct{ Hooks map[string]any }
			VPCs          map[string]struct {
				CIDRs []struct{ ID, CIDR string }
			}
		}
	}
	if err := json.Unmarshal(a.saved, &region); err != nil {
		t.Fatal(err)
	}

	for i, item := range a.resources {
		if key, isKey := region.State.KeyPairs[item.ID]; isKey {
			a.resources[i].Name = key.Name
		}
		if rule, isRule := region.State.SecurityGroupRules[item.ID]; isRule && item.Name == item.ID {
			a.resources[i].Name = fmt.Sprintf("%s-%d-%s", rule.Protocol, rule.From, rule.IPv4+rule.IPv6)
		}
	}

	for _, group := range region.State.ScalingGroups {
		for hook := range group.Hooks {
			a.resources = append(a.resources, awssim.Item{Type: "lifecycle-hook", ID: hook, Name: hook})
		}
	}
	for _, vpc := range region.State.VPCs {
		for _, block := range vpc.CIDRs {
			a.resources = append(a.resources, awssim.Item{Type: "vpc-cidr", ID: block.ID, Name: block.CIDR})
		}
	}
}

// settingTables are the parts of the simulator's state that a revert must restore. Launch templates and the state store keep their
// history, so [checkSameToKops] judges those.
var settingTables = []string{
	"VPCs", "Subnets", "DHCPOptions", "InternetGateways", "EgressOnlyGateways", "RouteTables", "NATGateways", "SecurityGroups",
	"SecurityGroupRules", "Volumes", "Roles", "InstanceProfiles", "OIDCProviders", "LoadBalancers", "Listeners", "Classic",
	"TargetGroups", "ScalingGroups", "Queues", "EventRules", "Tags",
}

// volatileField matches the fields that follow from time, chance or the current instances.
var volatileField = regexp.MustCompile(`\b(ID|ARN|Created|Written|Modified|InterfaceID|NextHost|Address)$|` +
	`^(Instances|Targets\.i-|Members|Attachment|Changes|Messages|RetryAt|Rebalancing|Active|quorate\.dev/)`)

func (a *account) readSettings(t *testing.T) {
	var region struct{ State map[string]any }
	if err := json.Unmarshal(a.saved, &region); err != nil {
		t.Fatal(err)
	}

	names := nameReplacer(nil, a.resources)
	a.settings = writes{}
	for _, table := range settingTables {
		rows, _ := region.State[table].(map[string]any)
		for key, row := range rows {
			hasID := table == "Tags" || generatedID.MatchString(key)
			if hasID && !a.has(key) {
				continue // it is deleted, or belongs to an instance
			}

			fields := map[string]string{}
			flattenJSON(fields, "", row)
			a.addSettings(target{"stays:" + table, groupID.ReplaceAllString(names.Replace(key), "")}, fields, names)
		}
	}
}

// groupID matches the generated part of the ARN of an Auto Scaling group.
var groupID = regexp.MustCompile(`autoScalingGroup:[^:]*:`)

func (a *account) addSettings(of target, fields map[string]string, names *strings.Replacer) {
	for path, value := range fields {
		value, _, _ = strings.Cut(value, " suspended at ") // the reason for a suspended process ends with a time
		isUnset := slices.Contains([]string{"", "<nil>", "false", "0"}, value)
		if !isUnset && !volatileField.MatchString(path) {
			a.settings.add(of, parameterValues{listIndex.ReplaceAllString(path, ""): {normalizeValue("", names.Replace(value))}})
		}
	}
}

func (a *account) has(id string) bool {
	return slices.ContainsFunc(a.resources, func(item awssim.Item) bool { return item.ID == id })
}

// listMissingFrom returns the resources whose IDs the other account does not have.
func (a *account) listMissingFrom(other account) []awssim.Item {
	return slices.DeleteFunc(slices.Clone(a.resources), func(item awssim.Item) bool { return other.has(item.ID) })
}

// hasNamesake reports whether the account has the resource, or one that was created in its place.
func (a *account) hasNamesake(item awssim.Item) bool {
	return slices.ContainsFunc(a.resources, func(other awssim.Item) bool { return describeItem(other) == describeItem(item) })
}

func describeItem(item awssim.Item) string {
	return item.Type + "/" + generatedID.ReplaceAllString(item.Name, "-ID")
}

// replaceInstances stands in for kops rolling-update. Otherwise each later plan would replace all nodes, whatever its edit is.
func replaceInstances(t *testing.T, w *kopstest.World) {
	eventually(t, func() error { return checkGroupsSettled(w) })

	call := "ec2 TerminateInstances"
	count := 0
	for _, item := range w.Region.Inventory() {
		if item.Type == "instance" {
			count++
			call += fmt.Sprintf(" InstanceId.%d=%s", count, item.ID)
		}
	}
	callAWS(t, w, call)
}
