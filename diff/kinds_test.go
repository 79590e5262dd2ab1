package diff_test

import (
	"reflect"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

func TestEveryKindHasDiffRules(t *testing.T) {
	for _, kind := range topology.Kinds() {
		if _, has := diff.KeepReasonOf(kind); !has {
			t.Errorf("%s has no entry in diff/kinds.go; add one, and put its rules in the file of its AWS service", kind)
		}
	}
}

// uncompared lists the fields that kindRules does not compare, each with the reason.
var uncompared = map[string]string{
	"Name":                               "identifies the resource; a different name means a different resource",
	"Ownership":                          "decides whether Quorate manages the resource",
	"OIDCProvider.Issuer":                "identifies the resource",
	"LaunchTemplate.AMIName":             "derived from the image",
	"KeyPair.PublicKey":                  "the key's fingerprint is part of the name",
	"LoadBalancer.AWSName":               "the Name tag identifies the load balancer; its AWS name cannot change",
	"ClassicELB.AWSName":                 "the Name tag identifies the load balancer; its AWS name cannot change",
	"SecurityGroupRule.*":                "these fields together identify the rule; only its tags are compared",
	"SecurityGroupRule.ForService":       "only decides whether an unmanaged rule is reported",
	"VPCCIDR.CIDR":                       "identifies the resource",
	"DNSRecord.Zone":                     "Quorate reads records only from the hosted zone in the manifest",
	"StoreFile.Path":                     "identifies the resource",
	"StoreFile.Public":                   "only sets the ACL of a new file",
	"StoreFile.Karpenter":                "only affects when the file is written",
	"StoreFile.IPsecAddon":               "covered by comparing the file's content",
	"StoreSecret.Path":                   "identifies the resource",
	"DNSRecord.Type":                     "part of what identifies the resource",
	"DNSRecord.Values":                   "managed by dns-controller in the cluster",
	"DNSRecord.TTL":                      "managed by dns-controller in the cluster",
	"ZoneAssociation.Zone":               "identifies the resource",
	"Listener.LoadBalancer":              "part of what identifies the resource",
	"Listener.Port":                      "part of what identifies the resource",
	"LifecycleHook.Group":                "part of what identifies the resource",
	"ScalingPolicy.Group":                "part of what identifies the resource",
	"AutoScalingGroup.Role":              "derived from the tags",
	"AutoScalingGroup.Zones":             "derived from the subnets",
	"AutoScalingGroup.KubernetesVersion": "covered by comparing the launch template and the boot files",
	"AutoScalingGroup.FormerTags":        "covered by comparing the tags",
	"AutoScalingGroup.BootHash":          "covered by comparing the launch template",
	"AutoScalingGroup.Follows":           "Quorate compares the template version that the group currently uses",
}

// TestEveryFieldIsCompared changes one field of each struct at a time, and checks that the kind's rules detect the change.
func TestEveryFieldIsCompared(t *testing.T) {
	for _, r := range difftest.EveryStruct {
		kind := reflect.TypeOf(r)
		for i := range kind.NumField() {
			field := kind.Field(i).Name
			if exemptionReason(kind.Name(), field) != "" {
				continue
			}
			edited := reflect.New(kind).Elem()
			fillWith(edited.Field(i), 1)
			if changes := diff.Compare(edited.Interface().(topology.Resource), r); len(changes) == 0 {
				t.Errorf("%s.%s is never compared: add it to the table in diff, or to uncompared with the reason", kind.Name(), field)
			}
		}
	}
}

// exemptionReason returns the reason why a field is not compared, or "" if it must be compared.
func exemptionReason(kind, field string) string {
	for _, key := range []string{field, kind + "." + field} {
		if reason, ok := uncompared[key]; ok {
			return reason
		}
	}
	if field == "Tags" {
		return ""
	}
	return uncompared[kind+".*"]
}
