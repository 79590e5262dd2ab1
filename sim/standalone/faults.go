package standalone

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sim/kubesim"
)

// FaultsPath is where a region's faults are read (GET) and set (PUT). It cannot conflict with an AWS API: those calls use POST,
// and no bucket name begins with an underscore.
const FaultsPath = "/_faults"

// Faults are the faults to inject into a simulated region. The zero value injects none.
type Faults struct {
	Deny         []string `json:"deny"`         // actions that IAM denies, such as ec2:CreateVpc or iam:*
	Throttle     int      `json:"throttle"`     // every n-th call is throttled
	ServerErrors int      `json:"serverErrors"` // every n-th call fails with an internal error
	LoseAnswers  int      `json:"loseAnswers"`  // every n-th mutating call takes effect but gets no response
	RefuseKeys   bool     `json:"refuseKeys"`   // no credentials are accepted
	ZonesDown    []string `json:"zonesDown"`
	Unoffered    []string `json:"unoffered"`  // types that a zone does not have, such as m5.large@us-east-1b
	Unbootable   []string `json:"unbootable"` // types whose new instances run, but never boot
	// Quotas are the account's quotas, by Service Quotas code. Other quotas have AWS's defaults.
	Quotas map[string]int64 `json:"quotas"`
	Stale  metav1.Duration  `json:"stale"` // how stale reads are, in simulated time
	// These are the fields of [awssim.Traits].
	IAMLag          metav1.Duration `json:"iamLag"`
	InterfaceLag    metav1.Duration `json:"interfaceLag"`
	SCPs            []string        `json:"scps"`
	ForeignBuckets  []string        `json:"foreignBuckets"`
	ALBAddresses    int             `json:"albAddresses"`
	EncryptsVolumes bool            `json:"encryptsVolumes"`
	DefaultEBSKey   string          `json:"defaultEBSKey"`
	// Faults has the faults of nodes, pods and addons. Their JSON keys are at the same level as the others.
	kubesim.Faults
	// Catalog has newer images and instance types. Its JSON keys are also at the top level.
	awssim.Catalog

	// BlockTransfers makes every transfer of etcd leadership time out.
	BlockTransfers bool `json:"blockTransfers,omitempty"`
}

// validate rejects faults that could never take effect.
func (f *Faults) validate(zones []string) error {
	for _, action := range f.Deny {
		_, err := path.Match(action, "")
		if service, operation, ok := strings.Cut(action, ":"); err != nil || !ok || service == "" || operation == "" {
			return fmt.Errorf("deny %q: write it as IAM does, e.g. ec2:CreateVpc", action)
		}
	}
	for _, offer := range f.Unoffered {
		if _, zone, _ := strings.Cut(offer, "@"); !slices.Contains(zones, zone) {
			return fmt.Errorf("unoffered %q: write a type and a zone, e.g. m5.large@%s", offer, zones[0])
		}
	}
	for _, workload := range f.CrashWorkloads {
		if !strings.Contains(workload, "/") {
			return fmt.Errorf("crashWorkloads %q: write a namespace and a name, e.g. kube-system/coredns", workload)
		}
	}
	for _, policy := range f.traits().SCPs {
		if policy != awssim.SCPConditional && policy != awssim.SCPRequireIMDSv2 {
			return fmt.Errorf("scp %q: write %s or %s", policy, awssim.SCPConditional, awssim.SCPRequireIMDSv2)
		}
	}
	if f.ALBAddresses < 0 || f.ALBAddresses > 254 {
		return fmt.Errorf("albAddresses %d: write a number from 0 to 254", f.ALBAddresses)
	}
	for _, zone := range f.ZonesDown {
		if !slices.Contains(zones, zone) {
			return fmt.Errorf("zone %q: the region has %s", zone, strings.Join(zones, ", "))
		}
	}
	return nil
}

func (f *Faults) traits() awssim.Traits {
	t := awssim.Traits{IAMLag: f.IAMLag.Duration, InterfaceLag: f.InterfaceLag.Duration, ForeignBuckets: f.ForeignBuckets, ALBAddresses: f.ALBAddresses}
	t.EncryptsVolumes, t.DefaultEBSKey = f.EncryptsVolumes, f.DefaultEBSKey
	for _, policy := range f.SCPs {
		t.SCPs = append(t.SCPs, awssim.SCP(policy))
	}
	return t
}

