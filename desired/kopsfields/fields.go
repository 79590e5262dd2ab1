// Package kopsfields discovers which manifest fields a version of kops knows, and their types.
//
// kops cannot print its schema, and ignores unknown fields. But it rejects a value of the wrong type, and names the type that
// it expected. A [Prober] uses those errors to probe the fields that manifests use, and caches the results for each kops binary
// (docs/development/design.md#manifests).
//
// kops sees only names, and only those of letters, digits, dashes and underscores. One check runs it at most eight times, so
// manifests with thousands of different fields are refused. Suggestions are the names in the binary's json tags that kops
// confirms at that place; a wrapper script has no tags, so only fields that were probed before are suggested. A misplaced key is
// searched in the enclosing and neighboring sections, in kubelet, and in the other kind of document. A wider search would refuse
// obsolete fields with common names, such as enabled. A misspelled key is reported and then read as the suggested one, so that no
// consequence of the typo is reported.
//
// Manifests are checked when they are read, by the kops of the annotation or the default one, and again by the kops that renders
// them. So a field of the state store's newer kops that resembles one of the default kops is refused until the annotation names
// the newer one. To test another binary, run go test ./desired/kopsfields -kops PATH.
package kopsfields

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/kopsbin"
)

// ErrNoKops means that [Prober.Find] found no kops binary. Find's error is wrapped with it.
var ErrNoKops = errors.New("no kops to ask about fields")

// A Prober discovers the fields of kops binaries. It is safe for concurrent use.
type Prober struct {
	// Find returns the kops binary of a version. It is usually [kopsbin.Finder.Find].
	Find func(ctx context.Context, version string) (kopsbin.Binary, error)
	// Cache stores the probed fields of each binary.
	Cache *durable.Cache

	mu sync.Mutex
	// fieldsByDigest has the probed fields of each binary. Its values are replaced, never modified, so they can be read without
	// the lock.
	fieldsByDigest map[string]kopsspec.Fields
}

// Limits on the work that a hostile manifest can cause. kops has about 1,500 fields, and a large manifest uses 300.
const (
	maxRuns         = 8
	maxFieldsPerRun = 500
	// maxSuggestions is the number of unknown fields, per call of Schema, for which similar names are probed.
	maxSuggestions = 30
	// maxCachedFields is the cache size above which the entries for unknown fields are dropped.
	maxCachedFields = 20_000
)

// Schema returns the schema that a version of kops has for the fields of these documents. It runs kops only for fields that
// were not probed with that binary before. kops sees the field names, but no values of the documents. The error may be
// [kopsspec.ErrTooManyFields], or wrap [ErrNoKops].
func (p *Prober) Schema(ctx context.Context, version string, documents []kopsspec.Source) (kopsspec.Schema, error) {
	binary, err := p.Find(ctx, version)
	if err != nil {
		return kopsspec.Schema{}, fmt.Errorf("%w: %w", ErrNoKops, err)
	}

	known := p.loadFields(binary)
	session := probeSession{prober: p, binary: binary, fields: maps.Clone(known)}
	for runs := 0; ; runs++ {
		toProbe, unknown := session.nextBatch(documents)
		if len(toProbe) == 0 && len(unknown) == 0 {
			break
		}

		// Each run takes most of a second, so none is started if the remaining ones cannot be enough.
		if runs == maxRuns || session.fields.CountUnprobed(documents) > (maxRuns-runs)*maxFieldsPerRun {
			return kopsspec.Schema{}, kopsspec.ErrTooManyFields
		}

		if err := probeFields(ctx, binary, toProbe, session.fields); err != nil {
			return kopsspec.Schema{}, fmt.Errorf("ask kops %s about the fields of the manifests: %w", binary.Version, err)
		}
		for _, field := range unknown {
			session.fields.Add(field, kopsspec.TypeUnknown)
		}
	}

	if !maps.Equal(known, session.fields) {
		p.saveFields(binary, session.fields)
	}
	return session.fields.Schema(), nil
}

// A probeSession is the state of one call of [Prober.Schema].
type probeSession struct {
	prober         *Prober
	binary         kopsbin.Binary
	fields         kopsspec.Fields
	suggestions    int      // the unknown fields for which similar names were probed
	candidateNames []string // nil until they are needed
}

// nextBatch returns the fields to probe in the next run of kops. unknown are fields that kops does not have. toProbe includes
// the fields with names similar to theirs, so that a correction can be suggested.
func (s *probeSession) nextBatch(documents []kopsspec.Source) (toProbe, unknown []kopsspec.Field) {
	for field := range s.fields.Missing(documents) {
		switch {
		case len(toProbe) >= maxFieldsPerRun:
			return toProbe, unknown
		case s.fields[field.String()] == "":
			toProbe = append(toProbe, field)
		case s.suggestions < maxSuggestions:
			s.suggestions++
			toProbe = append(toProbe, s.similarFields(field)...)
			unknown = append(unknown, field)
		}
	}
	return toProbe, unknown
}

// similarFields returns the siblings that an unknown field may be a typo of, unless they were probed already.
func (s *probeSession) similarFields(unknown kopsspec.Field) []kopsspec.Field {
	if s.candidateNames == nil {
		s.candidateNames = s.prober.loadCandidateNames(s.binary)
	}

	parent := unknown[:len(unknown)-1]
	key := unknown.Key()

	var similar []kopsspec.Field
	for _, name := range s.candidateNames {
		if _, isSimilar := kopsspec.SuggestName(key, slices.Values([]string{name})); !isSimilar {
			continue
		}
		if sibling := parent.Child(name); s.fields[sibling.String()] == "" {
			similar = append(similar, sibling)
		}
	}
	return similar[:min(len(similar), maxFieldsPerRun)]
}

// loadCandidateNames returns the names that may be fields of a kops binary, from the cache or else from the binary itself.
func (p *Prober) loadCandidateNames(binary kopsbin.Binary) []string {
	key := "names-" + binary.Digest
	var names []string
	if p.Cache.Load(key, &names) {
		return names
	}

	names = extractJSONTagNames(binary.Path)
	if len(names) > 0 {
		p.Cache.Store(key, names)
	}
	return names
}

// loadFields returns the fields probed so far for a binary, from memory or else from the cache. The caller must not modify the
// result.
func (p *Prober) loadFields(binary kopsbin.Binary) kopsspec.Fields {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.fieldsByDigest == nil {
		p.fieldsByDigest = map[string]kopsspec.Fields{}
	}

	fields := p.fieldsByDigest[binary.Digest]
	if fields == nil {
		if !p.Cache.Load(binary.Digest, &fields) || fields == nil {
			fields = kopsspec.Fields{}
		}
		p.fieldsByDigest[binary.Digest] = fields
	}
	return fields
}

// saveFields merges fields with those that concurrent calls have saved, and writes the result to the cache.
func (p *Prober) saveFields(binary kopsbin.Binary, fields kopsspec.Fields) {
	p.mu.Lock()
	defer p.mu.Unlock()

	all := maps.Clone(p.fieldsByDigest[binary.Digest])
	maps.Copy(all, fields)
	if len(all) > maxCachedFields {
		maps.DeleteFunc(all, func(_, typ string) bool { return typ == kopsspec.TypeNone || typ == kopsspec.TypeUnknown })
	}

	p.fieldsByDigest[binary.Digest] = all
	p.Cache.Store(binary.Digest, all)
}
