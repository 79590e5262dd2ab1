package awssim

import "strings"

// certificateOperations lists the simulated ACM operations.
var certificateOperations = map[string]operation{"DescribeCertificate": reads((*world).describeCertificate)}

var certificateProtocol = awsJSON{contentType: "application/x-amz-json-1.1", shapes: "com.amazonaws.certificatemanager"}

// noCertificate is the ARN suffix of a certificate that does not exist. As with KMS keys, every other certificate exists. Its
// status is ISSUED.
const noCertificate = "certificate/" + missingKeyID

type describeCertificateInput struct{ CertificateArn string }

type describeCertificateOutput struct{ Certificate certificateJSON }

type certificateJSON struct{ CertificateArn, DomainName, Status, Type string }

func (w *world) describeCertificate(in describeCertificateInput) (describeCertificateOutput, error) {
	if strings.HasSuffix(in.CertificateArn, noCertificate) {
		return describeCertificateOutput{}, refuse("ResourceNotFoundException", "Could not find certificate %s.", in.CertificateArn)
	}
	return describeCertificateOutput{certificateJSON{in.CertificateArn, "example.com", "ISSUED", "AMAZON_ISSUED"}}, nil
}

// checkCertificates returns CertificateNotFound if one of a listener's certificates does not exist.
func checkCertificates(arns ...string) error {
	for _, arn := range arns {
		if strings.HasSuffix(arn, noCertificate) {
			return refuse("CertificateNotFound", "Certificate '%s' not found", arn)
		}
	}
	return nil
}
