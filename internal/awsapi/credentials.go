package awsapi

import (
	"context"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"

	"github.com/quorate/quorate/internal/awscall"
)

// absenceLifetime is how long the answer stands that there are no credentials. It covers the calls of one command.
const absenceLifetime = 10 * time.Second

// maxMetadataBackoff bounds the pause between two attempts at the instance metadata service. The SDK's own pauses add up to four
// seconds, which every command without credentials would wait.
const maxMetadataBackoff = 100 * time.Millisecond

func retryMetadataQuickly(o *imds.Options) {
	o.Retryer = retry.AddWithMaxBackoffDelay(retry.NewStandard(), maxMetadataBackoff)
	o.DisableDefaultMaxBackoff = true
}

// A credentialChain is the SDK's default chain, with a quick answer when none of its providers has credentials.
//
// Outside EC2, the last provider asks a metadata service that does not exist. The SDK takes that for a network fault,
// so each call would search six times, with growing pauses, and then the next call would.
type credentialChain struct {
	providers aws.CredentialsProvider

	mu          sync.Mutex
	absent      error
	absentUntil time.Time
}

func (c *credentialChain) Retrieve(ctx context.Context) (aws.Credentials, error) {
	if err := c.recentAbsence(); err != nil {
		return aws.Credentials{}, err
	}

	credentials, err := c.providers.Retrieve(ctx)
	if err == nil || !awscall.LacksCredentials(err) {
		return credentials, err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.absent = noCredentialsError{error: err}
	c.absentUntil = time.Now().Add(absenceLifetime)
	return aws.Credentials{}, c.absent
}

func (c *credentialChain) recentAbsence() error {
	c.mu.Lock()
	defer c.mu.Unlock()

	if time.Now().After(c.absentUntil) {
		return nil
	}
	return c.absent
}

// A noCredentialsError is the SDK's error for a chain without credentials.
type noCredentialsError struct{ error }

func (e noCredentialsError) Unwrap() error { return e.error }

// RetryableError tells the SDK not to try again. The metadata client has done so already.
func (noCredentialsError) RetryableError() bool { return false }
