package desired

import (
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
)

// A location is a manifest field whose value kops, or one of its programs on an instance, opens as a URL or path. Such fields
// must be restricted: kops treats a value without a scheme as a local path, and also supports file://, metadata:// and the
// stores of other clouds.
type location struct {
	path  string // below spec; [] stands for every item of a list
	valid func(string) bool
	want  string // the end of the error message, after "VALUE is not "
}

const (
	wantBucket = "a bucket; write s3://BUCKET/PATH"
	wantURL    = "a URL that Quorate accepts; write https://HOST/PATH or s3://BUCKET/PATH"
)

// packageLocations are the locations that both a Cluster and an InstanceGroup have.
var packageLocations = []location{
	{path: "containerd.packages.urlAmd64", valid: isRemoteURL, want: wantURL},
	{path: "containerd.packages.urlArm64", valid: isRemoteURL, want: wantURL},
	{path: "containerd.runc.packages.urlAmd64", valid: isRemoteURL, want: wantURL},
	{path: "containerd.runc.packages.urlArm64", valid: isRemoteURL, want: wantURL},
}

// clusterLocations were taken from the callers of BuildVfsPath, VFSContext.ReadFile and AssetBuilder.RemapFile in kops
// 1.36.2. spec.configBase and spec.kubernetesVersion have rules of their own. The paths of fileAssets and hooks are
// those of an instance, and kops does not open them.
var clusterLocations = slices.Concat(packageLocations, []location{
	{path: "configStore", valid: isStoreURL, want: wantBucket},
	{path: "keyStore", valid: isStoreURL, want: wantBucket},
	{path: "secretStore", valid: isStoreURL, want: wantBucket},
	{path: "serviceAccountIssuerDiscovery.discoveryStore", valid: isStoreURL, want: wantBucket},
	{path: "serviceAccountIssuerDiscovery.discoveryService.url", valid: isRemoteURL, want: wantURL},
	{path: "etcdClusters[].backups.backupStore", valid: isStoreURL, want: wantBucket},
	{path: "etcdClusters[].name", valid: isPathSegment, want: "a name that can be part of a path; use letters, digits and dashes"},
	{path: "channel", valid: isChannel, want: "a channel; write a name such as stable, or https://HOST/PATH"},
	{path: "addons[].manifest", valid: isChannel, want: wantURL},
	{path: "assets.fileRepository", valid: isRemoteURL, want: wantURL},
	{path: "docker.packages.urlAmd64", valid: isRemoteURL, want: wantURL},
	{path: "docker.packages.urlArm64", valid: isRemoteURL, want: wantURL},
})

// locationRule rejects locations that are not remote, so that a manifest cannot make kops read local files.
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

// isSafeForKops reports whether kops may be run on the manifest, even if it has other errors. Every location must be remote, and
// no name that becomes part of a path may escape its folder. It reports no problems itself: the manifest's validation rules cover
// the same cases.
func (m manifest) isSafeForKops() bool {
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
	// kops downloads from a kubernetesVersion that is a URL.
	names = append(names, m.Spec.KubernetesVersion)

	hasUnsafeName := slices.ContainsFunc(names, func(name string) bool { return !isPathSegment(name) })
	return len(r.problems) == 0 && !hasUnsafeName
}

func isPathSegment(name string) bool {
	return name != "." && name != ".." && !strings.ContainsAny(name, `/\:`)
}

// isStoreURL reports whether text is an allowed store: s3://BUCKET/PATH, or memfs:// as in kops's own examples. It rejects
// wildcards and variables, because kops copies the path into IAM policies, where * and ${…} would match other clusters'
// folders. It also rejects the folder .quorate, which holds Quorate's state for all clusters.
func isStoreURL(text string) bool {
	normalized := NormalizeStore(text)
	hasSpecialCharacter := strings.ContainsAny(text+normalized, "?#*$")
	isQuorateFolder := strings.Contains(normalized+"/", "/.quorate/")
	return isSafeURL(text, "s3", "memfs") && !hasSpecialCharacter && !isQuorateFolder
}

func isRemoteURL(text string) bool { return isSafeURL(text, "https", "http", "s3") }

var channelName = regexp.MustCompile(`^[A-Za-z0-9][-A-Za-z0-9_.]*$`)

// isChannel reports whether text is a remote URL or a plain name, which kops resolves against its own repository.
func isChannel(text string) bool { return channelName.MatchString(text) || isRemoteURL(text) }

// isSafeURL reports whether text is a URL with one of the schemes, a host, and no ".." in its path.
func isSafeURL(text string, schemes ...string) bool {
	u, err := url.Parse(text)
	if err != nil {
		return false
	}
	if u.Host == "" || !slices.Contains(schemes, u.Scheme) {
		return false
	}

	// kops compares the literal prefix, whereas url.Parse also accepts other spellings, such as S3://.
	hasLiteralPrefix := strings.HasPrefix(text, u.Scheme+"://")
	return hasLiteralPrefix && !slices.Contains(strings.Split(u.Path, "/"), "..")
}
