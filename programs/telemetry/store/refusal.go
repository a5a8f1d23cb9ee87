package store

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"strings"
	"sync"
)

const (
	// maxSplits bounds, for one round, the search for the machines whose samples are
	// refused. A storage may refuse everything.
	maxSplits = 256
	// lossShownFor is how long a loss stays among the problems.
	lossShownFor = hour
)

// refused reports whether the storage will never take a request as it is. Older
// versions of Prometheus answer 500 to a sample outside their out-of-order window.
func refused(err error) bool {
	return statusOf(err) == http.StatusBadRequest || statusOf(err) == http.StatusConflict || tooOld(err)
}

func tooOld(err error) bool {
	status, _ := errors.AsType[statusError](err)
	return status.tooOld
}

// salvage sends the samples of a refused request again in parts, since Prometheus
// drops a whole request for one sample. The oldest go first: once the storage has
// a sample of a series, it takes no earlier one.
func (f *forwarder) salvage(ctx context.Context, runs []run) error {
	for _, part := range byAge(runs, f.now()) {
		if err := f.sendPart(ctx, part); err != nil {
			return err
		}
	}
	return nil
}

// sendPart sends samples of about the same age. If they are refused for another
// reason than that, it sends each half of their owners by itself.
func (f *forwarder) sendPart(ctx context.Context, runs []run) error {
	err := f.writeWithinRate(ctx, runs)
	if !refused(err) {
		return err
	}
	byOwner := map[string][]run{}
	for _, r := range runs {
		owner := r.labels.Get(nodeLabel)
		byOwner[owner] = append(byOwner[owner], r)
	}
	if tooOld(err) || len(byOwner) == 1 || f.splits == maxSplits {
		f.losses.add(f.now(), runs, err)
		for _, r := range runs {
			owners := []string{r.labels.Get(nodeLabel)}
			if owners[0] == "" {
				owners = ownersWith(nil)
			}
			for _, owner := range owners {
				f.sent.Lacking[owner] = f.sent.Lacking[owner].with(interval{r.samples[0].Timestamp, r.samples[len(r.samples)-1].Timestamp})
			}
		}
		return nil
	}
	f.splits++
	owners := slices.Collect(maps.Values(byOwner))
	for half := range slices.Chunk(owners, (len(owners)+1)/2) {
		if err := f.sendPart(ctx, slices.Concat(half...)); err != nil {
			return err
		}
	}
	return nil
}

// byAge divides samples into spans of time, oldest first. A span is a minute for
// the last two hours, and 1/120 of its age before that, so that a week has 650.
func byAge(runs []run, now int64) [][]run {
	const exact = 120
	span := func(t int64) int {
		minutes := float64(now-t) / float64(minute)
		if minutes > exact {
			minutes = exact * (1 + math.Log(minutes/exact))
		}
		return int(minutes)
	}
	spans := map[int][]run{}
	for _, r := range runs {
		for rest := r.samples; len(rest) > 0; {
			n := 1
			at := span(rest[0].Timestamp)
			for n < len(rest) && span(rest[n].Timestamp) == at {
				n++
			}
			spans[at] = append(spans[at], run{r.labels, rest[:n]})
			rest = rest[n:]
		}
	}
	var out [][]run
	for _, at := range slices.Backward(slices.Sorted(maps.Keys(spans))) {
		out = append(out, spans[at])
	}
	return out
}

// losses counts the samples that the remote storage has refused lately.
type losses struct {
	mu sync.Mutex
	// byCause is keyed by whether the samples were too old.
	byCause map[bool]*loss
}

type loss struct {
	samples     int
	first, last int64 // the times of the samples
	devices     map[string]bool
	err         error
	at          int64
}

func (l *losses) add(now int64, runs []run, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byCause == nil {
		l.byCause = map[bool]*loss{}
	}
	sum := l.byCause[tooOld(err)]
	if sum == nil || now-sum.at > lossShownFor {
		sum = &loss{first: math.MaxInt64, devices: map[string]bool{}}
		l.byCause[tooOld(err)] = sum
	}
	sum.err = err
	sum.at = now
	for _, r := range runs {
		sum.samples += len(r.samples)
		sum.first = min(sum.first, r.samples[0].Timestamp)
		sum.last = max(sum.last, r.samples[len(r.samples)-1].Timestamp)
		switch owner := r.labels.Get(nodeLabel); {
		case isDevice(owner): // which not everybody may know of
			sum.devices["devices without an agent"] = true
		case owner != "":
			sum.devices[r.labels.Get(deviceLabel)] = true
		default:
			sum.devices["recorded or remote-written series"] = true
		}
	}
}

// problems has a sentence for each cause.
func (l *losses) problems(now int64) []string {
	const named = 3
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []string
	for old, sum := range l.byCause {
		if now-sum.at > lossShownFor {
			continue
		}
		devices := slices.Sorted(maps.Keys(sum.devices))
		if len(devices) > named {
			devices = append(devices[:named], fmt.Sprintf("and %d more", len(devices)-named))
		}
		why := fmt.Sprintf(": %v. Check the address in warren storage show. The storage's log has the reason.", sum.err)
		if old {
			why = " as too old. The controllers still have them. For Prometheus or Mimir to take late samples, set its out_of_order_time_window."
		}
		out = append(out, fmt.Sprintf("The remote storage rejected %d samples of %s from %s to %s UTC%s",
			sum.samples, strings.Join(devices, ", "), date(sum.first), date(sum.last), why))
	}
	slices.Sort(out)
	return out
}
