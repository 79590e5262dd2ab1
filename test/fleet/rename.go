package fleet

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/topology"
)

// A renaming is a list of pairs for [strings.NewReplacer]: a string in the template, and its replacement in another cluster.
type renaming []string

func renameCluster(name string) (r renaming) {
	for _, prefix := range []string{"api", "tcp", "kops-controller"} { // these names end in a hash
		r = append(r, topology.LoadBalancerName(prefix, templateName), topology.LoadBalancerName(prefix, name))
	}
	return append(r, templateName, name, replaceDots(templateName), replaceDots(name))
}

func replaceDots(name string) string { return strings.ReplaceAll(name, ".", "-") }

// withBalancer adds the load balancer's DNS name and addresses. The DNS name comes first, because it contains the load balancer's
// name.
func (r renaming) withBalancer(from, to rendering.LoadBalancer) renaming {
	pairs := renaming{from.DNSName, to.DNSName}
	for i, address := range slices.Sorted(slices.Values(to.Addresses)) {
		pairs = append(pairs, from.Addresses[i], address)
	}
	return append(pairs, r...)
}

// withChecksums adds the checksums of the files that the renaming changes. User data contains the checksum of a nodeup
// configuration in base64. The bootstrap channel contains the checksums of addons in hexadecimal.
func (r renaming) withChecksums(files map[string]string) renaming {
	replacer, pairs := r.replacer(), slices.Clone(r)
	for path, before := range files {
		encode := base64.StdEncoding.EncodeToString
		if strings.HasPrefix(path, "addons/") {
			encode, before = hex.EncodeToString, strings.TrimSpace(before)
		} else if !strings.HasPrefix(path, "igconfig/") {
			continue
		}
		if after := replacer.Replace(before); after != before {
			a, b := sha256.Sum256([]byte(before)), sha256.Sum256([]byte(after))
			pairs = append(pairs, encode(a[:]), encode(b[:]))
		}
	}
	return pairs
}

func (r renaming) reverse() renaming {
	reversed := slices.Clone(r)
	for i := 0; i < len(r); i += 2 {
		reversed[i], reversed[i+1] = r[i+1], r[i]
	}
	return reversed
}

func (r renaming) replacer() *strings.Replacer { return strings.NewReplacer(r...) }

func renameFiles(replacer *strings.Replacer, files map[string]string) map[string]string {
	if files == nil {
		return nil
	}
	renamed := make(map[string]string, len(files))
	for path, text := range files {
		renamed[replacer.Replace(path)] = replacer.Replace(text)
	}
	return renamed
}

// A renamingRenderer renames each cluster to the template before it runs kops, and renames the result back. kops therefore runs
// only once for all clusters with the same manifests.
type renamingRenderer struct {
	kops     *rendering.Renderer
	endpoint string
	balancer rendering.LoadBalancer
}

var clusterName = regexp.MustCompile(`c\d{4}\.example\.com`)

func (r renamingRenderer) Render(ctx context.Context, version string, request rendering.Request) (rendering.Result, error) {
	name := clusterName.FindString(strings.Join(request.Manifests, ""))
	names := renameCluster(name)
	if lb := request.LoadBalancer; !request.Sketch && lb.DNSName != "" {
		if len(lb.Addresses) != len(r.balancer.Addresses) {
			return rendering.Result{}, fmt.Errorf("the load balancer of %s has the addresses %v, unlike the template's", name, lb.Addresses)
		}
		names, request.LoadBalancer = names.withBalancer(r.balancer, lb), r.balancer
	}
	toTemplate := names.reverse().replacer()
	request.Manifests = slices.Clone(request.Manifests)
	for i, manifest := range request.Manifests {
		request.Manifests[i] = toTemplate.Replace(manifest)
	}
	request.Store, request.Environment = renameFiles(toTemplate, request.Store), kopsEnvironment(r.endpoint)
	result, err := r.kops.Render(ctx, version, request)
	if err != nil || len(result.Problems) > 0 {
		return result, err
	}
	return renameResult(result, names)
}

func (r renamingRenderer) Keys(ctx context.Context, version string, request rendering.Request) (map[string]string, error) {
	return r.kops.Keys(ctx, version, request)
}

func (r renamingRenderer) Rotate(ctx context.Context, version string, rotation rendering.Rotation) (map[string]string, error) {
	return r.kops.Rotate(ctx, version, rotation)
}

// renameResult returns a renamed copy of result. It does not modify result, which is shared.
func renameResult(result rendering.Result, names renaming) (rendering.Result, error) {
	files := map[string]string{}
	maps.Copy(files, result.Files)
	for _, g := range result.Groups {
		maps.Copy(files, g.Files)
	}
	replacer, groups := names.withChecksums(files).replacer(), map[string]rendering.Group{}
	for name, g := range result.Groups {
		groups[name] = rendering.Group{Template: replacer.Replace(g.Template), UserData: replacer.Replace(g.UserData), Files: renameFiles(replacer, g.Files)}
	}
	resources, err := json.Marshal(result.Topology)
	if err != nil {
		return result, err
	}
	result.Groups, result.Files, result.Topology = groups, renameFiles(replacer, result.Files), topology.Topology{}
	return result, json.Unmarshal([]byte(replacer.Replace(string(resources))), &result.Topology)
}
