// Command firing prints the alerts that Prometheus would fire for a recording of /metrics.
//
//	firing RULES [DASHBOARD…] <RECORDING
//
// It validates the rules and every expression of the dashboards with Prometheus's own code, and then replays the recording.
// A recording is a sequence of scrapes, each below a line "# scrape SECONDS INSTANCE". It prints each alert once, with the time
// at which it began to fire.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/model/textparse"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/template"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/util/annotations"
)

func main() {
	if err := run(context.Background(), os.Args[1:], os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "firing:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, files []string, recording io.Reader, out io.Writer) error {
	if len(files) == 0 {
		return errors.New("usage: firing RULES [DASHBOARD…] <RECORDING")
	}
	p := parser.NewParser(parser.Options{})
	rules, problems := rulefmt.ParseFile(files[0], false, model.LegacyValidation, p, slog.Default())
	for _, file := range files[1:] {
		problems = append(problems, checkDashboard(p, file)...)
	}
	if len(problems) > 0 {
		return errors.Join(problems...)
	}
	text, err := io.ReadAll(recording)
	if err != nil {
		return err
	}
	h := history{series: map[string]*series{}}
	if err := h.loadRecording(string(text)); err != nil {
		return err
	}
	engine := promql.NewEngine(promql.EngineOpts{MaxSamples: 1e7, Timeout: time.Minute, Parser: p})
	for _, g := range rules.Groups {
		for _, r := range g.Rules {
			if err := h.printFiringAlerts(ctx, engine, r, out); err != nil {
				return fmt.Errorf("%s: %w", r.Alert, err)
			}
		}
	}
	return nil
}

// grafanaVariable matches a built-in variable of Grafana, such as $__rate_interval.
var grafanaVariable = regexp.MustCompile(`\$__\w+`)

// checkDashboard parses the queries of a dashboard's panels, and returns the errors.
func checkDashboard(p parser.Parser, file string) (problems []error) {
	text, err := os.ReadFile(file)
	var all any
	if err := errors.Join(err, json.Unmarshal(text, &all)); err != nil {
		return []error{fmt.Errorf("%s: %w", file, err)}
	}
	found := 0
	var visit func(any)
	visit = func(node any) {
		switch node := node.(type) {
		case []any:
			for _, child := range node {
				visit(child)
			}
		case map[string]any:
			for name, child := range node {
				if text, is := child.(string); is && name == "expr" {
					found++
					if _, err := p.ParseExpr(grafanaVariable.ReplaceAllString(text, "5m")); err != nil {
						problems = append(problems, fmt.Errorf("%s: %s: %w", file, text, err))
					}
				}
				visit(child)
			}
		}
	}
	visit(all)
	if found == 0 {
		problems = append(problems, fmt.Errorf("%s: no panel asks anything", file))
	}
	return problems
}

// A history holds the samples of all scrapes.
type history struct {
	series map[string]*series
	times  []int64 // of scrapes, in milliseconds
}

type series struct {
	labels labels.Labels
	*chunkenc.XORChunk
	chunkenc.Appender
	last  int64 // the time of the last scrape that had the series
	stale bool
}

// loadRecording adds the scrapes of a recording. As in Prometheus, a series becomes stale when a scrape no longer has it.
func (h *history) loadRecording(recording string) error {
	for _, scrape := range strings.Split(recording, "# scrape ")[1:] {
		head, text, _ := strings.Cut(scrape, "\n")
		seconds, instance, _ := strings.Cut(head, " ")
		at, err := strconv.ParseInt(seconds, 10, 64)
		if err != nil {
			return fmt.Errorf("scrape %q: %w", head, err)
		}
		if err := h.scrape(at*1000, instance, text); err != nil {
			return fmt.Errorf("scrape %q: %w", head, err)
		}
	}
	slices.Sort(h.times)
	h.times = slices.Compact(h.times)
	return nil
}

func (h *history) scrape(at int64, instance, text string) error {
	h.times = append(h.times, at)
	p := textparse.NewPromParser([]byte(text), labels.NewSymbolTable(), false)
	for {
		entry, err := p.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		if entry != textparse.EntrySeries {
			continue
		}
		var scraped labels.Labels
		p.Labels(&scraped)
		_, _, v := p.Series()
		all := labels.NewBuilder(scraped).Set("namespace", "ops").Set("job", "quorate").Set("instance", instance).Labels()
		if err := h.add(all, at, v); err != nil {
			return err
		}
	}
	for _, s := range h.series {
		if s.labels.Get("instance") == instance && s.last != at && !s.stale {
			s.Append(0, at, math.Float64frombits(value.StaleNaN))
			s.stale = true
		}
	}
	return nil
}

func (h *history) add(all labels.Labels, at int64, v float64) error {
	s := h.series[all.String()]
	if s == nil {
		s = &series{labels: all, XORChunk: chunkenc.NewXORChunk()}
		var err error
		if s.Appender, err = s.XORChunk.Appender(); err != nil {
			return err
		}
		h.series[all.String()] = s
	}
	s.Append(0, at, v)
	s.last, s.stale = at, false
	return nil
}

// Querier implements [storage.Queryable].
func (h *history) Querier(int64, int64) (storage.Querier, error) {
	return &storage.MockQuerier{SelectMockFunction: func(_ bool, _ *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
		found := &seriesSet{}
		for _, name := range slices.Sorted(maps.Keys(h.series)) {
			s := h.series[name]
			if !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return !m.Matches(s.labels.Get(m.Name)) }) {
				found.all = append(found.all, &storage.SeriesEntry{Lset: s.labels, SampleIteratorFn: s.Iterator})
			}
		}
		return found
	}}, nil
}

