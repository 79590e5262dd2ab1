package rendering

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/terraform"
	"github.com/quorate/quorate/topology"
)

// collectResult converts kops's output.
func (j *job) collectResult(ctx context.Context, c created, output updateOutput) (Result, error) {
	groups := map[string]string{}
	for path, text := range c.Files {
		if name, is := strings.CutPrefix(path, groupsFolder); is {
			groups[name] = text
		}
	}
	manifests, err := terraform.ParseManifests(c.Files[clusterFile], groups)
	if err != nil {
		return Result{}, err
	}
	files, err := substitute(output.Files, j.substitutions())
	if err != nil {
		return Result{}, err
	}
	converted, err := terraform.Convert(terraform.Input{Files: files, Manifests: manifests, Account: j.request.Account.ID, Images: output.Images})
	if err != nil {
		return Result{}, fmt.Errorf("kops %s: %w", j.kops.Version, err)
	}
	result := Result{KopsVersion: j.kops.Version, Topology: converted.Topology}
	if j.request.Sketch {
		return result, nil
	}
	if result.Files, err = j.manifestFiles(ctx, c); err != nil {
		return Result{}, err
	}
	j.collectFiles(&result, converted)
	err = j.collectSecrets(&result, output)
	return result, err
}

// collectFiles gives each group its own files. Karpenter's groups have no launch template, and their files move with its addon.
func (j *job) collectFiles(result *Result, converted terraform.Output) {
	result.Groups = map[string]Group{}
	result.Public = map[string]bool{}
	for _, o := range converted.Objects {
		path := strings.TrimPrefix(o.URL, j.documents.configBase+"/")
		if result.Files[path] = o.Content; o.Public {
			result.Public[path] = true
		}
	}
	if spec := parseObject(result.Files[specFile]); spec != nil && j.request.Store[clusterFile] != "" {
		copyHistory(spec.field("metadata"), parseObject(result.Files[clusterFile]).field("metadata"))
		result.Files[specFile] = spec.String()
	}
	for _, template := range topology.Of[topology.LaunchTemplate](result.Topology) {
		name := template.Tags[topology.TagGroup]
		g := Group{Template: template.Name, UserData: converted.UserData[template.Name], Files: maps.Clone(result.Files)}
		maps.DeleteFunc(g.Files, func(path, _ string) bool { return !isGroupFile(path, name) })
		maps.DeleteFunc(result.Files, func(path, _ string) bool { return isGroupFile(path, name) })
		result.Groups[name] = g
	}
}

// isGroupFile reports whether only one group's instances read a file: its nodeup configuration, and the manifests
// of its etcd members, which end in its name.
func isGroupFile(file, group string) bool {
	if strings.HasPrefix(file, "igconfig/") {
		return path.Base(path.Dir(file)) == group
	}
	member, is := strings.CutPrefix(file, "manifests/etcd/")
	_, owner, _ := strings.Cut(strings.TrimSuffix(member, ".yaml"), "-")
	return is && owner == group
}

// collectSecrets lists the secrets, and says why the result is not final if something that kops needed was made up.
func (j *job) collectSecrets(result *Result, output updateOutput) error {
	known, err := publicKeysets(j.request.Store)
	if err != nil {
		return err
	}
	var pending []string
	result.Secrets = slices.Clone(output.Secrets)
	for _, path := range output.Secrets {
		if name := (topology.StoreSecret{Path: path}).Keyset(); name != "" && known[path] == "" {
			result.Unseen = append(result.Unseen, path)
			pending = append(pending, "the keyset "+name+" is not made yet")
		}
	}
	if j.documents.cluster.field("spec")["encryptionConfig"] == true {
		result.Secrets = append(result.Secrets, topology.EncryptionConfig)
		if j.request.Store[topology.EncryptionConfig] == "" {
			result.Unseen = append(result.Unseen, topology.EncryptionConfig)
			pending = append(pending, "the digest of "+topology.EncryptionConfig+" is not published yet")
		}
	}
	// The certificate of the API servers names the load balancer. An instance that booted without it would have to be replaced.
	api := "api." + j.documents.cluster.name()
	_, network := result.Topology.Get(topology.Ref{Kind: topology.KindLoadBalancer, Name: api})
	_, classic := result.Topology.Get(topology.Ref{Kind: topology.KindClassicELB, Name: api})
	switch lb := j.request.LoadBalancer; {
	case (network || classic) && (lb.DNSName == "" || lb.Classic && !classic):
		pending = append(pending, "the load balancer of the API servers is not there yet")
	case output.NeedsAddresses && len(lb.Addresses) == 0:
		pending = append(pending, "the load balancer of the API servers has no address yet")
	}
	slices.Sort(result.Secrets)
	slices.Sort(result.Unseen)
	if len(pending) > 0 {
		result.Pending = slices.Min(pending)
	}
	return nil
}
