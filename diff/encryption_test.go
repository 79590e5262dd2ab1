package diff

import (
	"testing"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

func TestLosingAnEncryptionKeyNeedsAConfirmation(t *testing.T) {
	const secret = "encryptionConfig: true"
	asset := func(providers string) string {
		return "kubeAPIServer: {encryptionProviderConfig: /e}, " +
			"fileAssets: [{name: e, path: /e, content: 'resources: [{resources: [secrets], providers: [" + providers + "]}]'}]"
	}
	spec := func(settings, pending string) topology.Topology {
		return newTopology(t, topology.StoreFile{Path: clusterFile, Content: "spec: {" + settings + "}", Pending: pending})
	}

	for name, tc := range map[string]struct {
		have, want, pending string
		confirmed           bool
		refusal             condition.MessageID
		risk                Risk
	}{
		"switching encryption on needs none": {
			want: secret,
			risk: RiskInPlace,
		},
		"the setting is dropped": {
			have:    secret,
			refusal: condition.EncryptionKeyWouldBeLost,
		},
		"the setting becomes false": {
			have:    secret,
			want:    "encryptionConfig: false",
			refusal: condition.EncryptionKeyWouldBeLost,
		},
		"it is dropped while other content is unknown": {
			have:    secret,
			pending: "no address yet",
			refusal: condition.EncryptionKeyWouldBeLost,
		},
		"a confirmed loss is destructive": {
			have:      secret,
			confirmed: true,
			risk:      RiskDestructive,
		},
		"a file replaces the secret": {
			have:    secret,
			want:    asset("{kms: {name: a}}"),
			refusal: condition.EncryptionKeyWouldBeLost,
		},
		"a file gains a provider": {
			have: asset("{kms: {name: a}}"),
			want: asset("{kms: {name: b}}, {kms: {name: a, timeout: 5s}}"),
			risk: RiskInPlace,
		},
		"a file gets another key of the same name": {
			have:    asset("{aescbc: {keys: [{name: a, secret: one}]}}"),
			want:    asset("{aescbc: {keys: [{name: a, secret: two}]}}"),
			refusal: condition.EncryptionKeyWouldBeLost,
		},
	} {
		t.Run(name, func(t *testing.T) {
			policy := Policy{ConfirmKeyLoss: func() (string, bool) { return "id", tc.confirmed }}

			plan := policy.Between(spec(tc.want, tc.pending), spec(tc.have, ""), nil)

			if got := plan.Change(clusterFileRef).Reason.MessageID; got != tc.refusal {
				t.Errorf("refusal = %q, want %q", got, tc.refusal)
			}
			if got := plan.Risk(); got != tc.risk {
				t.Errorf("risk = %s, want %s", got, tc.risk)
			}
		})
	}
}
