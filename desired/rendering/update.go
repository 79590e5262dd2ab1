package rendering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/internal/topology"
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
	// DeprecatedBefore is [Result.DeprecatedBefore].
	DeprecatedBefore string `json:"deprecatedBefore,omitempty"`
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

// updateCluster returns the output of `kops update cluster`, from the cache if possible. It converts kops's errors to Problems.
func (j *job) updateCluster(ctx context.Context, input updateInput) (updateOutput, error) {
	isCurrent := func(output updateOutput) bool { return j.areDownloadsCurrent(ctx, output.Downloads) }
	run := func() (updateOutput, error) { return j.updateOrFindProblems(ctx, input) }

	// A failed task becomes a problem only here, so that it is not cached.
	output, err := loadOrRun(j, "update", input, isCurrent, run)
	if task, failed := errors.AsType[taskError](err); failed {
		return updateOutput{Problems: j.parseProblems("", task.Error())}, nil
	}
	return output, err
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
