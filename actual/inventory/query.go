package inventory

import (
	"context"
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
)

// A list is one kind of resource that AWS returns for a whole account.
type list struct {
	// name is for the log.
	name string
	// rotates is set if it is compared only by [Account.CompareRotating].
	rotates bool
	// attributes are those of its items, besides their tags.
	attributes []string
	// read calls found for each item that any of the queries may match.
	read func(ctx context.Context, s source, found func(item)) error
}

// A source is what a list is read from.
type source struct {
	account *Account
	clients awsapi.Clients
	scope   scope
	queries []*query
}

// A scope is the hosted zone or the bucket of a query, with the bucket's region.
type scope struct{ id, region string }

// An item is one resource.
type item struct {
	// value is hashed if a query matches.
	value      any
	attributes []attribute
}

type attribute struct{ name, value string }

// A filter matches the items that have its attribute with one of its values, as EC2's filters do. Tags are attributes called tag:KEY.
type filter struct {
	name   string
	values []string
	// match replaces equality. It gets the attribute, and one of the values.
	match func(have, want string) bool
	// affix is for the index: the length of the value if match tests for it as a prefix, and negative for a suffix.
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
			return f.match == nil && a.value == want || f.match != nil && f.match(a.value, want)
		})
	})
}

// A query is a read of a reconcile, expressed on a list.
type query struct {
	list    *list
	scope   scope
	filters []filter
	// sum adds up the hashes of the items that AWS returned.
	sum uint64
}

func (q *query) matches(it item) bool {
	return !slices.ContainsFunc(q.filters, func(f filter) bool { return !f.matches(it) })
}

// key is the same for two reads of the same thing, and for the pages of one.
func (q *query) key() string {
	parts := []string{q.list.name, q.scope.id}
	for _, f := range q.filters {
		parts = append(append(parts, f.name), f.values...)
	}
	return strings.Join(parts, "\x00")
}

// A queryIndex finds the queries that may match an item. Without it, a check would take quadratic time.
type queryIndex struct {
	// byAffix has each query under the values of one filter, by the filter's affix.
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

// sumQueries reads a list once, and returns what each query's sum is now.
func sumQueries(ctx context.Context, s source) (_ map[*query]uint64, err error) {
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

// readPages keeps only one page in memory.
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
