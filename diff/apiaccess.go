package diff

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// The ports of the API's load balancer.
const (
	apiPort            = 443
	apiPassthroughPort = 8443
	kopsControllerPort = 3988
)

// The settings of the cluster file that decide how the API is reached.
const (
	certificateSetting = "spec.api.loadBalancer.sslCertificate"
	dnsTypeSetting     = "spec.topology.dns.type"
	dnsProviderSetting = "spec.externalDns.provider"
)

// apiAccess is how nodes and clients reach the Kubernetes API.
type apiAccess struct {
	cluster, dnsType, dnsProvider string
	// certificate is that of the load balancer, which then terminates TLS at port 443.
	certificate string
	// workersUseBalancer is false if workers connect to the addresses of the control-plane nodes.
	workersUseBalancer bool
}

// readAPIAccess reports false if the cluster file is missing or damaged.
func readAPIAccess(t topology.Topology) (apiAccess, bool) {
	file, found := topology.Find[topology.StoreFile](t, topology.StoreFile{Path: clusterFile}.Ref())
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
	if !found || yaml.Unmarshal([]byte(file.Content), &cluster) != nil {
		return apiAccess{}, false
	}
	// Whether the workers of a gossip cluster use the load balancer depends on the kops version. The listener tells.
	servesWorkers := slices.ContainsFunc(topology.Of[topology.Listener](t), func(l topology.Listener) bool { return l.Port == kopsControllerPort })
	return apiAccess{
		cluster:            cluster.Metadata.Name,
		dnsType:            cluster.Spec.Topology.DNS.Type,
		dnsProvider:        cluster.Spec.ExternalDNS.Provider,
		certificate:        cluster.Spec.API.LoadBalancer.SSLCertificate,
		workersUseBalancer: cluster.Spec.API.LoadBalancer.UseForInternalAPI || servesWorkers,
	}, cluster.Metadata.Name != ""
}

// updatesRecords reports whether a controller in the cluster keeps the addresses of the API servers in Route 53.
func (a apiAccess) updatesRecords() bool {
	return a.dnsType != "None" && a.dnsProvider != "none" && !strings.HasSuffix(a.cluster, ".k8s.local")
}

func (a apiAccess) usesPrivateZone() bool { return a.dnsType == "Private" }

// blocksWorkers reports that TLS is terminated before the client certificates of kubelets reach an API server.
func (a apiAccess) blocksWorkers() bool { return a.certificate != "" && a.workersUseBalancer }

// classifyAPIAccess puts the settings by which someone loses the API first among the fields of the cluster file, each with its reason.
func (p Policy) classifyAPIAccess(c *Change) {
	if c.Ref != (topology.StoreFile{Path: clusterFile}).Ref() || len(c.Fields) == 0 {
		return
	}
	want, wantRead := readAPIAccess(p.want)
	have, haveRead := readAPIAccess(p.have)
	if !wantRead || !haveRead {
		return
	}
	for _, classified := range slices.Concat(p.classifyDNSChange(want, have), classifyCertificateChange(want, have)) {
		c.Fields = slices.DeleteFunc(c.Fields, func(f FieldChange) bool { return f.Setting == classified.Setting })
		c.Fields = slices.Insert(c.Fields, 0, classified)
	}
}

func newSettingChange(setting, want, have string) FieldChange {
	return FieldChange{Path: setting, Setting: setting, Have: have, Want: want, Effect: InPlace}
}

func classifyCertificateChange(want, have apiAccess) []FieldChange {
	f := newSettingChange(certificateSetting, want.certificate, have.certificate)
	switch {
	case want.blocksWorkers() && !have.blocksWorkers():
		f.Effect = Forbid
		f.Reason = condition.Of(condition.WorkersBehindTLS)
	case want.certificate != "" && have.certificate == "":
		f.Reason = condition.Of(condition.APICertificateAdded)
	case want.certificate == "" && have.certificate != "":
		f.Reason = condition.Of(condition.APICertificateRemoved)
	default:
		return nil
	}
	return []FieldChange{f}
}

// classifyDNSChange finds records that go stale. Removing dns-controller last would not help: new API servers do not ask it for a
// record, and the workers are replaced after them.
func (p Policy) classifyDNSChange(want, have apiAccess) []FieldChange {
	if !have.updatesRecords() {
		return nil
	}
	f := newSettingChange(dnsTypeSetting, want.dnsType, have.dnsType)
	if want.updatesRecords() {
		if want.usesPrivateZone() == have.usesPrivateZone() {
			return nil
		}
		f.Reason = condition.Of(condition.APIZoneChanged)
		return []FieldChange{f}
	}
	if have.workersUseBalancer { // their record is an alias, which stays
		return nil
	}
	if want.dnsType == have.dnsType {
		f = newSettingChange(dnsProviderSetting, want.dnsProvider, have.dnsProvider)
	}
	f.Effect, f.Reason = p.confirmStaleRecord("api.internal." + have.cluster)
	return []FieldChange{f}
}

// confirmStaleRecord requires a confirmation, because only a person can keep the workers connected during the rollout.
func (p Policy) confirmStaleRecord(record string) (Effect, condition.Condition) {
	goesStale := condition.Of(condition.APIRecordGoesStale, "record", record)
	if p.ConfirmNetwork == nil {
		return Forbid, goesStale
	}
	value, confirmed := p.ConfirmNetwork("managed DNS records", "none")
	if !confirmed {
		return Forbid, condition.Of(condition.APIRecordWouldGoStale, "record", record, "confirm", value)
	}
	return InPlace, goesStale
}

var apiAccessLosses = []condition.Code{
	condition.APICertificateAdded, condition.APICertificateRemoved, condition.APIRecordGoesStale, condition.APIZoneChanged,
}

// CutsAPIAccess reports whether nodes or clients lose the Kubernetes API when the field is applied.
func (f FieldChange) CutsAPIAccess() bool {
	return f.Effect != Forbid && slices.Contains(apiAccessLosses, f.Reason.Code)
}
