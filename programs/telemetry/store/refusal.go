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
	// maxSplits limits how often refused requests are halved in one round, in the search for the
	// machines whose samples are refused. A storage may refuse everything.
	maxSplits = 256
	// lossReportPeriod is how long refused samples are listed as a problem.
	lossReportPeriod = hour
)

// isRefusal reports whether err means that the remote storage will never accept the request as it
// is. Older versions of Prometheus answer with status 500 to a sample outside their out-of-order
// window.
func isRefusal(err error) bool {
	return statusOf(err) == http.StatusBadRequest || statusOf(err) == http.StatusConflict || isTooOld(err)
}

func isTooOld(err error) bool {
	status, _ := errors.AsType[statusError](err)
	return status.tooOld
}

// resendInParts sends the samples of a refused request again in parts, since Prometheus drops a
// whole request because of one sample. The oldest samples go first: once the storage has a sample
// of a series, it accepts no earlier one.
func (f *forwarder) resendInParts(ctx context.Context, runs []sampleRun) error {
	for _, part := range groupByAge(runs, f.now()) {
		if err := f.sendPart(ctx, part); err != nil {
			return err
		}
	}
	return nil
}

// sendPart sends samples of about the same age. If they are refused for a reason other than their
// age, it splits their owners into two halves and sends each half separately. Samples that are
// still refused are recorded as lost.
func (f *forwarder) sendPart(ctx context.Context, runs []sampleRun) error {
	err := f.writeWithRetry(ctx, runs)
	if !isRefusal(err) {
		return err
	}

	byOwner := map[string][]sampleRun{}
	for _, r := range runs {
		owner := r.labels.Get(nodeLabel)
		byOwner[owner] = append(byOwner[owner], r)
	}

	if isTooOld(err) || len(byOwner) == 1 || f.splits == maxSplits {
		f.losses.recordLoss(f.now(), runs, err)
		for _, r := range runs {
			owners := []string{r.labels.Get(nodeLabel)}
			// Recorded and remote-written series are sent without an owner, so the loss counts for
			// both.
			if owners[0] == "" {
				owners = withPseudoOwners(nil)
			}
			for _, owner := range owners {
				f.progress.Lacking[owner] = f.progress.Lacking[owner].extendedBy(interval{r.samples[0].Timestamp, r.samples[len(r.samples)-1].Timestamp})
			}
		}
		return nil
	}

	f.splits++
	groups := slices.Collect(maps.Values(byOwner))
	for half := range slices.Chunk(groups, (len(groups)+1)/2) {
		if err := f.sendPart(ctx, slices.Concat(half...)); err != nil {
			return err
		}
	}
	return nil
}

// groupByAge divides samples into buckets by age, and returns the oldest bucket first. A bucket
// spans one minute in the last two hours, and 1/120 of its age before that, so that a week has 650
// buckets.
func groupByAge(runs []sampleRun, now int64) [][]sampleRun {
	const linearMinutes = 120
	bucketOf := func(t int64) int {
		minutes := float64(now-t) / float64(minute)
		if minutes > linearMinutes {
			minutes = linearMinutes * (1 + math.Log(minutes/linearMinutes))
		}
		return int(minutes)
	}

	buckets := map[int][]sampleRun{}
	for _, r := range runs {
		for rest := r.samples; len(rest) > 0; {
			n := 1
			bucket := bucketOf(rest[0].Timestamp)
			for n < len(rest) && bucketOf(rest[n].Timestamp) == bucket {
				n++
			}
			buckets[bucket] = append(buckets[bucket], sampleRun{r.labels, rest[:n]})
			rest = rest[n:]
		}
	}

	var out [][]sampleRun
	for _, bucket := range slices.Backward(slices.Sorted(maps.Keys(buckets))) {
		out = append(out, buckets[bucket])
	}
	return out
}

// lossTracker counts the samples that the remote storage has refused lately.
type lossTracker struct {
	mu sync.Mutex
	// byCause is keyed by whether the samples were too old.
	byCause map[bool]*loss
}

// loss sums up the samples that were refused for one cause.
type loss struct {
	samples     int
	first, last int64 // the times of the oldest and newest samples
	// devices holds the names to show for the samples' owners.
	devices     map[string]bool
	lastErr     error
	lastRefusal int64
}

func (l *lossTracker) recordLoss(now int64, runs []sampleRun, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.byCause == nil {
		l.byCause = map[bool]*loss{}
	}
	total := l.byCause[isTooOld(err)]
	if total == nil || now-total.lastRefusal > lossReportPeriod {
		total = &loss{first: math.MaxInt64, devices: map[string]bool{}}
		l.byCause[isTooOld(err)] = total
	}

	total.lastErr = err
	total.lastRefusal = now
	for _, r := range runs {
		total.samples += len(r.samples)
		total.first = min(total.first, r.samples[0].Timestamp)
		total.last = max(total.last, r.samples[len(r.samples)-1].Timestamp)
		switch owner := r.labels.Get(nodeLabel); {
		case isDevice(owner): // not named, since not every reader may know of the device
			total.devices["devices without an agent"] = true
		case owner != "":
			total.devices[r.labels.Get(deviceLabel)] = true
		default:
			total.devices["recorded or remote-written series"] = true
		}
	}
}

// describeLosses returns one message for each cause of recent losses.
func (l *lossTracker) describeLosses(now int64) []string {
	const maxNamed = 3
	l.mu.Lock()
	defer l.mu.Unlock()

	var out []string
	for tooOld, total := range l.byCause {
		if now-total.lastRefusal > lossReportPeriod {
			continue
		}

		devices := slices.Sorted(maps.Keys(total.devices))
		if len(devices) > maxNamed {
			devices = append(devices[:maxNamed], fmt.Sprintf("and %d more", len(devices)-maxNamed))
		}
		reason := fmt.Sprintf(": %v. Check the address in warren storage show. The storage's log has the reason.", total.lastErr)
		if tooOld {
			reason = " as too old. The controllers still have them. For Prometheus or Mimir to take late samples, set its out_of_order_time_window."
		}

		out = append(out, fmt.Sprintf("The remote storage rejected %d samples of %s from %s to %s UTC%s",
			total.samples, strings.Join(devices, ", "), formatTime(total.first), formatTime(total.last), reason))
	}
	slices.Sort(out)
	return out
}
