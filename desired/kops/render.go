package main

import (
	"context"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	kopsbase "k8s.io/kops"
	"k8s.io/kops/pkg/apis/kops"
	"k8s.io/kops/pkg/featureflag"
	"k8s.io/kops/upup/pkg/fi"
	"k8s.io/kops/upup/pkg/fi/cloudup"
	"k8s.io/kops/upup/pkg/fi/cloudup/awstasks"
	"k8s.io/kops/upup/pkg/fi/fitasks"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/topology"
)

// render runs kops's `update cluster` as a dry run that checks nothing, and collects what it would write.
func render(ctx context.Context, request rendering.Request) (any, error) {
	w, refused, err := newWorld(ctx, request)
	if err != nil || refused.Problems != nil {
		return refused, err
	}
	command := w.command()
	command.TargetName, command.GetAssets = cloudup.TargetDryRun, true
	if refused := w.run(ctx, command); refused.KopsVersion != "" {
		return refused, nil
	}
	c := collection{world: w, userData: map[string]string{}, result: rendering.Result{
		KopsVersion: kopsbase.Version,
		Groups:      map[string]rendering.Group{}, Files: map[string]string{}, Public: map[string]bool{},
	}}
	w.placeZone(command.TaskMap)
	if c.result.Topology, err = (tasks{command.TaskMap, w.cloud}).topology(); err != nil {
		return nil, err
	}
	for _, task := range command.TaskMap {
		if err := c.take(task); err != nil {
			return nil, err
		}
	}
	if err := c.finish(); err != nil {
		return nil, err
	}
	c.result.Marked = w.outside.marked.Load()
	return c.result, nil
}

func (w *world) command() *cloudup.ApplyClusterCmd {
	return &cloudup.ApplyClusterCmd{
		Cloud: w.cloud, Clientset: w.clientset, Cluster: w.cluster.DeepCopy(), InstanceGroups: w.copies(), AdditionalObjects: w.objects,
		DryRun: true, DeletionProcessing: fi.DeletionProcessingModeIgnore,
		// AWS does not change meanwhile, so that what fails mostly goes on failing. Two tasks that ask for one keyset at the same
		// moment fail once, which a busy computer needs time to repeat.
		RunTasksOptions: &fi.RunTasksOptions{MaxTaskDuration: 5 * time.Second, WaitAfterAllTasksFailed: time.Second / 10},
	}
}

// run runs the command. Its result is empty unless kops wants something else first.
func (w *world) run(ctx context.Context, command *cloudup.ApplyClusterCmd) rendering.Result {
	_, err := command.Run(ctx)
	if missing := w.outside.missed(); len(missing) > 0 && !w.cloud.request.Sketch {
		return rendering.Result{KopsVersion: kopsbase.Version, Missing: missing}
	}
	if err == nil {
		return rendering.Result{}
	}
	return rendering.Result{KopsVersion: kopsbase.Version, Problems: w.against(command.Cluster, err)}
}

// placeZone gives the hosted zone the id that kops finds when it checks Route 53: policies tell it.
func (w *world) placeZone(tasks map[string]fi.CloudupTask) {
	id := w.cloud.defaultZone(w.cluster)
	for _, task := range tasks {
		if zone, is := task.(*awstasks.DNSZone); is && id != "" {
			zone.ZoneID = new(id)
		}
	}
}

// collection gathers the results of kops's tasks.
type collection struct {
	*world
	result   rendering.Result
	userData map[string]string // by launch template
	pending  []string
}

func (c *collection) take(task fi.CloudupTask) error {
	// The certificate of the API servers names it, and an instance that booted without that name would have to go again.
	if t, is := task.(fi.HasAddress); is && len(t.GetWellKnownServices()) > 0 && c.cloud.request.LoadBalancer.DNSName == "" {
		c.pending = append(c.pending, "the load balancer of the API servers is not there yet")
	}
	switch t := task.(type) {
	case *awstasks.LaunchTemplate:
		return c.takeUserData(t)
	case *fitasks.ManagedFile:
		if fi.ValueOf(t.PublicACL) {
			c.result.Public[c.pathOf(fi.ValueOf(t.Base), fi.ValueOf(t.Location))] = true
		}
		return c.takeFile(fi.ValueOf(t.Base), fi.ValueOf(t.Location), t.Contents)
	case *fitasks.Keypair:
		path := "pki/private/" + fi.ValueOf(t.Name) + "/keyset.yaml"
		c.result.Secrets = append(c.result.Secrets, path)
		if !c.keysets[fi.ValueOf(t.Name)] {
			c.result.Unseen = append(c.result.Unseen, path)
			c.pending = append(c.pending, "the keyset "+fi.ValueOf(t.Name)+" is not made yet")
		}
	case *fitasks.Secret:
		c.result.Secrets = append(c.result.Secrets, "secrets/"+fi.ValueOf(t.Name))
	default:
		location, contents := addonFile(task)
		return c.takeFile("", location, contents)
	}
	return nil
}

