package discovery

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	classictypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

type classicResponse struct {
	classictypes.LoadBalancerDescription
	tags       topology.Tags
	attributes classictypes.LoadBalancerAttributes
}

// balancerPrefixes are the name prefixes of the load balancers that kops creates.
var balancerPrefixes = []string{"api", "bastion"}

// observeClassicELBs describes the Classic load balancers that something in the cluster refers to. AWS cannot filter them by
// tag, and this way a cluster without any makes no extra calls.
func observeClassicELBs(ctx context.Context, o *discovery) (err error) {
	o.classicELBs, err = fetchExisting(ctx, o.classicNames(), o.describeClassicELB)
	return err
}

// classicNames returns the names of the Classic load balancers that may belong to the cluster. It collects them from the
// manifest, the attachments of non-worker groups, the DNS aliases, and the tag quorate.dev/replaces on network load balancers.
// That tag finds a replaced load balancer that still exists although nothing else refers to it.
func (o *discovery) classicNames() []string {
	var names []string
	for _, name := range o.wantedNames(topology.KindClassicELB) {
		prefix, _, _ := strings.Cut(name, ".")
		names = append(names, topology.LoadBalancerName(prefix, o.scope.Cluster))
	}

	for _, group := range o.groups.found {
		if topology.RoleOf(groupTags(group.Tags)) != topology.Worker {
			names = append(names, group.LoadBalancerNames...)
		}
	}

	for _, record := range o.records {
		if record.AliasTarget != nil {
			names = append(names, o.classicNamesForHost(aws.ToString(record.AliasTarget.DNSName))...)
		}
	}

	for _, balancer := range o.ownedLoadBalancers() {
		if replaces, ok := topology.ParseReplacesTag(o.balancerTags(balancer)[topology.TagReplaces]); ok {
			names = append(names, replaces.AWSName)
		}
	}

	slices.Sort(names)
	return slices.Compact(names)
}

// classicNamesForHost returns the name of the cluster's Classic load balancer with the given DNS name as a one-element slice,
// or nil. Classic DNS names have the form NAME-NUMBER.REGION.elb.amazonaws.com, while network load balancers have
// NAME-NUMBER.elb.REGION.amazonaws.com.
func (o *discovery) classicNamesForHost(host string) []string {
	isNetworkBalancer := slices.ContainsFunc(o.ownedLoadBalancers(), func(l elbtypes.LoadBalancer) bool {
		return normalizeHost(aws.ToString(l.DNSName)) == normalizeHost(host)
	})
	host = strings.TrimPrefix(normalizeHost(host), "internal-")
	if isNetworkBalancer || !strings.Contains(host, "."+o.scope.Region+".elb.") {
		return nil
	}

	for _, prefix := range balancerPrefixes {
		if name := topology.LoadBalancerName(prefix, o.scope.Cluster); strings.HasPrefix(host, name+"-") {
			return []string{name}
		}
	}
	return nil
}

// describeClassicELB reads the description, tags and attributes of a Classic load balancer concurrently.
func (o *discovery) describeClassicELB(ctx context.Context, name string) (*classicResponse, error) {
	var response classicResponse
	err := awsapi.RunConcurrently(
		func() error { return response.readDescription(ctx, o.clients.ClassicELB, name) },
		func() error { return response.readTags(ctx, o.clients.ClassicELB, name) },
		func() error { return response.readAttributes(ctx, o.clients.ClassicELB, name) },
	)
	if err != nil {
		return nil, err
	}
	return &response, nil
}

func (r *classicResponse) readDescription(ctx context.Context, api *classicelb.Client, name string) error {
	out, err := api.DescribeLoadBalancers(ctx, &classicelb.DescribeLoadBalancersInput{LoadBalancerNames: []string{name}})
	if err != nil {
		return fmt.Errorf("describe Classic load balancer %s: %w", name, err)
	}

	r.LoadBalancerDescription = firstOrZero(out.LoadBalancerDescriptions)
	return nil
}

func (r *classicResponse) readTags(ctx context.Context, api *classicelb.Client, name string) error {
	out, err := api.DescribeTags(ctx, &classicelb.DescribeTagsInput{LoadBalancerNames: []string{name}})
	if err != nil {
		return fmt.Errorf("read the tags of Classic load balancer %s: %w", name, err)
	}

	tags := firstOrZero(out.TagDescriptions).Tags
	r.tags = convertTags(tags, func(tag classictypes.Tag) (*string, *string) { return tag.Key, tag.Value })
	return nil
}

