package history

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/sim/keyset"
)

// In a world with the trait keys, each cluster has two keysets, with which all its nodes boot. Like labels, they are no part of a
// template to the other rules: a node with old keys only needs an update.

var keysetNames = []string{"etcd-peers-ca-main", "kubernetes-ca"}

func keysetPath(name string) string { return "pki/private/" + name + "/keyset.yaml" }

var keyEvents = []event{
	{name: "rotate", trait: "keys", opens: true, play: requestRotation},
	{name: "unrotate", trait: "keys", play: editSpec(func(s *spec) { delete(s.Annotations, "rotate-keys") })},
}

// keyCompanions are what may happen during a rotation. The rules cannot see the rollback of new keys, so no template is bad.
var keyCompanions = []string{
	"kill", "kill", "kill-at-write=1", "kill-at-write=3", "shut-down", "lose-record=" + rolloutRecord, "lose-record=" + driftRecord,
	"pause 4 resume", "freeze 4 resume", "git-down 4 heal", "aws=stale 4 heal", "s3=read-only 4 heal",
	"rotate", "unrotate", "type=nodes", "grow=nodes", "scale-out=nodes", "hold=nodes", "lose=nodes", "lose=cp-b", "unrelated",
}

// asRotation keeps the traits of a history, and draws a rotation with events in each of its steps.
func (h history) asRotation(random *rand.Rand) history {
	h = slices.DeleteFunc(slices.Clone(h), func(word string) bool { return !strings.HasPrefix(word, "with=") })
	h = append(h, "with=keys", "every:rotate")

	for range 3 {
		if random.IntN(2) == 0 {
			h = append(h, "@keyset")
		} else {
			h = append(h, strconv.Itoa(pick(random, waits)+1))
		}
		h = append(h, strings.Fields(pick(random, keyCompanions))...)
		h = append(h, strconv.Itoa(pick(random, lastWaits)))
	}
	return joinWaits(h)
}

// bootKeys says of each keyset which key signs and which are trusted, as in "kubernetes-ca=2/1,2". A keyset that has only its first
// key is left out, so the saved regions need no keys.
type bootKeys map[string]string

func (k bootKeys) String() string {
	var words []string
	for _, name := range slices.Sorted(maps.Keys(k)) {
		words = append(words, name+"="+k[name])
	}
	return strings.Join(words, " ")
}

// add reads a keyset's document, with or without its private keys.
func (k bootKeys) add(name string, document []byte) error {
	primary, trusted, err := keyset.TrustedIDs(document)
	if err == nil && bytes.Count(document, []byte("publicMaterial")) > 1 {
		k[name] = primary + "/" + strings.Join(trusted, ",")
	}
	return err
}

var keyInConfig = regexp.MustCompile(`([\w-]+)=(\d+/[\d,]+)`)

// withKeys adds the keysets of the state store to kops's output. Like kops's input, one that is not published is as the nodes have it.
func (k *cachedKops) withKeys(result rendering.Result, store map[string]string) (rendering.Result, error) {
	if !slices.ContainsFunc(keysetNames, func(name string) bool { return store[keysetPath(name)] != "" }) {
		return result, nil
	}

	keys := bootKeys{}
	for _, match := range keyInConfig.FindAllStringSubmatch(store[nodeupConfigPath("cp-a")], -1) {
		keys[match[1]] = match[2]
	}
	for _, name := range keysetNames {
		result.Secrets = append(result.Secrets, keysetPath(name))
		if document := store[keysetPath(name)]; document != "" {
			if err := keys.add(name, []byte(document)); err != nil {
				return rendering.Result{}, err
			}
		}
	}
	if len(keys) == 0 {
		return result, nil
	}

	header := "Keys: " + keys.String() + "\n"
	if primary, _, isRotated := strings.Cut(keys["kubernetes-ca"], "/"); isRotated {
		header = "KeypairIDs:\n  kubernetes-ca: \"" + primary + "\"\n" + header
	}

	result.Groups = maps.Clone(result.Groups)
	for name, g := range result.Groups {
		plain := g.Files[nodeupConfigPath(name)]
		unlabeled, _ := k.unlabeled.Load(encodedUserData(plain))
		k.unlabeled.Store(encodedUserData(header+plain), unlabeled)
		k.keys.Store(encodedUserData(header+plain), keys)

		g.Files = maps.Clone(g.Files)
		g.Files[nodeupConfigPath(name)] = header + plain
		g.UserData = userData(header + plain)
		result.Groups[name] = g
	}
	return result, nil
}

// keyedKops is for a world with keysets. Like kops, it says that the cluster uses them, even if it is given none.
type keyedKops struct{ *cachedKops }

func (k keyedKops) Render(ctx context.Context, version string, request rendering.Request) (rendering.Result, error) {
	result, err := k.cachedKops.Render(ctx, version, request)
	if len(result.Secrets) == 0 && !request.Sketch {
		for _, name := range keysetNames {
			result.Secrets = append(result.Secrets, keysetPath(name))
		}
	}
	return result, err
}

// keysIn returns the keys with which encoded user data boots.
func (k *cachedKops) keysIn(userData string) bootKeys {
	stored, _ := k.keys.Load(userData)
	keys, _ := stored.(bootKeys)
	return keys
}

func (*cachedKops) Rotate(_ context.Context, _ string, rotation rendering.Rotation) (map[string]string, error) {
	return keyset.Edit(string(rotation.Step), rotation.Keysets)
}

