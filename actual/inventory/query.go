package inventory

import (
	"context"
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
)

// A resourceList lists one kind of resource for a whole account.
type resourceList struct {
	// name describes the list in log messages.
	name string
	// rotates is set if the list is too expensive to read in every check for changes. Only [Account.CompareRotating] reads it.
	rotates bool
	// attributes are the names of the EC2 filters that the list supports in addition to tags.
	attributes []string
	// read calls found for each item that any of the queries may match.
	read func(ctx context.Context, s listRequest, found func(item)) error
}

// A listRequest has what is needed to read one list in one scope, and the queries to evaluate against it.
type listRequest struct {
	account *Account
	clients awsapi.Clients
	scope   listScope
	queries []*query
}

// A listScope is the hosted zone or S3 bucket that a query reads. region is only set for a bucket.
type listScope struct{ id, region string }

// An item is one resource.
type item struct {
	// value is hashed if a query matches.
	value      any
	attributes []attribute
}

// An attribute is a property of an item that filters can match.
type attribute struct{ name, value string }

// A filter matches the items that have its attribute with one of its values, as EC2's filters do. Tags are attributes called tag:KEY.
type filter struct {
	name   string
	values []string
	// match, if set, is used instead of equality to compare the attribute's value with each of the filter's values.
	match func(have, want string) bool
	// affix lets [queryIndex] index prefix and suffix filters. It is the length of the prefix, or the negated length of the
	// suffix, and zero for other filters.
	affix int
}

func equals(name string, values ...string) filter { return filter{name: name, values: values} }

func startsWith(name, prefix string) filter {
	return filter{name: name, values: []string{prefix}, match: strings.HasPrefix, affix: len(prefix)}
}

func endsWith(name, suffix string) filter {
	return filter{name: name, values: []string{suffix}, match: strings.HasSuffix, affix: -len(suffix)}
}

func (f filter) matches(it item) bool {
	return slices.ContainsFunc(it.attributes, func(a attribute) bool {
		return a.name == f.name && slices.ContainsFunc(f.values, func(want string) bool {
			if f.match == nil {
				return a.value == want
			}
			return f.match(a.value, want)
		})
	})
}

// A query is one AWS read that a reconcile made, expressed as filters on an account-wide list. Evaluating it against a fresh list
// shows whether the response has changed.
type query struct {
	list    *resourceList
	scope   listScope
	filters []filter
	// sum is the sum of the hashes of the items that AWS returned to the reconcile.
	sum uint64
}

func (q *query) matches(it item) bool {
	return !slices.ContainsFunc(q.filters, func(f filter) bool { return !f.matches(it) })
}

// key identifies the query. Repeated reads of the same resources, and all pages of one read, have the same key.
func (q *query) key() string {
	parts := []string{q.list.name, q.scope.id}
	for _, f := range q.filters {
		parts = append(append(parts, f.name), f.values...)
	}
	return strings.Join(parts, "\x00")
}

// A queryIndex finds the queries that may match an item. Without it, evaluating all queries against a list would take quadratic
// time.
type queryIndex struct {
	// byAffix indexes each query by the values of its first indexable filter, grouped by that filter's affix.
	byAffix map[int]map[attribute][]*query
	// others have no filter that tests for equality, a prefix or a suffix.
	others []*query
}

func indexQueries(queries []*query) queryIndex {
	index := queryIndex{byAffix: map[int]map[attribute][]*query{}}
	for _, q := range queries {
		i := slices.IndexFunc(q.filters, func(f filter) bool { return f.match == nil || f.affix != 0 })
		if i < 0 {
			index.others = append(index.others, q)
			continue
		}
		f := q.filters[i]
		if index.byAffix[f.affix] == nil {
			index.byAffix[f.affix] = map[attribute][]*query{}
		}
		for _, value := range slices.Compact(slices.Sorted(slices.Values(f.values))) {
			key := attribute{f.name, value}
			index.byAffix[f.affix][key] = append(index.byAffix[f.affix][key], q)
		}
	}
	return index
}

// findCandidates returns the queries whose indexed filter matches the item, and all queries that are not indexed.
func (index queryIndex) findCandidates(it item) []*query {
	candidates := slices.Clip(index.others)
	for affix, queries := range index.byAffix {
		for _, a := range it.attributes {
			if affix > 0 {
				a.value = a.value[:min(affix, len(a.value))]
			} else if affix < 0 {
				a.value = a.value[max(0, len(a.value)+affix):]
			}
			candidates = append(candidates, queries[a]...)
		}
	}
	return candidates
}

// sumQueries reads a list once, and returns the current sum of item hashes for each query.
func sumQueries(ctx context.Context, s listRequest) (_ map[*query]uint64, err error) {
	defer condition.Recover(&err)
	index := indexQueries(s.queries)
	sums := map[*query]uint64{}
	err = s.queries[0].list.read(ctx, s, func(it item) {
		var hash uint64
		for _, q := range index.findCandidates(it) {
			if q.matches(it) {
				if hash == 0 {
					hash = hashOf(it.value)
				}
				sums[q] += hash
			}
		}
	})
	return sums, err
}

// readPages calls found for each item of each page. It keeps only one page in memory.
func readPages[Page, Option any](ctx context.Context, pages awsapi.Pager[Page, Option], items func(*Page) []item, found func(item)) error {
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return err
		}
		for _, it := range items(page) {
			found(it)
		}
	}
	return nil
}

func itemsOf[T any](values []T, attributes func(*T) []attribute) []item {
	items := make([]item, len(values))
	for i := range values {
		items[i] = item{&values[i], attributes(&values[i])}
	}
	return items
}
