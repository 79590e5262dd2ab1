package awssim

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strings"
	"time"
)

// cloudTrailOperations lists the simulated CloudTrail operations. The event history holds mutating calls only.
var cloudTrailOperations = map[string]operation{"LookupEvents": reads((*world).lookupEvents)}

var cloudTrailProtocol = awsJSON{contentType: "application/x-amz-json-1.1", shapes: "com.amazonaws.cloudtrail.v20131101"}

const (
	// trailDelay is how long a call takes to appear: "an average of about 5 minutes"
	// (https://docs.aws.amazon.com/awscloudtrail/latest/userguide/how-cloudtrail-works.html).
	trailDelay = 5 * time.Minute
	// trailRetention is how long events can be queried, and trailPageSize is the maximum page size
	// (https://docs.aws.amazon.com/awscloudtrail/latest/APIReference/API_LookupEvents.html).
	trailRetention = 90 * 24 * time.Hour
	trailPageSize  = 50
	// maxTrailEvents is the number of most recent events that the simulator keeps.
	maxTrailEvents = 5000
	// iamRegion alone has the events of IAM (CloudTrail User Guide, "Global service events").
	iamRegion = "us-east-1"
)

// trailEvent is the record of one call.
type trailEvent struct {
	ID, RequestID string
	At            time.Time
	Service, Name string
	KeyID         string
	Principal     string // ARN
	Resources     []string
	ErrorCode     string // empty if the call succeeded
}

// SetPrincipal assigns an access key to the ARN of a user or a role session. Other keys belong to the user "simulated".
func (r *Region) SetPrincipal(keyID, arn string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.principals[keyID] = arn
}

// principal returns the ARN that an access key belongs to. The caller must hold the lock.
func (r *Region) principal(keyID string) string {
	return cmp.Or(r.principals[keyID], r.world.iamARN("user/simulated"))
}

// recordTrailEvent adds a completed mutating call to the event history. The caller must hold the lock.
func (r *Region) recordTrailEvent(c Call, requestID string, err error) {
	event := trailEvent{
		ID: r.ids.uuid(), RequestID: requestID, At: r.world.now(), Service: c.Service, Name: c.Operation,
		KeyID: c.KeyID, Principal: r.principal(c.KeyID), Resources: resourceNamesInBody(c.Body),
	}
	if err != nil {
		event.ErrorCode = asAPIError(err).Code
	}
	r.trail = append(r.trail, event)
	r.trail = r.trail[max(0, len(r.trail)-maxTrailEvents):]
}

