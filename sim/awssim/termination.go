package awssim

// The software on an instance has no credentials, so its calls to SQS and Auto Scaling bypass HTTP. They run the same operations.

func (r *Region) receive(queue string) []Message {
	var list []Message
	r.update(func(w *world) {
		q, exists := w.Queues[queue]
		if !exists {
			return
		}
		for _, m := range w.receiveFromQueue(q, maxReceived, q.seconds("VisibilityTimeout")) {
			list = append(list, Message{m.Receipt, m.Body})
		}
	})
	return list
}

func (r *Region) deleteMessage(queue, receipt string) {
	r.update(func(w *world) {
		_, _ = w.deleteMessage(deleteMessageInput{queue, receipt}) // if the queue is gone, so are its messages
	})
}

func (r *Region) completeAction(group, hook, instanceID string) (err error) {
	r.update(func(w *world) {
		in := lifecycleActionInput{lifecycleHookInput: lifecycleHookInput{group, hook}, InstanceID: instanceID}
		_, err = w.completeLifecycleAction(completeLifecycleActionInput{in, "CONTINUE"})
	})
	return err
}
