package awssim

import (
	"fmt"
	"strings"
)

// keyOperations are the simulated KMS operations.
var keyOperations = map[string]operation{
	"DescribeKey": reads((*world).describeKey), "GetKeyPolicy": reads((*world).getKeyPolicy), "ListGrants": reads((*world).listGrants),
}

var keyProtocol = awsJSON{contentType: "application/x-amz-json-1.1", shapes: "com.amazonaws.kms"}

// missingKeyID is the ID of a key that does not exist. As with images, every other ID exists, so that manifests with a key
// work.
const missingKeyID = "00000000-0000-0000-0000-000000000000"

const autoScalingRolePath = "role/aws-service-role/autoscaling.amazonaws.com/AWSServiceRoleForAutoScaling"

type describeKeyInput struct{ KeyId string }

type describeKeyOutput struct{ KeyMetadata keyJSON }

type keyJSON struct {
	AWSAccountId, KeyId, Arn, KeyState, KeyUsage, KeySpec, KeyManager string
	Enabled                                                           bool
}

// keyID returns the last segment of a key's ID, alias or ARN, or an error if the key does not exist.
func (w *world) keyID(name string) (string, error) {
	id := name[strings.LastIndex(name, "/")+1:]
	if id == missingKeyID {
		return "", refuse("NotFoundException", "Key '%s' does not exist", w.arn("kms", "key/"+id))
	}
	return id, nil
}

// keyAccount returns the account of a key. Only an ARN can name another than the caller's.
func (w *world) keyAccount(name string) string {
	if parts := strings.Split(name, ":"); len(parts) == 6 {
		return parts[4]
	}
	return w.account()
}

func (w *world) describeKey(in describeKeyInput) (describeKeyOutput, error) {
	id, err := w.keyID(in.KeyId)
	if err != nil {
		return describeKeyOutput{}, err
	}
	account := w.keyAccount(in.KeyId)
	arn := strings.Replace(w.arn("kms", "key/"+id), w.account(), account, 1)
	return describeKeyOutput{keyJSON{
		AWSAccountId: account, KeyId: id, Arn: arn, KeyState: "Enabled", KeyUsage: "ENCRYPT_DECRYPT", KeySpec: "SYMMETRIC_DEFAULT",
		KeyManager: "CUSTOMER", Enabled: true,
	}}, nil
}

type getKeyPolicyInput struct{ KeyId, PolicyName string }

type getKeyPolicyOutput struct{ Policy, PolicyName string }

// getKeyPolicy returns a typical policy of a key for EBS volumes. It lets the account grant access through IAM. It also names
// the Auto Scaling service-linked role, which gets no access through IAM.
func (w *world) getKeyPolicy(in getKeyPolicyInput) (getKeyPolicyOutput, error) {
	const document = `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": {"AWS": ["%s", "%s"]}, "Action": "kms:*", "Resource": "*"}]}`
	if w.keyAccount(in.KeyId) != w.account() {
		return getKeyPolicyOutput{}, refuse("AccessDeniedException", "This operation cannot be performed on a key of another account.")
	}

	_, err := w.keyID(in.KeyId)
	return getKeyPolicyOutput{fmt.Sprintf(document, w.iamARN("root"), w.iamARN(autoScalingRolePath)), "default"}, err
}

type listGrantsInput struct {
	KeyId, GranteePrincipal, Marker string
	Limit                           int
}

type listGrantsOutput struct {
	Grants    []grantJSON
	Truncated bool
}

type grantJSON struct{ GranteePrincipal string }

// listGrants returns Auto Scaling's grant for a key of another account. The grants that EC2 creates for volumes are not simulated.
func (w *world) listGrants(in listGrantsInput) (listGrantsOutput, error) {
	out := listGrantsOutput{Grants: []grantJSON{}}
	role := w.iamARN(autoScalingRolePath)
	isGranted := w.keyAccount(in.KeyId) != w.account() && !w.region.traits.ForeignKeysLackGrant
	if isGranted && (in.GranteePrincipal == "" || in.GranteePrincipal == role) {
		out.Grants = append(out.Grants, grantJSON{role})
	}

	_, err := w.keyID(in.KeyId)
	return out, err
}
