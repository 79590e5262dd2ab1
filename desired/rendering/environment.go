package rendering

import (
	"strings"

	"github.com/quorate/quorate/internal/kopsbin"
)

// newWorkspace prepares a sandbox whose only network is the proxy.
func (j *job) newWorkspace(p *proxy) (*kopsbin.Workspace, error) {
	workspace, err := j.kops.NewWorkspace()
	if err != nil {
		return nil, err
	}

	workspace.Network = p
	workspace.Env = []string{
		"KOPS_STATE_STORE=" + placeholderStateStore,
		"AWS_REGION=" + p.Account.Region,
		"AWS_EC2_METADATA_DISABLED=true",
		"AWS_ACCESS_KEY_ID=" + placeholder,
		"AWS_SECRET_ACCESS_KEY=" + placeholder,
		"KOPS_RUN_OBSOLETE_VERSION=1", // accept the Kubernetes version that the manifest names
	}
	for name, value := range p.Environment {
		workspace.Env = append(workspace.Env, name+"="+value)
	}
	return workspace, nil
}

// kopsEnvironment returns the environment variables for kops. Credentials are replaced by placeholders, and are put back into
// kops's output afterwards.
func (j *job) kopsEnvironment() map[string]string {
	env := map[string]string{}
	if flags := j.featureFlags(); len(flags) > 0 {
		env[featureFlagsVariable] = strings.Join(flags, ",")
	}
	if j.request.Sketch {
		return env // nothing else affects the AWS resources
	}

	for name, value := range j.request.Environment {
		if name == featureFlagsVariable {
			continue
		}

		switch {
		case value != "" && envPlaceholders[name] != "":
			env[name] = envPlaceholders[name]
		case name == "KOPS_BASE_URL":
			env[name] = j.baseURL()
		default:
			env[name] = value
		}
	}
	return env
}

// featureFlags returns the operator's feature flags for kops, followed by those that the job needs.
func (j *job) featureFlags() []string {
	var flags []string
	if own, found := j.request.Environment[featureFlagsVariable]; found {
		flags = append(flags, own)
	}

	if j.documents.hasRole("APIServer") {
		flags = append(flags, "+APIServerNodes") // kops cannot have created such a cluster without it
	}
	if j.request.Sketch {
		flags = append(flags, "+SkipEtcdVersionCheck") // a sketch does not promise that this kops could run the cluster
	}
	if j.request.Sketch || !j.canResolveDigests() {
		flags = append(flags, "-ImageDigest") // every lookup would fail
	}
	return flags
}

// canResolveDigests reports whether the request has a way to find the digest of any container image.
func (j *job) canResolveDigests() bool {
	for _, digest := range j.request.Digests {
		if digest != "" {
			return true
		}
	}
	return j.request.Registries != nil
}

const featureFlagsVariable = "KOPS_FEATURE_FLAGS"
