package broker

import (
	"context"
	"fmt"
	"time"

	"warren/session"
)

// minProbeDelay is the shortest silence after which the tail of the data is probed.
const minProbeDelay = 10 * time.Millisecond

// Send implements session.Stream.
func (s *stream) Send(ctx context.Context, message []byte) error {
	if n := len(message); n == 0 || n > session.MaxMessage {
		return fmt.Errorf("message of %d bytes, want 1 to %d: %w", n, session.MaxMessage, session.ErrInvalid)
	}

	for {
		if err := s.endError(); err != nil {
			return err
		}
		sent, err := s.trySend(message)
		if sent || err != nil {
			return err
		}

		select {
		case <-s.sender.room:
		case <-s.ended:
		case <-s.link.peerLost:
			return session.ErrLost
		case <-s.link.channelEnded:
			return session.ErrLost
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// Pace implements session.Paced.
func (s *stream) Pace() session.Pace { return s.sender.pace() }

// trySend hands the message to SCTP if the path has room.
func (s *stream) trySend(message []byte) (sent bool, err error) {
	s.sendMu.Lock()
	defer s.sendMu.Unlock()
	if !s.sender.hasRoom() {
		return false, nil
	}

	const isText = false
	if err := s.writeMessage(message, isText); err != nil {
		// This does not end the stream: messages that have already arrived can still be read.
		return false, session.ErrLost
	}

	if len(message)+dataHeaders >= smallPacket {
		// RACK allows a quarter of a round trip for reordering, so an earlier probe would show nothing.
		s.probeAfter(max(s.Pace().RoundTrip/3, minProbeDelay))
	}
	return true, nil
}

// writeMessage hands a message to SCTP. The caller holds sendMu.
func (s *stream) writeMessage(message []byte, isText bool) error {
	s.sender.announceMessage(max(len(message), 1)) // an empty message travels as one byte
	_, err := s.link.raw.WriteDataChannel(message, isText)
	s.reportUnacked()
	return err
}

func (s *stream) handleAck() {
	s.sendMu.Lock()
	defer s.sendMu.Unlock()
	s.reportUnacked()
}

// reportUnacked tells the sender how much is unacknowledged. It keeps the channel's threshold just
// below that, which makes pion call handleAck for every acknowledgement. The caller holds sendMu.
func (s *stream) reportUnacked() {
	for {
		unacked := s.link.raw.BufferedAmount()
		s.link.raw.SetBufferedAmountLowThreshold(max(unacked, 1) - 1)
		if s.link.raw.BufferedAmount() == unacked {
			s.sender.setUnacked(unacked)
			return
		}
	}
}

// probeAfter schedules probeTail. The caller holds sendMu.
func (s *stream) probeAfter(delay time.Duration) {
	s.probeDelay = delay
	if s.probeTimer == nil {
		s.probeTimer = time.AfterFunc(delay, s.probeTail)
	} else {
		s.probeTimer.Reset(delay)
	}
}

// probeTail sends an empty message, which every receiver skips. SCTP notices a loss when a later
// packet is acknowledged. Its own probe comes after two round trips, and then repairs only a few
// packets at a time.
func (s *stream) probeTail() {
	s.sendMu.Lock()
	defer s.sendMu.Unlock()

	atRisk, hasLeft := s.sender.tailState()
	if !atRisk {
		return
	}

	const isText = false
	if hasLeft && s.writeMessage(nil, isText) != nil {
		return
	}
	s.probeAfter(min(s.probeDelay*3/2, maxRetransmitDelay))
}
