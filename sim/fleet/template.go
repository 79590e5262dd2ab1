package fleet

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sim/kopstest"
	"github.com/quorate/quorate/sim/rendertest"
	"github.com/quorate/quorate/sim/testprocess"
)

const (
	// templateName is the cluster that kops creates. It is not part of any fleet.
	templateName = "c0000.example.com"
	// templateFormat is part of the cache key. Change it when a template is recorded differently.
	templateFormat = 1

	zones       = "us-east-1a,us-east-1b,us-east-1c"
	createFlags = "create cluster --name=" + templateName + " --cloud=aws --channel=none --kubernetes-version=1.34.8 --zones=" + zones +
		" --control-plane-zones=" + zones + " --control-plane-size=t3.medium --node-size=t3.large --cloud-labels=team=platform --dry-run -o=yaml" +
		" --image=099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001"

	// sshCredential has a key whose private half was discarded.
	sshCredential = "\n---\napiVersion: kops.k8s.io/v1alpha2\nkind: SSHCredential\nmetadata:\n  name: admin\n  labels:\n    kops.k8s.io/cluster: " +
		templateName + "\nspec:\n  publicKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIIXqA0BYRl/GQaGByiG9B5QZtpIdDd/LzR5F9Mf3TQrd\n"
)

// A Template is the record of how kops created one cluster.
type Template struct {
	path string // in the cache
	record
}

type record struct {
	Created  time.Time
	Manifest string
	// Endpoint is the URL at which kops found S3 and its downloads. It is part of what instances boot from.
	Endpoint string
	Balancer rendering.LoadBalancer
	// Calls are those that changed something outside S3, in the order of their answers.
	Calls []call
	// Objects are the state store, by their path below the cluster's folder.
	Objects map[string]string
}

// A call is a request to AWS with its answer. Target is the operation of a JSON protocol; without it the body is a form.
type call struct {
	Service, Target, Body, Answer string
}

// LoadTemplate runs kops, unless the tests' cache has its result. It needs the real clock.
func LoadTemplate(t testing.TB) *Template {
	t.Helper()
	kops, err := os.Stat(testprocess.Kops(t))
	check(t, err)
	key := sha256.Sum256(fmt.Append(nil, templateFormat, createFlags, kops.Size(), kops.ModTime().Unix()))
	path := filepath.Join(rendertest.CacheDir(), fmt.Sprintf("fleet-%.8x.template", key))
	if template, err := readTemplate(path); err == nil {
		return template
	}
	template := &Template{path: path, record: recordCreation(t)}
	data, err := json.Marshal(template.record)
	check(t, err)
	check(t, os.MkdirAll(filepath.Dir(path), 0o700))
	partial := fmt.Sprint(path, ".", os.Getpid())
	check(t, os.WriteFile(partial, data, 0o600))
	check(t, os.Rename(partial, path))
	return template
}

func readTemplate(path string) (*Template, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	template := &Template{path: path}
	return template, json.Unmarshal(data, &template.record)
}

// kopsEnvironment are the variables that kops copies into what instances boot from.
func kopsEnvironment(endpoint string) map[string]string {
	return map[string]string{
		"S3_ENDPOINT": endpoint, "S3_REGION": regionName, "S3_ACCESS_KEY_ID": accessKey, "S3_SECRET_ACCESS_KEY": secretKey,
		"KOPS_BASE_URL": endpoint + rendering.PublishedPathPrefix + "1.36.2", "KOPS_FEATURE_FLAGS": "-ImageDigest",
	}
}

// eagerClock finishes at once what takes AWS minutes, because kops polls only every 15 s.
type eagerClock struct{ *awssim.ScaledClock }

func (c eagerClock) AfterFunc(d time.Duration, f func()) {
	if d > time.Minute && d < time.Hour {
		d = 0
	}
	c.ScaledClock.AfterFunc(d, f)
}

func recordCreation(t testing.TB) record {
	t.Helper()
	w := kopstest.Start(t, awssim.Config{Clock: eagerClock{awssim.NewScaledClock(1)}})
	recorder := &recorder{client: client{t, w.Region}}
	server := httptest.NewServer(recorder)
	defer server.Close()
	w.Env = append(w.Env, "AWS_ENDPOINT_URL="+server.URL)
	for name, value := range kopsEnvironment(server.URL) {
		w.Env = append(w.Env, name+"="+value)
	}
	r := record{Endpoint: server.URL, Objects: map[string]string{}}
	r.Manifest = renumberSubnets(w.Run(t, strings.Fields(createFlags)...)) + sshCredential
	w.Make(t, templateName, r.Manifest)
	r.Created, r.Calls = time.Now(), recorder.calls

	api := recorder.client
	for _, item := range w.Region.Inventory() {
		if _, path, found := strings.Cut(item.ID, kopstest.Bucket+"/"+templateName+"/"); found && item.Type == "object" {
			r.Objects[path] = api.sendObject(http.MethodGet, templateName, path, "")
		}
	}
	r.Balancer = api.describeBalancer(templateName)
	return r
}

var subnetCIDR = regexp.MustCompile(`- cidr: \S+`)

// renumberSubnets makes all addresses of one zone sort before those of the next, also as text. kops sorts the load
// balancer's addresses, and renaming must keep their order.
func renumberSubnets(manifest string) string {
	third := 96
	return subnetCIDR.ReplaceAllStringFunc(manifest, func(string) string {
		third += 32
		return fmt.Sprintf("- cidr: 172.20.%d.0/19", third)
	})
}

// A recorder keeps the calls that succeed and change something outside S3.
type recorder struct {
	client

	mu    sync.Mutex
	calls []call
}

var signedService = regexp.MustCompile(`/([a-z0-9]+)/aws4_request`)

func (r *recorder) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	service := signedService.FindStringSubmatch(req.Header.Get("Authorization"))
	if service == nil {
		kopsnode.Downloads(w, req)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	body, _ := io.ReadAll(req.Body) // the region refuses half a body
	req.Body = io.NopCloser(bytes.NewReader(body))
	answer, before := httptest.NewRecorder(), r.region.MutatingCalls()
	r.region.ServeHTTP(answer, req)
	if service[1] != "s3" && answer.Code == http.StatusOK && r.region.MutatingCalls() > before {
		r.calls = append(r.calls, call{service[1], req.Header.Get("X-Amz-Target"), string(body), answer.Body.String()})
		if strings.HasPrefix(string(body), "Action=CreateSecurityGroup&") { // kops tags the group's default rule, whose id only a read tells
			read := call{Service: ec2API, Body: "Action=DescribeSecurityGroupRules&Filter.1.Name=group-id&Filter.1.Value.1=" + findAll(groupID, answer.Body.String())[0]}
			read.Answer = r.send(http.MethodPost, "/", read) //nolint:contextcheck // it ends with the test
			r.calls = append(r.calls, read)
		}
	}
	maps.Copy(w.Header(), answer.Header())
	w.WriteHeader(answer.Code)
	w.Write(answer.Body.Bytes())
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