func (c *collection) takeUserData(t *awstasks.LaunchTemplate) error {
	if t.UserData == nil {
		return nil
	}
	text, err := fi.ResourceAsString(t.UserData)
	if err != nil {
		return fmt.Errorf("render the user data of %s: %w", fi.ValueOf(t.Name), err)
	}
	c.userData[fi.ValueOf(t.Name)] = text
	return nil
}

func (c *collection) takeFile(base, location string, contents fi.Resource) error {
	if contents == nil {
		return nil
	}
	text, err := fi.ResourceAsString(contents)
	if err != nil {
		return fmt.Errorf("render %s: %w", location, err)
	}
	c.result.Files[c.pathOf(base, location)] = text
	return nil
}

// pathOf is a file's path below the cluster's folder, or its URL if it is elsewhere.
func (c *collection) pathOf(base, location string) string {
	url := strings.TrimSuffix(base, "/") + "/" + strings.TrimPrefix(location, "/")
	if base == "" {
		return strings.TrimPrefix(location, "/")
	}
	return strings.TrimPrefix(url, c.cluster.Spec.ConfigStore.Base+"/")
}

// finish gives each group its own files, adds the manifests as kops keeps them, and says what is not final.
func (c *collection) finish() error {
	for _, ig := range c.groups {
		if ig.Spec.Manager == kops.InstanceManagerKarpenter {
			continue // it has no launch template, and its files move with Karpenter's addon
		}
		g := rendering.Group{Template: c.templateOf(ig), Files: map[string]string{}}
		g.UserData = c.userData[g.Template]
		for path, text := range c.result.Files {
			if ownFile(path, ig.Name) {
				g.Files[path] = text
				delete(c.result.Files, path)
			}
		}
		if err := c.tellEncryption(&g); err != nil {
			return err
		}
		c.result.Groups[ig.Name] = g
	}
	if c.encrypts() {
		c.result.Secrets = append(c.result.Secrets, topology.EncryptionConfig)
		if c.encryption == "" {
			c.result.Unseen = append(c.result.Unseen, topology.EncryptionConfig)
			c.pending = append(c.pending, "the digest of "+topology.EncryptionConfig+" is not published yet")
		}
	}
	if err := c.keepManifests(); err != nil {
		return err
	}
	if c.cluster.UsesLoadBalancerForKopsController() && len(c.cloud.request.LoadBalancer.Addresses) == 0 {
		c.pending = append(c.pending, "the load balancer of the API servers has no address yet")
	}
	if c.cloud.request.Sketch {
		c.result.Groups, c.result.Files, c.result.Secrets, c.result.Unseen = nil, nil, nil, nil
		return nil
	}
	slices.Sort(c.pending)
	slices.Sort(c.result.Secrets)
	slices.Sort(c.result.Unseen)
	if len(c.pending) > 0 {
		c.result.Pending = c.pending[0]
	}
	return nil
}

// ownFile reports whether only one group's instances read a file: its nodeup configuration, and the manifests
// of its etcd members, which end in its name.
func ownFile(file, group string) bool {
	if strings.HasPrefix(file, "igconfig/") {
		return path.Base(path.Dir(file)) == group
	}
	member, is := strings.CutPrefix(file, "manifests/etcd/")
	_, owner, _ := strings.Cut(strings.TrimSuffix(member, ".yaml"), "-")
	return is && owner == group
}

// useFlags turns off what would make a rendering depend on more than its request, and on what kops would say
// of newer versions.
func useFlags(environment map[string]string) {
	for name, value := range environment {
		os.Setenv(name, value)
	}
	if flags, set := environment["KOPS_FEATURE_FLAGS"]; set {
		featureflag.ParseFlags(flags)
	}
	os.Setenv("KOPS_RUN_OBSOLETE_VERSION", "1")
	os.Setenv("GCE_METADATA_HOST", "127.0.0.1:1") // a manifest with a store of Google's would have its client search the network for credentials
}
