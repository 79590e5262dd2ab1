package terraform

import "github.com/quorate/quorate/internal/topology"

func convertTargetGroup(b *block) topology.Resource {
	check := b.nestedBlock("health_check")
	return topology.TargetGroup{
		Name:                  b.resourceName(),
		VPC:                   b.vpcAttr(),
		Port:                  b.intAttr("port"),
		Protocol:              b.stringAttr("protocol"),
		HealthProtocol:        check.stringAttr("protocol"),
		HealthPath:            check.stringAttr("path"),
		HealthInterval:        check.intAttr("interval"),
		HealthyThreshold:      check.intAttr("healthy_threshold"),
		UnhealthyThreshold:    check.intAttr("unhealthy_threshold"),
		DeregistrationDelay:   b.intAttr("deregistration_delay"),
		ConnectionTermination: b.boolAttr("connection_termination"),
		Tags:                  b.tags(),
		Ownership:             topology.Owned,
	}
}
