package status

import "time"

// A ServiceState says whether a service manages a cluster.
type ServiceState string

// The values of [ServiceState].
const (
	// ServiceRunning means that the service has a leader, which keeps renewing its lease.
	ServiceRunning ServiceState = "Running"
	// ServicePlanOnly is reported only by that service itself, because it writes nothing to the state store.
	ServicePlanOnly ServiceState = "PlanOnly"
	// ServiceStopped means that the last leader has shut down or died, and that no standby has taken over.
	ServiceStopped ServiceState = "Stopped"
	// ServiceNone means that no service has reconciled the cluster, or that its manifests have left the service's repository.
	ServiceNone ServiceState = "None"
	// ServiceUnknown means that the state store cannot be read.
	ServiceUnknown ServiceState = "Unknown"
)

// A Service describes the quorate run that manages a cluster.
type Service struct {
	State ServiceState `json:"state"`
	// Host is the host name of the last leader. In Kubernetes, that is the name of its pod.
	Host string `json:"host,omitempty"`
	// Source is the repository without credentials, the ref and the folder, as in: https://example.com/a.git branch "main" prod.
	Source string `json:"source,omitempty"`
	// LastSeen is when a stopped service last wrote its lease, by its own clock. It is zero in the other states.
	LastSeen time.Time `json:"lastSeen,omitzero"`
	// HasOtherManifests is set by a command whose sync state is about local manifests that differ from the service's.
	HasOtherManifests bool `json:"-"`
}

// Manages reports whether a service applies commits to the cluster, or will when it runs again.
func (s Service) Manages() bool { return s.State == ServiceRunning || s.State == ServiceStopped }

// IsRunning reports whether a service is known to reconcile the cluster, even if it only plans.
func (s Service) IsRunning() bool { return s.State == ServiceRunning || s.State == ServicePlanOnly }
