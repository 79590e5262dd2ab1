package disruption_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/smithy-go/middleware"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
)

// fakeAWS describes one Auto Scaling group, and counts and refuses every other request.
type fakeAWS struct {
	group string // XML; empty for no group
	sent  int
}

// groupXML describes a group with a desired capacity of two, and an instance for each lifecycle state.
func groupXML(version, healthCheck string, lifecycles ...string) string {
	instances := ""
	for i, lifecycle := range lifecycles {
		instances += fmt.Sprintf("<member><InstanceId>i-%d</InstanceId><LifecycleState>%s</LifecycleState></member>", i+1, lifecycle)
	}
	return fmt.Sprintf(`<member><AutoScalingGroupName>g</AutoScalingGroupName><MinSize>2</MinSize><MaxSize>4</MaxSize><HealthCheckType>%s</HealthCheckType>
		<DesiredCapacity>2</DesiredCapacity>
		<LaunchTemplate><LaunchTemplateId>lt-1</LaunchTemplateId><Version>%s</Version></LaunchTemplate><Instances>%s</Instances></member>`, healthCheck, version, instances)
}

func (f *fakeAWS) RoundTrip(r *http.Request) (*http.Response, error) {
	var body []byte
	if r.Body != nil {
		body, _ = io.ReadAll(r.Body)
	}
	status, response := http.StatusOK, "<DescribeAutoScalingGroupsResponse><DescribeAutoScalingGroupsResult><AutoScalingGroups>"+f.group+
		"</AutoScalingGroups></DescribeAutoScalingGroupsResult></DescribeAutoScalingGroupsResponse>"
	if !strings.Contains(string(body), "Action=DescribeAutoScalingGroups") {
		f.sent++
		status, response = http.StatusBadRequest, ""
	}
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(response))}, nil
}

