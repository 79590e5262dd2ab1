package awssim

import (
	"cmp"
	"slices"
	"strconv"
	"time"
)

// message is a message in an SQS queue.
type message struct {
	ID      string
	Body    string
	Sent    time.Time
	Visible time.Time // the message cannot be received before this time
	Receipt string    // the receipt handle of the latest receive
}

// enqueue adds a message to a queue.
func (w *world) enqueue(q *queue, body string) {
	q.Messages = append(q.Messages, &message{ID: w.region.ids.uuid(), Body: body, Sent: w.now(), Visible: w.now()})
}

// receiveFromQueue returns up to limit visible messages, and hides them for the visibility timeout.
func (w *world) receiveFromQueue(q *queue, limit int, visibilityTimeout time.Duration) []*message {
	w.expireMessages(q)
	var received []*message
	for _, m := range q.Messages {
		if len(received) < limit && !w.now().Before(m.Visible) {
			m.Visible, m.Receipt = w.now().Add(w.scaled(visibilityTimeout)), w.region.ids.uuid()
			received = append(received, m)
		}
	}
	return received
}

// expireMessages drops the messages that are older than the queue's retention period.
func (w *world) expireMessages(q *queue) {
	oldest := w.now().Add(-q.seconds("MessageRetentionPeriod"))
	q.Messages = slices.DeleteFunc(q.Messages, func(m *message) bool { return m.Sent.Before(oldest) })
}

// seconds returns an attribute that holds a number of seconds as a duration. The value was validated when it was set.
func (q *queue) seconds(attribute string) time.Duration {
	n, _ := strconv.Atoi(q.Attributes[attribute])
	return time.Duration(n) * time.Second
}

// maxReceived is SQS's limit on the number of messages in one response.
const maxReceived = 10

type receiveMessageInput struct {
	QueueURL            string `json:"QueueUrl"`
	MaxNumberOfMessages int
	VisibilityTimeout   *int // seconds
	// WaitTimeSeconds is accepted but ignored. An operation cannot wait, because it holds the region's lock.
	WaitTimeSeconds int
}

type receiveMessageOutput struct {
	Messages []messageJSON `json:",omitempty"`
}

type messageJSON struct {
	ID      string `json:"MessageId"`
	Receipt string `json:"ReceiptHandle"`
	Body    string
}

func (w *world) receiveMessage(in receiveMessageInput) (receiveMessageOutput, error) {
	q, err := w.queue(in.QueueURL)
	if err != nil {
		return receiveMessageOutput{}, err
	}
	limit := cmp.Or(in.MaxNumberOfMessages, 1)
	if limit < 1 || limit > maxReceived {
		return receiveMessageOutput{}, refuse("InvalidParameterValue", "Value %d for parameter MaxNumberOfMessages is invalid. Reason: Must be between 1 and 10, if provided.", limit)
	}
	visibilityTimeout := q.seconds("VisibilityTimeout")
	if in.VisibilityTimeout != nil {
		visibilityTimeout = time.Duration(*in.VisibilityTimeout) * time.Second
	}
	var out receiveMessageOutput
	for _, m := range w.receiveFromQueue(q, limit, visibilityTimeout) {
		out.Messages = append(out.Messages, messageJSON{m.ID, m.Receipt, m.Body})
	}
	return out, nil
}

type deleteMessageInput struct {
	QueueURL string `json:"QueueUrl"`
	Receipt  string `json:"ReceiptHandle"`
}

// deleteMessage succeeds if the message does not exist, as in AWS.
func (w *world) deleteMessage(in deleteMessageInput) (none, error) {
	return w.onQueue(in.QueueURL, func(q *queue) error {
		q.Messages = slices.DeleteFunc(q.Messages, func(m *message) bool { return m.Receipt == in.Receipt })
		return nil
	})
}
