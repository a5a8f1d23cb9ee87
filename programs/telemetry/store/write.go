package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"
	"github.com/prometheus/prometheus/tsdb/chunks"

	"warren/programs/telemetry/internal/peers"
)

// The limits of remote write.
const (
	maxWriteBytes    = 16 << 20 // of a request, compressed or not
	maxLabels        = 64
	maxLabelBytes    = 4096 // of all labels of a series
	maxWrittenSeries = 500_000
	maxAhead         = 10 * minute
)

// ErrRejected means that sending the same samples again would not help.
var ErrRejected = errors.New("samples were rejected")

// Write takes a request of Prometheus' remote write protocol, version 1, and
// passes it on to the other controllers. If it rejects some samples, it still
// stores the others.
func (s *Store) Write(ctx context.Context, request io.Reader) error {
	body, err := s.write(ctx, request)
	if body != nil {
		err = cmp.Or(s.passOnLate(ctx, body), err)
	}
	if body != nil && len(s.view.Load().peers) > 0 {
		select {
		case s.relays <- body:
		default: // they fetch it with their next fill
		}
	}
	return err
}

// passOnLate sends a primary storage the samples of a request that forwarding may have passed by.
// If it is down, the sender keeps them and tries again.
func (s *Store) passOnLate(ctx context.Context, body []byte) error {
	remote := s.view.Load().settings.Remote
	if !remote.Primary {
		return nil
	}
	// The leader's mark is at most two rounds ahead of the one that is known here.
	passed := min(s.progress.overview().sent()+2*forwardEvery.Milliseconds(), s.now()-forwardDelay)
	runs, err := decodeRuns(body, maxWriteBytes)
	late := batcher{send: func(runs []run) error { return remote.write(ctx, s.outside, runs) }}
	for _, r := range runs {
		r, _ := admit(r, s.horizon(), passed) // write has reported what it refuses
		late.add(run{labels.NewBuilder(r.labels).Del(nodeLabel).Labels(), r.samples})
	}
	switch err = cmp.Or(err, late.flush()); {
	case refused(err):
		return fmt.Errorf("%w by the remote storage: %w", ErrRejected, err)
	case err != nil:
		return fmt.Errorf("late samples do not reach the remote storage: %w", err)
	}
	return nil
}

// write returns the request's body if samples of it were stored.
func (s *Store) write(ctx context.Context, request io.Reader) ([]byte, error) {
	body, err := io.ReadAll(io.LimitReader(request, maxWriteBytes+1))
	if err != nil {
		return nil, err
	}
	runs, err := decodeRuns(body, maxWriteBytes)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRejected, err)
	}
	var rejected error
	from := s.horizon()
	to := s.now() + maxAhead
	err = s.update(ctx, deliveryReserve, func(tx *transaction) error {
		for _, r := range runs {
			r, err := admit(r, from, to)
			if len(r.samples) > 0 && s.written.Load() >= maxWrittenSeries && !tx.knows(r.labels) {
				r.samples, err = nil, fmt.Errorf("more than %d series are being written", maxWrittenSeries)
			}
			if err != nil && rejected == nil {
				rejected = fmt.Errorf("%w: %.100q: %w", ErrRejected, r.name(), err)
			}
			if err := tx.appendRun(r); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return body, rejected
}

// admit returns what may be stored of a series from outside, and why the rest may not.
func admit(r run, from, to int64) (run, error) {
	none := run{labels: r.labels}
	_, repeated := r.labels.HasDuplicateLabelNames()
	switch name := r.name(); {
	case strings.HasPrefix(name, "warren_"), strings.HasPrefix(name, "warren:"):
		return none, errors.New("names that begin with warren_ or warren: are reserved")
	case r.labels.Len() > maxLabels, r.labels.ByteSize() > maxLabelBytes:
		return none, fmt.Errorf("a series may have %d labels of %d bytes in all", maxLabels, maxLabelBytes)
	case name == "", repeated, !r.labels.IsValid(model.UTF8Validation):
		return none, errors.New("a series needs a name, and labels that are distinct and UTF-8")
	}
	b := labels.NewBuilder(r.labels)
	if node := r.labels.Get(nodeLabel); node != "" {
		name := nodeLabel
		for r.labels.Has(name) {
			name = "exported_" + name
		}
		b.Set(name, node)
	}
	timely := slices.DeleteFunc(r.samples, func(p prompb.Sample) bool { return p.Timestamp < from || p.Timestamp > to })
	out := run{b.Set(nodeLabel, writtenOwner).Labels(), timely}
	if len(timely) < len(r.samples) {
		return out, errors.New("a sample is older than the retention or more than 10 minutes ahead; check the sender's clock")
	}
	return out, nil
}

// writtenCount counts the remote-written series that the tsdb has in memory.
type writtenCount struct{ atomic.Int64 }

func (*writtenCount) PreCreation(labels.Labels) error { return nil }

func (c *writtenCount) PostCreation(l labels.Labels) {
	if l.Get(nodeLabel) == writtenOwner {
		c.Add(1)
	}
}

func (c *writtenCount) PostDeletion(deleted map[chunks.HeadSeriesRef]labels.Labels) {
	for _, l := range deleted {
		if l.Get(nodeLabel) == writtenOwner {
			c.Add(-1)
		}
	}
}

// runRelay passes remote writes on, so that all controllers have them at once.
func (s *Store) runRelay(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case body := <-s.relays:
			for _, peer := range s.view.Load().peers {
				if err := peers.Post(ctx, s.cfg.Peers, peer, writePath, body, 5*time.Second, discard); err != nil {
					s.cfg.Log.Debug("remote write was not passed on", "peer", peer, "err", err)
				}
			}
		}
	}
}

// encodeRuns writes the body of a remote write request.
func encodeRuns(runs []run) ([]byte, error) {
	request := prompb.WriteRequest{Timeseries: make([]prompb.TimeSeries, len(runs))}
	for i, r := range runs {
		request.Timeseries[i] = prompb.TimeSeries{Labels: prompb.FromLabels(r.labels, nil), Samples: r.samples}
	}
	plain, err := request.Marshal()
	return snappy.Encode(nil, plain), err
}

func decodeRuns(body []byte, limit int) ([]run, error) {
	if size, _ := snappy.DecodedLen(body); max(size, len(body)) > limit {
		return nil, fmt.Errorf("the request is larger than %d MiB", limit>>20)
	}
	var request prompb.WriteRequest
	plain, err := snappy.Decode(nil, body)
	if err := cmp.Or(err, request.Unmarshal(plain)); err != nil {
		return nil, fmt.Errorf("the request is no Snappy-compressed WriteRequest: %w", err)
	}
	b := labels.NewScratchBuilder(8)
	runs := make([]run, len(request.Timeseries))
	for i, ts := range request.Timeseries {
		runs[i] = run{ts.ToLabels(&b, nil), ts.Samples}
	}
	return runs, nil
}
