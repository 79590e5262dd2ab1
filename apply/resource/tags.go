package resource

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// tagChange is what a change does to the tags of a resource: keys of AWS's own
// ("aws:…") are never in it.
type tagChange struct {
	set topology.Tags
	// drop is sorted; it stays empty for kinds whose extra tags are ignored.
	drop []string
}

// tagChangeOf reads the fields "tags[KEY]" of a change.
func tagChangeOf(change diff.Change) tagChange {
	result := tagChange{set: topology.Tags{}}
	wanted := topology.Labels(change.Want)
	for _, f := range change.Fields {
		key, ok := strings.CutPrefix(f.Path, "tags[")
		key = strings.TrimSuffix(key, "]")
		if !ok || strings.HasPrefix(key, topology.TagAWSReserved) {
			continue
		}
		if value, keep := wanted[key]; keep {
			result.set[key] = value
		} else {
			result.drop = append(result.drop, key)
		}
	}
	slices.Sort(result.drop)
	return result
}

// ec2Tagger sets tags and takes them away.
type ec2Tagger interface {
	CreateTags(context.Context, *ec2.CreateTagsInput, ...func(*ec2.Options)) (*ec2.CreateTagsOutput, error)
	DeleteTags(context.Context, *ec2.DeleteTagsInput, ...func(*ec2.Options)) (*ec2.DeleteTagsOutput, error)
}

var tagsLate = NotKnown("the resource")

// tag is how the handlers of EC2's kinds do it.
func (e env) tag(ctx context.Context, id string, tags tagChange) error {
	return setTags(ctx, e.clients.EC2, id, tags)
}

func setTags(ctx context.Context, api ec2Tagger, id string, tags tagChange) error {
	gone := &ec2.DeleteTagsInput{Resources: []string{id}}
	for _, key := range tags.drop {
		gone.Tags = append(gone.Tags, ec2types.Tag{Key: aws.String(key)})
	}
	return WaitIfBusy(retag(ctx, tags, api.CreateTags, &ec2.CreateTagsInput{Resources: []string{id}, Tags: awsapi.EC2Tags(tags.set)}, api.DeleteTags, gone), tagsLate)
}

// retag makes those of a service's two calls that the change needs.
func retag[Set, Drop, IsSet, Dropped, Option any](ctx context.Context, tags tagChange,
	set func(context.Context, *Set, ...func(*Option)) (*IsSet, error), these *Set,
	drop func(context.Context, *Drop, ...func(*Option)) (*Dropped, error), those *Drop,
) error {
	if len(tags.set) > 0 {
		if _, err := set(ctx, these); err != nil {
			return err
		}
	}
	if len(tags.drop) == 0 {
		return nil
	}
	_, err := drop(ctx, those)
	return err
}

// ours finds, among the resources of one kind, the one that the cluster made under
// the wanted name.
func (e env) ours(want topology.Resource) []ec2types.Filter {
	return append(carrying(e.cluster), awsapi.Filter("tag:"+topology.TagName, topology.Labels(want)[topology.TagName]))
}

// carrying finds what carries the cluster's ownership tag.
func carrying(cluster string) []ec2types.Filter {
	return []ec2types.Filter{awsapi.Filter("tag:"+topology.OwnershipTag(cluster), string(topology.Owned))}
}

// owns reports whether a tag is the one that says "this is the cluster's own".
func owns(cluster string, key, value *string) bool {
	return aws.ToString(key) == topology.OwnershipTag(cluster) && aws.ToString(value) == string(topology.Owned)
}

// MarkApplied writes [topology.TagApplied] on resources of EC2, given by their ids, in one call. Writing it again is harmless.
func MarkApplied(ctx context.Context, clients awsapi.Clients, ids []string) error {
	_, err := clients.EC2.CreateTags(ctx, &ec2.CreateTagsInput{Resources: ids, Tags: awsapi.EC2Tags(topology.Tags{topology.TagApplied: "true"})})
	if err != nil {
		return fmt.Errorf("tag %d security groups with %s: %w", len(ids), topology.TagApplied, err)
	}
	return nil
}
