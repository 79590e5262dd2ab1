package etcdmanager

import (
	"errors"
	"fmt"
	"net/url"
	"path"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Flags are the command-line arguments of a manager's pod.
type Flags struct {
	Etcd        string // the etcd cluster: main or events
	prefix      string // of the members' names
	suffix      string // of their host names: .internal.ha.example.com
	client      uint16 // ports
	peer        uint16
	quarantine  uint16
	backupStore string // s3://…
	nameTag     string // the volume tag whose value begins with the member's name
	volumeTags  map[string]string
	quota       int64 // ETCD_QUOTA_BACKEND_BYTES, which the manager passes on to its member
}

// ParseManifest reads the manifest of a manager's pod.
func ParseManifest(data []byte) (Flags, error) {
	var pod struct {
		Spec struct {
			Containers []struct {
				Command []string                       `yaml:"command"`
				Args    []string                       `yaml:"args"`
				Env     []struct{ Name, Value string } `yaml:"env"`
			} `yaml:"containers"`
		} `yaml:"spec"`
	}
	if err := yaml.Unmarshal(data, &pod); err != nil || len(pod.Spec.Containers) != 1 {
		return Flags{}, errors.New("the manifest is no pod with one container")
	}
	f := Flags{volumeTags: map[string]string{}}
	for _, variable := range pod.Spec.Containers[0].Env {
		if variable.Name == "ETCD_QUOTA_BACKEND_BYTES" {
			var err error
			if f.quota, err = strconv.ParseInt(variable.Value, 0, 64); err != nil { // etcd would not start
				return Flags{}, fmt.Errorf("%s of the manifest: %w", variable.Name, err)
			}
		}
	}
	values := map[string]string{}
	// Up to kops 1.35, the arguments are part of a shell command, which also copies the log to a file.
	arguments := strings.Fields(strings.Join(pod.Spec.Containers[0].Command, " "))
	for _, arg := range append(arguments, pod.Spec.Containers[0].Args...) {
		name, value, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
		if name == "volume-tag" {
			key, value, _ := strings.Cut(value, "=")
			f.volumeTags[key] = value
		}
		values[name] = value
	}
	f.prefix, f.suffix, f.backupStore, f.nameTag = values["cluster-name"], values["dns-suffix"], values["backup-store"], values["volume-name-tag"]
	f.Etcd = path.Base(f.nameTag)
	for name, value := range map[string]string{"cluster-name": f.prefix, "dns-suffix": f.suffix, "backup-store": f.backupStore, "volume-name-tag": f.nameTag} {
		if value == "" {
			return Flags{}, fmt.Errorf("the manifest has no argument --%s", name)
		}
	}
	for name, port := range map[string]*uint16{"client-urls": &f.client, "peer-urls": &f.peer, "quarantine-client-urls": &f.quarantine} {
		var err error
		if *port, err = portOf(values[name]); err != nil {
			return Flags{}, fmt.Errorf("argument --%s of the manifest: %w", name, err)
		}
	}
	return f, nil
}

// portOf returns the port of a URL such as https://__name__:4001, where __name__ stands for the member's host name.
func portOf(text string) (uint16, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "https" {
		return 0, fmt.Errorf("%q is no https URL", text)
	}
	port, err := strconv.ParseUint(u.Port(), 10, 16)
	return uint16(port), err
}

// host returns the host name of a member. The name is not in DNS.
func (f Flags) host(member string) string { return member + f.suffix }

func (f Flags) peerURL(member string) string {
	return fmt.Sprintf("https://%s:%d", f.host(member), f.peer)
}
