package screen

import (
	"fmt"
	"time"

	"warren/session"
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
	// longPath is the round trip from which the path, and not the page, is the likely bottleneck.
	longPath = 15 * time.Millisecond
	// maxGrabInterval is the longest time between two grabs for a slow page.
	maxGrabInterval = 2 * queueTarget
)

// frameWindow limits the frames of a remote desktop that the viewer (the technician's page) has not
// acknowledged as painted. A frame holds either lossless tiles, which are cut to the size that the
// window allows, or video, whose size the codec decides.
//
// While the path between the two nodes explains how late the acknowledgements are, the stream's
// pacer sets the speed (see followsLink). Otherwise the page is the bottleneck. The window then
// allows as many bytes as the page paints in the base round trip plus queueTarget. It measures the
// rate from the bytes delivered between sending a frame and its acknowledgement, and the base round
// trip from frames that were sent alone.
//
//	slow start: the window grows by the bytes acknowledged, until a queue builds up
//	steady:     the window grows slowly while the queue is short, and shrinks to rate
//	            times delay when the queue is long
//	probing:    at first, and every probeInterval, all frames must be acknowledged before
//	            a short frame is sent, which measures the base round trip
//
// The frame window reads no clock: callers pass the time.
type frameWindow struct {
	window    float64 // bytes
	slowStart bool
	bandwidth bandwidthBudget // the limit that the viewer has set
	link      session.Pace    // the zero value if the stream has no pacer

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
	steadyRTT  time.Duration // the shorter of the last two, so that one lost packet does not count
	isPageLate bool          // the path does not explain rtt, and no pause has followed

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
	delivered     int       // frameWindow.delivered when the frame was sent
	deliveredAt   time.Time // when that count was reached
	alone         bool      // nothing else was in flight
	windowLimited bool      // with this frame, at least half of the window was in use
	isVideo       bool
}

func newFrameWindow() *frameWindow { return &frameWindow{window: initialWindow, slowStart: true} }

// frameBudget returns how many bytes a frame may have now, within the window and the viewer's
// limit. 0 means that no frame may be sent yet.
func (w *frameWindow) frameBudget(now time.Time) int {
	n := w.linkBudget(now)
	if available, limited := w.bandwidth.availableBytes(now); limited {
		if available < minWindow/2 {
			return 0
		}
		n = min(n, int(available))
	}
	return n
}

// linkBudget returns how many bytes the window allows a frame now. It starts a probe if one is due.
func (w *frameWindow) linkBudget(now time.Time) int {
	// A page has caught up during a pause, however late its last acknowledgement was.
	if len(w.unacked) == 0 && !w.hasRecentAck(now) {
		w.isPageLate = false
	}

	if w.followsLink() {
		w.probing = false
		if w.bytesInFlight >= w.link.BytesIn(w.linkDelay()) || len(w.unacked) >= maxFramesInFlight {
			return 0
		}
		return max(w.link.BytesIn(queueTarget/2), minWindow)
	}

	w.probing = now.Sub(w.measuredAt) > probeInterval
	window := w.effectiveWindow()
	switch {
	case w.probing && w.bytesInFlight > 0, len(w.unacked) >= maxFramesInFlight:
		return 0
	case w.probing: // a short frame measures the base round trip
		return smallFrame / 2
	}

	// Wait until a quarter of the window is free. Video keeps to the link's rate by itself, so it
	// is not counted.
	inFlight := w.bytesInFlight - w.video.bytes
	if inFlight > 0 && float64(inFlight)+max(window/4, minWindow/2) > window {
		return 0
	}

	// One frame may take half of the window and, after slow start, half of queueTarget to transmit.
	frameLimit := max(window/2, minWindow)
	if !w.slowStart {
		frameLimit = min(frameLimit, max(w.peakRate()*(queueTarget/2).Seconds(), minWindow))
	}
	return int(max(min(window-float64(inFlight), frameLimit), minWindow/2))
}

// followsLink reports whether the stream's pacer alone sets the speed. The wait for a lost packet
// would otherwise be taken for a queue.
func (w *frameWindow) followsLink() bool {
	return w.link.RoundTrip >= longPath && !w.isPageLate
}

// linkDelay returns the longest time to an acknowledgement that the path can explain.
func (w *frameWindow) linkDelay() time.Duration {
	return w.link.RepairTime() + 2*queueTarget
}

// grabInterval returns the time from a grab that has left no damage to the next grab. On a long path
// it grows with the page's delay. A scroll has few bytes but costs the page a whole repaint, so a
// window of bytes would let many such frames queue up there.
func (w *frameWindow) grabInterval(now time.Time) time.Duration {
	if w.link.RoundTrip < longPath || !w.hasRecentAck(now) {
		return frameInterval
	}

	pageDelay := w.steadyRTT - w.link.RoundTrip
	return min(max(pageDelay, frameInterval), maxGrabInterval)
}

// canEncodeVideo reports whether encoding a video frame may start. The codec fits the size to the
// link's rate, so only latency counts here: while one frame is encoded, the previous frame may be
// in flight or being painted.
func (w *frameWindow) canEncodeVideo(now time.Time) bool {
	if available, limited := w.bandwidth.availableBytes(now); limited && available <= 0 {
		return false
	}
	blockedByProbe := w.linkBudget(now) <= 0 && w.probing // linkBudget updates w.probing
	return !blockedByProbe && w.video.frames < 2
}

