package session

import "time"

// Pace is what a stream's congestion control knows about the path to the other side.
type Pace struct {
	// Rate is how many bytes a second the stream may send at present. It rises only while the
	// stream is kept busy.
	Rate float64
	// RoundTrip is the path's round trip without a queue.
	RoundTrip time.Duration
}

// BytesIn returns how many bytes the stream sends in the time d.
func (p Pace) BytesIn(d time.Duration) int { return int(p.Rate * d.Seconds()) }

// RepairTime returns how long data can stay unacknowledged if one of its packets is lost.
func (p Pace) RepairTime() time.Duration { return 3 * p.RoundTrip }

// Paced is a Stream whose Send blocks until the path has room, so that hardly anything waits in
// it. Streams over WebRTC are Paced.
type Paced interface {
	Stream
	Pace() Pace
}
