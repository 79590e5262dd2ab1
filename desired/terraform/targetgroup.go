package terraform

import "github.com/quorate/quorate/topology"

func convertTargetGroup(b *block) topology.Resource {
	check := b.child("health_check")
	return topology.TargetGroup{
		Name: b.name(), VPC: b.vpc(), Port: b.number("port"), Protocol: b.text("protocol"),
		HealthProtocol: check.text("protocol"), HealthPath: check.text("path"), HealthInterval: check.number("interval"),
		HealthyThreshold: check.number("healthy_threshold"), UnhealthyThreshold: check.number("unhealthy_threshold"),
		DeregistrationDelay: b.number("deregistration_delay"), ConnectionTermination: b.flag("connection_termination"),
		Tags: b.tags(), Ownership: topology.Owned,
	}
}
