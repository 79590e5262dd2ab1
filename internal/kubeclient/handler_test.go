package kubeclient

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestTheTerminationHandlerIsRecognizedWithoutATaint(t *testing.T) {
	tests := []struct {
		name         string
		label        string
		cordoned     bool
		wantDeleting bool
	}{
		{
			name:         "the handler drains the node",
			label:        "aws-node-termination-handler",
			cordoned:     true,
			wantDeleting: true,
		},
		{
			name:  "an operator has uncordoned the node since",
			label: "aws-node-termination-handler",
		},
		{
			name:     "kops or Quorate drains the node",
			cordoned: true,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var node corev1.Node
			node.Labels = map[string]string{corev1.LabelNodeExcludeBalancers: test.label}
			node.Spec.Unschedulable = test.cordoned

			if got := convertNode(node).Deleting; got != test.wantDeleting {
				t.Errorf("Deleting = %t, want %t", got, test.wantDeleting)
			}
		})
	}
}
