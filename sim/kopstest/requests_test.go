//go:build integration

package kopstest_test

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kopstest"
	"github.com/quorate/quorate/topology"
)

// writes has every value that a tool has sent, by operation and parameter.
type writes map[string]map[string][]string

// recordWrites returns the write requests that the region gets during run. The state store is compared by its content instead.
func recordWrites(w *kopstest.World, run func()) writes {
	var mu sync.Mutex
	var calls []awssim.Call
	w.Region.SetIntercept(func(c awssim.Call) awssim.Outcome {
		mu.Lock()
		defer mu.Unlock()
		if c.Mutating && c.Service != "s3" && !bytes.Contains(c.Body, []byte(topology.RetainedPolicy)) {
			calls = append(calls, c)
		}
		return awssim.Proceed
	})
	before := w.Region.Inventory()
	run()
	w.Region.SetIntercept(nil)
	mu.Lock()
	defer mu.Unlock()
	names := nameReplacer(append(before, w.Region.Inventory()...))
	all := writes{}
	for _, c := range calls {
		operation := serviceOf(c) + ":" + c.Operation
		if all[operation] == nil {
			all[operation] = map[string][]string{}
		}
		for parameter, values := range foldLists(parseParameters(c.Body)) {
			for _, value := range values {
				all[operation][parameter] = append(all[operation][parameter], normalizeValue(parameter, names.Replace(value)))
			}
		}
	}
	return all
}

func serviceOf(c awssim.Call) string {
	switch {
	case c.Service != "elasticloadbalancing":
		return c.Service
	case bytes.Contains(c.Body, []byte("Version=2012-06-01")):
		return "elb"
	}
	return "elbv2"
}

var generatedID = regexp.MustCompile(`[-/][0-9a-f]{16,17}\b|-[0-9a-f]{8,}(\.elb|\.us-east-1\.elb)`)

// nameReplacer replaces the IDs that AWS has generated, which differ between two regions, by the resources' names.
func nameReplacer(items []awssim.Item) *strings.Replacer {
	var pairs []string
	for _, item := range items {
		if generatedID.MatchString(item.ID) {
			pairs = append(pairs, item.ID, item.Type+"/"+item.Name)
		}
	}
	return strings.NewReplacer(pairs...)
}

var amazonIPv6Range = regexp.MustCompile(`^2600:[0-9a-f]+:[0-9a-f]+:[0-9a-f]{0,2}?([0-9a-f]{2}::/64)`)

// normalizeValue removes what has no meaning to AWS, or differs between any two runs.
func normalizeValue(parameter, value string) string {
	value = amazonIPv6Range.ReplaceAllString(generatedID.ReplaceAllString(value, "-ID"), "RANGE:$1")
	switch {
	case parameter == "ClientToken", strings.HasSuffix(parameter, "UserData"): // it has new keys; kops update cluster compares it
		return "any"
	case parameter == "PublicKeyMaterial":
		key, _ := base64.StdEncoding.DecodeString(value)
		return strings.Join(strings.Fields(string(key))[:2], " ") // without the comment
	case strings.HasSuffix(parameter, "ResourceRecordSet.Name"), strings.HasSuffix(parameter, "DNSName"):
		return strings.TrimSuffix(value, ".")
	case parameter == "VPCZoneIdentifier":
		return strings.Join(slices.Sorted(strings.SplitSeq(value, ",")), ",")
	case strings.HasPrefix(value, "{"):
		if canonical, err := topology.CanonicalPolicy(value); err == nil {
			return canonical
		}
	}
	return value
}

// parseParameters flattens a request in any of AWS's protocols, as the query protocol does.
func parseParameters(body []byte) map[string]string {
	parameters := map[string]string{}
	var document map[string]any
	var root xmlElement
	switch {
	case json.Unmarshal(body, &document) == nil:
		flattenJSON(parameters, "", document)
	case xml.Unmarshal(body, &root) == nil:
		root.flatten(parameters, "")
	default:
		form, _ := url.ParseQuery(string(body))
		form.Del("Action")
		form.Del("Version")
		for key := range form {
			parameters[key] = form.Get(key)
		}
	}
	return parameters
}

func flattenJSON(parameters map[string]string, prefix string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for key, field := range value {
			flattenJSON(parameters, prefix+key+".", field)
		}
	case []any:
		for i, item := range value {
			flattenJSON(parameters, fmt.Sprint(prefix, i, "."), item)
		}
	default:
		parameters[strings.TrimSuffix(prefix, ".")] = fmt.Sprint(value)
	}
}

type xmlElement struct {
	XMLName  xml.Name
	Text     string       `xml:",chardata"`
	Children []xmlElement `xml:",any"`
}

func (e xmlElement) flatten(parameters map[string]string, prefix string) {
	if len(e.Children) == 0 {
		parameters[strings.TrimSuffix(prefix, ".")] = e.Text
	}
	for i, child := range e.Children {
		child.flatten(parameters, fmt.Sprint(prefix, child.XMLName.Local, ".", i, "."))
	}
}

var listIndex = regexp.MustCompile(`(\.member)?\.\d+\b`)

// foldLists removes the positions in lists, whose order means nothing. A tag or an attribute is named by its key instead, as in
// Tags[team].Value.
func foldLists(parameters map[string]string) map[string][]string {
	folded := map[string][]string{}
	for name, value := range parameters {
		dot := max(0, strings.LastIndex(name, "."))
		short := listIndex.ReplaceAllString(name, "")
		if key, hasKey := parameters[name[:dot]+".Key"]; hasKey {
			short = listIndex.ReplaceAllString(name[:dot], "") + "[" + key + "]" + name[dot:]
		}
		folded[short] = append(folded[short], value)
	}
	return folded
}

// A difference is a request or a parameter value that only one of the two tools sends.
type difference struct{ only, name, value string }

func (d difference) String() string {
	return fmt.Sprintf("only %s: %s = %.150q", d.only, d.name, d.value)
}

// subtract returns what is in ours and not in theirs.
func (ours writes) subtract(theirs writes, tool string) (found []difference) {
	for _, operation := range slices.Sorted(maps.Keys(ours)) {
		for _, parameter := range slices.Sorted(maps.Keys(ours[operation])) {
			for _, value := range slices.Compact(slices.Sorted(slices.Values(ours[operation][parameter]))) {
				if !slices.Contains(theirs[operation][parameter], value) {
					found = append(found, difference{only: tool, name: operation + " " + parameter, value: value})
				}
			}
		}
	}
	return found
}
