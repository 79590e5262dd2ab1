package topology

import "strings"

// Queue is the SQS queue in which AWS announces upcoming instance terminations to the cluster's node termination handler.
type Queue struct {
	// Name is both the AWS name (shortened by kops's rule) and the Name tag.
	Name string `json:"name"`
	// Retention is the message retention period in seconds.
	Retention int `json:"retention"`
	// Policy is the queue's access policy as normalized JSON. The queue's ARN in it has no account ID, because manifests do not
	// know the account; see [Queue.PolicyForAccount].
	Policy    string    `json:"policy"`
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

func (q Queue) Ref() Ref { return Ref{Kind: KindQueue, Name: q.Name} }

// PolicyForAccount returns the policy with the account ID inserted into the queue's ARN.
func (q Queue) PolicyForAccount(account string) string {
	return strings.ReplaceAll(q.Policy, "::"+q.Name, ":"+account+":"+q.Name)
}

// PolicyWithoutAccount is the inverse of [Queue.PolicyForAccount].
func PolicyWithoutAccount(policy, queue, account string) string {
	return strings.ReplaceAll(policy, ":"+account+":"+queue, "::"+queue)
}

// AccountOf returns the account ID in an ARN, or "" if there is none.
func AccountOf(arn string) string {
	const accountField = 4 // arn:PARTITION:SERVICE:REGION:ACCOUNT:…
	parts := strings.SplitN(arn, ":", accountField+2)
	if len(parts) < accountField+2 {
		return ""
	}
	return parts[accountField]
}
