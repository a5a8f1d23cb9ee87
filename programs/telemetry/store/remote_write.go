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
	maxWriteBytes    = 16 << 20 // for a request, both compressed and uncompressed
	maxLabels        = 64
	maxLabelBytes    = 4096 // for all labels of a series together
	maxWrittenSeries = 500_000
	// maxAhead is how far in the future a sample may be.
	maxAhead = 10 * minute
)

// ErrRejected means that sending the same samples again would not help.
var ErrRejected = errors.New("samples were rejected")

// Write stores a request in Prometheus' remote write protocol, version 1, and passes it on to the
// other controllers. If it rejects some samples, it still stores the others.
func (s *Store) Write(ctx context.Context, request io.Reader) error {
	body, err := s.storeRequest(ctx, request)
	if body != nil {
		err = cmp.Or(s.forwardLateSamples(ctx, body), err)
	}
	if body != nil && len(s.view.Load().peers) > 0 {
		select {
		case s.relayQueue <- body:
		default: // the queue is full; the peers will copy these samples when they next fill their gaps
		}
	}
	return err
}

// forwardLateSamples sends a request's samples straight to the primary storage if they are so old
// that regular forwarding may have passed their time. If the storage is down, it returns an error,
// so that the sender keeps the samples and tries again.
func (s *Store) forwardLateSamples(ctx context.Context, body []byte) error {
	remote := s.view.Load().settings.Remote
	if !remote.Primary {
		return nil
	}

	// The leader's cursor is at most two rounds ahead of the cursor that this controller knows.
	lateUntil := min(s.progress.peek().forwardedUntil()+2*forwardInterval.Milliseconds(), s.now()-forwardDelay)
	runs, err := decodeRuns(body, maxWriteBytes)
	late := batcher{send: func(runs []sampleRun) error { return remote.writeSamples(ctx, s.remoteClient, runs) }}
	for _, r := range runs {
		// storeRequest has already reported the invalid samples.
		r, _ := admitSeries(r, s.retentionHorizon(), lateUntil)
		late.add(sampleRun{labels.NewBuilder(r.labels).Del(nodeLabel).Labels(), r.samples})
	}

	switch err = cmp.Or(err, late.flush()); {
	case isRefusal(err):
		return fmt.Errorf("%w by the remote storage: %w", ErrRejected, err)
	case err != nil:
		return fmt.Errorf("late samples do not reach the remote storage: %w", err)
	}
	return nil
}

// storeRequest stores the valid samples of a remote write request. If it has committed them, it
// returns the request's body, even if it also returns ErrRejected for other samples.
func (s *Store) storeRequest(ctx context.Context, request io.Reader) ([]byte, error) {
	body, err := io.ReadAll(io.LimitReader(request, maxWriteBytes+1))
	if err != nil {
		return nil, err
	}
	runs, err := decodeRuns(body, maxWriteBytes)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRejected, err)
	}

	var rejected error
	from := s.retentionHorizon()
	to := s.now() + maxAhead
	err = s.withTransaction(ctx, deliveryReserve, func(tx *transaction) error {
		for _, r := range runs {
			r, err := admitSeries(r, from, to)
			if len(r.samples) > 0 && s.writtenSeries.Load() >= maxWrittenSeries && !tx.hasSeriesInMemory(r.labels) {
				r.samples, err = nil, fmt.Errorf("more than %d series are being written", maxWrittenSeries)
			}
			if err != nil && rejected == nil {
				rejected = fmt.Errorf("%w: %.100q: %w", ErrRejected, r.metricName(), err)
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

// admitSeries validates a remote-written series. It returns the samples between from and to, under
// the labels to store. If it leaves out any samples, the error says why.
func admitSeries(r sampleRun, from, to int64) (sampleRun, error) {
	none := sampleRun{labels: r.labels}
	_, repeated := r.labels.HasDuplicateLabelNames()
	switch name := r.metricName(); {
	case strings.HasPrefix(name, "warren_"), strings.HasPrefix(name, "warren:"):
		return none, errors.New("names that begin with warren_ or warren: are reserved")
	case r.labels.Len() > maxLabels, r.labels.ByteSize() > maxLabelBytes:
		return none, fmt.Errorf("a series may have %d labels of %d bytes in all", maxLabels, maxLabelBytes)
	case name == "", repeated, !r.labels.IsValid(model.UTF8Validation):
		return none, errors.New("a series needs a name, and labels that are distinct and UTF-8")
	}

	// The node label is needed for the owner, so the sender's own node label is renamed.
	b := labels.NewBuilder(r.labels)
	if node := r.labels.Get(nodeLabel); node != "" {
		name := nodeLabel
		for r.labels.Has(name) {
			name = "exported_" + name
		}
		b.Set(name, node)
	}

	inRange := slices.DeleteFunc(r.samples, func(p prompb.Sample) bool { return p.Timestamp < from || p.Timestamp > to })
	out := sampleRun{b.Set(nodeLabel, writtenOwner).Labels(), inRange}
	if len(inRange) < len(r.samples) {
		return out, errors.New("a sample is older than the retention or more than 10 minutes ahead; check the sender's clock")
	}
	return out, nil
}

// writtenCounter counts the remote-written series that the tsdb has in memory. It implements
// tsdb.SeriesLifecycleCallback.
type writtenCounter struct{ atomic.Int64 }

func (*writtenCounter) PreCreation(labels.Labels) error { return nil }

func (c *writtenCounter) PostCreation(l labels.Labels) {
	if l.Get(nodeLabel) == writtenOwner {
		c.Add(1)
	}
}

func (c *writtenCounter) PostDeletion(deleted map[chunks.HeadSeriesRef]labels.Labels) {
	for _, l := range deleted {
		if l.Get(nodeLabel) == writtenOwner {
			c.Add(-1)
		}
	}
}

// runRelay passes remote write requests on to the other controllers, so that they have the samples
// at once.
func (s *Store) runRelay(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case body := <-s.relayQueue:
			for _, peer := range s.view.Load().peers {
				if err := peers.Post(ctx, s.cfg.Peers, peer, writePath, body, 5*time.Second, ignoreBody); err != nil {
					s.cfg.Log.Debug("remote write was not passed on", "peer", peer, "err", err)
				}
			}
		}
	}
}

// encodeRuns returns the body of a remote write request.
func encodeRuns(runs []sampleRun) ([]byte, error) {
	request := prompb.WriteRequest{Timeseries: make([]prompb.TimeSeries, len(runs))}
	for i, r := range runs {
		request.Timeseries[i] = prompb.TimeSeries{Labels: prompb.FromLabels(r.labels, nil), Samples: r.samples}
	}
	uncompressed, err := request.Marshal()
	return snappy.Encode(nil, uncompressed), err
}

// decodeRuns parses the body of a remote write request of at most limit bytes, compressed or not.
func decodeRuns(body []byte, limit int) ([]sampleRun, error) {
	if size, _ := snappy.DecodedLen(body); max(size, len(body)) > limit {
		return nil, fmt.Errorf("the request is larger than %d MiB", limit>>20)
	}

	var request prompb.WriteRequest
	uncompressed, err := snappy.Decode(nil, body)
	if err := cmp.Or(err, request.Unmarshal(uncompressed)); err != nil {
		return nil, fmt.Errorf("the request is no Snappy-compressed WriteRequest: %w", err)
	}

	b := labels.NewScratchBuilder(8)
	runs := make([]sampleRun, len(request.Timeseries))
	for i, ts := range request.Timeseries {
		runs[i] = sampleRun{ts.ToLabels(&b, nil), ts.Samples}
	}
	return runs, nil
}
