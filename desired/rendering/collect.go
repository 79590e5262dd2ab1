package rendering

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/terraform"
	"github.com/quorate/quorate/internal/topology"
)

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

	result := Result{KopsVersion: j.kops.Version, Topology: converted.Topology}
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

// collectSecrets sets the result's Secrets and MissingSecrets. It sets Pending if a keyset, the encryption config or the API load
// balancer is still missing, so that kops's output is not final.
func (j *job) collectSecrets(result *Result, output updateOutput) error {
	known, err := publicKeysets(j.request.Store)
	if err != nil {
		return err
	}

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
