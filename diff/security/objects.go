package security

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/redact"
	"github.com/quorate/quorate/internal/yamldoc"
)

// grantingKinds are the Kubernetes kinds that only grant or run something, so removing such an object narrows access. Removing
// any other object, such as a NetworkPolicy or an admission webhook, may widen it.
var grantingKinds = slices.Concat(workloadKinds, []string{
	"batch/Job",
	"batch/CronJob",
	"/Pod",
	"/Service",
	"/Secret",
	"networking.k8s.io/Ingress",
	"rbac.authorization.k8s.io/Role",
	"rbac.authorization.k8s.io/RoleBinding",
	"rbac.authorization.k8s.io/ClusterRole",
	"rbac.authorization.k8s.io/ClusterRoleBinding",
})

// classifyObjects compares the Kubernetes objects among the manifests (addons), and returns one finding for each object with a
// change that is not known to be harmless. The finding shows the whole object.
func classifyObjects(have, want map[string]map[string]any) []Finding {
	var findings []Finding
	for _, key := range lists.UnionKeys(have, want) {
		before := have[key]
		after := want[key]
		object := after
		if after == nil {
			object = before
		}

		kind := manifest.GroupKind(object)
		narrowsAccess := after == nil && slices.Contains(grantingKinds, kind)
		if narrowsAccess || reflect.DeepEqual(before, after) {
			continue
		}

		hasSensitiveField := len(classifier{kind: kind}.classifyDocument(before, after)) > 0
		isSensitive := hasSensitiveField || (kind == "/ConfigMap" && configuresCode(object, want))
		if !isSensitive {
			continue
		}

		title := manifest.Title(object)
		category, predicate := describeObject(before, after)
		findings = append(findings, Finding{
			Category: category,
			Summary:  title + " " + predicate,
			Path:     title,
			Before:   redact.YAML(nil, before),
			After:    redact.YAML(nil, after),
		})
	}
	return findings
}

// configuresCode reports whether a ConfigMap may be read by a system component, as aws-auth and coredns are, or by another addon.
func configuresCode(configMap map[string]any, objects map[string]map[string]any) bool {
	if strings.HasPrefix(yamldoc.String(configMap, "metadata", "namespace"), "kube-") {
		return true
	}

	name := yamldoc.String(configMap, "metadata", "name")
	for _, other := range objects {
		if manifest.GroupKind(other) != "/ConfigMap" && strings.Contains(fmt.Sprint(other["spec"]), name) {
			return true
		}
	}
	return false
}

// describeObject returns the category of a changed addon object, and a phrase that completes a sentence about it, such as
// "grants cluster-admin to ci".
func describeObject(before, after map[string]any) (category, predicate string) {
	if after == nil {
		return unclassified, "is removed"
	}

	if role := yamldoc.String(after, "roleRef", "name"); role != "" {
		var subjects []string
		for _, s := range yamldoc.AsList(after["subjects"]) {
			subjects = append(subjects, yamldoc.String(s, "name"))
		}
		return PrivilegedObject, "grants " + role + " to " + strings.Join(subjects, ", ")
	}

	verb := "is changed"
	if before == nil {
		verb = "is added"
	}

	privileges, images := findPrivilegesAndImages(after)
	kind := manifest.GroupKind(after)
	namespace := yamldoc.String(after, "metadata", "namespace")
	switch {
	case len(privileges) > 0:
		return PrivilegedObject, "runs with access to the node: " + strings.Join(privileges, ", ")
	case len(images) > 0:
		return CodeOnNodes, "runs " + strings.Join(images, ", ")
	case slices.Contains([]string{"/Service", "networking.k8s.io/Ingress", "networking.k8s.io/NetworkPolicy"}, kind):
		return NetworkAccess, verb
	case strings.HasPrefix(kind, "rbac.") || namespace == "" || strings.HasPrefix(namespace, "kube-"):
		return PrivilegedObject, verb
	}
	return unclassified, verb
}

// findPrivilegesAndImages returns the kinds of access to the node that an object's pods get, sorted, and the images that they run.
func findPrivilegesAndImages(object map[string]any) (privileges, images []string) {
	visitFields(object, func(key string, value any) {
		switch key {
		case "privileged", "hostPID", "hostIPC", "hostNetwork":
			if value == true {
				privileges = append(privileges, key)
			}
		case "hostPath":
			privileges = append(privileges, key)
		case "capabilities":
			if yamldoc.Value(value, "add") != nil {
				privileges = append(privileges, "added capabilities")
			}
		case "image":
			images = append(images, redact.Text(fmt.Sprint(value)))
		}
	})

	slices.Sort(privileges)
	return slices.Compact(privileges), images
}

// visitFields calls visit for each field at any depth, in the order of their keys.
func visitFields(value any, visit func(key string, value any)) {
	switch value := value.(type) {
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(value)) {
			visit(key, value[key])
			visitFields(value[key], visit)
		}
	case []any:
		for _, item := range value {
			visitFields(item, visit)
		}
	}
}
