package broker

import (
	"bytes"
	"net/netip"
	"slices"
	"sync"
	"time"

	"warren/session"
	"warren/session/pacer"
)

const (
	// dtlsApplicationData is the first byte of a packet that carries SCTP (RFC 6347, section 4.1).
	dtlsApplicationData = 23
	// maxBacklog is for how long packets may be waiting when another message is admitted.
	maxBacklog = 3 * time.Millisecond
)

// sender releases a session's packets when its pacer allows. It works below DTLS, because pion has
// no hook for congestion control, and so that SCTP's retransmissions are paced too.
//
//	stream.Send --hasRoom?--> SCTP --> DTLS --> sender --> socket
//
// It writes to the socket under its lock, which keeps the packets in order; a write of UDP hardly
// blocks. The order of locks is stream.sendMu, sender.mu, path.mu.
type sender struct {
	transmit func(packet []byte, to netip.AddrPort) error // must not block for long
	// room is signalled when hasRoom may have become true.
	room chan struct{}

	mu     sync.Mutex
	pacer  *pacer.Pacer // nil during the handshake
	closed bool

	classifier

	queue      []outgoingPacket
	queueBytes int
	timer      *time.Timer // releases the queue

	repeats repeatBudget
}

func newSender(transmit func([]byte, netip.AddrPort) error) *sender {
	return &sender{transmit: transmit, room: make(chan struct{}, 1)}
}

// startPacing ends the handshake.
func (s *sender) startPacing(roundTrip time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pacer = pacer.New(roundTrip)
}

// close drops the data that waits. The control packets still leave, since they announce the end.
func (s *sender) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.queue {
		if p.kind == controlPacket {
			_ = s.transmit(p.data, p.to)
		}
	}

	s.closed = true
	s.queue = nil
}

func (s *sender) pace() session.Pace {
	s.mu.Lock()
	defer s.mu.Unlock()
	return session.Pace{Rate: s.pacer.Rate(), RoundTrip: s.pacer.RoundTrip()}
}

// hasRoom reports whether a message would start to leave at once.
func (s *sender) hasRoom() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hasRoomLocked()
}

func (s *sender) hasRoomLocked() bool {
	backlog := s.queueBytes + int(s.announced-s.packed)
	return backlog < s.pacer.Room() && float64(backlog) <= max(s.pacer.Rate()*maxBacklog.Seconds(), maxPacket)
}

func (s *sender) signalRoom() {
	if s.hasRoomLocked() {
		select {
		case s.room <- struct{}{}:
		default:
		}
	}
}

// announceMessage is called before SCTP gets a message of n bytes.
func (s *sender) announceMessage(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.announced += int64(n)
}

// setUnacked records how many of the announced bytes the other side has not acknowledged.
func (s *sender) setUnacked(n uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.acked = s.announced - int64(n)
	s.packed = max(s.packed, s.acked)
	s.pacer.Acked(time.Now(), s.acked)
	if n == 0 {
		s.dropNeedlessRetransmissions()
	}
	s.releaseQueue()
}

// tailState reports whether data that is not repeated may still be lost, and whether all data has left.
func (s *sender) tailState() (atRisk, hasLeft bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	hasLeft = s.packed == s.announced && len(s.queue) == 0
	return !s.closed && (s.acked < s.bulkEnd || !hasLeft), hasLeft
}

// writePacket sends a packet or queues a copy of it.
func (s *sender) writePacket(data []byte, to netip.AddrPort) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.pacer == nil {
		s.repeatHandshake(outgoingPacket{data: data, to: to})
		return s.transmit(data, to)
	}
	if len(data) == 0 || data[0] != dtlsApplicationData {
		return s.transmit(data, to)
	}

	// No packet overtakes another, because pion answers reordering with many retransmissions.
	now := time.Now()
	p := s.classifyPacket(now, data, to)
	defer s.releaseQueue()
	if len(s.queue) == 0 && (p.kind == controlPacket || s.pacer.Delay(now) == 0) {
		return s.releasePacket(p)
	}

	p.data = bytes.Clone(data)
	s.queue = append(s.queue, p)
	s.queueBytes += len(data)
	if p.kind == retransmission {
		s.dropNeedlessRetransmissions()
	}
	return nil
}

// releaseQueue sends the packets that are due, and sets the timer for the next.
func (s *sender) releaseQueue() {
	defer s.signalRoom()

	for len(s.queue) > 0 {
		if delay := s.pacer.Delay(time.Now()); delay > 0 && s.queue[0].kind != controlPacket {
			s.releaseAfter(delay)
			return
		}

		p := s.queue[0]
		s.queue[0] = outgoingPacket{}
		s.queue = s.queue[1:]
		s.queueBytes -= len(p.data)
		_ = s.releasePacket(p) // SCTP takes a failure for a loss
	}
}

// dropNeedlessRetransmissions keeps the queue about as short as the unacknowledged data. At each
// timeout SCTP writes all of that data again, even if it is only late or still waits here.
func (s *sender) dropNeedlessRetransmissions() {
	unacked := int(s.packed - s.acked)
	const headersAndPadding = dataHeaders + 32
	for s.queueBytes-len(s.queue)*headersAndPadding > unacked {
		i := slices.IndexFunc(s.queue, func(p outgoingPacket) bool { return p.kind == retransmission })
		if i < 0 {
			return
		}
		s.queueBytes -= len(s.queue[i].data)
		s.queue = slices.Delete(s.queue, i, i+1)
	}
}

func (s *sender) releaseAfter(delay time.Duration) {
	if s.timer != nil {
		s.timer.Reset(delay)
		return
	}

	s.timer = time.AfterFunc(delay, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.releaseQueue()
	})
}

func (s *sender) releasePacket(p outgoingPacket) error {
	now := time.Now()
	err := s.transmit(p.data, p.to)

	switch p.kind {
	case smallMessage:
		s.pacer.Sent(now, p.sizeOnLink(), p.end)
		s.repeatData(p, repeatDelay, lateRepeatDelay)
	case bulkData:
		s.pacer.Sent(now, p.sizeOnLink(), p.end)
	case retransmission:
		if p.isNewLoss {
			s.pacer.Lost()
			s.pacer.Charge(now, p.sizeOnLink())
		} else {
			s.pacer.ChargeRepair(now, p.sizeOnLink())
		}
		s.repeatData(p, lateRepeatDelay)
		if len(p.possibleRetransmission) > 0 {
			p.data = p.possibleRetransmission
			s.repeatData(p, lateRepeatDelay)
		}
	case controlPacket:
	}
	return err
}
