package history

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sim/awssim"
)

// An operator owns the repository and the AWS account, and knows of Quorate only what its status says.
type operator struct {
	awsapi.Clients
	world *world

	// remote is the service's link to the repository in dir. It is missing while Git is down.
	dir, remote string
	worktree    *git.Worktree
	commits     []commit

	images        map[int]string // the ID of each image, by the date in its name
	deletedImages []string
	deletedKeys   []string

	// restores counts the restores that were confirmed. restoredFrom is the ID of etcd main at the last confirmation.
	restores     uint64
	restoredFrom uint64
	// wantsRestore is set from the request for a restore until its confirmation.
	wantsRestore bool
	// acceptsOutage is set once the operator has let Quorate replace control-plane nodes without quorum.
	acceptsOutage bool
}

type commit struct {
	spec
	hash string
	at   time.Time
}

func newOperator(w *world) *operator {
	direct := transport(func(request *http.Request) (*http.Response, error) { return serve(w.region, request).Result(), nil })
	clients, err := awsapi.Load(w.t.Context(), awsapi.Options{
		Region:     regionName,
		Guard:      func(context.Context, string) error { return nil },
		External:   true,
		HTTP:       &http.Client{Transport: direct},
		MaxBackoff: awsapi.NoBackoff,
	})
	w.must(err)

	o := &operator{
		Clients: clients,
		world:   w,
		dir:     w.t.TempDir(),
		remote:  filepath.Join(w.t.TempDir(), "clusters"),
		images:  map[int]string{},
	}
	repository, err := git.PlainInitWithOptions(o.dir, &git.PlainInitOptions{InitOptions: git.InitOptions{DefaultBranch: plumbing.Main}})
	w.must(err)
	o.worktree, err = repository.Worktree()
	w.must(err)
	w.must(os.Symlink(o.dir, o.remote))
	return o
}

func (o *operator) head() commit { return o.commits[len(o.commits)-1] }

// commit pushes an edit of the spec, unless it changes nothing.
func (o *operator) commit(edit func(*spec)) {
	before := o.head().spec
	next := before.clone()
	edit(&next)
	if next.manifest() != before.manifest() || next.Frozen != before.Frozen {
		o.push(next)
	}
}

func (o *operator) push(s spec) {
	o.stage("clusters/cluster.yaml", s.manifest())
	o.stage("quorate.yaml", s.rules())
	hash, err := o.worktree.Commit(fmt.Sprint("Commit ", len(o.commits)), &git.CommitOptions{
		Author: &object.Signature{Name: "ada", Email: "ada@example.com", When: time.Now()},
	})
	o.world.must(err)

	for _, g := range o.world.allGroups() {
		if len(o.commits) > 0 && asksAnew(o.head().spec, s, g.name) {
			g.change = newChange()
		}
	}
	o.commits = append(o.commits, commit{spec: s, hash: hash.String(), at: time.Now()})
}

// asksAnew reports whether a commit begins a new [change] of a group.
func asksAnew(before, after spec, group string) bool {
	differs := func(key string) bool { return before.Annotations[key] != after.Annotations[key] }
	return before.Groups[group] != after.Groups[group] || before.Cluster != after.Cluster || differs("confirm") || differs("replace-volume")
}

func (o *operator) stage(name, content string) {
	path := filepath.Join(o.dir, name)
	o.world.must(os.MkdirAll(filepath.Dir(path), 0o755))
	o.world.must(os.WriteFile(path, []byte(content), 0o644))
	o.world.mustCall(o.worktree.Add(name))
}

// since returns from when on all commits have matched, or zero if the head does not match.
func (o *operator) since(matches func(spec) bool) (at time.Time) {
	for _, c := range slices.Backward(o.commits) {
		if !matches(c.spec) {
			break
		}
		at = c.at
	}
	return at
}

// template returns the launch template that a spec wants for a group, or zero if it has no such group.
func (o *operator) template(s spec, group string) awssim.Template {
	g, exists := s.Groups[group]
	if !exists {
		return awssim.Template{}
	}

	return awssim.Template{
		Type:     g.Node.Type,
		Image:    o.imageID(g.Node.Image),
		KeyName:  s.Cluster.KeyName,
		UserData: encodedUserData(nodeupConfig(s.Cluster.Version, g.Node.MaxPods)),
		RootGiB:  g.Node.RootGiB,
	}
}

// wanted returns the launch template that Git has for a group.
func (o *operator) wanted(g *group) awssim.Template { return o.template(o.head().spec, g.name) }

