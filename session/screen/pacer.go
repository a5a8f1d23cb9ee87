package screen

import (
	"fmt"
	"time"
)

const (
	// queueTarget is the acceptable queueing delay, on top of the round trip of an idle link.
	queueTarget = 60 * time.Millisecond
	// The window is how many bytes may be in flight: initialWindow before anything is measured,
	// minWindow on the slowest link, and maxWindow on the fastest.
	initialWindow = 32 << 10
	minWindow     = 3 << 10
	maxWindow     = 4 << 20
	// minRateSample is the shortest time from which a rate is derived.
	minRateSample = 2 * time.Millisecond
	// smallFrame is the size, in bytes, up to which a frame's transmission time is negligible.
	smallFrame = 2 << 10
	// probeInterval is how often the base round trip is measured again, since it may have grown.
	probeInterval = 10 * time.Second
	// rateMemory is how long the highest rate seen counts.
	rateMemory = time.Second
	// ackFreshness is how long after an acknowledgement a viewer counts as watching. A hidden page
	// acknowledges nothing.
	ackFreshness = time.Second
	// maxFramesInFlight bounds the frames in flight.
	maxFramesInFlight = 64
)

// pacer is the congestion control for the frames of a remote desktop. The viewer (the technician's
// page) acknowledges each frame. A frame holds either lossless tiles, which are cut to the size
// that the pacer allows, or video, whose size the codec decides.
//
// The pacer allows as many bytes in flight as the link delivers in the base round trip plus
// queueTarget. Like BBR, it measures from acknowledgements: the rate from the bytes delivered
// between sending a frame and its acknowledgement, and the base round trip from frames sent on an
// idle link.
//
//	slow start: the window grows by the bytes acknowledged, until a queue builds up
//	steady:     the window grows slowly while the queue is short, and shrinks to rate
//	            times delay when the queue is long
//	probing:    at first, and every probeInterval, all frames must be acknowledged before
//	            a short frame is sent, which measures the base round trip
//
// The pacer reads no clock: callers pass the time.
type pacer struct {
	window    float64 // bytes
	slowStart bool
	bandwidth bandwidthBudget // the limit that the viewer has set

	unacked       []frameInFlight // oldest first
	bytesInFlight int
	video         videoInFlight // the part of unacked that is video
	delivered     int           // bytes acknowledged in total
	ackedAt       time.Time
	lastAcked     uint32 // the highest number acknowledged

	baseRTT    time.Duration // the round trip of an idle link; 0 if unknown
	measuredAt time.Time     // when baseRTT was last measured
	probing    bool
	shrunkAt   time.Time     // when a long queue last cut the window
	rtt        time.Duration // of the last frame acknowledged

	rate      [2]float64 // the highest bytes a second in this period and the previous one
	rateSince time.Time  // the start of this period, which lasts at least rateMemory
}

// videoInFlight counts the unacknowledged video frames and their bytes.
type videoInFlight struct{ frames, bytes int }

// frameInFlight is a frame that was sent and is not yet acknowledged.
type frameInFlight struct {
	number        uint32
	bytes         int
	sentAt        time.Time
	delivered     int       // pacer.delivered when the frame was sent
	deliveredAt   time.Time // when that count was reached
	alone         bool      // nothing else was in flight
	windowLimited bool      // with this frame, at least half of the window was in use
	isVideo       bool
}

func newPacer() *pacer { return &pacer{window: initialWindow, slowStart: true} }

// frameBudget returns how many bytes a frame may have now, within the window and the viewer's
// limit. 0 means that no frame may be sent yet.
func (p *pacer) frameBudget(now time.Time) int {
	n := p.linkBudget(now)
	if available, limited := p.bandwidth.availableBytes(now); limited {
		if available < minWindow/2 {
			return 0
		}
		n = min(n, int(available))
	}
	return n
}

// linkBudget returns how many bytes the window allows a frame now. It starts a probe if one is due.
func (p *pacer) linkBudget(now time.Time) int {
	p.probing = now.Sub(p.measuredAt) > probeInterval
	window := p.effectiveWindow()
	switch {
	case p.probing && p.bytesInFlight > 0, len(p.unacked) >= maxFramesInFlight:
		return 0
	case p.probing: // a short frame measures the base round trip
		return smallFrame / 2
	}

	// Wait until a quarter of the window is free. Video keeps to the link's rate by itself, so it
	// is not counted.
	inFlight := p.bytesInFlight - p.video.bytes
	if inFlight > 0 && float64(inFlight)+max(window/4, minWindow/2) > window {
		return 0
	}

	// One frame may take half of the window and, after slow start, half of queueTarget to transmit.
	frameLimit := max(window/2, minWindow)
	if !p.slowStart {
		frameLimit = min(frameLimit, max(p.peakRate()*(queueTarget/2).Seconds(), minWindow))
	}
	return int(max(min(window-float64(inFlight), frameLimit), minWindow/2))
}

// canEncodeVideo reports whether encoding a video frame may start. The codec fits the size to the
// link's rate, so only latency counts here: while one frame is encoded, the previous frame may be
// in flight or being painted.
func (p *pacer) canEncodeVideo(now time.Time) bool {
	if available, limited := p.bandwidth.availableBytes(now); limited && available <= 0 {
		return false
	}
	blockedByProbe := p.linkBudget(now) <= 0 && p.probing // linkBudget updates p.probing
	return !blockedByProbe && p.video.frames < 2
}

