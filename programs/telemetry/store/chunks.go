package store

import (
	"cmp"
	"context"
	"math"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/chunks"
)

// longPeriod is the shortest period that is read chunk by chunk. The tsdb copies or re-encodes the
// chunks at both ends of the period, which pays off only if there are many chunks between them.
const longPeriod = 12 * hour

// selectLocal selects series in the tsdb. It reads long periods chunk by chunk, because the tsdb's
// own iterators merge the blocks sample by sample and decode even the samples that a query skips.
//
// Rules always use the tsdb's iterators. When they read a long period, it is mostly from hourly
// series, which have only two samples in a chunk.
func (q *querier) selectLocal(ctx context.Context, hints *storage.SelectHints, matchers []*labels.Matcher) storage.SeriesSet {
	// The function "series" marks a look-up that needs only labels and no samples.
	if q.forRules || hints.End-hints.Start < longPeriod || hints.Func == "series" {
		return q.local.Select(ctx, false, hints, matchers...)
	}

	if q.chunks == nil {
		opened, err := q.store.db.ChunkQuerier(q.from, q.to)
		if err != nil {
			return storage.ErrSeriesSet(err)
		}
		q.chunks = opened
	}
	return chunkSeriesSet{q.chunks.Select(ctx, false, hints, matchers...)}
}

// chunkSeriesSet adapts a storage.ChunkSeriesSet to storage.SeriesSet.
type chunkSeriesSet struct{ storage.ChunkSeriesSet }

func (set chunkSeriesSet) At() storage.Series {
	s := set.ChunkSeriesSet.At()
	return &storage.SeriesEntry{Lset: s.Labels(), SampleIteratorFn: func(reuse chunkenc.Iterator) chunkenc.Iterator {
		it, ok := reuse.(*chunkIterator)
		if !ok {
			it = &chunkIterator{}
		}
		*it = chunkIterator{chunks: s.Iterator(it.chunks), decoder: it.decoder, points: it.points[:0]}
		return it
	}}
}

// chunkIterator is a chunkenc.Iterator over chunks that are in order and do not overlap. It decodes
// a whole chunk at a time, and does not decode the chunks that Seek skips.
type chunkIterator struct {
	chunks  chunks.Iterator
	decoder chunkDecoder
	points  []promql.FPoint // the samples of the current chunk
	index   int
	err     error
}

func (it *chunkIterator) Next() chunkenc.ValueType {
	it.index++
	if it.index < len(it.points) {
		return chunkenc.ValFloat
	}
	return it.Seek(math.MinInt64)
}

func (it *chunkIterator) Seek(t int64) chunkenc.ValueType { //nolint:govet // it is chunkenc.Iterator's Seek, and not io.Seeker's
	for it.err == nil {
		for ; it.index < len(it.points); it.index++ {
			if it.points[it.index].T >= t {
				return chunkenc.ValFloat
			}
		}

		if !it.chunks.Next() {
			break
		}
		if chunk := it.chunks.At(); chunk.MaxTime >= t {
			it.points, it.err = it.decoder.decode(it.points[:0], chunk.Chunk)
			it.index = 0
		}
	}
	return chunkenc.ValNone
}

func (it *chunkIterator) At() (int64, float64) { return it.points[it.index].T, it.points[it.index].F }
func (it *chunkIterator) AtT() int64           { return it.points[it.index].T }
func (it *chunkIterator) Err() error           { return cmp.Or(it.err, it.chunks.Err()) }

// The store has neither start timestamps nor native histograms.

func (*chunkIterator) AtST() int64 { return 0 }

func (*chunkIterator) AtHistogram(*histogram.Histogram) (int64, *histogram.Histogram) { return 0, nil }

func (*chunkIterator) AtFloatHistogram(*histogram.FloatHistogram) (int64, *histogram.FloatHistogram) {
	return 0, nil
}
