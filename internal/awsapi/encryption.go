package awsapi

import (
	"context"
	"io"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/middleware"

	"github.com/quorate/quorate/internal/awscall"
)

// negotiateEncryption makes an S3 client ask for AES256 in the buckets whose policy demands that. kops sends the header whenever it may
// not read the bucket's default encryption, so such a policy accepts its writes. Sending it always would override a default KMS key.
func (p *Pool) negotiateEncryption(o *s3.Options) {
	negotiate := middleware.InitializeMiddlewareFunc("quorate/encryption", p.putWithAcceptedEncryption)
	o.APIOptions = append(o.APIOptions, func(stack *middleware.Stack) error { return stack.Initialize.Add(negotiate, middleware.Before) })
}

// putWithAcceptedEncryption sends a PutObject as the bucket last accepted one. If the bucket's policy denies that, it tries the other way.
func (p *Pool) putWithAcceptedEncryption(
	ctx context.Context,
	in middleware.InitializeInput,
	next middleware.InitializeHandler,
) (middleware.InitializeOutput, middleware.Metadata, error) {
	put, isPut := in.Parameters.(*s3.PutObjectInput)
	if !isPut || put.ServerSideEncryption != "" {
		return next.HandleInitialize(ctx, in)
	}

	send := func(asksForAES256 bool) (middleware.InitializeOutput, middleware.Metadata, error) {
		request := *put
		if asksForAES256 {
			request.ServerSideEncryption = s3types.ServerSideEncryptionAes256
		}
		return next.HandleInitialize(ctx, middleware.InitializeInput{Parameters: &request})
	}

	bucket := aws.ToString(put.Bucket)
	_, demandsAES256 := p.aes256Buckets.Load(bucket)
	out, metadata, err := send(demandsAES256)
	if !mayBeDeniedByBucket(err) || !rewind(put.Body) {
		return out, metadata, err
	}

	out, metadata, err = send(!demandsAES256)
	switch {
	case err == nil && demandsAES256:
		p.aes256Buckets.Delete(bucket)
	case err == nil:
		p.aes256Buckets.Store(bucket, true)
	}
	return out, metadata, err
}

// mayBeDeniedByBucket reports whether a bucket's policy may have denied a write. S3 names no policy to callers from other organizations.
// A denial by KMS does not count: AES256 would get around the bucket's key.
func mayBeDeniedByBucket(err error) bool {
	action, isDenied := awscall.DeniedAction(err)
	if !isDenied || action != "s3:PutObject" {
		return false
	}

	message := awscall.Message(err)
	return strings.Contains(message, "resource-based policy") || strings.EqualFold(message, "Access Denied")
}

// rewind reports whether it could move to the start of a request's body.
func rewind(body io.Reader) bool {
	seeker, canSeek := body.(io.Seeker)
	if !canSeek {
		return false
	}

	_, err := seeker.Seek(0, io.SeekStart)
	return err == nil
}