// effectiveWindow returns the window, reduced to suit the viewer's bandwidth limit.
func (w *frameWindow) effectiveWindow() float64 {
	if w.bandwidth.limit > 0 {
		return min(w.window, max(w.bandwidth.limit*(w.baseRTT+queueTarget).Seconds(), minWindow))
	}
	return w.window
}

// recordSent adds a frame to the frames in flight.
func (w *frameWindow) recordSent(number uint32, bytes int, isVideo bool, now time.Time) {
	f := frameInFlight{number: number, bytes: bytes, sentAt: now, delivered: w.delivered, deliveredAt: w.ackedAt, alone: w.bytesInFlight == 0, isVideo: isVideo}
	if f.alone {
		f.deliveredAt = now
	}

	w.bytesInFlight += bytes
	w.bandwidth.chargeFrame(bytes, now)
	if isVideo {
		w.video.frames++
		w.video.bytes += bytes
	}

	f.windowLimited = float64(w.bytesInFlight) >= w.window/2
	w.unacked = append(w.unacked, f)
}

// recordAck records that the viewer has painted all frames up to number.
func (w *frameWindow) recordAck(number uint32, now time.Time) error {
	if len(w.unacked) == 0 || number < w.unacked[0].number {
		if number > w.lastAcked {
			return fmt.Errorf("acknowledges frame %d, which was not sent: %w", number, errMessage)
		}
		return nil // a duplicate, or from before a change of view
	}
	if number > w.unacked[len(w.unacked)-1].number {
		return fmt.Errorf("acknowledges frame %d, which was not sent: %w", number, errMessage)
	}

	var f frameInFlight // after the loop, the newest of the acknowledged frames
	bytes := 0
	windowLimited := false
	for len(w.unacked) > 0 && w.unacked[0].number <= number {
		f = w.unacked[0]
		w.unacked = w.unacked[1:]
		bytes += f.bytes
		if f.isVideo {
			w.video.frames--
			w.video.bytes -= f.bytes
		}
		windowLimited = windowLimited || f.windowLimited
	}

	w.lastAcked = number
	w.bytesInFlight -= bytes
	w.delivered += bytes
	w.ackedAt = now
	w.steadyRTT = min(w.rtt, now.Sub(f.sentAt))
	w.rtt = now.Sub(f.sentAt)
	w.isPageLate = w.rtt > w.linkDelay()

	w.updateEstimates(f, now)
	w.adjustWindow(bytes, windowLimited, now)
	return nil
}

// updateEstimates updates the rate and the base round trip from an acknowledged frame.
func (w *frameWindow) updateEstimates(f frameInFlight, now time.Time) {
	took := now.Sub(f.deliveredAt)
	if f.alone { // the base round trip says nothing about the rate
		took -= w.baseRTT
		if f.bytes <= smallFrame || took < minRateSample {
			took = 0 // too short for a rate sample
		}
	}

	if took > 0 {
		rate := float64(w.delivered-f.delivered) / took.Seconds()
		if now.Sub(w.rateSince) > rateMemory {
			w.rate[1] = w.rate[0]
			w.rate[0] = 0
			w.rateSince = now
			if !f.windowLimited { // light traffic does not mean that the link is slower
				w.rate[0] = w.rate[1]
			}
		}
		w.rate[0] = max(w.rate[0], rate)
	}

	wasProbe := f.alone && w.probing
	if wasProbe || w.baseRTT == 0 || w.rtt <= w.baseRTT {
		w.baseRTT = w.estimateBaseRTT(f)
		w.measuredAt = now
		w.probing = false
	}
}

// estimateBaseRTT returns the base round trip as measured by f, which met no queue. A video frame
// cannot be kept short for the probe, so a large frame's transmission time is subtracted, if that
// is known.
func (w *frameWindow) estimateBaseRTT(f frameInFlight) time.Duration {
	hasEstimates := w.baseRTT != 0 && w.peakRate() != 0
	if f.bytes <= smallFrame || w.rtt <= w.baseRTT || !hasEstimates {
		return w.rtt
	}

	transmission := time.Duration(float64(f.bytes) / w.peakRate() * float64(time.Second))
	return max(w.rtt-transmission, w.baseRTT)
}

// hasRecentAck reports whether the viewer has acknowledged a frame within ackFreshness.
func (w *frameWindow) hasRecentAck(now time.Time) bool { return now.Sub(w.ackedAt) <= ackFreshness }

// peakRate returns the highest recent delivery rate, in bytes a second.
func (w *frameWindow) peakRate() float64 { return max(w.rate[0], w.rate[1]) }

// adjustWindow grows or shrinks the window by the queueing delay, after bytes were acknowledged.
func (w *frameWindow) adjustWindow(bytes int, windowLimited bool, now time.Time) {
	queue := w.rtt - w.baseRTT
	switch {
	case w.followsLink():
		w.window = float64(w.link.BytesIn(w.baseRTT + queueTarget))
	case queue > queueTarget:
		w.slowStart = false
		target := w.peakRate() * (w.baseRTT + queueTarget*3/4).Seconds()
		w.window = min(w.window, target)
		if queue > 2*queueTarget && now.Sub(w.shrunkAt) > w.rtt {
			w.window *= 0.7
			w.shrunkAt = now
		}
	case !windowLimited: // the window was not the bottleneck, so it stays as it is
	case w.slowStart && queue < queueTarget/2:
		w.window += float64(bytes)
	case queue < queueTarget*3/4:
		w.window += float64(bytes) / 4
	}

	w.window = min(max(w.window, minWindow), maxWindow)
}
