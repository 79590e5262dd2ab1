package desired

import (
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
)

// A location is a field whose value kops, or a program of kops on an instance, opens. kops takes a value without a
// scheme for a local path, and also knows file://, metadata:// and the stores of other clouds.
type location struct {
	path  string // below spec; [] stands for every item of a list
	valid func(string) bool
	want  string // completes "is not …"
}

const (
	wantBucket = "a bucket; write s3://BUCKET/PATH"
	wantURL    = "a URL that Quorate accepts; write https://HOST/PATH or s3://BUCKET/PATH"
)

// packageLocations exist in a Cluster and in an InstanceGroup.
var packageLocations = []location{
	{"containerd.packages.urlAmd64", isRemote, wantURL},
	{"containerd.packages.urlArm64", isRemote, wantURL},
	{"containerd.runc.packages.urlAmd64", isRemote, wantURL},
	{"containerd.runc.packages.urlArm64", isRemote, wantURL},
}

// clusterLocations were taken from the callers of BuildVfsPath, VFSContext.ReadFile and AssetBuilder.RemapFile in kops
// 1.36.2. spec.configBase and spec.kubernetesVersion have rules of their own. The paths of fileAssets and hooks are
// those of an instance, and kops does not open them.
var clusterLocations = slices.Concat(packageLocations, []location{
	{"configStore", isStore, wantBucket},
	{"keyStore", isStore, wantBucket},
	{"secretStore", isStore, wantBucket},
	{"serviceAccountIssuerDiscovery.discoveryStore", isStore, wantBucket},
	{"serviceAccountIssuerDiscovery.discoveryService.url", isRemote, wantURL},
	{"etcdClusters[].backups.backupStore", isStore, wantBucket},
	{"etcdClusters[].name", isPathSegment, "a name that can be part of a path; use letters, digits and dashes"},
	{"channel", isChannel, "a channel; write a name such as stable, or https://HOST/PATH"},
	{"addons[].manifest", isChannel, wantURL},
	{"assets.fileRepository", isRemote, wantURL},
	{"docker.packages.urlAmd64", isRemote, wantURL},
	{"docker.packages.urlArm64", isRemote, wantURL},
})

func locationRule(m manifest, r *report) {
	checkLocations(m.Source, m.Raw, clusterLocations, r)
	for _, g := range m.groups {
		checkLocations(g.Source, g.Raw, packageLocations, r)
	}
}

func checkLocations(source kopsspec.Source, spec map[string]any, locations []location, r *report) {
	for _, l := range locations {
		for path, text := range stringsAt(spec, "spec", l.path) {
			if text != "" && !l.valid(text) {
				r.errorf(source, path, "%q is not %s", text, l.want)
			}
		}
	}
}

// stringsAt returns the strings that a pattern of [location] selects below a value, by their YAML paths.
func stringsAt(value any, path, pattern string) map[string]string {
	found := map[string]string{}
	if text, ok := value.(string); ok && pattern == "" {
		found[path] = text
	}
	fields, ok := value.(map[string]any)
	if !ok {
		return found
	}
	key, rest, _ := strings.Cut(pattern, ".")
	key, isList := strings.CutSuffix(key, "[]")
	if !isList {
		return stringsAt(fields[key], path+"."+key, rest)
	}
	items, _ := fields[key].([]any)
	for i, v := range items {
		maps.Copy(found, stringsAt(v, item(path+"."+key, i), rest))
	}
	return found
}

// safeForKops reports whether kops may see the manifest, whatever else is wrong with it: every location is remote, and
// no name that becomes part of a path leads out of its folder. Where it is false, a rule has reported an error.
func (m manifest) safeForKops() bool {
	var r report
	stateStoreRule(m, &r)
	locationRule(m, &r)
	names := []string{m.Name()}
	for _, g := range m.groups {
		names = append(names, g.Name())
	}
	for _, e := range m.Spec.EtcdClusters {
		for _, member := range e.Members {
			names = append(names, member.Name, member.InstanceGroup)
		}
	}
	// kops reads a kubernetesVersion that is a URL.
	names = append(names, m.Spec.KubernetesVersion)
	return len(r.problems) == 0 && !slices.ContainsFunc(names, func(name string) bool { return !isPathSegment(name) })
}

func isPathSegment(name string) bool {
	return name != "." && name != ".." && !strings.ContainsAny(name, `/\:`)
}

// isStore accepts s3://BUCKET/PATH. Stores in memory (memfs://) are those of kops's own examples. kops copies the
// path into IAM policies, where * and ${…} would match the folders of other clusters. The folder .quorate has the state of all.
func isStore(text string) bool {
	normal := NormalizeStore(text)
	return hasScheme(text, "s3", "memfs") && !strings.ContainsAny(text+normal, "?#*$") && !strings.Contains(normal+"/", "/.quorate/")
}

func isRemote(text string) bool { return hasScheme(text, "https", "http", "s3") }

var channelName = regexp.MustCompile(`^[A-Za-z0-9][-A-Za-z0-9_.]*$`)

// isChannel also accepts a plain name, which kops resolves against its own repository.
func isChannel(text string) bool { return channelName.MatchString(text) || isRemote(text) }

// hasScheme compares the prefix as kops does: url.Parse alone would accept other spellings.
func hasScheme(text string, schemes ...string) bool {
	u, err := url.Parse(text)
	return err == nil && u.Host != "" && slices.Contains(schemes, u.Scheme) && strings.HasPrefix(text, u.Scheme+"://") &&
		!slices.Contains(strings.Split(u.Path, "/"), "..")
}
