package audit

import "github.com/quorate/quorate/apply"

// StepOf is an outcome as the trail tells it; of a plan that is forbidden, it was refused.
func StepOf(o apply.Outcome, forbidden bool) Step {
	s := Step{
		Ref: o.Ref.String(), Effect: o.Effect.String(), State: string(o.State), Reason: o.Reason.String(), Code: string(o.Reason.Code), Zone: o.Zone,
		Began: o.Began, Milliseconds: o.Took.Milliseconds(), MoreRequests: o.RequestCount - len(o.Requests),
	}
	if forbidden || o.Refused() {
		s.State = "refused"
	}
	if v := o.Verdict; v != nil {
		s.Quorum = &Quorum{
			Cluster: v.Cluster, Answer: v.Answer.String(), Voters: v.Margin.Voters,
			HealthyNow: v.Margin.HealthyNow, HealthyAfter: v.Margin.HealthyAfter, Majority: v.Margin.Majority,
		}
	}
	for _, request := range o.Requests {
		s.Requests = append(s.Requests, Request(request))
	}
	return s
}
