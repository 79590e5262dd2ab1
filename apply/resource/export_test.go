package resource

import (
	"testing"
	"time"

	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
)

// This file exports the fixtures to the tests in package resource_test.

type World = world

const (
	TestCluster = testCluster
	TestRegion  = testRegion
	TestImage   = testImage
	StateFolder = stateFolder
)

var (
	Moment            = testTime
	Base              = baseTags
	WantVolume        = wantVolume
	AVolume           = aVolume
	ALaunchTemplate   = aLaunchTemplate
	AGroup            = aGroup
	ARole             = aRole
	AnInstanceProfile = anInstanceProfile
	AClassicELB       = aClassicELB
	AnInternetGateway = anInternetGateway
)

func SimulatedWorld(t *testing.T) *World { return simulatedWorld(t, testRegion) }

func (w *world) Clients() awsapi.Clients                         { return w.env.clients }
func (w *world) Region() *awssim.Region                          { return w.region }
func (w *world) IDs() topology.Bindings                          { return w.ids }
func (w *world) Advance(d time.Duration)                         { w.advance(d) }
func (w *world) Settle(t *testing.T)                             { w.settle(t) }
func (w *world) WithStore(t *testing.T) *World                   { return w.withStore(t) }
func (w *world) Stored(t *testing.T, key string) string          { return w.readObject(t, key) }
func (w *world) Create(t *testing.T, r ...topology.Resource)     { w.create(t, r...) }
func (w *world) Update(t *testing.T, r topology.Resource)        { w.update(t, r) }
func (w *world) Remove(t *testing.T, r topology.Resource)        { w.remove(t, r) }
func (w *world) Groups(t *testing.T) []asgtypes.AutoScalingGroup { return w.groups(t) }

func (w *world) Surroundings(t *testing.T) (topology.Subnet, topology.SecurityGroup) {
	return w.createPrerequisites(t)
}

func (w *world) Topology(t *testing.T, overrides ...topology.Resource) topology.Topology {
	return w.topology(t, overrides...)
}