// intercept decides the outcome of a call. If several faults apply, the most severe one wins.
func (f *Faults) intercept(c awssim.Call) awssim.Outcome {
	switch {
	case f.RefuseKeys:
		return awssim.InvalidCredentials
	case f.denies(c):
		return awssim.Deny
	case c.IsNth(f.Throttle):
		return awssim.Throttle
	case c.IsNth(f.ServerErrors):
		return awssim.ServerError
	case c.Mutating && c.IsNth(f.LoseAnswers):
		return awssim.DropResponse
	}
	return awssim.Proceed
}

func (f *Faults) denies(c awssim.Call) bool {
	return slices.ContainsFunc(f.Deny, func(pattern string) bool { return matchesAction(pattern, c) })
}

// matchesAction reports whether an IAM action pattern matches a call. As in IAM, * and ? are wildcards, and case is ignored.
func matchesAction(pattern string, c awssim.Call) bool {
	matches, err := path.Match(strings.ToLower(pattern), strings.ToLower(c.Service+":"+c.Operation))
	return err == nil && matches
}

// faultInjector sets the faults of one region, initially from the flags and later over HTTP.
type faultInjector struct {
	region *awssim.Region
	nodes  *kopsnode.Nodes
	zones  []string
	// blockTransfers is the path of [kopsnode.Config.BlockTransfers].
	blockTransfers string

	mu      sync.Mutex
	current Faults
}

// set replaces all faults. Zones that are no longer down come up again.
func (s *faultInjector) set(f Faults) error {
	if err := f.validate(s.zones); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := setFlagFile(s.blockTransfers, f.BlockTransfers); err != nil {
		return err
	}
	s.current = f
	s.nodes.SetFaults(f.Faults)
	s.region.SetCatalog(f.Catalog)
	s.region.SetIntercept(f.intercept)
	var denied func(awssim.Call) bool
	if len(f.Deny) > 0 {
		denied = f.denies
	}
	s.region.SetDenied(denied)
	s.region.SetStaleReads(f.Stale.Duration)
	s.region.SetTraits(f.traits())
	quotas := map[string]float64{}
	for code, value := range f.Quotas {
		quotas[code] = float64(value)
	}
	s.region.SetQuotas(quotas)
	s.region.SetUnoffered(f.unavailableOffers()...)
	s.region.SetBootHook(func(l awssim.Launch) bool { return !slices.Contains(f.Unbootable, l.Type) })
	for _, zone := range s.zones {
		if slices.Contains(f.ZonesDown, zone) {
			s.region.ZoneDown(zone)
		} else {
			s.region.ZoneUp(zone)
		}
	}
	return nil
}

// setFlagFile creates or removes an empty file.
func setFlagFile(name string, on bool) error {
	if on {
		return os.WriteFile(name, nil, 0o600)
	}
	return os.RemoveAll(name)
}

// ServeHTTP responds with the current faults. A PUT first replaces them, which clears any fault that it omits.
func (s *faultInjector) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.Method {
	case http.MethodGet:
	case http.MethodPut:
		var f Faults
		decoder := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<20))
		decoder.DisallowUnknownFields()
		err := decoder.Decode(&f)
		if err == nil {
			err = s.set(f)
		}
		if err != nil {
			http.Error(w, "faults: "+err.Error(), http.StatusBadRequest)
			return
		}
	default:
		http.Error(w, "faults: use GET or PUT", http.StatusMethodNotAllowed)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	_ = encoder.Encode(s.current) // fails if the client has disconnected
}

// unavailableOffers parses Unoffered into pairs of instance type and zone.
func (f *Faults) unavailableOffers() []awssim.Offer {
	var list []awssim.Offer
	for _, offer := range f.Unoffered {
		name, zone, _ := strings.Cut(offer, "@")
		list = append(list, awssim.Offer{Type: name, Zone: zone})
	}
	return list
}