// keyring is what the rules know of a cluster's keysets. It is zero without the trait keys.
type keyring struct {
	// first has the ID of the first key of each keyset, and stored is what the state store has now.
	first  map[string]string
	stored bootKeys
	// added is the largest number of keys that a keyset has gained, and requests counts the values of rotate-keys.
	added, requests int
	// retired is the primary key of kubernetes-ca at the last request.
	retired string
}

// split returns the key of a keyset that signs, and those that are trusted.
func (r keyring) split(keys bootKeys, name string) (primary string, trusted []string) {
	primary, list, isRotated := strings.Cut(keys[name], "/")
	if !isRotated {
		return r.first[name], []string{r.first[name]}
	}
	return primary, strings.Split(list, ",")
}

// addKeysets gives the cluster its keysets, and publishes them as their creation by Quorate does.
func (c *cluster) addKeysets() {
	c.keys = keyring{first: map[string]string{}, stored: bootKeys{}}
	for _, name := range keysetNames {
		keys, err := keyset.New(name)
		c.must(err)
		c.keys.first[name] = keys.Primary

		written, err := c.aws.S3.PutObject(c.t.Context(), &s3.PutObjectInput{
			Bucket: new(stateBucket),
			Key:    new(c.name + "/" + keysetPath(name)),
			Body:   bytes.NewReader(keys.YAML()),
		})
		c.must(err)
		public, err := kopskeys.StripPrivateKeys(string(keys.YAML()))
		c.must(err)
		c.must(c.region.WriteObject("s3://"+stateBucket+"/"+kopskeys.PublicPath(c.name, name, *written.ETag), []byte(public)))
	}
}

func requestRotation(c *cluster, _ string) {
	if c.keys.first == nil {
		return
	}

	c.keys.requests++
	c.keys.retired, _ = c.keys.split(c.keys.stored, "kubernetes-ca")
	c.operator.commit(func(s *spec) { s.Annotations["rotate-keys"] = "r" + strconv.Itoa(c.keys.requests) })
}

// observeKeys reads the keysets, and marks the nodes that have others.
func (c *cluster) observeKeys() {
	if c.keys.first == nil {
		return
	}

	stored := bootKeys{}
	for _, name := range keysetNames {
		document, err := c.region.ReadObject(c.configBase() + "/" + keysetPath(name))
		c.must(err)
		c.must(stored.add(name, document))
		c.keys.added = max(c.keys.added, bytes.Count(document, []byte("publicMaterial"))-1)
	}

	if !maps.Equal(stored, c.keys.stored) {
		c.logf("a keyset is written")
		c.keys.stored = stored
		for _, g := range c.groups {
			g.change.allowRound()
		}
		c.reach("keyset")
	}

	isRolling := false
	for _, i := range c.instances {
		if !maps.Equal(c.service.kops.keysIn(i.userData), stored) {
			i.needsUpdate = true
			isRolling = true
		}
	}

	// The status rightly asks for a person, and the first plan cannot name the nodes of the later steps.
	if isRolling || c.owesRotation() {
		c.excuse(faulted, noGroup)
	}
}

// owesRotation reports whether Git asks for a rotation that the keysets have not completed.
func (c *cluster) owesRotation() bool {
	if c.keys.first == nil || c.operator.head().Annotations["rotate-keys"] == "" {
		return false
	}
	_, trusted := c.keys.split(c.keys.stored, "kubernetes-ca")
	return len(trusted) > 1 || trusted[0] == c.keys.retired
}

// confirmKeys confirms the step of a rotation that the status asks for.
func (o *operator) confirmKeys() {
	why := o.cluster.status.SyncReason()
	offer := offeredConfirmation.FindStringSubmatch(why.Remedy())
	if why.Is(condition.RotationUnconfirmed) && o.cluster.showsHead() && offer[1] != o.draft.Annotations["confirm"] {
		o.cluster.logf("the operator confirms %s", offer[2])
		o.commit(func(s *spec) { s.Annotations["confirm"] = offer[1] })
	}
}

// splitsTrust judges each node, and what each group launches, against a node that would boot from the keysets as they are.
func splitsTrust(c *cluster) string {
	booted := map[string]string{}
	for _, g := range c.groups {
		booted["the template of "+g.name] = g.userData
	}
	for _, i := range c.instances {
		if i.stays() {
			booted[i.name] = i.userData
		}
	}

	for _, name := range slices.Sorted(maps.Keys(c.keys.first)) {
		primary, trusted := c.keys.split(c.keys.stored, name)
		for _, what := range slices.Sorted(maps.Keys(booted)) {
			signs, trusts := c.keys.split(c.service.kops.keysIn(booted[what]), name)
			if !slices.Contains(trusts, primary) || !slices.Contains(trusted, signs) {
				return fmt.Sprintf("%s and a new node would not trust each other's keys of %s", what, name)
			}
		}
	}
	return ""
}

func rotatesUnasked(c *cluster) string {
	if c.keys.added > c.keys.requests {
		return fmt.Sprintf("a keyset has gained %d keys for %d requests", c.keys.added, c.keys.requests)
	}
	return ""
}

func hidesRotation(c *cluster) string {
	if c.owesRotation() && c.showsSynced() && c.showsHead() {
		return "the cluster is Synced, and its rotation is unfinished"
	}
	return ""
}