// resourceNamesInBody returns the resources that a request's parameters refer to. AWS has a specific list for each operation. The
// simulator uses the values of all parameters whose names end in ID, Name, ARN or QueueUrl.
func resourceNamesInBody(body []byte) []string {
	var names []string
	var document any
	if json.Unmarshal(body, &document) == nil {
		names = resourceNamesInJSON("", document)
	} else if form, err := url.ParseQuery(string(body)); err == nil {
		for key, values := range form {
			parts := slices.DeleteFunc(strings.Split(key, "."), func(p string) bool { return p == "member" || strings.Trim(p, "0123456789") == "" })
			if len(parts) > 0 && isResourceNameParameter(parts[len(parts)-1]) {
				names = append(names, values...)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func resourceNamesInJSON(key string, v any) []string {
	var names []string
	switch v := v.(type) {
	case string:
		if isResourceNameParameter(key) {
			names = append(names, v)
		}
	case []any:
		for _, item := range v {
			names = append(names, resourceNamesInJSON(key, item)...)
		}
	case map[string]any:
		for k, item := range v {
			names = append(names, resourceNamesInJSON(k, item)...)
		}
	}
	return names
}

func isResourceNameParameter(parameter string) bool {
	parameter = strings.TrimSuffix(strings.ToLower(parameter), "s")
	return slices.ContainsFunc([]string{"id", "name", "arn", "queueurl"}, func(end string) bool { return strings.HasSuffix(parameter, end) })
}

type lookupEventsInput struct {
	StartTime, EndTime *float64
	LookupAttributes   []struct{ AttributeKey, AttributeValue string }
	MaxResults         *int
	NextToken          string
}

type lookupEventsOutput struct {
	Events    []eventJSON
	NextToken string `json:",omitempty"`
}

type eventJSON struct {
	EventId, EventName, EventSource, AccessKeyId, Username, ReadOnly, CloudTrailEvent string
	EventTime                                                                         float64
	Resources                                                                         []resourceJSON
}

type resourceJSON struct{ ResourceName string }

// lookupEvents returns the calls that refer to a resource, newest first.
func (w *world) lookupEvents(in lookupEventsInput) (lookupEventsOutput, error) {
	if len(in.LookupAttributes) != 1 || in.LookupAttributes[0].AttributeKey != "ResourceName" {
		return lookupEventsOutput{}, refuse("InvalidLookupAttributesException", "the simulated region looks up by one ResourceName")
	}
	if in.MaxResults != nil && (*in.MaxResults < 1 || *in.MaxResults > trailPageSize) {
		return lookupEventsOutput{}, refuse("InvalidMaxResultsException", "A limit between 1 and %d is allowed.", trailPageSize)
	}
	from, until := w.now().Add(-trailRetention), w.now().Add(-w.scaled(trailDelay))
	if in.StartTime != nil && timeFromUnixSeconds(*in.StartTime).After(from) {
		from = timeFromUnixSeconds(*in.StartTime)
	}
	if in.EndTime != nil {
		if end := timeFromUnixSeconds(*in.EndTime); end.Before(from) {
			return lookupEventsOutput{}, refuse("InvalidTimeRangeException", "Start time is after end time.")
		} else if end.Before(until) {
			until = end
		}
	}
	order := map[string]string{} // page keys by event ID, which sort the newest first
	var found []trailEvent
	for i, e := range slices.Backward(w.region.trail) {
		isHere := w.regionOfEvent(e) == w.region.currentCall.Region
		if isHere && !e.At.Before(from) && !e.At.After(until) && slices.Contains(e.Resources, in.LookupAttributes[0].AttributeValue) {
			order[e.ID] = fmt.Sprintf("%020d", math.MaxInt-i)
			found = append(found, e)
		}
	}
	cut, next, err := page(found, func(e trailEvent) string { return order[e.ID] }, paging{MaxResults: in.MaxResults, NextToken: in.NextToken}, trailPageSize)
	out := lookupEventsOutput{Events: []eventJSON{}, NextToken: next}
	for _, e := range cut {
		out.Events = append(out.Events, w.eventJSON(e))
	}
	return out, err
}

func (w *world) regionOfEvent(e trailEvent) string {
	if e.Service == "iam" {
		return iamRegion
	}
	return w.region.cfg.Region
}

func timeFromUnixSeconds(seconds float64) time.Time { return time.UnixMilli(int64(seconds * 1000)) }

func (w *world) eventJSON(e trailEvent) eventJSON {
	kind, user := "IAMUser", e.Principal[strings.LastIndex(e.Principal, "/")+1:]
	if strings.Contains(e.Principal, ":assumed-role/") {
		kind = "AssumedRole"
	}
	source := e.Service + ".amazonaws.com"
	record := map[string]any{
		"eventVersion": "1.11", "eventID": e.ID, "requestID": e.RequestID, "eventType": "AwsApiCall", "eventName": e.Name, "eventSource": source,
		"eventTime": e.At.UTC().Format(time.RFC3339), "awsRegion": w.regionOfEvent(e), "recipientAccountId": w.account(), "readOnly": false, "managementEvent": true,
		"userIdentity": map[string]any{"type": kind, "arn": e.Principal, "accountId": w.account(), "accessKeyId": e.KeyID},
	}
	if e.ErrorCode != "" {
		record["errorCode"] = e.ErrorCode
	}
	text, _ := json.Marshal(record) //nolint:errchkjson // maps of texts and booleans
	out := eventJSON{
		EventId: e.ID, EventName: e.Name, EventSource: source, EventTime: float64(e.At.Unix()), AccessKeyId: e.KeyID,
		Username: user, ReadOnly: "false", CloudTrailEvent: string(text), Resources: []resourceJSON{},
	}
	for _, name := range e.Resources {
		out.Resources = append(out.Resources, resourceJSON{name})
	}
	return out
}
