package resource

import (
	"context"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	dnstypes "github.com/aws/aws-sdk-go-v2/service/route53/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// dnsRecords returns the handler for Route 53 records. A record's ID is "<zone ID>/<Quorate's name for the record>".
//
// Route 53 allows five calls per second per account. There is no rate limiting here, because a cluster has only a few records
// and the SDK retries with backoff.
func (e env) dnsRecords() kindHandler {
	d := dnsRecords{e}
	return newKindHandler(handler[topology.DNSRecord]{
		create: func(ctx context.Context, t task[topology.DNSRecord]) (string, error) {
			return d.writeRecord(ctx, t, dnstypes.ChangeActionCreate)
		},
		adopt: d.adopt,
		// An upsert is atomic, so the name resolves at all times.
		fields: []fieldUpdater[topology.DNSRecord]{{"*", func(ctx context.Context, t task[topology.DNSRecord]) error {
			_, err := d.writeRecord(ctx, t, dnstypes.ChangeActionUpsert)
			return err
		}, onChange}},
		remove: d.remove,
		inUse:  BusyWith("the record for another client"),
	})
}

type dnsRecords struct{ env }

// adopt is called when the record to create already exists. It returns that record's ID if it has the desired alias target, or if
// neither it nor the desired record is an alias. In the second case dns-controller manages its values. adopt never overwrites a
// record.
func (d dnsRecords) adopt(ctx context.Context, t task[topology.DNSRecord], conflict error) (string, error) {
	zone, set, err := d.desiredRecordSet(ctx, t)
	if err != nil {
		return "", err
	}

	have, err := d.findRecord(ctx, zone, t.want)
	switch {
	case err != nil:
		return "", err
	case have == nil:
		return "", condition.Wait(NotVisibleYet("the record"))
	case have.AliasTarget == nil && t.want.Alias.IsZero(), isSameAlias(have.AliasTarget, set.AliasTarget):
		return zone + "/" + t.want.Ref().Name, nil
	}
	return "", fmt.Errorf("a record %s of type %s already exists and points elsewhere; remove it or choose another name: %w",
		t.want.Name, t.want.Type, conflict)
}

func isSameAlias(a, b *dnstypes.AliasTarget) bool {
	if a == nil || b == nil {
		return false
	}
	return aws.ToString(a.HostedZoneId) == aws.ToString(b.HostedZoneId) &&
		strings.EqualFold(strings.TrimSuffix(aws.ToString(a.DNSName), "."), strings.TrimSuffix(aws.ToString(b.DNSName), "."))
}

// desiredRecordSet returns the ID of the cluster's hosted zone, and the desired record in Route 53's format.
func (d dnsRecords) desiredRecordSet(ctx context.Context, t task[topology.DNSRecord]) (zone string, set dnstypes.ResourceRecordSet, err error) {
	set = dnstypes.ResourceRecordSet{Name: &t.want.Name, Type: dnstypes.RRType(t.want.Type)}
	if zone, err = RequireID(t.ids, topology.HostedZoneRef(d.cluster)); err != nil {
		return "", set, err
	}

	if balancer := t.idOf(t.want.Alias); balancer != nil {
		set.AliasTarget, err = d.aliasTarget(ctx, t.want.Alias.Kind, *balancer)
		return zone, set, WaitIfBusy(err, NotVisibleYet("the new load balancer"))
	}

	set.TTL = aws.Int64(int64(t.want.TTL))
	for _, v := range t.want.Values {
		set.ResourceRecords = append(set.ResourceRecords, dnstypes.ResourceRecord{Value: &v})
	}
	return zone, set, nil
}

// aliasTarget returns the DNS name and hosted zone of a Classic or Network Load Balancer.
func (d dnsRecords) aliasTarget(ctx context.Context, kind topology.Kind, id string) (*dnstypes.AliasTarget, error) {
	if kind == topology.KindClassicELB {
		out, err := d.clients.ClassicELB.DescribeLoadBalancers(ctx, &classicelb.DescribeLoadBalancersInput{LoadBalancerNames: []string{id}})
		if err != nil {
			return nil, err
		}
		balancer := out.LoadBalancerDescriptions[0]
		return &dnstypes.AliasTarget{HostedZoneId: balancer.CanonicalHostedZoneNameID, DNSName: balancer.DNSName}, nil
	}

	out, err := d.clients.ELB.DescribeLoadBalancers(ctx, &elb.DescribeLoadBalancersInput{LoadBalancerArns: []string{id}})
	if err != nil {
		return nil, err
	}
	balancer := out.LoadBalancers[0]
	return &dnstypes.AliasTarget{HostedZoneId: balancer.CanonicalHostedZoneId, DNSName: balancer.DNSName}, nil
}

// writeRecord creates or upserts the desired record, depending on action, and returns its ID.
func (d dnsRecords) writeRecord(ctx context.Context, t task[topology.DNSRecord], action dnstypes.ChangeAction) (id string, err error) {
	zone, set, err := d.desiredRecordSet(ctx, t)
	if err != nil {
		return "", err
	}
	return zone + "/" + t.want.Ref().Name, d.submitChange(ctx, zone, action, set)
}

func (d dnsRecords) submitChange(ctx context.Context, zone string, action dnstypes.ChangeAction, set dnstypes.ResourceRecordSet) error {
	_, err := d.clients.Route53.ChangeResourceRecordSets(ctx, &route53.ChangeResourceRecordSetsInput{
		HostedZoneId: &zone,
		ChangeBatch: &dnstypes.ChangeBatch{
			Changes: []dnstypes.Change{{Action: action, ResourceRecordSet: &set}},
		},
	})
	return err
}

// findRecord returns the current record set with the record's name and type, or nil if there is none.
func (d dnsRecords) findRecord(ctx context.Context, zone string, record topology.DNSRecord) (*dnstypes.ResourceRecordSet, error) {
	out, err := d.clients.Route53.ListResourceRecordSets(ctx, &route53.ListResourceRecordSetsInput{
		HostedZoneId:    &zone,
		StartRecordName: &record.Name,
		StartRecordType: dnstypes.RRType(record.Type),
		MaxItems:        aws.Int32(1),
	})
	if err != nil || len(out.ResourceRecordSets) == 0 {
		return nil, err
	}

	found := out.ResourceRecordSets[0]
	if strings.TrimSuffix(aws.ToString(found.Name), ".") != record.Name || string(found.Type) != record.Type {
		return nil, nil
	}
	return &found, nil
}

// remove reads the record again before deleting it. Route 53 requires the exact current values, and dns-controller may have
// changed them since the plan was made.
func (d dnsRecords) remove(ctx context.Context, t task[topology.DNSRecord]) error {
	zone, err := RequireID(t.ids, topology.HostedZoneRef(d.cluster))
	if err != nil {
		return err
	}

	found, err := d.findRecord(ctx, zone, t.have)
	if err != nil || found == nil {
		return err
	}
	if (found.AliasTarget == nil) != t.have.Alias.IsZero() {
		return condition.Wait(condition.Of(condition.LeftToNext, "why", "the record was changed since the plan was made"))
	}

	found.Name = &t.have.Name
	return d.submitChange(ctx, zone, dnstypes.ChangeActionDelete, *found)
}
