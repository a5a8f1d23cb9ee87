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
	mu       sync.Mutex
	byLabels map[string]*entry
	entries  []*entry
	samples  int
}

type entry struct {
	name string
	promql.Series
}

// NewEngine makes a query engine whose subqueries take step unless they name one.
func NewEngine(step time.Duration) *promql.Engine {
	return promql.NewEngine(promql.EngineOpts{
		MaxSamples: MaxSamples, Timeout: 10 * time.Minute, EnableAtModifier: true, EnableNegativeOffset: true,
		NoStepSubqueryIntervalFn: func(int64) int64 { return step.Milliseconds() },
		Parser:                   parser.NewParser(parser.Options{}),
	})
}

// Add stores a sample at a time in Unix milliseconds, unless the series has one there.
func (s *Store) Add(series labels.Labels, at int64, value float64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.samples == MaxSamples {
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
	i := e.index(at)
	if i < len(e.Floats) && e.Floats[i].T == at {
		return nil
	}
	e.Floats = slices.Insert(e.Floats, i, promql.FPoint{T: at, F: value})
	s.samples++
	return nil
}

// index finds the first sample at or after a time.
func (e *entry) index(at int64) int {
	return sort.Search(len(e.Floats), func(i int) bool { return e.Floats[i].T >= at })
}

// Appender returns an appender of which only Append, Commit and Rollback may be called.
func (s *Store) Appender(context.Context) storage.Appender { return appender{store: s} }

type appender struct {
	storage.Appender
	store *Store
}

func (a appender) Append(_ storage.SeriesRef, series labels.Labels, at int64, value float64) (storage.SeriesRef, error) {
	return 0, a.store.Add(series, at, value)
}

func (appender) Commit() error   { return nil }
func (appender) Rollback() error { return nil }

// Querier returns a querier for the query engine, whose hints name the time range.
func (s *Store) Querier(_, _ int64) (storage.Querier, error) {
	return querier{storage.NoopQuerier(), s}, nil
}

type querier struct {
	storage.Querier
	store *Store
}

func (q querier) Select(_ context.Context, _ bool, hints *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	q.store.mu.Lock()
	defer q.store.mu.Unlock()
	set := &seriesSet{SeriesSet: storage.EmptySeriesSet()}
	for _, e := range q.store.entries {
		if !slices.ContainsFunc(matchers, e.fails) {
			points := slices.Clone(e.Floats[e.index(hints.Start):e.index(hints.End+1)])
			set.rest = append(set.rest, promql.Series{Metric: e.Metric, Floats: points})
		}
	}
	return set
}

func (e *entry) fails(m *labels.Matcher) bool {
	if m.Name == model.MetricNameLabel {
		return !m.Matches(e.name)
	}
	return !m.Matches(e.Metric.Get(m.Name))
}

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
