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
	for _, text := range created.Files {
		if strings.Contains(text, secretPlaceholder) {
			return updateInput{}, []Problem{{Message: fmt.Sprintf("%q is reserved; write another value", secretPlaceholder)}}, nil
		}
	}

	files, err := j.buildStore(created)
	if err != nil {
		return updateInput{}, nil, err
	}

	request := j.request
	input := updateInput{
		Files: files,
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
	return input, nil, nil
}

// buildStore returns the state store that `kops update cluster` sees, by path below the cluster's folder.
func (j *job) buildStore(created createOutput) (map[string]string, error) {
	stored := j.request.Store
	files := maps.Clone(created.Files)

	files[clusterFile] = natInstance.ReplaceAllString(files[clusterFile], "${1}"+natInstanceAlias+"${2}")
	if origin := j.loopbackChannel(); origin != "" {
		files[clusterFile] = strings.Replace(files[clusterFile], "\n  channel: "+origin, "\n  channel: "+channelPlaceholder, 1)
	}

	hasSSHKey := false
	for path, text := range created.Files {
		if strings.HasPrefix(path, sshFolder) {
			hasSSHKey = true
			files[path] = cmp.Or(stored[path], text)
		}
	}

	// As after `kops replace -f`, the stored addons and SSH keys stay if the manifests have none.
	for path, text := range stored {
		keepsSSHKey := strings.HasPrefix(path, sshFolder) && !hasSSHKey
		keepsAddons := path == addonsFile && files[path] == ""
		if keepsSSHKey || keepsAddons {
			files[path] = text
		}
	}

	if _, exists := stored[topology.CiliumPassword]; exists || j.request.Sketch {
		files[topology.CiliumPassword] = formatSecret(topology.IPsecPlaceholder)
	}
	if _, exists := stored[topology.EncryptionConfig]; exists || j.request.Sketch {
		files[topology.EncryptionConfig] = formatSecret(secretPlaceholder)
	}

	keysets, err := publicKeysets(stored)
	if err != nil {
		return nil, err
	}
	maps.Copy(files, keysets)
	return files, nil
}

// usedImages returns the images that the groups use, with placeholder AMI IDs except in Karpenter's groups. kops writes the IDs
// only into launch templates and Karpenter's node classes. The topology's launch templates have the image's name instead, so a
// new AMI needs no new run of kops.
func (j *job) usedImages() map[string]Image {
	images := map[string]Image{}
	for _, group := range j.documents.groups {
		spec := group.mapField("spec")
		wanted := spec.stringField("image")
		usesKarpenter := spec.stringField("manager") == "Karpenter"

		for name, image := range j.request.Images {
			mayUse := name == wanted || wanted == "" // a group without an image gets the channel's
			switch {
			case usesKarpenter && name == wanted:
				images[name] = image
			case mayUse && images[name].ID == "":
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
func (j *job) updateCluster(ctx context.Context, input updateInput) (updateOutput, error) {
	isCurrent := func(output updateOutput) bool { return j.areDownloadsCurrent(ctx, output.Downloads) }
	run := func() (updateOutput, error) { return j.updateOrFindProblems(ctx, input) }

	// A failed task becomes a problem only here, so that it is not cached.
	output, err := loadOrRun(j, "update", input, isCurrent, run)
	if task, failed := errors.AsType[taskError](err); failed {
		return updateOutput{Problems: j.parseProblems("", task.Error())}, nil
	}
	if err != nil {
		return updateOutput{}, err
	}
	return output, nil
}

// updateOrFindProblems runs `kops update cluster`. If kops rejects the manifests, the output has the problems.
func (j *job) updateOrFindProblems(ctx context.Context, input updateInput) (updateOutput, error) {
	proxy := j.newRenderingProxy(input)
	files, err := j.runUpdate(ctx, proxy)

	// Two tasks that read one keyset at the same moment can fail once.
	if _, failed := errors.AsType[taskError](err); failed {
		proxy = j.newRenderingProxy(input)
		files, err = j.runUpdate(ctx, proxy)
	}

	if exit, rejected := errors.AsType[kopsbin.ExitError](err); rejected {
		problems, err := j.explainFailure(ctx, input, exit.Message)
		if err != nil {
			return updateOutput{}, err
		}
		return updateOutput{Downloads: proxy.recordedOutput().Downloads, Problems: problems}, nil
	}
	if err != nil {
		return updateOutput{}, err
	}
	return j.collectOutput(proxy, files)
}

// newRenderingProxy returns a proxy for a complete run of `kops update cluster`, in which kops generates no keys.
func (j *job) newRenderingProxy(input updateInput) *proxy {
	proxy := j.newProxy(input.Facts, input.Files)
	proxy.inventsKeysets = true
	return proxy
}

const outDir = "out"

// collectOutput combines the files of a run with what its proxy has recorded. It fails if kops wrote anything but secrets to the
// state store.
func (j *job) collectOutput(p *proxy, files map[string]string) (updateOutput, error) {
	output := p.recordedOutput()
	output.Files = files

	for path := range p.writtenFiles() {
		if !strings.HasPrefix(path, "secrets/") {
			return updateOutput{}, fmt.Errorf("kops %s wants to rewrite %s, which Quorate does not do; run kops update cluster --yes once",
				j.kops.Version, path)
		}
		output.Secrets = append(output.Secrets, path)
	}

	slices.Sort(output.Secrets)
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
	info, err := fs.Lstat(workspace, outDir)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		return nil, fmt.Errorf("%s is not a directory", outDir)
	}

	files := map[string]string{}
	remaining := int64(maxOutputBytes)
	err = fs.WalkDir(workspace, outDir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if !entry.Type().IsRegular() {
			return nil
		}

		data, err := readAtMost(workspace, path, remaining)
		if err != nil {
			return err
		}
		remaining -= int64(len(data))
		if remaining == 0 {
			return fmt.Errorf("it is larger than %d MiB", maxOutputBytes>>20)
		}

		files[strings.TrimPrefix(path, outDir+"/")] = string(data)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return files, nil
}

// readAtMost returns up to limit bytes of a file. Its errors name the file.
func readAtMost(workspace fs.FS, path string, limit int64) ([]byte, error) {
	file, err := workspace.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, limit))
}
