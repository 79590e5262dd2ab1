package kopskeyset

import (
	"cmp"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// The keysets that clients of a cluster depend on.
const (
	KubernetesCA   = "kubernetes-ca"
	ServiceAccount = "service-account"
)

// IsRotatable reports whether kops rotates the keyset.
func IsRotatable(name string) bool {
	return !strings.Contains(name, "/") && (name == ServiceAccount || strings.Contains(name, "-ca"))
}

// ReachesWorkers reports whether workers boot with the keyset. Only the nodes that run an API server have the others.
func ReachesWorkers(name string) bool {
	return name == KubernetesCA || name == "etcd-clients-ca-cilium"
}

// A Key is a trusted key pair, without its private key. The zero value is none.
type Key struct {
	ID          string
	Certificate *x509.Certificate `json:"-"`
}

// IsNewerThan reports whether kops has added the key after the one with the given ID.
func (k Key) IsNewerThan(id string) bool { return compareIDs(k.ID, id) > 0 }

// compareIDs compares decimal numbers of any length.
func compareIDs(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }

// A State says how far the rotation of one keyset has come.
type State struct {
	Name string
	// Primary signs. It is zero if the keyset's present content is not known.
	Primary Key
	// Staged is the newest key that was added after Primary. Older are those that were added before it.
	Staged Key
	Older  []Key
	// WasRotated is set if the keyset has ever had another key.
	WasRotated bool

	// Modified is when the keyset was last written. It is zero if the state store has it only under a name from before kops 1.22.
	Modified time.Time
	// Unpublished is set while plans lack the public copy of this version. Changed is set if no boot file has that version either.
	Unpublished, Changed bool
}

// Read parses a document, and returns its state. Its errors never quote the document.
func Read(name string, document []byte) (state State, err error) {
	keyset, err := Parse(document)
	if err == nil {
		state, err = Describe(name, keyset)
	}
	if err != nil {
		return State{}, fmt.Errorf("read keyset %s: %w", name, err)
	}
	return state, nil
}

// Describe returns the state of a keyset, as far as its document shows it.
func Describe(name string, keyset Keyset) (State, error) {
	var trusted []Key
	for _, pair := range keyset.Spec.Keys {
		if pair.Distrusted != "" || pair.Public == "" {
			continue
		}

		certificate, err := pair.ParseCertificate()
		if err != nil {
			return State{}, err
		}
		trusted = append(trusted, Key{ID: pair.ID, Certificate: certificate})
	}
	slices.SortFunc(trusted, func(a, b Key) int { return compareIDs(a.ID, b.ID) })

	at := slices.IndexFunc(trusted, func(key Key) bool { return key.ID == keyset.Spec.PrimaryID })
	if at < 0 {
		return State{}, errors.New("it has no certificate under its primaryId")
	}
	state := State{Name: name, Primary: trusted[at], WasRotated: len(keyset.Spec.Keys) > 1}
	if at < len(trusted)-1 {
		state.Staged = trusted[len(trusted)-1]
	}

	// A certificate that a user adds without its key gets a number such as 0, although it is newer. kops does not distrust it.
	state.Older = slices.DeleteFunc(trusted[:at], func(key Key) bool {
		return len(key.ID) < len(state.Primary.ID) && key.Certificate.SerialNumber.Cmp(state.Primary.Certificate.SerialNumber) > 0
	})
	return state, nil
}

// ParseCertificate returns the pair's certificate.
func (p Pair) ParseCertificate() (*x509.Certificate, error) {
	text, err := base64.StdEncoding.DecodeString(p.Public)
	if err != nil {
		return nil, fmt.Errorf("certificate %s is not base64", p.ID)
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, fmt.Errorf("certificate %s is not PEM", p.ID)
	}

	certificate, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("parse certificate %s: %w", p.ID, err)
	}
	return certificate, nil
}

// IsKnown reports whether the keys are known.
func (s State) IsKnown() bool { return s.Primary.ID != "" }

// Version identifies the keys and their roles. Each step of a rotation changes it. It is stored.
func (s State) Version() string {
	version := s.Primary.ID + "+" + s.Staged.ID
	for _, key := range s.Older {
		version += "-" + key.ID
	}
	return version
}

// NextStep returns the step that the keyset is ready for. It is [Add] unless a rotation has begun.
func (s State) NextStep() Step {
	switch {
	case s.Staged.ID != "":
		return Promote
	case len(s.Older) > 0:
		return Distrust
	}
	return Add
}

// LastStep returns the step that has given a keyset its state, if it [State.WasRotated].
func (s State) LastStep() Step {
	return map[Step]Step{Promote: Add, Distrust: Promote, Add: Distrust}[s.NextStep()]
}
