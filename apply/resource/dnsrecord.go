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

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// dnsRecords returns the handler for Route 53 records. A record's ID is "<zone ID>/<Quorate's name for the record>".
//
// Route 53 allows five calls per second per account. Package awsapi keeps to that limit.
func (e env) dnsRecords() kindHandler {
	d := dnsRecords{e}
	return newKindHandler(handler[topology.DNSRecord]{
		create: d.create,
		adopt:  d.adopt,
		updaters: []fieldUpdater[topology.DNSRecord]{
			{
				fields: []string{anyField},
				update: d.upsert,
			},
		},
		remove: d.remove,
		inUse:  BusyWith("another client's change to the record"),
	})
}

type dnsRecords struct{ env }

func (d dnsRecords) create(ctx context.Context, t task[topology.DNSRecord]) (string, error) {
	zone, set, err := d.desiredRecordSet(ctx, t)
	if err != nil {
		return "", err
	}

	if err := d.submitChange(ctx, zone, dnstypes.ChangeActionCreate, set); err != nil {
		return "", err
	}
	return recordID(zone, t.want), nil
}

// upsert changes the record atomically, so that its name resolves at all times.
func (d dnsRecords) upsert(ctx context.Context, t task[topology.DNSRecord]) error {
	zone, set, err := d.desiredRecordSet(ctx, t)
	if err != nil {
		return err
	}
	return d.submitChange(ctx, zone, dnstypes.ChangeActionUpsert, set)
}

func recordID(zone string, record topology.DNSRecord) string { return zone + "/" + record.Ref().Name }

// adopt is called when the record to create already exists. It returns that record's ID if it has the desired alias target, or if
// neither it nor the desired record is an alias. In the second case dns-controller manages its values. adopt never overwrites a
// record.
func (d dnsRecords) adopt(ctx context.Context, t task[topology.DNSRecord], conflict error) (string, error) {
	zone, set, err := d.desiredRecordSet(ctx, t)
	if err != nil {
		return "", err
	}

	have, err := d.findRecord(ctx, zone, t.want)
	if err != nil {
		return "", fmt.Errorf("read the existing record: %w", err)
	}
	if have == nil {
		return "", condition.Wait(NotVisibleYet("the record"))
	}

	neitherIsAlias := have.AliasTarget == nil && t.want.Alias.IsZero()
	if neitherIsAlias || isSameAlias(have.AliasTarget, set.AliasTarget) {
		return recordID(zone, t.want), nil
	}
	return "", fmt.Errorf("a record %s of type %s already exists and points elsewhere; remove it or choose another name: %w",
		t.want.Name, t.want.Type, conflict)
}

func isSameAlias(a, b *dnstypes.AliasTarget) bool {
	if a == nil || b == nil {
		return false
	}

	nameA := strings.TrimSuffix(aws.ToString(a.DNSName), ".")
	nameB := strings.TrimSuffix(aws.ToString(b.DNSName), ".")
	return aws.ToString(a.HostedZoneId) == aws.ToString(b.HostedZoneId) && strings.EqualFold(nameA, nameB)
}

// desiredRecordSet returns the ID of the cluster's hosted zone, and the desired record in Route 53's format.
func (d dnsRecords) desiredRecordSet(ctx context.Context, t task[topology.DNSRecord]) (string, dnstypes.ResourceRecordSet, error) {
	zone, err := RequireID(t.ids, topology.HostedZoneRef(d.cluster))
	if err != nil {
		return "", dnstypes.ResourceRecordSet{}, err
	}

	set := dnstypes.ResourceRecordSet{Name: &t.want.Name, Type: dnstypes.RRType(t.want.Type)}
	if balancer := t.idOf(t.want.Alias); balancer != nil {
		set.AliasTarget, err = d.aliasTarget(ctx, t.want.Alias.Kind, *balancer)
		if err != nil {
			err = fmt.Errorf("find the DNS name of %s: %w", t.want.Alias, err)
			return "", dnstypes.ResourceRecordSet{}, RequeueIfBusy(err, NotVisibleYet("the new load balancer"))
		}
		return zone, set, nil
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
	if err != nil {
		return nil, err
	}
	if len(out.ResourceRecordSets) == 0 {
		return nil, nil
	}

	// Route 53 lists from the given name onwards, so the first record may be another one.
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
	if err != nil {
		return fmt.Errorf("read the record before deleting it: %w", err)
	}
	if found == nil {
		return nil
	}

	isAlias := found.AliasTarget != nil
	wasAlias := !t.have.Alias.IsZero()
	if isAlias != wasAlias {
		return condition.Wait(condition.Of(condition.LeftToNext, "why", "the record was changed since the plan was made"))
	}

	found.Name = &t.have.Name
	return d.submitChange(ctx, zone, dnstypes.ChangeActionDelete, *found)
}
