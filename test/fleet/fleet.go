package fleet

import (
	"cmp"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kubesim"
	"github.com/quorate/quorate/test/framework/kopstest"
	"github.com/quorate/quorate/test/framework/rig"
)

// A Fleet is a set of healthy clusters in one simulated account, and a Git repository with their manifests.
type Fleet struct {
	Region *awssim.Region
	// Names are the cluster names, starting at c0001.example.com.
	Names []string
	// Repository is the path of the bare repository. Its branch main has clusters/NAME.yaml for each cluster.
	Repository string

	t        testing.TB
	template *Template
	api      client
	git      *rig.Repository
	clusters map[string]*cluster
	servers  *servers
}

// Simulate generates a fleet on a fake clock, and runs the test in that [synctest] bubble. It sets environment variables, so the
// test cannot be parallel. AWS responds without latency, because the fake clock would stop whenever a lock is held during a call.
func Simulate(t *testing.T, clusters int, test func(*testing.T, *Fleet)) {
	t.Helper()
	template := LoadTemplate(t)
	for name, value := range awsEnvironment("http://aws.invalid") {
		t.Setenv(name, value)
	}
	// The bubble starts in 2000, before the template's certificates are valid, so the date has to follow the real one.
	// The time of day is fixed, so that schedules fire at the same points in every run.
	const day = 24 * time.Hour
	tomorrowMorning := time.Now().Truncate(day).Add(day + 6*time.Hour)
	synctest.Test(t, func(t *testing.T) {
		<-time.After(time.Until(tomorrowMorning))
		test(t, template.Generate(t, clusters))
	})
}

func awsEnvironment(endpoint string) map[string]string {
	return map[string]string{
		"AWS_ENDPOINT_URL": endpoint, "AWS_ACCESS_KEY_ID": accessKey, "AWS_SECRET_ACCESS_KEY": secretKey, "AWS_REGION": regionName,
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_CA_BUNDLE": "", "AWS_PROFILE": "",
	}
}

const (
	// fleetAge is how long ago the clusters were created when Generate returns.
	fleetAge = 10 * time.Minute
	// clockStep is how often the region's clock catches up with the test's.
	clockStep = 500 * time.Millisecond
	// instancesPerCluster is the number of instances in a cluster.
	instancesPerCluster = 6
)

// Generate creates a fleet of up to 2,000 clusters. They exist until the test ends.
func (template *Template) Generate(t testing.TB, clusters int) *Fleet {
	t.Helper()
	return template.generateAt(t, clusters, template.Endpoint)
}

// generateAt creates the clusters as kops would if endpoint served S3 and kops's downloads.
func (template *Template) generateAt(t testing.TB, clusters int, endpoint string) *Fleet {
	t.Helper()
	f := &Fleet{t: t, template: template, clusters: map[string]*cluster{}}
	f.servers = startServers(t, template, f.clusters)
	clock := awssim.NewManualClock(time.Now().Add(-fleetAge))
	f.Region = awssim.New(awssim.Config{Clock: clock, Dir: t.TempDir(), Boot: f.servers.boot, NoForwarding: true, Listens: func(netip.AddrPort) bool { return true }})
	t.Cleanup(f.Region.Close)
	f.api = client{t, f.Region}
	f.Region.AddBucket(kopstest.Bucket)
	const highQuota = 1e6
	f.Region.SetQuotas(map[string]float64{"L-F678F1CE": highQuota, "L-69A177A2": highQuota, "L-CDE20ADC": highQuota, "L-1216C47A": highQuota}) // VPCs, load balancers, groups, vCPUs
	f.git = rig.NewRepository(t, t.TempDir())
	for i := range clusters {
		name := fmt.Sprintf("c%04d.example.com", i+1)
		f.Names, f.clusters[name] = append(f.Names, name), f.replayCreation(name, endpoint)
		f.clusters[name].kubernetes = kubesim.New(kubesim.Config{Now: clock.Now})
		f.git.Files[manifestPath(name)] = strings.ReplaceAll(template.Manifest, templateName, name)
	}
	f.commit()
	f.Repository = f.git.Dir

	clock.Advance(time.Minute)
	f.servers.awaitBoots(clusters * instancesPerCluster)
	for _, c := range f.clusters {
		check(t, c.listNodes()[0].kubelet.ApplyChannel())
	}
	clock.Advance(time.Since(clock.Now()))
	followClock(t, clock)
	f.Region.ResetCalls()
	return f
}

func followClock(t testing.TB, clock *awssim.ManualClock) {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for steps := time.Tick(clockStep); ; {
			clock.Advance(time.Since(clock.Now()))
			select {
			case <-steps:
			case <-t.Context().Done():
				return
			}
		}
	})
}

// resourceID matches the IDs and ARNs that AWS generates.
var resourceID = regexp.MustCompile(`\b[a-z]+-0[0-9a-f]{16}\b|arn:aws:elasticloadbalancing:[^<,]+`)

