package rendering

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/terraform"
	"github.com/quorate/quorate/internal/topology"
)

// A Result is what kops would create for a [Request].
type Result struct {
	// KopsVersion is the version of kops that produced the result, such as 1.36.2.
	KopsVersion string `json:"kopsVersion"`
	// DeprecatedBefore is set if kops warns that the cluster's version of Kubernetes is deprecated. It is the oldest that is not.
	DeprecatedBefore string `json:"deprecatedBefore,omitempty"`
	// Authorities has the expiry of each trusted certificate of the CAs that exist, by keyset.
	Authorities map[string][]time.Time `json:"-"`
	// Groups has the boot configuration of each instance group, by the group's name in the manifests. Karpenter's groups are not
	// included: their files are in Files.
	Groups map[string]Group `json:"groups,omitempty"`
	// Files are the state store files that belong to no single group. The key is the path below the cluster's folder, or a full
	// URL for a file that kops stores elsewhere.
	Files map[string]string `json:"files,omitempty"`
	// Public marks the keys of Files that must be readable without credentials.
	Public map[string]bool `json:"public,omitempty"`
	// Secrets are the paths of keysets and secrets that must exist before any instance boots.
	Secrets []string `json:"secrets,omitempty"`
	// MissingSecrets lists the Secrets for which [Request.Store] has no certificate or digest.
	MissingSecrets []string `json:"unseen,omitempty"`
	// Topology has the AWS resources. Its launch templates have no user data, which is in Groups.
	Topology topology.Topology `json:"topology"`
	// Pending says why Groups and Files are not final yet, for example because a keyset or the load balancer's address is
	// missing. They must not be written unless Pending is empty.
	Pending string `json:"pending,omitempty"`
	// Pins are the digests of the container images that kops resolved, by fully qualified image name.
	Pins map[string]Pin `json:"pins,omitempty"`
	// Problems are the errors that kops found in the manifests. If there are any, the result has no resources and no files.
	Problems []Problem `json:"problems,omitempty"`
}

// A Group is the boot configuration of one instance group.
type Group struct {
	// Template is the name of the launch template.
	Template string `json:"template"`
	UserData string `json:"userData"`
	// Files are the state store files that only this group reads, by their path below the cluster's folder.
	Files map[string]string `json:"files,omitempty"`
}

// A Problem is an error that kops found in a manifest.
type Problem struct {
	// Group names the instance group with the error. It is empty for the Cluster.
	Group string `json:"group,omitempty"`
	// Path is the field in kops's internal names, such as spec.networking.subnets[0].cidr. It may be empty.
	Path    string `json:"path,omitempty"`
	Message string `json:"message"`
}

// collectResult converts the output of `kops create` and `kops update` to a Result. If the request has Sketch set, the result has
// no secrets, and files only with WithFiles.
func (j *job) collectResult(ctx context.Context, created createOutput, output updateOutput) (Result, error) {
	groups := map[string]string{}
	for path, text := range created.Files {
		if name, isGroup := strings.CutPrefix(path, groupsFolder); isGroup {
			groups[name] = text
		}
	}
	manifests, err := terraform.ParseManifests(created.Files[clusterFile], groups)
	if err != nil {
		return Result{}, err
	}

	files, err := replacePlaceholders(output.Files, j.placeholderPairs())
	if err != nil {
		return Result{}, err
	}

	converted, err := terraform.Convert(terraform.Input{
		Files:     files,
		Manifests: manifests,
		Account:   j.request.Account.ID,
		Images:    output.Images,
	})
	if err != nil {
		return Result{}, fmt.Errorf("kops %s: %w", j.kops.Version, err)
	}

	result := Result{KopsVersion: j.kops.Version, DeprecatedBefore: output.DeprecatedBefore, Topology: converted.Topology}
	if j.request.Sketch && !j.request.WithFiles {
		return result, nil
	}

	result.Files, err = j.manifestFiles(ctx, created)
	if err != nil {
		return Result{}, fmt.Errorf("compare the manifests with those in the state store: %w", err)
	}
	j.collectFiles(&result, converted)
	if j.request.Sketch {
		return result, nil
	}

	if err := j.collectSecrets(&result, output); err != nil {
		return Result{}, err
	}
	return result, nil
}

