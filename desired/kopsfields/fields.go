// Package kopsfields answers: which fields does this version of kops know, and of which types?
//
// kops has no schema to print, and ignores unknown fields. But it refuses a value of the wrong type, and says which type it
// wanted. A [Prober] asks it so about the fields that manifests use, and caches the answers by kops binary (ADR 38).
package kopsfields

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/quorate/quorate/desired/kopsbin"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/durable"
)

// ErrNoKops wraps the error of [Prober.Find].
var ErrNoKops = errors.New("no kops to ask about fields")

// A Prober learns the fields of kops binaries. It is safe for concurrent use.
type Prober struct {
	// Find returns the kops of a version; [kopsbin.Finder.Find] does.
	Find func(ctx context.Context, version string) (kopsbin.Binary, error)
	// Cache holds what was learned of each binary.
	Cache *durable.Cache

	mu sync.Mutex
	// learned is by the digest of the binary. Its maps are replaced, never changed.
	learned map[string]kopsspec.Fields
}

// Bounds of the work for hostile manifests. kops has about 1,500 fields, and a large manifest uses 300.
const (
	maxRuns         = 8
	maxFieldsPerRun = 500
	// maxSuggestions is how many unknown fields of one call get a search for similar names.
	maxSuggestions = 30
	// maxLearned is the size from which the fields that kops does not have are forgotten.
	maxLearned = 20_000
)

// Schema returns the schema of a version of kops for these documents. It starts kops only for fields that it has not asked that
// binary about before. kops sees their names, and nothing else of the documents. The error may be [kopsspec.ErrTooManyFields].
func (p *Prober) Schema(ctx context.Context, version string, documents []kopsspec.Source) (kopsspec.Schema, error) {
	binary, err := p.Find(ctx, version)
	if err != nil {
		return kopsspec.Schema{}, fmt.Errorf("%w: %w", ErrNoKops, err)
	}
	known := p.load(binary)
	l := lesson{prober: p, binary: binary, fields: maps.Clone(known)}
	for runs := 0; ; runs++ {
		questions, searched := l.nextQuestions(documents)
		if len(questions)+len(searched) == 0 {
			break
		}
		if runs == maxRuns {
			return kopsspec.Schema{}, kopsspec.ErrTooManyFields
		}
		if err := probe(ctx, binary, questions, l.fields); err != nil {
			return kopsspec.Schema{}, fmt.Errorf("ask kops %s about the fields of the manifests: %w", binary.Version, err)
		}
		for _, field := range searched {
			l.fields.Add(field, kopsspec.TypeUnknown)
		}
	}
	if !maps.Equal(known, l.fields) {
		p.save(binary, l.fields)
	}
	return l.fields.Schema(), nil
}

// A lesson is one call of [Prober.Schema].
type lesson struct {
	prober   *Prober
	binary   kopsbin.Binary
	fields   kopsspec.Fields
	searches int
	names    []string // nil until they are needed
}

// nextQuestions are the fields to probe. They include all that resemble the unknown fields in searched.
func (l *lesson) nextQuestions(documents []kopsspec.Source) (questions, searched []kopsspec.Field) {
	for field := range l.fields.Missing(documents) {
		switch {
		case len(questions) >= maxFieldsPerRun:
			return questions, searched
		case l.fields[field.String()] == "":
			questions = append(questions, field)
		case l.searches < maxSuggestions:
			l.searches++
			questions = append(questions, l.similarFields(field)...)
			searched = append(searched, field)
		}
	}
	return questions, searched
}

func (l *lesson) similarFields(unknown kopsspec.Field) (similar []kopsspec.Field) {
	if l.names == nil && !l.prober.Cache.Load("names-"+l.binary.Digest, &l.names) {
		if l.names = fieldNames(l.binary.Path); len(l.names) > 0 {
			l.prober.Cache.Store("names-"+l.binary.Digest, l.names)
		}
	}
	parent := unknown[:len(unknown)-1]
	key := unknown.Key()
	for _, name := range l.names {
		if _, near := kopsspec.Nearest(key, slices.Values([]string{name})); near && l.fields[parent.Child(name).String()] == "" {
			similar = append(similar, parent.Child(name))
		}
	}
	return similar[:min(len(similar), maxFieldsPerRun)]
}

func (p *Prober) load(binary kopsbin.Binary) kopsspec.Fields {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.learned == nil {
		p.learned = map[string]kopsspec.Fields{}
	}
	fields := p.learned[binary.Digest]
	if fields == nil {
		if !p.Cache.Load(binary.Digest, &fields) || fields == nil {
			fields = kopsspec.Fields{}
		}
		p.learned[binary.Digest] = fields
	}
	return fields
}

// save also keeps what other calls have learned meanwhile.
func (p *Prober) save(binary kopsbin.Binary, fields kopsspec.Fields) {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := maps.Clone(p.learned[binary.Digest])
	if maps.Copy(all, fields); len(all) > maxLearned {
		maps.DeleteFunc(all, func(_, typ string) bool { return typ == kopsspec.TypeNone || typ == kopsspec.TypeUnknown })
	}
	p.learned[binary.Digest] = all
	p.Cache.Store(binary.Digest, all)
}
