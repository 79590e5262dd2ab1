package review

import (
	"slices"
	"testing"

	"github.com/quorate/quorate/sync/git/host"
)

func TestAPullRequestThatAWebhookNamesGoesFirst(t *testing.T) {
	s := New(Config{Branch: "main"})
	for number := 1; number <= 3; number++ { // as after a push to the base branch
		s.queue.Add(workItem{number: number})
	}
	s.HandleWebhook(host.WebhookEvent{Number: 3})
	var got []int
	for s.queue.Len() > 0 {
		item, _ := s.queue.Get()
		got = append(got, item.number)
	}
	if want := []int{3, 1, 2}; !slices.Equal(got, want) {
		t.Errorf("order = %v, want %v", got, want)
	}
}
