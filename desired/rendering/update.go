package rendering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsbin"
	"github.com/quorate/quorate/topology"
)

// An updateInput is everything that `kops update cluster` can see. It is also the cache key, so it leaves out whatever does not
// affect the output.
type updateInput struct {
	Facts facts
	// Files are the state store, by path below the cluster's folder.
	Files map[string]string
}

// An updateOutput is what one run of `kops update cluster --target=terraform` wrote and asked for.
type updateOutput struct {
	// Files are by their path below --out.
	Files map[string]string `json:"files,omitempty"`
	// Secrets are the paths of the keysets that kops read and of the secrets that it created.
	Secrets []string `json:"secrets,omitempty"`
	// Images are the names of the images that kops resolved, by AMI id.
	Images map[string]string `json:"images,omitempty"`
	// NeedsAddresses is set if kops asked for the addresses of the API load balancer.
	NeedsAddresses bool      `json:"needsAddresses,omitempty"`
	Downloads      downloads `json:"downloads,omitzero"`
	Problems       []Problem `json:"problems,omitempty"`
}

func (o updateOutput) problems() []Problem { return o.Problems }

// newUpdateInput builds the AWS data (Facts) and the state store for `kops update cluster`, with placeholders for all secrets. It
// returns a problem if a manifest contains the reserved secretPlaceholder.
func (j *job) newUpdateInput(created createOutput, channelImages string) (updateInput, []Problem, error) {
	request := j.request
	in := updateInput{
		Files: maps.Clone(created.Files),
		Facts: facts{
			Account:         request.Account,
			Network:         request.Network,
			LoadBalancer:    request.LoadBalancer,
			HostedZone:      request.HostedZone,
			DiscoveryRegion: request.DiscoveryRegion,
			Images:          j.usedImages(),
			InstanceTypes:   request.InstanceTypes,
			Profiles:        request.Profiles,
			Environment:     j.kopsEnvironment(),
			Channel:         channelImages,
			Sketch:          request.Sketch,
		},
	}

	for _, text := range created.Files {
		if strings.Contains(text, secretPlaceholder) {
			return in, []Problem{{Message: fmt.Sprintf("%q is reserved; write another value", secretPlaceholder)}}, nil
		}
	}

	in.Files[clusterFile] = natInstance.ReplaceAllString(in.Files[clusterFile], "${1}"+natInstanceAlias+"${2}")
	if origin := j.loopbackChannel(); origin != "" {
		in.Files[clusterFile] = strings.Replace(in.Files[clusterFile], "\n  channel: "+origin, "\n  channel: "+channelPlaceholder, 1)
	}

	hasSSHKey := slices.ContainsFunc(slices.Collect(maps.Keys(created.Files)), func(path string) bool {
		return strings.HasPrefix(path, sshFolder)
	})
	for path, text := range request.Store { // as after `kops replace -f`, these stay if the manifests have none
		keepsSSHKey := strings.HasPrefix(path, sshFolder) && !hasSSHKey
		if in.Files[path] == "" && (path == addonsFile || keepsSSHKey) {
			in.Files[path] = text
		}
	}
	for path, text := range in.Files {
		if strings.HasPrefix(path, sshFolder) {
			in.Files[path] = cmp.Or(request.Store[path], text)
		}
	}

	if _, exists := request.Store[topology.CiliumPassword]; exists || request.Sketch {
		in.Files[topology.CiliumPassword] = formatSecret(topology.IPsecPlaceholder)
	}
	if _, exists := request.Store[topology.EncryptionConfig]; exists || request.Sketch {
		in.Files[topology.EncryptionConfig] = formatSecret(secretPlaceholder)
	}

	keysets, err := publicKeysets(request.Store)
	maps.Copy(in.Files, keysets)
	return in, nil, err
}

// usedImages returns the images that the groups use, with placeholder AMI IDs except in Karpenter's groups. kops writes the IDs
// only into launch templates and Karpenter's node classes. The topology's launch templates have the image's name instead, so a
// new AMI needs no new run of kops.
func (j *job) usedImages() map[string]Image {
	images := map[string]Image{}
	for _, g := range j.documents.groups {
		spec := g.mapField("spec")
		for name, image := range j.request.Images {
			switch {
			case spec.stringField("manager") == "Karpenter" && name == spec.stringField("image"):
				images[name] = image
			case images[name].ID == "" && (name == spec.stringField("image") || spec.stringField("image") == ""):
				images[name] = placeholderImage(name, image.Architecture)
			}
		}
	}
	return images
}

