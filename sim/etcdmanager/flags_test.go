package etcdmanager

import (
	"strings"
	"testing"
)

const manifest = `spec:
  containers:
  - args:
    - --log-file=/var/log/etcd.log
    - --also-stdout
    - --backup-store=s3://kops-state/ha.example.com/backups/etcd/events
    - --client-urls=https://__name__:4002
    - --cluster-name=etcd-events
    - --dns-suffix=.internal.ha.example.com
    - --peer-urls=https://__name__:2381
    - --quarantine-client-urls=https://__name__:3995
    - --volume-name-tag=k8s.io/etcd/events
    - --volume-tag=k8s.io/etcd/events
    - --volume-tag=k8s.io/role/control-plane=1
`

func TestParseManifestReadsFlagsFromArgsOrShellCommand(t *testing.T) {
	head, arguments, _ := strings.Cut(manifest, "args:\n    - ")
	for name, manifest := range map[string]string{
		"of its own program": manifest,
		"in a shell's command, as of kops 1.35": head + "command:\n    - /bin/sh\n    - -c\n    - mkfifo /tmp/pipe; (tee -a /var/log/etcd.log < /tmp/pipe & ) ; exec /ko-app/etcd-manager " +
			strings.ReplaceAll(strings.TrimSpace(arguments), "\n    - ", "\n      ") + "\n      > /tmp/pipe 2>&1\n",
	} {
		f, err := ParseManifest([]byte(manifest))
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if f.Etcd != "events" || f.client != 4002 || f.quarantine != 3995 || f.peerURL("etcd-events-a") != "https://etcd-events-a.internal.ha.example.com:2381" {
			t.Errorf("%s: got flags %+v, want those of etcd events, with ports 4002, 3995 and 2381", name, f)
		}
		if value, found := f.volumeTags["k8s.io/etcd/events"]; len(f.volumeTags) != 2 || !found || value != "" {
			t.Errorf("%s: volumeTags = %v, want two tags, including k8s.io/etcd/events without a value", name, f.volumeTags)
		}
	}
}

func TestParseManifestNamesTheMissingFlag(t *testing.T) {
	for _, name := range []string{"backup-store", "cluster-name", "client-urls", "peer-urls", "quarantine-client-urls", "volume-name-tag", "dns-suffix"} {
		without := strings.Replace(manifest, "--"+name, "--x", 1)
		if _, err := ParseManifest([]byte(without)); err == nil || !strings.Contains(err.Error(), "--"+name) {
			t.Errorf("without --%s: got error %v, want one that names the flag", name, err)
		}
	}
	if _, err := ParseManifest([]byte("spec: {}")); err == nil {
		t.Error("ParseManifest accepted a pod without containers, want an error")
	}
}
