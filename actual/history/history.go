// Package history finds out from CloudTrail who recently changed an AWS resource.
//
// Start with [History.Changes]. It queries CloudTrail's event history, which needs no trail and has the management events of
// the last 90 days, with a delay of a few minutes. AWS allows two requests per second for each account and region, and returns
// up to 50 events per request (https://docs.aws.amazon.com/awscloudtrail/latest/APIReference/API_LookupEvents.html). Callers
// must therefore query rarely, and must tolerate errors.
package history

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudtrail"
	trailtypes "github.com/aws/aws-sdk-go-v2/service/cloudtrail/types"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/quorate/quorate/internal/awsapi"
)

// CallerReader is the part of the STS client that identifies the current credentials.
type CallerReader interface {
	GetCallerIdentity(context.Context, *sts.GetCallerIdentityInput, ...func(*sts.Options)) (*sts.GetCallerIdentityOutput, error)
}

// A History queries the event history of one account. It is not safe for concurrent use.
type History struct {
	events cloudtrail.LookupEventsAPIClient
	caller CallerReader
	self   string // the caller's ARN without the session name; set by the first call to Changes
}

// FromClients returns a History that uses the CloudTrail and STS clients in c.
func FromClients(c awsapi.Clients) *History { return &History{events: c.CloudTrail, caller: c.STS} }

// A Change is a successful API call that modified a resource.
type Change struct {
	// Call is the operation, such as AuthorizeSecurityGroupIngress.
	Call string
	// By is the caller: "user/alice", "assumed-role/Admin/alice", "root", or a service such as autoscaling.amazonaws.com. It
	// has at most 128 characters, all of them printable ASCII.
	By string
	At time.Time
}

// maxEvents is the most events that one LookupEvents request can return.
const maxEvents = 50

// Changes returns the calls that modified a resource since the given time, newest first. id is the resource's ID, name or ARN,
// and region the one that records its events. Failed calls and calls by the caller's own role are omitted. It makes one CloudTrail
// request, plus one STS request the first time.
func (h *History) Changes(ctx context.Context, region, id string, since time.Time) ([]Change, error) {
	if h.self == "" {
		identity, err := h.caller.GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{})
		if err != nil {
			return nil, fmt.Errorf("identify Quorate's own role: %w", err)
		}
		h.self = trimSessionName(aws.ToString(identity.Arn))
	}

	out, err := h.events.LookupEvents(ctx, &cloudtrail.LookupEventsInput{
		LookupAttributes: []trailtypes.LookupAttribute{{AttributeKey: trailtypes.LookupAttributeKeyResourceName, AttributeValue: &id}},
		StartTime:        &since,
		MaxResults:       aws.Int32(maxEvents),
	}, func(o *cloudtrail.Options) { o.Region = region })
	if err != nil {
		return nil, fmt.Errorf("find who changed %s: %w", id, err)
	}

	var changes []Change
	for _, event := range out.Events {
		if change, ok := h.parseChange(event); ok {
			changes = append(changes, change)
		}
	}
	return changes, nil
}

// eventRecord has the fields that are used from the JSON of a CloudTrail event
// (https://docs.aws.amazon.com/awscloudtrail/latest/userguide/cloudtrail-event-reference-user-identity.html).
type eventRecord struct {
	ErrorCode    string `json:"errorCode"`
	UserIdentity struct {
		Type      string `json:"type"`
		ARN       string `json:"arn"`
		InvokedBy string `json:"invokedBy"`
	} `json:"userIdentity"`
}

// parseChange converts an event to a Change. It returns false for events that are malformed, failed, read-only, made by the
// caller's own role, or without an identity.
func (h *History) parseChange(event trailtypes.Event) (Change, bool) {
	var record eventRecord
	if err := json.Unmarshal([]byte(aws.ToString(event.CloudTrailEvent)), &record); err != nil {
		return Change{}, false
	}
	if record.ErrorCode != "" || aws.ToString(event.ReadOnly) == "true" {
		return Change{}, false
	}

	identity := record.UserIdentity
	by := aws.ToString(event.Username)
	switch {
	case identity.ARN != "" && trimSessionName(identity.ARN) == h.self:
		return Change{}, false
	case identity.Type == "AWSService", identity.ARN == "" && identity.InvokedBy != "":
		by = identity.InvokedBy
	case identity.ARN != "":
		by = arnResource(identity.ARN)
	}
	if by == "" {
		return Change{}, false
	}

	return Change{
		Call: sanitizeName(aws.ToString(event.EventName)),
		By:   sanitizeName(by),
		At:   aws.ToTime(event.EventTime),
	}, true
}

// arnResource returns the resource part of an ARN, such as user/alice for arn:aws:iam::123456789012:user/alice.
func arnResource(arn string) string {
	parts := strings.SplitN(arn, ":", 6)
	return parts[len(parts)-1]
}

// trimSessionName removes the session name from an assumed-role ARN, because that name changes with every restart.
func trimSessionName(arn string) string {
	if before, session, found := strings.Cut(arn, ":assumed-role/"); found {
		name, _, _ := strings.Cut(session, "/")
		return before + ":assumed-role/" + name
	}
	return arn
}

// maxNameLength is the most characters that are kept of a name from an event.
const maxNameLength = 128

// sanitizeName limits an untrusted name to maxNameLength printable ASCII characters.
func sanitizeName(name string) string {
	name = strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return -1
		}
		return r
	}, name)
	return name[:min(len(name), maxNameLength)]
}
