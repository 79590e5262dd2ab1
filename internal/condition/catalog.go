package condition

// A Code says what a user must do about a condition, or what kind of thing Quorate waits for. Conditions that call for the same
// response share a code, and differ in their messages. Codes are what users see, search for and alert on, so they stay stable.
type Code string

// A MessageID identifies one message of a code. It is finer than users need, and may change between releases.
type MessageID string

// A message is the template of a condition's texts, with its default actor.
type message struct {
	actor Actor
	// text says what is wrong. Its first clause is the reason; see [Condition.Describe]. Parameters are written in braces, such
	// as {zone}. If it ends in {do}, the remedy is inserted there.
	text string
	// reason is set for a text that only quotes another program's error. It has no parameters.
	reason string
	// remedy says what to do, and may have parameters. It is required if the actor is a person.
	remedy string
	// goal says how to get what a refused change was for, where the remedy only takes the change back. It follows the remedy, except
	// where space is limited.
	goal string
	// shortRemedy, if set, replaces the remedy where space is limited; see [Condition.Shorten].
	shortRemedy string
	// safeRemedy replaces a remedy that suggests terminating a control-plane instance, while etcd cannot spare that.
	safeRemedy string
	// forwardRemedy replaces a remedy that suggests a revert, while Quorate would refuse that.
	forwardRemedy string
	// explanation gives background. Quorate never prints it. The page of the codes has it if the message is its code's only one.
	explanation string

	// code is set by [Code.define].
	code Code
}

// The catalog. It is filled while the package is initialized, and only read afterwards.
var (
	summaries = map[Code]string{}
	messages  = map[MessageID]message{}
)

// defineCode adds a code to the catalog. The summary says what all its messages have in common, and what to do about them.
func defineCode(code Code, summary string) Code {
	summaries[code] = summary
	return code
}

// define adds a message of this code to the catalog.
func (c Code) define(id MessageID, m message) MessageID {
	m.code = c
	messages[id] = m
	return id
}

// wholeRemedy returns the remedy with the way to the goal.
func (m message) wholeRemedy() string {
	if m.goal == "" {
		return m.remedy
	}
	return m.remedy + "; " + m.goal
}
