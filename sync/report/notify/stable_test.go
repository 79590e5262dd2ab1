package notify

import (
	"reflect"
	"testing"

	"github.com/quorate/quorate/test/framework/stabletest"
)

func TestReleasedWebhookFieldsStay(t *testing.T) {
	stabletest.Check(t, stabletest.WebhookField, stabletest.Fields("", reflect.TypeFor[webhookEvent](), "json"))
}
