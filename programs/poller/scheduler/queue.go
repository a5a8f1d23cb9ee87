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
	// maxQueuedBytes bounds the size of the queue.
	maxQueuedBytes = 2 * source.MaxReport
	// fullReportBytes is the size at which a report is sent without waiting for more polls.
	fullReportBytes = 1 << 20
	// minReportGap is the minimum time between two reports, so that a burst of changes results in
	// only a few reports.
	minReportGap = 100 * time.Millisecond
	// framingBytes is the space that a report needs for each poll's tag, length and age.
	framingBytes = 16
)

// Queue holds polls until the node takes them, in batches called reports. Its methods may be called
// from any goroutine.
type Queue struct {
	log        *slog.Logger
	wake       chan struct{}
	streamLock chan struct{} // holds a value while a call of Stream runs
	losses     atomic.Uint64

	mu         sync.Mutex
	polls      []queuedPoll
	totalBytes int       // the size of all polls with their framing
	due        time.Time // when the next report is to be sent; meaningless without polls
	dropped    int       // polls dropped since the last warning in the log
}

// queuedPoll is an encoded poll, and the time at which the poll was taken.
type queuedPoll struct {
	encoded []byte
	takenAt time.Time
}

// NewQueue returns an empty Queue.
func NewQueue(log *slog.Logger) *Queue {
	return &Queue{log: log, wake: make(chan struct{}, 1), streamLock: make(chan struct{}, 1)}
}

// Add queues a copy of p, to be reported within delay. It never blocks: a full queue drops its
// oldest polls, and the number of dropped polls is logged later.
func (q *Queue) Add(p *agentlessv1.Poll, delay time.Duration) {
	encoded, err := proto.Marshal(p)
	if err != nil || len(encoded)+framingBytes > source.MaxReport {
		q.log.Error("a poll was too large or malformed", "device", p.GetDevice(), "bytes", len(encoded), "err", err)
		encoded, _ = proto.Marshal(&agentlessv1.Poll{
			Device: p.GetDevice(), State: agentlessv1.PollState_POLL_STATE_UNKNOWN, Reason: "what the device has answered is too large or malformed to be reported",
		})
	}

	now := time.Now()
	q.mu.Lock()
	defer q.mu.Unlock()

	q.totalBytes += len(encoded) + framingBytes
	if q.totalBytes >= fullReportBytes {
		delay = 0
	}
	if due := now.Add(delay); len(q.polls) == 0 || due.Before(q.due) {
		q.due = due
		wakeReader(q.wake)
	}

	q.polls = append(q.polls, queuedPoll{encoded, now.Add(-time.Duration(p.GetAgeMs()) * time.Millisecond)})
	for q.totalBytes > maxQueuedBytes {
		q.totalBytes -= len(q.polls[0].encoded) + framingBytes
		q.polls[0] = queuedPoll{}
		q.polls = q.polls[1:]
		q.dropped++
		q.losses.Add(1)
	}
}

// awaitRoom waits until the queue is well below the size at which it drops polls. It returns false
// if ctx has ended.
func (q *Queue) awaitRoom(ctx context.Context) bool {
	for {
		q.mu.Lock()
		hasRoom := q.totalBytes < 2*fullReportBytes
		q.mu.Unlock()
		if hasRoom || !retry.Pause(ctx, minReportGap) {
			return ctx.Err() == nil
		}
	}
}

// Losses returns a counter that rises whenever a poll may not have reached the node.
func (q *Queue) Losses() uint64 { return q.losses.Load() }

// Stream calls send with an empty report, and then with each encoded report, until ctx ends or send
// fails. A second call of Stream waits until the first has returned.
func (q *Queue) Stream(ctx context.Context, send func(encoded []byte) error) error {
	select {
	case q.streamLock <- struct{}{}:
	case <-ctx.Done():
		return connect.NewError(connect.CodeAborted, "another caller takes the reports")
	}
	defer func() {
		// The last report may not have reached the node.
		q.losses.Add(1)
		<-q.streamLock
	}()

	err := send(nil)
	for err == nil && ctx.Err() == nil {
		report, wait := q.takeReport()
		if report == nil {
			retry.PauseOrWake(ctx, wait, q.wake)
			continue
		}

		err = send(report)
		if len(report) < fullReportBytes {
			retry.Pause(ctx, minReportGap)
		}
	}
	return err
}

// takeReport removes the polls of the next report from the queue, and returns the encoded report.
// If no report is due, it returns nil and the time to wait.
func (q *Queue) takeReport() (report []byte, wait time.Duration) {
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

	report = make([]byte, 0, min(q.totalBytes, fullReportBytes))
	n := 0
	for _, poll := range q.polls {
		if len(report) >= fullReportBytes || len(report)+len(poll.encoded)+framingBytes > source.MaxReport {
			break
		}

		// Set the poll's age by appending a second encoded Poll. Protobuf merges concatenated
		// messages, and the later value of a field wins.
		age, _ := proto.Marshal(&agentlessv1.Poll{AgeMs: uint32(time.Since(poll.takenAt).Milliseconds())})
		report = protowire.AppendTag(report, 1, protowire.BytesType) // Report.polls
		report = protowire.AppendVarint(report, uint64(len(poll.encoded)+len(age)))
		report = append(report, poll.encoded...)
		report = append(report, age...)
		q.totalBytes -= len(poll.encoded) + framingBytes
		n++
	}

	q.polls = slices.Delete(q.polls, 0, n)
	return report, 0
}