// listIDs returns the resource IDs in a response, in an order that is the same for all clusters.
func listIDs(action, response string) []string {
	if action == "DescribeSecurityGroupRules" { // rules are sorted by their random IDs, and a dual-stack group starts with two
		rules := strings.Split(response, "<item>")[1:]
		slices.SortFunc(rules, func(a, b string) int {
			return cmp.Compare(strings.Count(a, "::/0"), strings.Count(b, "::/0"))
		})
		response = strings.Join(rules, "")
	}
	return resourceID.FindAllString(response, -1)
}

func (f *Fleet) replayCreation(name, endpoint string) *cluster {
	c := &cluster{name: name, created: map[string]string{}, volumes: map[string][]string{}, nodes: map[string]*node{}, tls: map[string]*tls.Config{}}
	names := append(renameCluster(name), f.template.Endpoint, endpoint)
	replacer, ids := names.replacer(), map[string]string{}
	for _, recorded := range f.template.Calls {
		request, action := renameCall(recorded, replacer, ids)
		newIDs := listIDs(action, f.api.send(http.MethodPost, "/", request))
		for i, id := range listIDs(action, recorded.Answer) {
			if i < len(newIDs) && ids[id] == "" {
				ids[id], c.created[action] = newIDs[i], cmp.Or(c.created[action], newIDs[i])
			}
		}
		if action == "CreateVolume" {
			zone := findAll(volumeZone, recorded.Answer)[0]
			c.volumes[zone] = append(c.volumes[zone], newIDs[0])
		}
		if action == "CreateLoadBalancer" { // kops renders the boot configuration only after this call
			replacer = names.withBalancer(f.template.Balancer, f.api.describeBalancer(name)).withChecksums(f.template.Objects).replacer()
		}
	}
	objects := renameFiles(replacer, f.template.Objects)
	for path, text := range objects {
		f.api.sendObject(http.MethodPut, name, path, text)
	}
	return c
}

func renameCall(recorded call, names *strings.Replacer, ids map[string]string) (renamed call, action string) {
	if renamed = recorded; recorded.Target != "" {
		renamed.Body = names.Replace(recorded.Body)
		return renamed, recorded.Target
	}
	form, _ := url.ParseQuery(recorded.Body) // the region has already parsed this body
	form.Del("ClientToken")
	for key := range form {
		value := form.Get(key)
		if strings.HasSuffix(key, "UserData") {
			script, _ := base64.StdEncoding.DecodeString(value)
			form.Set(key, base64.StdEncoding.EncodeToString([]byte(names.Replace(string(script)))))
			continue
		}
		if strings.Contains(value, "-0") || strings.HasPrefix(value, "arn:") { // skips the regular expression for most values
			value = resourceID.ReplaceAllStringFunc(value, func(id string) string { return cmp.Or(ids[id], id) })
		}
		form.Set(key, names.Replace(value))
	}
	renamed.Body = form.Encode()
	return renamed, form.Get("Action")
}

// Calls counts AWS calls by SERVICE:OPERATION.
type Calls map[string]int

// Total returns the number of calls to all operations.
func (c Calls) Total() (total int) {
	for _, n := range c {
		total += n
	}
	return total
}

// TakeCalls returns the calls since the last TakeCalls, or since the fleet was generated. It includes the calls that
// [Fleet.InjectDrift] made.
func (f *Fleet) TakeCalls() Calls {
	calls := Calls{}
	for _, c := range f.Region.Calls() {
		calls[c.Service+":"+c.Operation] = c.Count
	}
	f.Region.ResetCalls()
	return calls
}

// SetUnreachable sets whether existing and new connections to the cluster's etcd members and API servers hang.
func (f *Fleet) SetUnreachable(cluster string, unreachable bool) {
	f.clusters[cluster].unreachable.Store(unreachable)
}

// Push replaces from with to in the manifests of the given clusters, in one commit. It returns the commit's hash.
func (f *Fleet) Push(from, to string, clusters ...string) string {
	f.t.Helper()
	for _, name := range clusters {
		if !strings.Contains(f.manifest(name), from) {
			f.t.Fatalf("the manifests of %s do not contain %q", name, from)
		}
		f.git.Files[manifestPath(name)] = strings.ReplaceAll(f.manifest(name), from, to)
	}
	return f.commit()
}

func manifestPath(cluster string) string { return "clusters/" + cluster + ".yaml" }

func (f *Fleet) manifest(cluster string) string { return f.git.Files[manifestPath(cluster)] }

func (f *Fleet) commit() string { return f.git.Commit("Operator", "Update clusters\n", time.Now()) }

// CountNodes counts the cluster's nodes by their instance type. Control-plane nodes start as t3.medium, and workers as t3.large.
func (f *Fleet) CountNodes(cluster string) map[string]int {
	counts := map[string]int{}
	for _, n := range f.clusters[cluster].listNodes() {
		counts[n.host.InstanceType]++
	}
	return counts
}