func (f *fakeAWS) clients(t *testing.T) awsapi.Clients {
	t.Helper()
	for key, value := range map[string]string{"AWS_ENDPOINT_URL": "http://127.0.0.1:1", "AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "test", "AWS_CA_BUNDLE": ""} {
		t.Setenv(key, value)
	}
	clients, err := awsapi.Load(t.Context(), awsapi.Options{
		Region: "us-east-1", MaxAttempts: 1, HTTP: &http.Client{Transport: f}, Guard: func(context.Context, string) error { return nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	return clients
}

var notPaused disruption.PauseCheck = func(context.Context) error { return nil }

func permitObservedAt(t *testing.T, at time.Time) *disruption.Permit {
	t.Helper()
	permit, err := notPaused.Issue(t.Context(), disruption.QuorumGate, disruption.Start, at)
	if err != nil {
		t.Fatal(err)
	}
	return permit
}

// callSDK calls a method of an SDK client. A zero input is allowed, because the SDK's input validation is turned off.
func callSDK(ctx context.Context, method, input reflect.Value) error {
	option := reflect.MakeFunc(method.Type().In(2).Elem(), func(args []reflect.Value) []reflect.Value {
		options := args[0].Elem().FieldByName("APIOptions")
		options.Set(reflect.Append(options, reflect.ValueOf(func(stack *middleware.Stack) error {
			stack.Initialize.Remove("OperationInputValidation") // not every operation has it
			return nil
		})))
		return nil
	})
	err, _ := reflect.TypeAssert[error](method.Call([]reflect.Value{reflect.ValueOf(ctx), input, option})[1])
	return err
}

func isErrorType[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}

// This covers every mutating operation of every client that is not listed as harmless, whether Quorate calls it or not.
func TestNoDisruptiveCallIsSentWithoutAValidPermit(t *testing.T) {
	aws := &fakeAWS{group: groupXML("1", "ELB", "Terminating:Wait", "InService", "InService", "InService")}
	used := permitObservedAt(t, time.Now().Add(time.Hour))
	used.Redeem(t.Context(), "TerminateInstances")
	invalid := map[string]context.Context{
		"no permit":          t.Context(),
		"a zero permit":      awscall.WithPermit(t.Context(), new(disruption.Permit)),
		"a used permit":      awscall.WithPermit(t.Context(), used),
		"a withdrawn permit": awscall.WithoutPermit(awscall.WithPermit(t.Context(), permitObservedAt(t, time.Now()))),
	}
	tested := map[string]bool{}
	for _, client := range reflect.ValueOf(aws.clients(t)).Fields() {
		for m, method := range client.Methods() {
			if m.Name == "Options" || awsapi.Classify(m.Name) == awsapi.Harmless {
				continue
			}
			tested[m.Name] = true
			input := reflect.New(method.Type().In(1).Elem())
			if update, ok := reflect.TypeAssert[*autoscaling.UpdateAutoScalingGroupInput](input); ok {
				update.MaxSize = new(int32(3))
			}
			aws.sent = 0
			for name, ctx := range invalid {
				if err := callSDK(ctx, method, input); !isErrorType[*awscall.NoPermitError](err) || aws.sent > 0 {
					t.Fatalf("%s with %s: sent %d requests, error %v; want none, and a NoPermitError", m.Name, name, aws.sent, err)
				}
			}
			expired := awscall.WithPermit(t.Context(), permitObservedAt(t, time.Now().Add(-awscall.PermitTTL)))
			if err := callSDK(expired, method, input); !isErrorType[*awscall.ExpiredPermitError](err) || aws.sent > 0 {
				t.Fatalf("%s with an expired permit: sent %d requests, error %v; want none, and an ExpiredPermitError", m.Name, aws.sent, err)
			}
			if awsapi.Classify(m.Name) == awsapi.Unclassified {
				continue // some of these cannot be serialized from a zero input
			}
			fresh := awscall.WithPermit(t.Context(), permitObservedAt(t, time.Now()))
			callSDK(fresh, method, input)
			if err := callSDK(fresh, method, input); !isErrorType[*awscall.NoPermitError](err) || aws.sent != 1 {
				t.Fatalf("%s twice with one fresh permit: sent %d requests, error %v; want one, and a NoPermitError", m.Name, aws.sent, err)
			}
		}
	}
	for operation := range strings.FieldsSeq(`TerminateInstances TerminateInstanceInAutoScalingGroup StopInstances RebootInstances DetachInstances
		EnterStandby SetInstanceHealth SetDesiredCapacity UpdateAutoScalingGroup DeleteAutoScalingGroup StartInstanceRefresh ResumeProcesses
		ExecutePolicy PutScalingPolicy PutScheduledUpdateGroupAction AttachLoadBalancerTargetGroups AttachTrafficSources CompleteLifecycleAction
		DeleteLifecycleHook DetachVolume DeleteVolume DeregisterTargets DeregisterInstancesFromLoadBalancer DeleteLoadBalancer
		SetInstanceProtection`) {
		if !tested[operation] {
			t.Errorf("%s is classified as harmless, want it to need a permit", operation)
		}
	}
}

func TestGroupCallsAreClassifiedByTheirParametersAndTheGroup(t *testing.T) {
	type update = autoscaling.UpdateAutoScalingGroupInput
	type resume = autoscaling.ResumeProcessesInput
	template := func(id string) *asgtypes.LaunchTemplateSpecification {
		return &asgtypes.LaunchTemplateSpecification{LaunchTemplateId: &id, Version: new("2")}
	}
	mixed := &asgtypes.MixedInstancesPolicy{LaunchTemplate: &asgtypes.LaunchTemplate{LaunchTemplateSpecification: template("lt-1")}}
	running, empty, floating := groupXML("1", "EC2", "InService"), groupXML("1", "EC2"), groupXML("$Latest", "EC2", "InService")
	full := func(third string) string { return groupXML("1", "EC2", "InService", "InService", third) }
	protect := &autoscaling.SetInstanceProtectionInput{ProtectedFromScaleIn: new(true)}
	unprotect := &autoscaling.SetInstanceProtectionInput{ProtectedFromScaleIn: new(false)}
	for name, c := range map[string]struct {
		group    string
		input    any
		harmless bool
	}{
		"raise the size":                    {running, &update{MinSize: new(int32(8)), MaxSize: new(int32(12))}, true},
		"lower the maximum":                 {running, &update{MinSize: new(int32(3)), MaxSize: new(int32(3))}, false},
		"lower the minimum to zero":         {running, &update{MinSize: new(int32(0))}, false},
		"raise the size and repin":          {running, &update{MinSize: new(int32(3)), LaunchTemplate: template("lt-1")}, false},
		"set the desired capacity":          {running, &update{DesiredCapacity: new(int32(2))}, false},
		"set a parameter that is unlisted":  {running, &update{PlacementGroup: new("p")}, false},
		"repin an empty group":              {empty, &update{LaunchTemplate: template("lt-1")}, true},
		"repin a group that is not listed":  {"", &update{LaunchTemplate: template("lt-1")}, false},
		"pin $Latest to a number":           {floating, &update{LaunchTemplate: template("lt-1")}, false},
		"set $Latest again":                 {floating, &update{LaunchTemplate: &asgtypes.LaunchTemplateSpecification{LaunchTemplateId: new("lt-1"), Version: new("$Latest")}}, true},
		"pin $Latest to another template":   {floating, &update{LaunchTemplate: template("lt-2")}, false},
		"pin $Latest and add a policy":      {floating, &update{MixedInstancesPolicy: mixed}, false},
		"turn ELB health checks off":        {running, &update{HealthCheckType: new("EC2")}, true},
		"turn ELB health checks on":         {running, &update{HealthCheckType: new("ELB")}, false},
		"resume Launch":                     {running, &resume{ScalingProcesses: []string{"Launch"}}, true},
		"resume Launch and Terminate":       {running, &resume{ScalingProcesses: []string{"Launch", "Terminate"}}, false},
		"resume all processes":              {running, &resume{}, false},
		"attach a target group":             {running, &autoscaling.AttachLoadBalancerTargetGroupsInput{}, true},
		"attach one with ELB health checks": {groupXML("1", "EBS,ELB", "InService"), &autoscaling.AttachLoadBalancerTargetGroupsInput{}, false},
		"delete an idle hook":               {running, &autoscaling.DeleteLifecycleHookInput{}, true},
		"protect with an extra instance":    {full("InService"), protect, true},
		"unprotect with an extra instance":  {full("InService"), unprotect, false},
		"unprotect while one launches":      {full("Pending:Wait"), unprotect, false},
		"unprotect while one terminates":    {full("Terminating"), unprotect, true},
	} {
		t.Run(name, func(t *testing.T) {
			aws, input := &fakeAWS{group: c.group}, reflect.ValueOf(c.input)
			method := reflect.ValueOf(aws.clients(t).AutoScaling).MethodByName(strings.TrimSuffix(input.Elem().Type().Name(), "Input"))
			if err := callSDK(t.Context(), method, input); isErrorType[*awscall.NoPermitError](err) == c.harmless || (aws.sent == 1) != c.harmless {
				t.Errorf("sent %d requests, error %v; want one request if the call is harmless, and otherwise a NoPermitError", aws.sent, err)
			}
		})
	}
}

func TestAPauseAffectsEachPhaseDifferently(t *testing.T) {
	returning := func(err error) disruption.PauseCheck { return func(context.Context) error { return err } }
	for name, c := range map[string]struct {
		check         disruption.PauseCheck
		start, repair bool
	}{
		"not paused":          {notPaused, true, true},
		"paused":              {returning(condition.Wait(condition.Of(condition.Paused, "why", "incident"))), false, true},
		"an unreadable store": {returning(condition.Wait(condition.Of(condition.Throttled, "why", "SlowDown"))), false, false},
		"any other error":     {returning(io.EOF), false, false},
		"no check":            {nil, false, false},
	} {
		for phase, want := range map[disruption.Phase]bool{disruption.Start: c.start, disruption.Repair: c.repair, disruption.Finish: true} {
			permit, err := c.check.Issue(t.Context(), disruption.QuorumGate, phase, time.Now())
			if (permit != nil) != want || isErrorType[*condition.WaitError](err) == want {
				t.Errorf("%s, phase %d: unexpected result of Issue(): permit %v, error %v", name, phase, permit, err)
			}
		}
	}
}
