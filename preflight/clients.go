package preflight

import (
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/servicequotas"

	"github.com/quorate/quorate/internal/awsapi"
)

// Clients are the services that are asked.
type Clients struct {
	EC2      *ec2.Client
	Launches launcher // the same
	Quotas   *servicequotas.Client
	KMS      keyReader
	S3       *s3.Client
	// Certificates are those of ACM.
	Certificates certificateReader
	IAM          policyReader
	Identity     identityReader
}

// FromClients takes the SDK's clients. They need no guard.
func FromClients(c awsapi.Clients) Clients {
	return Clients{EC2: c.EC2, Launches: c.EC2, Quotas: c.Quotas, KMS: c.KMS, S3: c.S3, Certificates: c.ACM, IAM: c.IAM, Identity: c.STS}
}
