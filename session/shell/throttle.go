package shell

import (
	"context"
	"sync"
	"time"

	"warren/session"
)

const (
	// batchTime is for how much of the link's time output is read at once.
	batchTime = 20 * time.Millisecond
	minBatch  = 2 << 10
	maxBatch  = Window / 2
	// unreadTime is how long the technician's screen may need for output that has arrived.
	unreadTime = 100 * time.Millisecond
	// maxUnread is the widest window. The narrowest is Window, on which clients may count.
	maxUnread = 2 << 20
	// maxOutputRate, in bytes a second, keeps the window narrow on short paths, because the holder
	// keeps a window of output in memory.
	maxOutputRate = 4 << 20
)

// credit says how far a program's stdout may run ahead. The zero value leaves only the usual Window.
type credit struct {
	// forwarded is the offset up to which the output has left for the technician.
	forwarded uint64
	// batch is how much is read at once, and how much may wait beyond forwarded.
	batch int
	// window is how much may be unacknowledged.
	window int
}

func (c credit) isValid() bool {
	hasValidBatch := minBatch <= c.batch && c.batch <= maxBatch
	return hasValidBatch && Window <= c.window && c.window <= maxUnread
}

// throttle is a stream that bounds the output ahead of the technician by time, so that Ctrl-C acts
// at once. It watches the frames, and grants credit to whatever reads the program's output.
//
//	program --batch--> throttle --the pacer's window--> technician's screen
//	   ^------credit------'  <-------acknowledgements--------'
type throttle struct {
	session.Stream

	link  session.Paced
	grant func(credit) // must not block

	mu        sync.Mutex
	granted   credit
	forwarded uint64
	acks      []timedAck // those of the last few round trips, and the one before them
	// caughtUpAt is when so little was unread that no acknowledgement was due.
	caughtUpAt time.Time
}

type timedAck struct {
	at     time.Time
	offset uint64
}

// Send implements session.Stream.
func (t *throttle) Send(ctx context.Context, message []byte) error {
	if err := t.Stream.Send(ctx, message); err != nil {
		return err
	}

	if f, _ := decodeFrame(message); f.kind == frameStdout {
		t.mu.Lock()
		defer t.mu.Unlock()
		hasCaughtUp := len(t.acks) == 0 || f.offset < t.acks[len(t.acks)-1].offset+ackEvery
		if hasCaughtUp {
			t.caughtUpAt = time.Now()
		}
		t.forwarded = f.offset + uint64(len(f.data))
		if t.forwarded-t.granted.forwarded >= uint64(t.granted.batch/2) {
			t.renewCredit()
		}
	}
	return nil
}

// Receive implements session.Stream.
func (t *throttle) Receive(ctx context.Context) ([]byte, error) {
	message, err := t.Stream.Receive(ctx)
	if f, _ := decodeFrame(message); f.kind == frameAck && f.channel == Stdout {
		t.recordAck(f.offset)
	}
	return message, err
}

func (t *throttle) recordAck(offset uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if n := len(t.acks); n == 0 || offset > t.acks[n-1].offset {
		t.acks = append(t.acks, timedAck{time.Now(), offset})
	}
	t.renewCredit()
}

func (t *throttle) renewCredit() {
	pace := t.link.Pace()
	t.granted = credit{
		forwarded: t.forwarded,
		batch:     min(max(pace.BytesIn(batchTime), minBatch), maxBatch),
		window:    t.unreadLimit(pace),
	}
	t.grant(t.granted)
}

// unreadLimit returns the window that suits the speed at which the technician's screen reads.
func (t *throttle) unreadLimit(pace session.Pace) int {
	period := pace.RepairTime() + unreadTime
	for len(t.acks) > 1 && time.Since(t.acks[1].at) > period {
		t.acks = t.acks[1:]
	}
	if len(t.acks) == 0 { // the client accepts more than Window from its first acknowledgement on
		return Window
	}

	// The screen counts as fast until it has had enough output to show its speed.
	spare := 2 * ackEvery
	if time.Since(t.caughtUpAt) < period {
		spare = 2 * Window
	}

	readLately := min(t.acks[len(t.acks)-1].offset-t.acks[0].offset, maxUnread)
	needed := int(maxOutputRate * pace.RepairTime().Seconds())
	return max(min(spare+int(readLately)*3/2, needed, maxUnread), Window)
}