// A seriesSet implements [storage.SeriesSet]. at is the position of the current series, counted from 1.
type seriesSet struct {
	all []storage.Series
	at  int
}

func (s *seriesSet) Next() bool                      { s.at++; return s.at <= len(s.all) }
func (s *seriesSet) At() storage.Series              { return s.all[s.at-1] }
func (*seriesSet) Err() error                        { return nil }
func (*seriesSet) Warnings() annotations.Annotations { return nil }

// printFiringAlerts evaluates a rule at each scrape. It prints an alert once it has been active for the rule's "for" duration.
func (h *history) printFiringAlerts(ctx context.Context, engine *promql.Engine, r rulefmt.Rule, out io.Writer) error {
	activeSince, printed := map[string]int64{}, map[string]bool{}
	for _, at := range h.times {
		now := time.UnixMilli(at).UTC()
		q, err := engine.NewInstantQuery(ctx, h, nil, r.Expr, now)
		if err != nil {
			return err
		}
		found, err := q.Exec(ctx).Vector()
		if err != nil {
			return err
		}
		active := map[string]int64{}
		for _, s := range found {
			key := labels.NewBuilder(s.Metric).Del(model.MetricNameLabel).Labels().String()
			began, known := activeSince[key]
			if !known {
				began = at
			}
			active[key] = began
			if printed[key] || at-began < time.Duration(r.For).Milliseconds() {
				continue
			}
			printed[key] = true
			text, err := expandSummary(ctx, r, s, at)
			if err != nil {
				return err
			}
			fmt.Fprintln(out, now.Format("15:04"), r.Alert, text)
		}
		activeSince = active
		q.Close()
	}
	return nil
}

func expandSummary(ctx context.Context, r rulefmt.Rule, s promql.Sample, at int64) (string, error) {
	noQuery := func(context.Context, string, time.Time) (promql.Vector, error) { return nil, nil }
	text := "{{$labels := .Labels}}{{$value := .Value}}" + cmp.Or(r.Annotations["summary"], "it has no summary")
	data := template.AlertTemplateData(s.Metric.Map(), nil, "", s)
	return template.NewTemplateExpander(ctx, text, r.Alert, data, model.Time(at), noQuery, &url.URL{}, nil).Expand()
}