// effectiveWindow returns the window, reduced to suit the viewer's bandwidth limit.
func (p *pacer) effectiveWindow() float64 {
	if p.bandwidth.limit > 0 {
		return min(p.window, max(p.bandwidth.limit*(p.baseRTT+queueTarget).Seconds(), minWindow))
	}
	return p.window
}

// recordSent adds a frame to the frames in flight.
func (p *pacer) recordSent(number uint32, bytes int, isVideo bool, now time.Time) {
	f := frameInFlight{number: number, bytes: bytes, sentAt: now, delivered: p.delivered, deliveredAt: p.ackedAt, alone: p.bytesInFlight == 0, isVideo: isVideo}
	if f.alone {
		f.deliveredAt = now
	}

	p.bytesInFlight += bytes
	p.bandwidth.chargeFrame(bytes, now)
	if isVideo {
		p.video.frames++
		p.video.bytes += bytes
	}

	f.windowLimited = float64(p.bytesInFlight) >= p.window/2
	p.unacked = append(p.unacked, f)
}

// recordAck records that the viewer has painted all frames up to number.
func (p *pacer) recordAck(number uint32, now time.Time) error {
	if len(p.unacked) == 0 || number < p.unacked[0].number {
		if number > p.lastAcked {
			return fmt.Errorf("acknowledges frame %d, which was not sent: %w", number, errMessage)
		}
		return nil // a duplicate, or from before a change of view
	}
	if number > p.unacked[len(p.unacked)-1].number {
		return fmt.Errorf("acknowledges frame %d, which was not sent: %w", number, errMessage)
	}

	var f frameInFlight // after the loop, the newest of the acknowledged frames
	bytes := 0
	windowLimited := false
	for len(p.unacked) > 0 && p.unacked[0].number <= number {
		f = p.unacked[0]
		p.unacked = p.unacked[1:]
		bytes += f.bytes
		if f.isVideo {
			p.video.frames--
			p.video.bytes -= f.bytes
		}
		windowLimited = windowLimited || f.windowLimited
	}

	p.lastAcked = number
	p.bytesInFlight -= bytes
	p.delivered += bytes
	p.ackedAt = now
	p.rtt = now.Sub(f.sentAt)

	p.updateEstimates(f, now)
	p.adjustWindow(bytes, windowLimited, now)
	return nil
}

// updateEstimates updates the rate and the base round trip from an acknowledged frame.
func (p *pacer) updateEstimates(f frameInFlight, now time.Time) {
	took := now.Sub(f.deliveredAt)
	if f.alone { // the base round trip says nothing about the rate
		took -= p.baseRTT
		if f.bytes <= smallFrame || took < minRateSample {
			took = 0 // too short for a rate sample
		}
	}

	if took > 0 {
		rate := float64(p.delivered-f.delivered) / took.Seconds()
		if now.Sub(p.rateSince) > rateMemory {
			p.rate[1] = p.rate[0]
			p.rate[0] = 0
			p.rateSince = now
			if !f.windowLimited { // light traffic does not mean that the link is slower
				p.rate[0] = p.rate[1]
			}
		}
		p.rate[0] = max(p.rate[0], rate)
	}

	wasProbe := f.alone && p.probing
	if wasProbe || p.rtt <= p.baseRTT {
		p.baseRTT = p.estimateBaseRTT(f)
		p.measuredAt = now
		p.probing = false
	}
}

// estimateBaseRTT returns the base round trip as measured by f, which met no queue. A video frame
// cannot be kept short for the probe, so a large frame's transmission time is subtracted, if that
// is known.
func (p *pacer) estimateBaseRTT(f frameInFlight) time.Duration {
	hasEstimates := p.baseRTT != 0 && p.peakRate() != 0
	if f.bytes <= smallFrame || p.rtt <= p.baseRTT || !hasEstimates {
		return p.rtt
	}

	transmission := time.Duration(float64(f.bytes) / p.peakRate() * float64(time.Second))
	return max(p.rtt-transmission, p.baseRTT)
}

// hasRecentAck reports whether the viewer has acknowledged a frame within ackFreshness.
func (p *pacer) hasRecentAck(now time.Time) bool { return now.Sub(p.ackedAt) <= ackFreshness }

// peakRate returns the highest recent delivery rate, in bytes a second.
func (p *pacer) peakRate() float64 { return max(p.rate[0], p.rate[1]) }

// adjustWindow grows or shrinks the window by the queueing delay, after bytes were acknowledged.
func (p *pacer) adjustWindow(bytes int, windowLimited bool, now time.Time) {
	queue := p.rtt - p.baseRTT
	switch {
	case queue > queueTarget:
		p.slowStart = false
		target := p.peakRate() * (p.baseRTT + queueTarget*3/4).Seconds()
		p.window = min(p.window, target)
		if queue > 2*queueTarget && now.Sub(p.shrunkAt) > p.rtt {
			p.window *= 0.7
			p.shrunkAt = now
		}
	case !windowLimited: // the window was not the bottleneck, so it stays as it is
	case p.slowStart && queue < queueTarget/2:
		p.window += float64(bytes)
	case queue < queueTarget*3/4:
		p.window += float64(bytes) / 4
	}

	p.window = min(max(p.window, minWindow), maxWindow)
}
