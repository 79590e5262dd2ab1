package status

import (
	"slices"

	"github.com/quorate/quorate/internal/condition"
)

// ThroughService applies [condition.Condition.ThroughService] to a status that was read from a service.
func (s Status) ThroughService(flags string) Status {
	return s.mapRemedies(func(c condition.Condition) condition.Condition { return c.ThroughService(flags) })
}

// mapRemedies returns a copy in which change has been applied to each condition whose remedy is shown.
func (s Status) mapRemedies(change func(condition.Condition) condition.Condition) Status {
	for _, list := range []*[]condition.Condition{&s.Conditions, &s.Notices, &s.Drifted, &s.Health.Findings} {
		*list = slices.Clone(*list)
		for i, c := range *list {
			(*list)[i] = change(c)
		}
	}

	s.Upkeep = slices.Clone(s.Upkeep)
	for i, item := range s.Upkeep {
		s.Upkeep[i].Why = change(item.Why)
	}

	s.Operation.Halt = change(s.Operation.Halt)
	s.Operation.Restore = change(s.Operation.Restore)
	return s
}