// collectFiles adds the state store files to the result, and moves each group's own files to its Group. Karpenter's groups have
// no launch template, so their files stay in Result.Files and are written together with its addon.
func (j *job) collectFiles(result *Result, converted terraform.Output) {
	result.Groups = map[string]Group{}
	result.Public = map[string]bool{}
	for _, file := range converted.Objects {
		path := strings.TrimPrefix(file.URL, j.documents.configBase+"/")
		result.Files[path] = file.Content
		if file.Public {
			result.Public[path] = true
		}
	}

	if spec := parseObject(result.Files[topology.CompletedSpec]); spec != nil && j.request.Store[clusterFile] != "" {
		copyStoreMetadata(spec.mapField("metadata"), parseObject(result.Files[clusterFile]).mapField("metadata"))
		result.Files[topology.CompletedSpec] = spec.String()
	}

	for _, template := range topology.Of[topology.LaunchTemplate](result.Topology) {
		name := template.Tags[topology.TagGroup]
		group := Group{
			Template: template.Name,
			UserData: converted.UserData[template.Name],
			Files:    maps.Clone(result.Files),
		}
		maps.DeleteFunc(group.Files, func(path, _ string) bool { return !isGroupFile(path, name) })
		maps.DeleteFunc(result.Files, func(path, _ string) bool { return isGroupFile(path, name) })
		result.Groups[name] = group
	}
}

// isGroupFile reports whether only one group's instances read a file: its nodeup configuration, and the manifests
// of its etcd members, which end in its name.
func isGroupFile(file, group string) bool {
	if strings.HasPrefix(file, "igconfig/") {
		return path.Base(path.Dir(file)) == group
	}
	member, isEtcdManifest := strings.CutPrefix(file, "manifests/etcd/")
	_, owner, _ := strings.Cut(strings.TrimSuffix(member, ".yaml"), "-")
	return isEtcdManifest && owner == group
}

// collectSecrets sets the result's Secrets, MissingSecrets and Authorities. It sets Pending if a keyset, the encryption config or
// the API load balancer is still missing, so that kops's output is not final.
func (j *job) collectSecrets(result *Result, output updateOutput) error {
	known, err := publicKeysets(j.request.Store)
	if err != nil {
		return err
	}

	result.Authorities = listAuthorities(known, output.Secrets)

	var pending []string
	result.Secrets = slices.Clone(output.Secrets)
	for _, path := range output.Secrets {
		name := topology.StoreSecret{Path: path}.Keyset()
		if name != "" && known[path] == "" {
			result.MissingSecrets = append(result.MissingSecrets, path)
			pending = append(pending, "it needs the keyset "+name+", which Quorate creates first")
		}
	}

	if j.documents.cluster.mapField("spec")["encryptionConfig"] == true {
		result.Secrets = append(result.Secrets, topology.EncryptionConfig)
		if j.request.Store[topology.EncryptionConfig] == "" {
			result.MissingSecrets = append(result.MissingSecrets, topology.EncryptionConfig)
			pending = append(pending, "the digest of "+topology.EncryptionConfig+" is not published yet")
		}
	}

	// The certificate of the API servers names the load balancer. An instance that booted without it would have to be replaced.
	api := "api." + j.documents.cluster.name()
	_, wantsNLB := result.Topology.Get(topology.Ref{Kind: topology.KindLoadBalancer, Name: api})
	_, wantsClassic := result.Topology.Get(topology.Ref{Kind: topology.KindClassicELB, Name: api})
	lb := j.request.LoadBalancer
	isMissing := lb.DNSName == "" || (lb.Classic && !wantsClassic) // an existing Classic ELB does not count as the NLB
	switch {
	case (wantsNLB || wantsClassic) && isMissing:
		pending = append(pending, "the load balancer of the API servers is not there yet")
	case output.NeedsAddresses && len(lb.Addresses) == 0:
		pending = append(pending, "the load balancer of the API servers has no address yet")
	}

	slices.Sort(result.Secrets)
	slices.Sort(result.MissingSecrets)
	if len(pending) > 0 {
		result.Pending = slices.Min(pending)
	}
	return nil
}

