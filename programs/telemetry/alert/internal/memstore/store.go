package memstore

import (
	"context"
	"fmt"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"
)

// MaxSamples is how many samples a Store holds.
const MaxSamples = 2_000_000

// Store is a set of series. The zero value is empty; it is safe for concurrent use.
type Store struct {
	mu          sync.Mutex
	byLabels    map[string]*entry
	entries     []*entry
	sampleCount int
}

// entry is one series with its samples, in order of time.
type entry struct {
	metricName string
	promql.Series
}

// NewEngine returns a query engine that evaluates subqueries at intervals of step, unless they name
// a step of their own.
func NewEngine(step time.Duration) *promql.Engine {
	return promql.NewEngine(promql.EngineOpts{
		MaxSamples: MaxSamples, Timeout: 10 * time.Minute, EnableAtModifier: true, EnableNegativeOffset: true,
		NoStepSubqueryIntervalFn: func(int64) int64 { return step.Milliseconds() },
		Parser:                   parser.NewParser(parser.Options{}),
	})
}

// Add stores a sample, unless the series already has one at that time. at is in Unix milliseconds.
func (s *Store) Add(series labels.Labels, at int64, value float64) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.sampleCount == MaxSamples {
		return fmt.Errorf("there are more than %d samples", MaxSamples)
	}

	var buffer [256]byte
	key := series.Bytes(buffer[:0])
	e := s.byLabels[string(key)]
	if e == nil {
		if s.byLabels == nil {
			s.byLabels = map[string]*entry{}
		}
		e = &entry{series.Get(model.MetricNameLabel), promql.Series{Metric: series}}
		s.byLabels[string(key)] = e
		s.entries = append(s.entries, e)
	}

	i := e.searchTime(at)
	if i < len(e.Floats) && e.Floats[i].T == at {
		return nil
	}
	e.Floats = slices.Insert(e.Floats, i, promql.FPoint{T: at, F: value})
	s.sampleCount++
	return nil
}

// searchTime returns the index of the first sample at or after the time at.
func (e *entry) searchTime(at int64) int {
	return sort.Search(len(e.Floats), func(i int) bool { return e.Floats[i].T >= at })
}

// Appender returns an appender of which only Append, Commit and Rollback may be called.
func (s *Store) Appender(context.Context) storage.Appender { return appender{store: s} }

// appender writes each sample to the store at once, so Commit and Rollback do nothing.
type appender struct {
	storage.Appender
	store *Store
}

func (a appender) Append(_ storage.SeriesRef, series labels.Labels, at int64, value float64) (storage.SeriesRef, error) {
	return 0, a.store.Add(series, at, value)
}

func (appender) Commit() error   { return nil }
func (appender) Rollback() error { return nil }

// Querier returns a querier for the query engine. It ignores the time range, because the engine
// repeats that in the hints for Select.
func (s *Store) Querier(_, _ int64) (storage.Querier, error) {
	return querier{storage.NoopQuerier(), s}, nil
}

type querier struct {
	storage.Querier
	store *Store
}

// Select returns a copy of the matching series, cut to the time range in hints.
func (q querier) Select(_ context.Context, _ bool, hints *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	q.store.mu.Lock()
	defer q.store.mu.Unlock()

	set := &seriesSet{SeriesSet: storage.EmptySeriesSet()}
	for _, e := range q.store.entries {
		if !slices.ContainsFunc(matchers, e.failsMatcher) {
			points := slices.Clone(e.Floats[e.searchTime(hints.Start):e.searchTime(hints.End+1)])
			set.rest = append(set.rest, promql.Series{Metric: e.Metric, Floats: points})
		}
	}
	return set
}

func (e *entry) failsMatcher(m *labels.Matcher) bool {
	if m.Name == model.MetricNameLabel {
		return !m.Matches(e.metricName)
	}
	return !m.Matches(e.Metric.Get(m.Name))
}

// seriesSet iterates over the series that Select has found.
type seriesSet struct {
	storage.SeriesSet
	current promql.Series
	rest    []promql.Series
}

func (s *seriesSet) Next() bool {
	if len(s.rest) == 0 {
		return false
	}
	s.current = s.rest[0]
	s.rest = s.rest[1:]
	return true
}

func (s *seriesSet) At() storage.Series { return promql.NewStorageSeries(s.current) }
