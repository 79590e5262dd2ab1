package apply

import (
	"sync"

	"github.com/quorate/quorate/internal/condition"
)

// once gives all steps the result of the first call.
type once struct {
	first sync.Once
	err   error
}

func (o *once) Do(f func() error) error {
	o.first.Do(func() {
		defer condition.Recover(&o.err)
		o.err = f()
	})
	return o.err
}
