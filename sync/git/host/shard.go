package host

import (
	"context"
	"fmt"
	"regexp"
	"strings"
)

// shardNamePattern matches the name of a shard, one of several services that each manage one folder of a repository. The name is
// short, because it becomes part of the names of pull request comments.
var shardNamePattern = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,18}[a-z0-9])?$`)

// shardSeparator comes between the name of a comment and the name of its shard.
const shardSeparator = "--"

// CheckShardName returns an error unless name is empty or can name a shard.
func CheckShardName(name string) error {
	if name == "" {
		return nil
	}
	if !shardNamePattern.MatchString(name) || strings.Contains(name, shardSeparator) {
		return fmt.Errorf("--shard %q: write at most 20 lower-case letters, digits and single dashes", name)
	}
	return nil
}

// shardHost gives a shard its own comments on pull requests, by appending the shard's name to the name of each comment.
type shardHost struct {
	Host
	shard string
}

// WithShard returns a Host that sees and writes only the comments of a shard. It returns h if that is nil, or if shard is empty.
func WithShard(h Host, shard string) Host {
	if h == nil || shard == "" {
		return h
	}
	return shardHost{Host: h, shard: shard}
}

func (h shardHost) UpsertComment(ctx context.Context, number int, c StickyComment) error {
	c.Name += shardSeparator + h.shard
	return h.Host.UpsertComment(ctx, number, c)
}

func (h shardHost) StickyComments(ctx context.Context, number int) (map[string]Comment, error) {
	all, err := h.Host.StickyComments(ctx, number)
	if err != nil {
		return nil, err
	}

	own := map[string]Comment{}
	for fullName, comment := range all {
		if name, isOwn := strings.CutSuffix(fullName, shardSeparator+h.shard); isOwn {
			own[name] = comment
		}
	}
	return own, nil
}
