package resource

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"path"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/schemas"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/transport/http/protocol/awsquery"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/test/framework/mototest"
)

const (
	testCluster = "ha.example.com"
	testRegion  = "us-east-1"
)

// A world is an AWS backend to run the handlers against, with the resources that they have created so far.
type world struct {
	// simulated is true for awssim and false for moto, which supports less of AWS.
	simulated bool
	env       env
	transport *lossyTransport
	have      map[topology.Ref]topology.Resource
	ids       topology.Bindings
	region    *awssim.Region // nil for moto
	// advance moves the simulator's clock. It is nil for moto, where operations take no time.
	advance func(time.Duration)
}

// forEachBackend runs a test against the simulator and, if it is enabled, against moto.
func forEachBackend(t *testing.T, test func(t *testing.T, w *world)) {
	t.Helper()
	t.Run("simulated", func(t *testing.T) { test(t, simulatedWorld(t, testRegion)) })
	if !mototest.Enabled() {
		return
	}
	t.Run("moto", func(t *testing.T) {
		w := newWorld(t, moto.URL(t), testRegion)
		w.env.clients.CloudWatch = withQueryProtocol(w.env.clients.CloudWatch)
		test(t, w)
	})
}

// withQueryProtocol returns a client that uses CloudWatch's older query protocol, the only one that moto 5.2 supports.
func withQueryProtocol(c *cloudwatch.Client) *cloudwatch.Client {
	return cloudwatch.New(c.Options(), func(o *cloudwatch.Options) { o.Protocol = awsquery.New(schemas.GraniteServiceVersion20100801) })
}

// testImage exists in both the simulator and moto.
const testImage = "099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20260801"

// moto is a third-party AWS emulator that is independent of Quorate.
var moto = mototest.Server{Images: []string{testImage}}

func TestMain(m *testing.M) {
	defer moto.Stop()
	m.Run()
}

// simulatedWorld returns a world backed by a simulated region with a manual clock.
func simulatedWorld(t *testing.T, in string) *world {
	t.Helper()
	clock := awssim.NewManualClock(testTime)
	region := awssim.New(awssim.Config{Region: in, Clock: clock, Seed: 1})
	t.Cleanup(region.Close)
	if err := region.AddHostedZone("example.com"); err != nil {
		t.Fatal(err)
	}
	url, stop, err := region.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	w := newWorld(t, url, in)
	w.simulated, w.advance, w.region = true, clock.Advance, region
	return w
}

var testTime = time.Date(2026, 8, 6, 12, 0, 0, 0, time.UTC)

