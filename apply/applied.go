package apply

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// MarkApplied writes [topology.TagApplied] on resources of EC2, given by their ids, in one call. Writing it again is harmless.
func (a *Applier) MarkApplied(ctx context.Context, ids []string) error {
	_, err := a.clients.EC2.CreateTags(ctx, &ec2.CreateTagsInput{Resources: ids, Tags: awsapi.EC2Tags(topology.Tags{topology.TagApplied: "true"})})
	if err != nil {
		return fmt.Errorf("tag %d security groups with %s: %w", len(ids), topology.TagApplied, err)
	}
	return nil
}
