package scheduler

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/source"
	"warren/internal/retry"
)

const (
	// maxQueued bounds the queue, in bytes.
	maxQueued = 2 * source.MaxReport
	// fullReport is the size in bytes at which a report is sent without waiting for more polls.
	fullReport = 1 << 20
	// reportGap is the least time between reports, so that a burst of changes makes few.
	reportGap = 100 * time.Millisecond
	// framing is room for the tag, the length and the age of a poll in a report.
	framing = 16
)

// Queue holds polls until the node takes them. Its methods may be called from any goroutine.
type Queue struct {
	log    *slog.Logger
	wake   chan struct{}
	reader chan struct{} // holds a value while a call of Stream runs
	losses atomic.Uint64

	mu      sync.Mutex
	polls   []queued
	size    int       // of all polls with their framing, in bytes
	due     time.Time // when the next report is to be sent; meaningless without polls
	dropped int       // polls dropped since the log last said so
}

// queued is an encoded poll, and the time at which it was taken.
type queued struct {
	encoded []byte
	takenAt time.Time
}

// NewQueue returns an empty Queue.
func NewQueue(log *slog.Logger) *Queue {
	return &Queue{log: log, wake: make(chan struct{}, 1), reader: make(chan struct{}, 1)}
}

// Add queues a copy of p, to be reported within delay. It never blocks: a full queue drops its
// oldest polls, and the log says how many.
func (q *Queue) Add(p *agentlessv1.Poll, delay time.Duration) {
	encoded, err := proto.Marshal(p)
	if err != nil || len(encoded)+framing > source.MaxReport {
		q.log.Error("a poll was too large or malformed", "device", p.GetDevice(), "bytes", len(encoded), "err", err)
		encoded, _ = proto.Marshal(&agentlessv1.Poll{
			Device: p.GetDevice(), State: agentlessv1.PollState_POLL_STATE_UNKNOWN, Reason: "what the device has answered is too large or malformed to be reported",
		})
	}
	now := time.Now()
	q.mu.Lock()
	defer q.mu.Unlock()
	q.size += len(encoded) + framing
	if q.size >= fullReport {
		delay = 0
	}
	if due := now.Add(delay); len(q.polls) == 0 || due.Before(q.due) {
		q.due = due
		signal(q.wake)
	}
	q.polls = append(q.polls, queued{encoded, now.Add(-time.Duration(p.GetAgeMs()) * time.Millisecond)})
	for q.size > maxQueued {
		q.size -= len(q.polls[0].encoded) + framing
		q.polls[0] = queued{}
		q.polls = q.polls[1:]
		q.dropped++
		q.losses.Add(1)
	}
}

// awaitRoom waits until the queue is far from dropping polls. It returns false if ctx has ended.
func (q *Queue) awaitRoom(ctx context.Context) bool {
	for {
		q.mu.Lock()
		room := q.size < 2*fullReport
		q.mu.Unlock()
		if room || !retry.Pause(ctx, reportGap) {
			return ctx.Err() == nil
		}
	}
}

// Losses returns a counter that rises whenever a poll may not have reached the node.
func (q *Queue) Losses() uint64 { return q.losses.Load() }

// Stream calls send with an empty report, and then with each encoded report, until ctx ends or
// send fails. A second caller waits for the first to leave.
func (q *Queue) Stream(ctx context.Context, send func(encoded []byte) error) error {
	select {
	case q.reader <- struct{}{}:
	case <-ctx.Done():
		return connect.NewError(connect.CodeAborted, "another caller takes the reports")
	}
	defer func() {
		q.losses.Add(1)
		<-q.reader
	}()
	err := send(nil)
	for err == nil && ctx.Err() == nil {
		report, wait := q.take()
		if report == nil {
			retry.PauseOrWake(ctx, wait, q.wake)
			continue
		}
		err = send(report)
		if len(report) < fullReport {
			retry.Pause(ctx, reportGap)
		}
	}
	return err
}

// take removes the polls of the next report from the queue, and returns them encoded. If no report
// is due, it returns how long to wait.
func (q *Queue) take() (report []byte, wait time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.polls) == 0 {
		return nil, time.Hour
	}
	if wait = time.Until(q.due); wait > 0 {
		return nil, wait
	}
	if q.dropped > 0 {
		q.log.Warn("polls were dropped because the node did not take them", "count", q.dropped)
		q.dropped = 0
	}
	report = make([]byte, 0, min(q.size, fullReport))
	n := 0
	for _, poll := range q.polls {
		if len(report) >= fullReport || len(report)+len(poll.encoded)+framing > source.MaxReport {
			break
		}
		// Encoded messages merge when they are joined, and the later value of a field counts.
		age, _ := proto.Marshal(&agentlessv1.Poll{AgeMs: uint32(time.Since(poll.takenAt).Milliseconds())})
		report = protowire.AppendTag(report, 1, protowire.BytesType) // Report.polls
		report = protowire.AppendVarint(report, uint64(len(poll.encoded)+len(age)))
		report = append(report, poll.encoded...)
		report = append(report, age...)
		q.size -= len(poll.encoded) + framing
		n++
	}
	q.polls = slices.Delete(q.polls, 0, n)
	return report, 0
}