func (r *classicResponse) readAttributes(ctx context.Context, api *classicelb.Client, name string) error {
	out, err := api.DescribeLoadBalancerAttributes(ctx, &classicelb.DescribeLoadBalancerAttributesInput{LoadBalancerName: &name})
	if err != nil {
		return fmt.Errorf("read the attributes of Classic load balancer %s: %w", name, err)
	}

	r.attributes = valueOrZero(out.LoadBalancerAttributes)
	return nil
}

// convertClassicELBs adds the cluster's Classic load balancers for the API and the bastions to the observed resources.
func convertClassicELBs(o *discovery) {
	for _, balancer := range o.classicELBs {
		if !o.isOwnedBalancer(balancer.tags) {
			continue
		}

		name := aws.ToString(balancer.LoadBalancerName)
		o.addResource(name, topology.ClassicELB{
			Name:            balancer.tags[topology.TagName],
			AWSName:         name,
			Internal:        aws.ToString(balancer.Scheme) == "internal",
			Subnets:         o.refsByID(balancer.Subnets),
			SecurityGroups:  o.refsByID(balancer.SecurityGroups),
			Listeners:       convertClassicListeners(balancer.ListenerDescriptions),
			HealthCheck:     convertClassicHealthCheck(valueOrZero(balancer.HealthCheck)),
			CrossZone:       valueOrZero(balancer.attributes.CrossZoneLoadBalancing).Enabled,
			IdleTimeout:     int(aws.ToInt32(valueOrZero(balancer.attributes.ConnectionSettings).IdleTimeout)),
			DrainingTimeout: balancer.drainingTimeout(),
			AccessLog:       balancer.accessLog(),
			Tags:            balancer.tags,
			Ownership:       topology.Owned,
		})
	}
}

func convertClassicListeners(list []classictypes.ListenerDescription) []topology.ClassicListener {
	var listeners []topology.ClassicListener
	for _, description := range list {
		if listener := description.Listener; listener != nil {
			listeners = append(listeners, topology.ClassicListener{
				Port:             int(listener.LoadBalancerPort),
				Protocol:         strings.ToUpper(aws.ToString(listener.Protocol)),
				InstancePort:     int(aws.ToInt32(listener.InstancePort)),
				InstanceProtocol: strings.ToUpper(aws.ToString(listener.InstanceProtocol)),
				Certificate:      aws.ToString(listener.SSLCertificateId),
			})
		}
	}
	slices.SortFunc(listeners, func(a, b topology.ClassicListener) int { return cmp.Compare(a.Port, b.Port) })
	return listeners
}

func convertClassicHealthCheck(check classictypes.HealthCheck) topology.ClassicCheck {
	return topology.ClassicCheck{
		Target:             aws.ToString(check.Target),
		Interval:           int(aws.ToInt32(check.Interval)),
		Timeout:            int(aws.ToInt32(check.Timeout)),
		HealthyThreshold:   int(aws.ToInt32(check.HealthyThreshold)),
		UnhealthyThreshold: int(aws.ToInt32(check.UnhealthyThreshold)),
	}
}

// drainingTimeout returns the connection draining timeout in seconds, or zero if draining is off. AWS keeps reporting the last
// timeout in that case.
func (r classicResponse) drainingTimeout() int {
	if draining := r.attributes.ConnectionDraining; draining != nil && draining.Enabled {
		return int(aws.ToInt32(draining.Timeout))
	}
	return 0
}

func (r classicResponse) accessLog() topology.AccessLog {
	if log := r.attributes.AccessLog; log != nil && log.Enabled {
		return topology.AccessLog{
			Bucket:   aws.ToString(log.S3BucketName),
			Prefix:   aws.ToString(log.S3BucketPrefix),
			Interval: int(aws.ToInt32(log.EmitInterval)),
		}
	}
	return topology.AccessLog{}
}

// classicRefs converts the names of Classic load balancers to sorted references.
func (o *discovery) classicRefs(names []string) []topology.Ref {
	var refs []topology.Ref
	for _, name := range names {
		ref := o.refByID(&name)
		if ref.Kind != topology.KindClassicELB {
			ref = topology.Given(name) // something else may have the same name
		}
		refs = append(refs, ref)
	}
	return topology.SortRefs(refs)
}

// isReplacingClassicELB reports whether the tag quorate.dev/replaces of a network load balancer names a Classic load balancer of
// the cluster that still exists. As long as it does, the tag tracks the migration and is hidden from the plan. Afterwards the tag
// is obsolete, and shows up as a difference.
func (o *discovery) isReplacingClassicELB(tags topology.Tags) bool {
	replaces, ok := topology.ParseReplacesTag(tags[topology.TagReplaces])
	return ok && slices.ContainsFunc(o.classicELBs, func(classic classicResponse) bool {
		return aws.ToString(classic.LoadBalancerName) == replaces.AWSName && o.isOwnedBalancer(classic.tags)
	})
}
