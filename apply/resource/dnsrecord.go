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

// DNS records are bound to what they are called in their zone. Route 53 takes five calls
// a second from an account; a cluster has a handful of records, and the SDK waits and
// tries again.
func (e env) dnsRecords() row {
	d := dnsRecords{e}
	return handled(handler[topology.DNSRecord]{
		make: func(ctx context.Context, t task[topology.DNSRecord]) (string, error) {
			return d.change(ctx, t, dnstypes.ChangeActionCreate)
		},
		takeUp: d.takeUp,
		// The name is led to another place in one step: there is no moment without an answer.
		fields: []field[topology.DNSRecord]{{"*", func(ctx context.Context, t task[topology.DNSRecord]) error {
			_, err := d.change(ctx, t, dnstypes.ChangeActionUpsert)
			return err
		}, later}},
		remove: d.remove, inUse: BusyWith("the record for another client"),
	})
}

type dnsRecords struct{ env }

// takeUp never overwrites: a record that is there is taken up only if it is the wanted
// one, or one for the dns-controller, which decides what is in it.
func (d dnsRecords) takeUp(ctx context.Context, t task[topology.DNSRecord], conflict error) (string, error) {
	zone, set, err := d.wanted(ctx, t)
	if err != nil {
		return "", err
	}
	have, err := d.find(ctx, zone, t.want)
	switch {
	case err != nil:
		return "", err
	case have == nil:
		return "", condition.Wait(NotShown("the record"))
	case have.AliasTarget == nil && t.want.Alias.IsZero(), sameAlias(have.AliasTarget, set.AliasTarget):
		return zone + "/" + t.want.Ref().Name, nil
	}
	return "", fmt.Errorf("a record %s of type %s already exists and points elsewhere; remove it or choose another name: %w", t.want.Name, t.want.Type, conflict)
}

func sameAlias(a, b *dnstypes.AliasTarget) bool {
	return a != nil && b != nil && aws.ToString(a.HostedZoneId) == aws.ToString(b.HostedZoneId) &&
		strings.EqualFold(strings.TrimSuffix(aws.ToString(a.DNSName), "."), strings.TrimSuffix(aws.ToString(b.DNSName), "."))
}

// wanted writes the record as Route 53 takes it, and names its zone.
func (d dnsRecords) wanted(ctx context.Context, t task[topology.DNSRecord]) (zone string, set dnstypes.ResourceRecordSet, err error) {
	set = dnstypes.ResourceRecordSet{Name: &t.want.Name, Type: dnstypes.RRType(t.want.Type)}
	if zone, err = RequireID(t.ids, topology.HostedZoneRef(d.cluster)); err != nil {
		return "", set, err
	}
	if balancer := t.idOf(t.want.Alias); balancer != nil {
		set.AliasTarget, err = d.alias(ctx, t.want.Alias.Kind, *balancer)
		return zone, set, WaitIfBusy(err, NotShown("the new load balancer"))
	}
	set.TTL = aws.Int64(int64(t.want.TTL))
	for _, v := range t.want.Values {
		set.ResourceRecords = append(set.ResourceRecords, dnstypes.ResourceRecord{Value: &v})
	}
	return zone, set, nil
}

func (d dnsRecords) alias(ctx context.Context, kind topology.Kind, id string) (*dnstypes.AliasTarget, error) {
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

// change makes the wanted record, or puts it in the place of the one of its name.
func (d dnsRecords) change(ctx context.Context, t task[topology.DNSRecord], action dnstypes.ChangeAction) (id string, err error) {
	zone, set, err := d.wanted(ctx, t)
	if err != nil {
		return "", err
	}
	return zone + "/" + t.want.Ref().Name, d.send(ctx, zone, action, set)
}

func (d dnsRecords) send(ctx context.Context, zone string, action dnstypes.ChangeAction, set dnstypes.ResourceRecordSet) error {
	_, err := d.clients.Route53.ChangeResourceRecordSets(ctx, &route53.ChangeResourceRecordSetsInput{
		HostedZoneId: &zone,
		ChangeBatch: &dnstypes.ChangeBatch{
			Comment: aws.String("cluster " + d.cluster),
			Changes: []dnstypes.Change{{Action: action, ResourceRecordSet: &set}},
		},
	})
	return err
}

// find is the record as Route 53 has it now; nil if there is none.
func (d dnsRecords) find(ctx context.Context, zone string, r topology.DNSRecord) (*dnstypes.ResourceRecordSet, error) {
	out, err := d.clients.Route53.ListResourceRecordSets(ctx, &route53.ListResourceRecordSetsInput{
		HostedZoneId: &zone, StartRecordName: &r.Name, StartRecordType: dnstypes.RRType(r.Type), MaxItems: aws.Int32(1),
	})
	if err != nil || len(out.ResourceRecordSets) == 0 {
		return nil, err
	}
	found := out.ResourceRecordSets[0]
	if strings.TrimSuffix(aws.ToString(found.Name), ".") != r.Name || string(found.Type) != r.Type {
		return nil, nil
	}
	return &found, nil
}

// remove reads the record again, because Route 53 wants to be told exactly what it is to
// remove, and the dns-controller may have changed it since the plan was made.
func (d dnsRecords) remove(ctx context.Context, t task[topology.DNSRecord]) error {
	zone, err := RequireID(t.ids, topology.HostedZoneRef(d.cluster))
	if err != nil {
		return err
	}
	found, err := d.find(ctx, zone, t.have)
	if err != nil || found == nil {
		return err
	}
	if (found.AliasTarget == nil) != t.have.Alias.IsZero() {
		return condition.Wait(condition.Of(condition.LeftToNext, "why", "the record was changed since the plan was made"))
	}
	found.Name = &t.have.Name
	return d.send(ctx, zone, dnstypes.ChangeActionDelete, *found)
}
