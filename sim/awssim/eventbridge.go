package awssim

// eventBridgeOperations are the simulated EventBridge operations: rules on the default bus and their targets. Only Auto Scaling
// lifecycle events are delivered.
var eventBridgeOperations = map[string]operation{
	"PutRule":               mutates((*world).putRule),
	"DescribeRule":          reads((*world).describeRule),
	"ListRules":             reads((*world).listRules),
	"EnableRule":            mutates((*world).enableRule),
	"DisableRule":           mutates((*world).disableRule),
	"DeleteRule":            mutates((*world).deleteRule),
	"PutTargets":            mutates((*world).putTargets),
	"ListTargetsByRule":     reads((*world).listTargetsByRule),
	"ListRuleNamesByTarget": reads((*world).listRuleNamesByTarget),
	"RemoveTargets":         mutates((*world).removeTargets),
	"TagResource":           mutates((*world).tagRule),
	"UntagResource":         mutates((*world).untagRule),
	"ListTagsForResource":   reads((*world).listRuleTags),
}

var eventBridgeProtocol = awsJSON{contentType: "application/x-amz-json-1.1", shapes: "com.amazonaws.eventbridge"}

// eventTags holds EventBridge's error codes for invalid tags.
var eventTags = tagRules{limit: "LimitExceededException", duplicate: "ValidationException", invalid: "ValidationException", pattern: plainTagPattern}

func invalidEvents(format string, args ...any) *apiError {
	return refuse("ValidationException", format, args...)
}

func noSuchRule(name string) *apiError {
	return refuse("ResourceNotFoundException", "Rule %s does not exist on EventBus default.", name)
}

// eventPage is embedded in the input of the paginated lists.
type eventPage struct {
	Limit     *int
	NextToken string
}

// eventList returns one page of a list that is sorted by key. A page has at most 100 entries, which is EventBridge's limit.
func eventList[T any](list []T, key func(T) string, p eventPage) ([]T, string, error) {
	return page(list, key, paging{MaxResults: p.Limit, NextToken: p.NextToken}, 100)
}
