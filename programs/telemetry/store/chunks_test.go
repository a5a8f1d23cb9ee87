package store

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"warren/fleet"
	"warren/fleet/series"
	"warren/internal/testing/faulttest"
)

func TestChunksGiveTheSamplesThatRulesRead(t *testing.T) {
	m, random := newMesh(t), faulttest.Rand(t)
	c := m.add()
	write := func(fromMinute, toMinute, shift int64) {
		m.must(c.withTransaction(t.Context(), 0, func(tx *transaction) error {
			for _, node := range []string{"01", "02"} {
				for ago := fromMinute; ago > toMinute; ago-- {
					at := c.now() - ago*minute + shift
					if _, err := tx.Append(0, labels.FromStrings(nameLabel, series.Load1, nodeLabel, node), at, math.Sin(float64(at))); err != nil {
						return err
					}
				}
			}
			return nil
		}))
	}
	// There are blocks, overlapping blocks, repeated and deleted samples, and a head with samples out of order.
	write(16*60, 0, 0)
	c.compact()
	write(12*60, 9*60, 7)
	write(10*60, 8*60, 0)
	m.must(c.db.CompactOOOHead(t.Context()))
	write(9*60, 7*60, 11)
	write(100, 20, 13)
	m.must(c.db.Delete(t.Context(), c.now()-5*hour, c.now()-4*hour, equalMatcher(nodeLabel, "01")))
	m.pass(time.Second)

	for range 30 {
		hints := storage.SelectHints{Start: c.now() - 14*hour - random.Int64N(3*hour), End: c.now() - random.Int64N(2*hour)}
		jumps := make([]int64, 1000)
		for i := range jumps {
			jumps[i] = []int64{0, 0, 0, 0, -minute, 1, minute, random.Int64N(hour)}[random.IntN(8)]
		}
		read := func(from storage.Queryable) (samples []string, byChunk bool) {
			q, err := from.Querier(hints.Start, hints.End)
			m.must(err)
			defer q.Close()
			var it chunkenc.Iterator
			set := q.Select(t.Context(), true, &hints, equalMatcher(nameLabel, series.Load1))
			for set.Next() {
				it = set.At().Iterator(it)
				for kind := it.Next(); kind == chunkenc.ValFloat; {
					at, v := it.At()
					samples = append(samples, fmt.Sprint(set.At().Labels(), at, it.AtT(), v))
					if jump := jumps[len(samples)%len(jumps)]; jump != 0 {
						kind = it.Seek(at + jump)
					} else {
						kind = it.Next()
					}
				}
				m.must(it.Err())
			}
			m.must(set.Err())
			_, byChunk = it.(*chunkIterator)
			return samples, byChunk
		}
		want, rulesByChunk := read(c.Store)
		got, byChunk := read(c.Queryable(fleet.Scope{All: true}))
		if !slices.Equal(got, want) || len(want) == 0 || !byChunk || rulesByChunk {
			t.Fatalf("read by chunk: %t, and for rules: %t\n got %q\nwant %q", byChunk, rulesByChunk, got, want)
		}
		if toms, _ := read(c.Queryable(c.tom())); len(toms) == 0 || strings.Contains(fmt.Sprint(toms), `"db"`) {
			t.Fatalf("tom reads %q", toms)
		}
	}
}

// The input is pairs of the time since the last sample and the bits of a value, 8 bytes each.
func FuzzChunksDecodeAsTheyWereWritten(f *testing.F) {
	seed := func(steps []int64, values []float64) {
		var b []byte
		for i, step := range steps {
			b = binary.BigEndian.AppendUint64(b, uint64(step))
			b = binary.BigEndian.AppendUint64(b, math.Float64bits(values[i%len(values)]))
		}
		f.Add(b)
	}
	seed(nil, nil)
	seed([]int64{-5}, []float64{1})
	for _, limit := range []int64{1 << 13, 1 << 16, 1 << 19, 1 << 40} { // of each size of a change of step
		seed([]int64{1 << 41, day, day, day + limit, day, day + limit + 1, day + 2, day + 1}, []float64{0.25, 0.25, 0.5, 0.375, 0.1234, staleMarker()})
	}
	seed([]int64{0, 1, 1, 1, 1}, []float64{0, math.Float64frombits(1), math.Float64frombits(1 << 63), math.Inf(1)})
	f.Fuzz(func(t *testing.T, input []byte) {
		var d chunkDecoder
		if len(input) >= 2 { // a damaged chunk must not panic
			damaged, _ := chunkenc.FromData(chunkenc.EncXOR, input)
			_, _ = d.decode(nil, damaged)
		}
		for _, encoding := range []chunkenc.Encoding{chunkenc.EncXOR, chunkenc.EncXOR2} {
			chunk, _ := chunkenc.NewEmptyChunk(encoding)
			appender, _ := chunk.Appender()
			var want []promql.FPoint
			var at int64
			for rest := input; len(rest) >= 16 && len(want) < 1000; rest = rest[16:] {
				at += int64(binary.BigEndian.Uint64(rest)) % (1 << 42)
				p := promql.FPoint{T: at, F: math.Float64frombits(binary.BigEndian.Uint64(rest[8:]))}
				appender.Append(0, p.T, p.F)
				want = append(want, p)
			}
			got, err := d.decode(nil, chunk)
			same := func(a, b promql.FPoint) bool { return a.T == b.T && math.Float64bits(a.F) == math.Float64bits(b.F) }
			if err != nil || !slices.EqualFunc(got, want, same) {
				t.Errorf("%s gives %v, %v, want %v", encoding, got, err, want)
			}
			if encoding == chunkenc.EncXOR && len(want) > 1 {
				short, _ := chunkenc.FromData(encoding, chunk.Bytes()[:len(chunk.Bytes())/2])
				if _, err := d.decode(nil, short); err == nil {
					t.Error("half of a chunk was decoded")
				}
			}
		}
	})
}