// isGood reports whether a template has no flaw, and names nothing that was deleted.
func (o *operator) isGood(t awssim.Template) bool {
	isDangling := slices.Contains(o.deletedImages, t.Image) || slices.Contains(o.deletedKeys, t.KeyName)
	return !isDangling && nodeSpec{Type: t.Type, RootGiB: t.RootGiB}.isGood()
}

func (o *operator) imageID(date int) string {
	if o.images[date] == "" {
		found, err := o.EC2.DescribeImages(o.world.t.Context(), &ec2.DescribeImagesInput{
			Owners:  []string{imageOwner},
			Filters: []ec2types.Filter{{Name: new("name"), Values: []string{fmt.Sprint(imagePrefix, date)}}},
		})
		o.world.must(err)
		o.images[date] = *found.Images[0].ImageId
	}
	return o.images[date]
}

func (o *operator) importKey(name string) {
	const publicKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f"
	o.world.mustCall(o.EC2.ImportKeyPair(o.world.t.Context(), &ec2.ImportKeyPairInput{KeyName: &name, PublicKeyMaterial: []byte(publicKey)}))
}

// offeredConfirmation matches the annotation in a remedy. Its groups are the value, and the action of the first ID.
var offeredConfirmation = regexp.MustCompile(`quorate\.dev/confirm: "?(([a-z]+)-[0-9a-f]{12}[\w-]*(?:, ?[a-z]+-[0-9a-f]{12}[\w-]*)*)`)

// confirm commits a confirmation that the status of the head offers, if it is for one of the actions.
func (o *operator) confirm(actions ...string) {
	shown := o.world.service.status
	if shown.Commit != o.head().hash {
		return
	}

	var text string
	for _, c := range slices.Concat(shown.Conditions, shown.Health.Findings) {
		text += fmt.Sprintln(c, c.Remedy())
	}

	for _, offer := range offeredConfirmation.FindAllStringSubmatch(text, -1) {
		ids, action := offer[1], offer[2]
		isUsed := slices.ContainsFunc(o.commits, func(c commit) bool { return c.Annotations["confirm"] == ids })
		if isUsed || !slices.Contains(actions, action) {
			continue
		}

		o.world.logf("the operator confirms %s", ids)
		o.commit(func(s *spec) { s.Annotations["confirm"] = ids })
		switch action {
		case "restore", "overwrite":
			o.restores++
			o.restoredFrom = o.world.etcd[0].id
			o.wantsRestore = false
		case "replace":
			o.acceptsOutage = true
		}
		return
	}
}

// followRunbook does what docs/how-to/on-call.md says for the status, unless that gives up data or pods.
func (o *operator) followRunbook() {
	o.confirm("retry", "drift", "replace", "restore", "overwrite")
	o.releaseUpgrade()
	o.deleteNodesLeftToKarpenter()

	w := o.world
	terminateFor := []condition.MessageID{condition.WorkerDown, condition.NoWorkerReady, condition.NodeInDoubt, condition.RestoreOverdue}
	for _, c := range slices.Concat(w.service.status.Conditions, w.service.status.Health.Findings) {
		if c.Is(condition.UpgradeAwaitsQuorum) {
			w.logf("the operator follows the remedy of %s", c.MessageID)
			o.commit(func(s *spec) { s.Cluster.Version = versions[0] })
		}

		hung := find(w.instances, func(i *instance) bool {
			isMeant := strings.Contains(c.Cause(), i.ID) || (c.Is(condition.RestoreOverdue) && i.isControlPlane())
			return isMeant && i.isOff && i.stays()
		})
		if hung != nil && slices.Contains(terminateFor, c.MessageID) {
			w.logf("the operator follows the remedy of %s", c.MessageID)
			w.terminate(hung)
		}
	}
}

// releaseUpgrade lets an upgrade ignore the failure that a fix would end, if the status says that the fix waits for the upgrade.
func (o *operator) releaseUpgrade() {
	conditions := o.world.service.status.Conditions
	if !slices.ContainsFunc(conditions, func(c condition.Condition) bool { return c.Is(condition.AwaitsAPIServers) }) {
		return
	}

	for _, c := range conditions {
		subject := fmt.Sprint(c.Args["id"])
		if c.Is(condition.HealthRegressed) && !strings.Contains(o.head().Annotations["ignore-health"], subject) {
			o.world.logf("the operator ignores the health of %s", subject)
			o.commit(func(s *spec) {
				s.Annotations["ignore-health"] = strings.TrimPrefix(s.Annotations["ignore-health"]+","+subject, ",")
			})
		}
	}
}

// awaitsRestore reports whether a restore is confirmed, and has not produced a new etcd cluster yet.
func (o *operator) awaitsRestore() bool {
	return o.restores > 0 && slices.ContainsFunc(o.world.etcd, func(e *etcdCluster) bool { return e.id == o.restoredFrom })
}