// placeholderImage returns an image whose AMI ID is derived from its name. A name that is an AMI ID is kept.
func placeholderImage(name, architecture string) Image {
	image := Image{ID: "ami-" + hashOf(name)[:17], Architecture: architecture, RootDevice: DefaultRootDevice}
	if strings.HasPrefix(name, "ami-") {
		image.ID = name
	}
	return image
}

// updateCluster returns the output of `kops update cluster`, from the cache if possible. It converts kops's errors to Problems.
func (j *job) updateCluster(ctx context.Context, in updateInput) (updateOutput, error) {
	isCurrent := func(o updateOutput) bool { return j.areDownloadsCurrent(ctx, o.Downloads) }
	output, err := loadOrRun(j, "update", in, isCurrent, func() (updateOutput, error) {
		output, err := j.renderTerraform(ctx, in)
		if _, ok := errors.AsType[taskError](err); ok { // two tasks that read one keyset at the same moment can fail once
			output, err = j.renderTerraform(ctx, in)
		}
		if exit, ok := errors.AsType[kopsbin.ExitError](err); ok {
			output.Problems, err = j.explainFailure(ctx, in, exit.Message)
		}
		return output, err
	})

	if task, ok := errors.AsType[taskError](err); ok {
		return updateOutput{Problems: j.parseProblems("", task.Error())}, nil
	}
	return output, err
}

const outDir = "out"

// renderTerraform runs `kops update cluster` once. It fails if kops writes anything but secrets to the state store.
func (j *job) renderTerraform(ctx context.Context, in updateInput) (updateOutput, error) {
	p := j.newProxy(in.Facts, in.Files)
	p.inventsKeysets = true
	files, err := j.runUpdate(ctx, p)
	output := p.recordedOutput()
	if err != nil {
		return updateOutput{Downloads: output.Downloads}, err
	}

	for path := range p.writtenFiles() {
		if !strings.HasPrefix(path, "secrets/") {
			return output, fmt.Errorf("kops %s wants to rewrite %s, which Quorate does not do; run kops update cluster --yes once",
				j.kops.Version, path)
		}
		output.Secrets = append(output.Secrets, path)
	}

	slices.Sort(output.Secrets)
	output.Files = files
	output.Secrets = slices.Compact(output.Secrets)
	return output, nil
}

// runUpdate runs `kops update cluster --target=terraform` against the proxy, which stands in for AWS, and returns the files by
// their path below --out.
func (j *job) runUpdate(ctx context.Context, p *proxy, flags ...string) (map[string]string, error) {
	workspace, err := j.newWorkspace(p)
	if err != nil {
		return nil, err
	}
	defer workspace.Close()

	args := []string{
		"update", "cluster",
		"--name=" + j.documents.cluster.name(),
		"--target=terraform",
		"--out=" + outDir,
		"--create-kube-config=false",
	}
	if err := p.runKops(ctx, workspace, append(args, flags...)...); err != nil {
		return nil, err
	}

	files, err := readOutput(workspace.FS())
	if err != nil {
		return nil, fmt.Errorf("read the output of kops %s: %w", j.kops.Version, err)
	}
	return files, nil
}

// maxOutputBytes is several hundred times the output for a cluster with ten groups.
const maxOutputBytes = 64 << 20

// readOutput returns the files below outDir, by relative path. It reads only regular files and at most maxOutputBytes, because
// kops could have left a pipe or a huge sparse file.
func readOutput(workspace fs.FS) (map[string]string, error) {
	files := map[string]string{}
	remaining := int64(maxOutputBytes)
	if info, err := fs.Lstat(workspace, outDir); err != nil || !info.IsDir() {
		return nil, errors.New("there is none")
	}

	return files, fs.WalkDir(workspace, outDir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}

		file, err := workspace.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()

		data, err := io.ReadAll(io.LimitReader(file, remaining))
		remaining -= int64(len(data))
		if remaining == 0 {
			return fmt.Errorf("it is larger than %d MiB", maxOutputBytes>>20)
		}
		files[strings.TrimPrefix(path, outDir+"/")] = string(data)
		return err
	})
}
