package topology

import (
	"maps"
	"reflect"
	"slices"
)

// Bindings maps references (the kind and name of a resource) to AWS IDs. Package actual fills it with what it reads from AWS, and
// package apply adds to a copy as it creates resources. It also has each image's AMI ID and root device, each launch template's
// newest version number, the hosted zone's ID, and the URL of the cluster's folder in the state store.
type Bindings map[Ref]string

// ID returns the identifier that AWS calls expect for a reference: an ID, an ARN (load balancers, target groups, listeners) or a
// name (IAM, key pairs, Auto Scaling groups). A reference of [KindGiven] needs no entry, because its name is the AWS ID.
func (b Bindings) ID(ref Ref) (id string, ok bool) {
	if ref.Kind == KindGiven {
		return ref.Name, true
	}
	id, ok = b[ref]
	return id, ok
}

// Clone returns a copy that is never nil, so that the caller can add to it.
func (b Bindings) Clone() Bindings {
	if b == nil {
		return Bindings{}
	}
	return maps.Clone(b)
}

// kindsGivenByID are the kinds that a manifest can refer to by an AWS ID that differs from the resource's name in a topology.
// Key pairs and instance profiles are not among them, because their ID is their name.
var kindsGivenByID = []Kind{KindSubnet, KindElasticIP, KindNATGateway, KindSecurityGroup, KindTargetGroup, KindClassicELB}

// ResolveIDs returns the desired topology t with each AWS ID replaced by the name that the observed topology, have, uses for the
// same resource. ids are the bindings of have. Each group gets the digest of its resolved launch template.
//
// For example, additionalSecurityGroups lists sg-123, which has the cluster's tags and is therefore observed as
// security-group/ingress. Under two names, the launch template would never read back as it was written.
//
// A resource that t only refers to is added as [Shared] and without tags, so that no plan changes or prunes it. The desired
// topology adopts the observed name, and not the reverse, so that the name stays the same when a commit removes the reference.
func (t Topology) ResolveIDs(have Topology, ids Bindings) Topology {
	aliases := t.findAliases(have, ids)
	if len(aliases) == 0 {
		return t
	}

	resolved := map[Ref]Resource{}
	for ref, resource := range t.All() {
		if _, isAlias := aliases[ref]; isAlias {
			continue
		}

		value := addressableCopy(resource)
		replaceRefs(value, aliases)
		renamed := value.Interface().(Resource)

		// A rule is named after its groups, so it can turn out to be one that t already has.
		if _, exists := t.Get(renamed.Ref()); exists && renamed.Ref() != ref {
			continue
		}
		resolved[renamed.Ref()] = renamed
	}

	updateDigests(resolved)
	for _, ref := range aliases {
		addShared(resolved, have, ref)
	}
	return Topology{byRef: resolved, refs: slices.SortedFunc(maps.Keys(resolved), CompareRefs)}
}

// findAliases maps each reference by ID in t to the name of its resource in have, if the two differ.
func (t Topology) findAliases(have Topology, ids Bindings) map[Ref]Ref {
	observed := map[Ref]Ref{}
	for ref := range have.All() {
		if slices.Contains(kindsGivenByID, ref.Kind) {
			observed[Given(ids[ref])] = ref
			observed[Ref{Kind: ref.Kind, Name: ids[ref]}] = ref
		}
	}

	aliases := map[Ref]Ref{}
	for own, r := range t.All() {
		for _, ref := range append(Dependencies(r), own) {
			if name, found := observed[ref]; found && name != ref {
				aliases[ref] = name
			}
		}
	}
	return aliases
}

// updateDigests gives each group the digest of its launch template, which covers the names of the security groups.
func updateDigests(resources map[Ref]Resource) {
	for ref, r := range resources {
		group, isGroup := r.(AutoScalingGroup)
		if !isGroup {
			continue
		}

		if template, found := resources[group.LaunchTemplate].(LaunchTemplate); found {
			group.Template = template.Digest()
			resources[ref] = group
		}
	}
}

// addShared adds an observed resource and its dependencies to resources as [Shared], unless they are there already.
func addShared(resources map[Ref]Resource, have Topology, ref Ref) {
	observed, found := have.Get(ref)
	if !found || resources[ref] != nil {
		return
	}

	shared := addressableCopy(observed)
	shared.FieldByName("Ownership").SetString(string(Shared))
	if tags := shared.FieldByName("Tags"); tags.IsValid() {
		tags.SetZero()
	}
	resources[ref] = shared.Interface().(Resource)

	for _, need := range Dependencies(observed) {
		addShared(resources, have, need)
	}
}

func addressableCopy(r Resource) reflect.Value {
	value := reflect.New(reflect.TypeOf(r)).Elem()
	value.Set(reflect.ValueOf(r))
	return value
}

// replaceRefs replaces the aliases among the references in v. A list of references stays sorted and free of duplicates.
func replaceRefs(v reflect.Value, aliases map[Ref]Ref) {
	isAlias := func(ref Ref) bool { return !aliases[ref].IsZero() }
	if !v.CanSet() || !slices.ContainsFunc(collectRefs(v), isAlias) {
		return
	}

	if ref, isRef := reflect.TypeAssert[Ref](v); isRef {
		v.Set(reflect.ValueOf(aliases[ref]))
		return
	}
	if v.Kind() == reflect.Struct {
		for _, field := range v.Fields() {
			replaceRefs(field, aliases)
		}
		return
	}

	// The slice is copied first, because the original topology still uses it.
	v.Set(reflect.AppendSlice(reflect.Zero(v.Type()), v))
	for _, element := range v.Seq2() {
		replaceRefs(element, aliases)
	}
	if refs, isList := reflect.TypeAssert[[]Ref](v); isList {
		v.Set(reflect.ValueOf(SortRefs(refs)))
	}
}
