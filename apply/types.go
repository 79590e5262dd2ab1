package apply

import (
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/apply/scope"
	"github.com/quorate/quorate/apply/step"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
)

// Aliases for the inputs and outputs of an [Applier], so that callers need to import only this package.
type (
	// Config holds the clients that connect an Applier to one cluster.
	Config = scope.Config
	// Etcd probes etcd members and transfers leadership between them.
	Etcd = scope.Etcd
	// Nodes is the cluster's Kubernetes API.
	Nodes = scope.Kubernetes
	// Keys generates the contents of the secrets in the state store.
	Keys = resource.Keys
	// RestoreFinisher compares a restored etcd with its backup, and deletes the entries of API servers that are gone.
	RestoreFinisher = scope.RestoreFinisher
	// Input is the observed state, the target and the callbacks of one reconcile.
	Input = scope.Input
	// Observed is the cluster as it was when the plan was made.
	Observed = scope.Observed
	// Target is the desired state of a cluster, with the plan and the settings for reaching it.
	Target = scope.Target
	// Report describes everything that one reconcile did.
	Report = step.Report
	// Outcome is the result of one step of the plan in one reconcile.
	Outcome = step.Outcome
	// State says whether a step is done, is waiting or has failed.
	State = step.State
)

// The states of an [Outcome].
const (
	Done    = step.Done
	Waiting = step.Waiting
	Failed  = step.Failed
)

// ReasonOf converts the error of a step or of a whole reconcile to a condition.
func ReasonOf(err error) condition.Condition { return step.ReasonOf(err) }

// AWSErrorCode returns the AWS error code of err, such as "UnauthorizedOperation". It returns "" if err did not come from AWS.
func AWSErrorCode(err error) string { return awsapi.Code(err) }
