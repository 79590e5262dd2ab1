package web

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/rules"
)

// SetRules sets the rules whose environments group the list of clusters.
func (b *Board) SetRules(current rules.Rules) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !reflect.DeepEqual(b.rules, current) {
		b.rules = current
		b.notifyChangeLocked()
	}
}

// An environmentGroup is the part of the list that shows one environment. Without a name, it has the clusters that are in none.
type environmentGroup struct {
	Name string
	// Timing says when changes may start, and Freeze describes the freeze that is active. Either may be empty.
	Timing, Freeze string
	Clusters       []Cluster
}

// groupByEnvironment returns the environments that have clusters, in the order of promotion. The clusters keep their order, and each
// has its own commit. It returns nil if the rules have no environments.
func (b *Board) groupByEnvironment(all []Cluster) (groups []environmentGroup) {
	b.mu.Lock()
	environments := b.rules.Environments
	b.mu.Unlock()
	if len(environments) == 0 {
		return nil
	}

	// The order of the file is that of promotion, because an environment can only come after those above it.
	for _, env := range slices.Concat(environments, []rules.Environment{{}}) {
		group := environmentGroup{Name: env.Name, Timing: describeTiming(env), Freeze: describeFreeze(env, b.now())}
		for _, cluster := range all {
			if cluster.Environment == env.Name {
				cluster.Commit = cmp.Or(cluster.LastChange, cluster.Commit)
				group.Clusters = append(group.Clusters, cluster)
			}
		}

		if len(group.Clusters) > 0 {
			groups = append(groups, group)
		}
	}
	return groups
}

// describeTiming returns a text such as "After staging, with a soak of 30 min. Window: Mon 08:00-18:00 UTC."
func describeTiming(env rules.Environment) string {
	var sentences []string
	if len(env.After) > 0 {
		order := "After " + printable.JoinWithAnd(env.After)
		if env.Soak > 0 {
			order += ", with a soak of " + printable.Duration(env.Soak)
		}
		sentences = append(sentences, order+".")
	}
	if windows := env.DescribeWindows(); windows != "" {
		sentences = append(sentences, "Window: "+windows+".")
	}
	return strings.Join(sentences, " ")
}

func describeFreeze(env rules.Environment, now time.Time) string {
	freeze, isFrozen := env.FreezeAt(now)
	if !isFrozen {
		return ""
	}

	text := "Frozen until " + rules.FormatTime(freeze.To)
	if freeze.Reason == "" {
		return text
	}
	return text + ": " + freeze.Reason
}
