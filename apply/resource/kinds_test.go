package resource

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

func TestEveryKindHasAHandler(t *testing.T) {
	handlers := kindHandlers(env{clients: awsapi.Clients{EC2: ec2.New(ec2.Options{})}})
	for _, kind := range topology.Kinds() {
		h, ok := handlers[kind]
		if !ok || h.create == nil || h.update == nil || h.remove == nil {
			t.Errorf("%s has no handler: add its file, and register it in kinds.go", kind)
		}
	}
	if len(handlers) != len(topology.Kinds()) {
		t.Errorf("got %d handlers for %d kinds", len(handlers), len(topology.Kinds()))
	}
}

func TestHandlerRejectsAResourceOfAnotherKind(t *testing.T) {
	handlers := kindHandlers(env{clients: awsapi.Clients{EC2: ec2.New(ec2.Options{})}})
	for _, kind := range topology.Kinds() {
		var other topology.Resource = aVPC()
		if kind == topology.KindVPC {
			other = aDHCPOptions()
		}
		if _, err := handlers[kind].create(t.Context(), other, nil); err == nil {
			t.Errorf("the handler for %s created a %T, want an error", kind, other)
		}
		if err := handlers[kind].remove(t.Context(), other, nil); err == nil {
			t.Errorf("the handler for %s deleted a %T, want an error", kind, other)
		}
	}
}
