package awsapi

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awscall"
)

// Images returns the matching images from which instances can be launched, deprecated ones included. For a deregistered
// image EC2 answers with its state at first, then with an empty list or an error; none of these is an error here.
func Images(ctx context.Context, api *ec2.Client, in *ec2.DescribeImagesInput) ([]ec2types.Image, error) {
	in.IncludeDeprecated = aws.Bool(true)
	out, err := api.DescribeImages(ctx, in)
	if awscall.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	isUnavailable := func(image ec2types.Image) bool {
		return image.State != "" && image.State != ec2types.ImageStateAvailable
	}
	return slices.DeleteFunc(slices.Clone(out.Images), isUnavailable), nil
}