// manifestFiles returns the manifests to write to the state store, by path. A manifest keeps the metadata of its stored version,
// and an unchanged one keeps its exact stored text.
func (j *job) manifestFiles(ctx context.Context, created createOutput) (map[string]string, error) {
	files := maps.Clone(created.Files)
	for path, text := range created.Files {
		stored, exists := j.request.Store[path]
		if !exists {
			continue
		}

		switch {
		case strings.HasPrefix(path, sshFolder) && strings.TrimSpace(stored) == strings.TrimSpace(text):
			files[path] = stored
		case path == clusterFile || strings.HasPrefix(path, groupsFolder):
			wanted := parseObject(text)
			old := parseObject(stored)
			unchanged, err := j.isSameSpec(ctx, wanted, old)
			if err != nil {
				return nil, err
			}

			files[path] = mergeStoredMetadata(wanted, old, unchanged).String()
			if files[path] == old.String() {
				files[path] = stored
			}
		}
	}
	return files, nil
}

// isSameSpec reports whether two manifests have the same spec, ignoring the values that kops assigns to a Cluster. After a `kops
// replace` the stored Cluster lacks those values, and Quorate does not add them.
func (j *job) isSameSpec(ctx context.Context, wanted, stored object) (bool, error) {
	if reflect.DeepEqual(wanted["spec"], stored["spec"]) {
		return true, nil
	}
	if wanted["kind"] != "Cluster" || !isSubset(stored["spec"], wanted["spec"]) {
		return false, nil
	}

	// Let kops assign its values to the stored spec, and compare again.
	docs := j.documents
	docs.cluster = maps.Clone(wanted)
	docs.cluster["spec"] = stored["spec"]
	docs.groups = nil
	docs.others = nil

	created, err := j.createManifests(ctx, docs)
	if err != nil {
		return false, err
	}
	assigned := parseObject(created.Files[clusterFile])
	return reflect.DeepEqual(assigned["spec"], wanted["spec"]), nil
}

// isSubset reports whether whole can be derived from part by adding fields and extending strings. kops's assignments do nothing
// else, so this check saves a run of kops for most changes.
func isSubset(part, whole any) bool {
	switch part := part.(type) {
	case map[string]any:
		fields, _ := whole.(map[string]any)
		for name, value := range part {
			if !isSubset(value, fields[name]) {
				return false
			}
		}
		return true
	case []any:
		items, _ := whole.([]any)
		return slices.EqualFunc(part, items, isSubset)
	case string:
		text, _ := whole.(string)
		return strings.HasPrefix(text, part)
	}
	return part == whole
}

// annotationPrefix is the prefix of Quorate's annotations. The state store has them if a user gave the whole manifest to kops.
// They do not count as a difference.
const annotationPrefix = "quorate.dev/"

// mergeStoredMetadata updates wanted with what only the stored version knows, and returns it: the creation time, the generation,
// and whether it has the cluster label, which depends on the kops command that created it. The generation is incremented unless
// sameSpec is set.
func mergeStoredMetadata(wanted, stored object, sameSpec bool) object {
	metadata := wanted.mapField("metadata")
	old := stored.mapField("metadata")
	copyStoreMetadata(metadata, old)
	if created, has := old["creationTimestamp"]; has { // it may be null
		metadata["creationTimestamp"] = created
	}

	if sameSpec {
		wanted["spec"] = stored["spec"]
	} else {
		number, _ := old["generation"].(json.Number)
		generation, _ := number.Int64()
		metadata["generation"] = generation + 1
	}

	oldLabels, _ := old["labels"].(map[string]any)
	storedWithoutLabel := oldLabels[kopsspec.ClusterLabel] == nil && wanted["kind"] != "Cluster"
	if labels, has := metadata["labels"].(map[string]any); has && storedWithoutLabel {
		delete(labels, kopsspec.ClusterLabel)
		if len(labels) == 0 {
			delete(metadata, "labels")
		}
	}
	return wanted
}

// copyStoreMetadata copies the creation time, the generation and Quorate's annotations. They are hidden from kops, so that its
// output does not depend on them.
func copyStoreMetadata(to, from object) {
	for _, name := range []string{"creationTimestamp", "generation"} {
		if from[name] != nil {
			to[name] = from[name]
		}
	}

	annotations, _ := from["annotations"].(map[string]any)
	for name, value := range annotations {
		if strings.HasPrefix(name, annotationPrefix) {
			to.mapField("annotations")[name] = value
		}
	}
}