func newWorld(t *testing.T, endpoint, region string) *world {
	t.Helper()
	t.Setenv("AWS_ENDPOINT_URL", endpoint)
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	t.Setenv("AWS_CA_BUNDLE", "") // the SDK rejects a CA bundle together with a custom transport
	w := &world{transport: &lossyTransport{}, have: map[topology.Ref]topology.Resource{}, ids: topology.Bindings{}}
	clients, err := awsapi.Load(t.Context(), awsapi.Options{
		Region: region, MaxAttempts: 1, HTTP: &http.Client{Transport: w.transport},
		Guard: func(context.Context, string) error { return nil }, External: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	image, err := clients.EC2.DescribeImages(t.Context(), &ec2.DescribeImagesInput{
		Owners: []string{testImage[:12]}, Filters: []ec2types.Filter{awsapi.Filter("name", testImage[13:])},
	})
	if err != nil || len(image.Images) != 1 {
		t.Fatalf("want exactly one test image; DescribeImages returned error %v", err)
	}
	w.ids[ref(topology.KindImage, testImage)] = aws.ToString(image.Images[0].ImageId)
	w.ids[ref(topology.KindRootDevice, testImage)] = aws.ToString(image.Images[0].RootDeviceName)
	w.env = env{clients: clients, cluster: testCluster, commit: "c0ffee", now: func() time.Time { return testTime }}
	return w
}

// create creates resources, parents first, and fails the test on any error.
func (w *world) create(t *testing.T, resources ...topology.Resource) {
	t.Helper()
	slices.SortStableFunc(resources, func(a, b topology.Resource) int { return topology.CompareRefs(a.Ref(), b.Ref()) })
	for _, r := range resources {
		if err := w.tryCreate(t, r); err != nil {
			t.Fatalf("create %s: %v", r.Ref(), err)
		}
	}
}

func (w *world) tryCreate(t *testing.T, r topology.Resource) error {
	t.Helper()
	newIDs, err := kindHandlers(w.env)[r.Ref().Kind].create(t.Context(), r, w.ids)
	w.recordIDs(newIDs)
	w.have[r.Ref()] = r
	return err
}

func (w *world) recordIDs(newIDs topology.Bindings) {
	maps.Copy(w.ids, newIDs)
}

// update updates a resource to its desired state, as a plan would.
func (w *world) update(t *testing.T, want topology.Resource) {
	t.Helper()
	change := w.change(t, want)
	newIDs, err := kindHandlers(w.env)[want.Ref().Kind].update(t.Context(), change, w.ids)
	w.recordIDs(newIDs)
	if err != nil {
		t.Fatalf("update %s: %v", want.Ref(), err)
	}
	w.have[want.Ref()] = want
}

func (w *world) change(t *testing.T, want topology.Resource) diff.Change {
	t.Helper()
	wanted := w.topology(t, want)
	for _, c := range planner.Between(diff.Policy{}, wanted, w.topology(t), nil).Changes {
		if c.Ref == want.Ref() {
			return c
		}
	}
	t.Fatalf("the plan has no change for %s, want one", want.Ref())
	return diff.Change{}
}

// topology returns all created resources. Each of overrides is added, or replaces the resource with the same reference.
func (w *world) topology(t *testing.T, overrides ...topology.Resource) topology.Topology {
	t.Helper()
	all := map[topology.Ref]topology.Resource{}
	for _, r := range slices.Concat(slices.Collect(maps.Values(w.have)), overrides) {
		all[r.Ref()] = r
	}
	result, err := topology.New(slices.Collect(maps.Values(all))...)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

// remove deletes a resource twice, to check that deletion is idempotent.
func (w *world) remove(t *testing.T, r topology.Resource) {
	t.Helper()
	for range 2 {
		if err := kindHandlers(w.env)[r.Ref().Kind].remove(t.Context(), r, w.ids); err != nil {
			t.Fatalf("delete %s: %v", r.Ref(), err)
		}
	}
	delete(w.have, r.Ref())
}

// refs maps AWS IDs to resource references.
func (w *world) refs() map[string]topology.Ref {
	refs := map[string]topology.Ref{}
	for ref, id := range w.ids {
		refs[id] = ref
	}
	return refs
}

// forgetID drops a resource's ID, as happens when a reconcile is interrupted.
func (w *world) forgetID(r topology.Resource) { delete(w.ids, r.Ref()) }

// lossyTransport is an HTTP transport to AWS that can drop responses.
type lossyTransport struct {
	mu     sync.Mutex
	toDrop map[string]bool
}

var errResponseLost = errors.New("the answer was lost on its way")

// dropNextResponse drops the response to the next call of each operation. The calls still take effect.
func (w *lossyTransport) dropNextResponse(operations ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.toDrop = map[string]bool{}
	for _, operation := range operations {
		w.toDrop[operation] = true
	}
}

func (w *lossyTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	var body []byte
	if req.Body != nil {
		var err error
		if body, err = io.ReadAll(req.Body); err != nil {
			return nil, err
		}
		req.Body = io.NopCloser(bytes.NewReader(body))
	}
	resp, err := http.DefaultTransport.RoundTrip(req)
	if err == nil && w.shouldDrop(operationOf(req, body)) {
		resp.Body.Close()
		return nil, errResponseLost
	}
	return resp, err
}

func (w *lossyTransport) shouldDrop(operation string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	drop := w.toDrop[operation]
	delete(w.toDrop, operation)
	return drop
}

// operationOf returns a request's operation name. Most services send it in a form, Route 53 and CloudWatch in the path.
func operationOf(req *http.Request, body []byte) string {
	if req.Method == http.MethodPost {
		switch path.Base(req.URL.Path) {
		case "PutMetricAlarm", "TagResource", "DeleteAlarms": // CloudWatch
			return path.Base(req.URL.Path)
		case "rrset":
			return "ChangeResourceRecordSets"
		case "associatevpc":
			return "AssociateVPCWithHostedZone"
		}
	}
	form, err := url.ParseQuery(string(body))
	if err != nil {
		return ""
	}
	return form.Get("Action")
}

// createWithLostResponse creates a resource and drops the response to the given operation. It then creates the resource again,
// like a later reconcile that does not see the resource yet.
func (w *world) createWithLostResponse(t *testing.T, operation string, r topology.Resource) {
	t.Helper()
	w.transport.dropNextResponse(operation)
	if err := w.tryCreate(t, r); err == nil {
		t.Fatalf("%s was not called", operation)
	}
	w.forgetID(r)
	w.create(t, r)
}

// equatePrefixes compares prefixes by value, as the topology does.
var equatePrefixes = cmpopts.EquateComparable(netip.Prefix{})

func tagsOf(list []ec2types.Tag) topology.Tags {
	tags := topology.Tags{}
	for _, t := range list {
		tags[aws.ToString(t.Key)] = aws.ToString(t.Value)
	}
	return tags
}

// skipOnMoto skips the test if the backend is moto. why completes the sentence "moto ...".
func (w *world) skipOnMoto(t *testing.T, why string) {
	t.Helper()
	if !w.simulated {
		t.Skip("moto " + why)
	}
}

// settle advances the simulator's clock so that asynchronous operations finish.
func (w *world) settle(t *testing.T) {
	t.Helper()
	if w.advance != nil {
		w.advance(10 * time.Minute)
	}
}

const stateFolder = "s3://state/" + testCluster

// withStore creates a state store bucket and returns w.
func (w *world) withStore(t *testing.T) *world {
	t.Helper()
	if _, err := w.env.clients.S3.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: aws.String("state")}); err != nil {
		t.Fatal(err)
	}
	w.ids[topology.Ref{Kind: topology.KindStateStore}] = stateFolder
	return w
}

// readObject returns the content of an object in the state store bucket, or "" if the object does not exist.
func (w *world) readObject(t *testing.T, key string) string {
	t.Helper()
	out, err := w.env.clients.S3.GetObject(t.Context(), &s3.GetObjectInput{Bucket: aws.String("state"), Key: aws.String(key)})
	if awscall.Code(err) == "NoSuchKey" {
		return ""
	}
	if err != nil {
		t.Fatal(err)
	}
	defer out.Body.Close()
	text, err := io.ReadAll(out.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// deleteGroup force-deletes an Auto Scaling group. In production, apply/node does that.
func (w *world) deleteGroup(t *testing.T, group topology.Ref) {
	t.Helper()
	_, err := w.env.clients.AutoScaling.DeleteAutoScalingGroup(t.Context(), &autoscaling.DeleteAutoScalingGroupInput{AutoScalingGroupName: &group.Name, ForceDelete: aws.Bool(true)})
	if err != nil {
		t.Fatal(err)
	}
	w.settle(t)
	delete(w.have, group)
}
