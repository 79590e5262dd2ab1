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
	// Config is [scope.Config].
	Config = scope.Config
	// Etcd is [scope.Etcd].
	Etcd = scope.Etcd
	// Nodes is [scope.Kubernetes].
	Nodes = scope.Kubernetes
	// Keys is [resource.Keys].
	Keys = resource.Keys
	// RestoreFinisher is [scope.RestoreFinisher].
	RestoreFinisher = scope.RestoreFinisher
	// Input is [scope.Input].
	Input = scope.Input
	// Observed is [scope.Observed].
	Observed = scope.Observed
	// Target is [scope.Target].
	Target = scope.Target
	// Report is [step.Report].
	Report = step.Report
	// Outcome is [step.Outcome].
	Outcome = step.Outcome
	// State is [step.State].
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
