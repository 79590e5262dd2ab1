package diff

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// kopsControllerPort is the port at which the API's load balancer serves kops-controller.
const kopsControllerPort = 3988

// The settings in the completed cluster spec that determine how the Kubernetes API is reached.
const (
	certificateSetting = "spec.api.loadBalancer.sslCertificate"
	dnsTypeSetting     = "spec.topology.dns.type"
	dnsProviderSetting = "spec.externalDns.provider"
)

// apiAccess describes how nodes and clients reach the Kubernetes API.
type apiAccess struct {
	cluster     string
	dnsType     string
	dnsProvider string
	// certificate is the load balancer's certificate, if any. With a certificate, the load balancer terminates TLS on port 443.
	certificate string
	// workersUseBalancer is false if workers connect to the addresses of the control-plane nodes.
	workersUseBalancer bool
}

// readAPIAccess extracts the API access settings from the completed cluster spec. It returns false if that file is missing or
// invalid.
func readAPIAccess(t topology.Topology) (apiAccess, bool) {
	file, found := topology.Find[topology.StoreFile](t, CompletedSpecRef)
	if !found {
		return apiAccess{}, false
	}

	var cluster struct {
		Metadata struct{ Name string }
		Spec     struct {
			API struct {
				LoadBalancer struct {
					SSLCertificate    string `yaml:"sslCertificate"`
					UseForInternalAPI bool   `yaml:"useForInternalApi"`
				} `yaml:"loadBalancer"`
			}
			ExternalDNS struct{ Provider string } `yaml:"externalDns"`
			Topology    struct{ DNS struct{ Type string } }
		}
	}
	if err := yaml.Unmarshal([]byte(file.Content), &cluster); err != nil {
		return apiAccess{}, false
	}
	if cluster.Metadata.Name == "" {
		return apiAccess{}, false
	}

	// Whether the workers of a gossip cluster use the load balancer depends on the kops version. They do if it has a listener
	// for kops-controller.
	servesWorkers := slices.ContainsFunc(topology.Of[topology.Listener](t), func(l topology.Listener) bool {
		return l.Port == kopsControllerPort
	})
	return apiAccess{
		cluster:            cluster.Metadata.Name,
		dnsType:            cluster.Spec.Topology.DNS.Type,
		dnsProvider:        cluster.Spec.ExternalDNS.Provider,
		certificate:        cluster.Spec.API.LoadBalancer.SSLCertificate,
		workersUseBalancer: cluster.Spec.API.LoadBalancer.UseForInternalAPI || servesWorkers,
	}, true
}

// updatesRecords reports whether a controller in the cluster keeps the addresses of the API servers in Route 53.
func (a apiAccess) updatesRecords() bool {
	return a.dnsType != "None" && a.dnsProvider != "none" && !strings.HasSuffix(a.cluster, ".k8s.local")
}

func (a apiAccess) usesPrivateZone() bool { return a.dnsType == "Private" }

// blocksWorkers reports whether workers cannot authenticate, because the load balancer terminates TLS before their kubelet
// client certificates reach an API server.
func (a apiAccess) blocksWorkers() bool { return a.certificate != "" && a.workersUseBalancer }

// classifyAPIAccess finds the settings in a change to the completed cluster spec that cut nodes or clients off from the
// Kubernetes API. It gives each a message that explains the loss, and moves it to the front of c.Fields. Changes to other
// resources are left alone.
func (in Input) classifyAPIAccess(c *Change) {
	if c.Ref != CompletedSpecRef || len(c.Fields) == 0 {
		return
	}

	want, wantOK := readAPIAccess(in.Want)
	have, haveOK := readAPIAccess(in.Have)
	if !wantOK || !haveOK {
		return
	}

	losses := slices.Concat(in.classifyDNSChange(want, have), classifyCertificateChange(want, have))
	for _, loss := range losses {
		c.Fields = slices.DeleteFunc(c.Fields, func(f FieldChange) bool { return f.Setting == loss.Setting })
		c.Fields = slices.Insert(c.Fields, 0, loss)
	}
}

func newSettingChange(setting, want, have string) FieldChange {
	return FieldChange{Path: setting, Setting: setting, Have: have, Want: want, Effect: InPlace}
}

// classifyCertificateChange returns a field change if the API load balancer gains or loses its certificate. The change is
// forbidden if it would lock the workers out.
func classifyCertificateChange(want, have apiAccess) []FieldChange {
	field := newSettingChange(certificateSetting, want.certificate, have.certificate)
	switch {
	case want.blocksWorkers() && !have.blocksWorkers():
		field.Refuse(condition.Of(condition.WorkersBehindTLS))
	case want.certificate != "" && have.certificate == "":
		field.Reason = condition.Of(condition.APICertificateAdded)
	case want.certificate == "" && have.certificate != "":
		field.Reason = condition.Of(condition.APICertificateRemoved)
	default:
		return nil
	}
	return []FieldChange{field}
}

// classifyDNSChange returns a field change if the new DNS settings leave the API's DNS records stale. Removing dns-controller
// last would not help: new API servers do not request a record from it, and the workers are replaced after the API servers.
func (p Policy) classifyDNSChange(want, have apiAccess) []FieldChange {
	if !have.updatesRecords() {
		return nil
	}

	field := newSettingChange(dnsTypeSetting, want.dnsType, have.dnsType)
	if want.updatesRecords() {
		if want.usesPrivateZone() == have.usesPrivateZone() {
			return nil
		}
		field.Reason = condition.Of(condition.APIZoneChanged)
		return []FieldChange{field}
	}

	if have.workersUseBalancer { // the record that workers use is an alias of the load balancer, and stays valid
		return nil
	}

	if want.dnsType == have.dnsType {
		field = newSettingChange(dnsProviderSetting, want.dnsProvider, have.dnsProvider)
	}
	field.Effect, field.Reason = p.confirmStaleRecord("api.internal." + have.cluster)
	return []FieldChange{field}
}

// confirmStaleRecord allows a change that leaves the DNS record stale only if the user has confirmed it, because the user has
// to keep the workers connected by hand during the rollout.
func (p Policy) confirmStaleRecord(record string) (Effect, condition.Condition) {
	goesStale := condition.Of(condition.APIRecordGoesStale, "record", record)
	if p.ConfirmNetwork == nil {
		return Forbid, goesStale
	}

	id, confirmed := p.ConfirmNetwork("managed DNS records", "none")
	if !confirmed {
		return Forbid, condition.Of(condition.APIRecordWouldGoStale, "record", record, "confirm", id)
	}
	return InPlace, goesStale
}

// apiAccessLosses are the reasons of the field changes that cut nodes or clients off from the Kubernetes API or its data.
var apiAccessLosses = []condition.MessageID{
	condition.APICertificateAdded,
	condition.APICertificateRemoved,
	condition.APIRecordGoesStale,
	condition.APIZoneChanged,
	condition.EncryptionKeyIsLost,
}

// CutsAPIAccess reports whether nodes or clients lose access to the Kubernetes API when the field change is applied.
func (f FieldChange) CutsAPIAccess() bool {
	return f.Effect != Forbid && f.Reason.Is(apiAccessLosses...)
}
