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
	"github.com/quorate/quorate/test/framework/kopstest"
	"github.com/quorate/quorate/test/framework/rendertest"
	"github.com/quorate/quorate/test/framework/testprocess"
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

	// sshCredential is a manifest with a public key whose private key was discarded.
	sshCredential = "\n---\napiVersion: kops.k8s.io/v1alpha2\nkind: SSHCredential\nmetadata:\n  name: admin\n  labels:\n    kops.k8s.io/cluster: " +
		templateName + "\nspec:\n  publicKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIIXqA0BYRl/GQaGByiG9B5QZtpIdDd/LzR5F9Mf3TQrd\n"
)

// A Template is a recording of how kops created one cluster.
type Template struct {
	path string // in the cache
	record
}

type record struct {
	Created  time.Time
	Manifest string
	// Endpoint is the URL that served S3 and downloads to kops. It appears in the boot configuration of instances.
	Endpoint string
	Balancer rendering.LoadBalancer
	// Calls are the mutating calls to services other than S3, in the order in which they completed.
	Calls []call
	// Objects are the contents of the state store, by path relative to the cluster's folder.
	Objects map[string]string
}

// A call is an AWS request and its response. Target is the operation of a JSON protocol. If it is empty, the body is a form.
type call struct {
	Service, Target, Body, Answer string
}

// LoadTemplate returns the template from the test cache, or runs kops to record it. Do not call it on a fake clock.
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

// kopsEnvironment returns the environment variables that kops copies into the boot configuration of instances.
func kopsEnvironment(endpoint string) map[string]string {
	return map[string]string{
		"S3_ENDPOINT": endpoint, "S3_REGION": regionName, "S3_ACCESS_KEY_ID": accessKey, "S3_SECRET_ACCESS_KEY": secretKey,
		"KOPS_BASE_URL": endpoint + rendering.PublishedPathPrefix + "1.36.2", "KOPS_FEATURE_FLAGS": "-ImageDigest",
	}
}

// eagerClock immediately completes the operations that take AWS minutes, because kops polls only every 15 s.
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
	w.CreateCluster(t, templateName, r.Manifest)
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
	thirdOctet := 96
	return subnetCIDR.ReplaceAllStringFunc(manifest, func(string) string {
		thirdOctet += 32
		return fmt.Sprintf("- cidr: 172.20.%d.0/19", thirdOctet)
	})
}

// A recorder records the successful mutating calls to services other than S3.
type recorder struct {
	client

	mu    sync.Mutex
	calls []call
}

var signedService = regexp.MustCompile(`/([a-z0-9]+)/aws4_request`)

func (r *recorder) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	service := signedService.FindStringSubmatch(req.Header.Get("Authorization"))
	if service == nil {
		kopsnode.ServeDownloads(w, req)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	body, _ := io.ReadAll(req.Body) // the region rejects a truncated body
	req.Body = io.NopCloser(bytes.NewReader(body))
	response, before := httptest.NewRecorder(), r.region.MutatingCalls()
	r.region.ServeHTTP(response, req)
	if service[1] != "s3" && response.Code == http.StatusOK && r.region.MutatingCalls() > before {
		r.calls = append(r.calls, call{service[1], req.Header.Get("X-Amz-Target"), string(body), response.Body.String()})
		if strings.HasPrefix(string(body), "Action=CreateSecurityGroup&") { // kops tags the group's default rule, whose ID only a Describe call returns
			read := call{Service: ec2API, Body: "Action=DescribeSecurityGroupRules&Filter.1.Name=group-id&Filter.1.Value.1=" + findAll(groupID, response.Body.String())[0]}
			read.Answer = r.send(http.MethodPost, "/", read) //nolint:contextcheck // it uses the test's context
			r.calls = append(r.calls, read)
		}
	}
	maps.Copy(w.Header(), response.Header())
	w.WriteHeader(response.Code)
	w.Write(response.Body.Bytes())
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
