package screen

import "time"

// videoInterval is the average time between two video frames. It allows a little more than 30
// frames a second. Otherwise a video that plays slightly faster would lag more with each frame, and
// eventually lose one.
const videoInterval = time.Second / 32

// frameClock limits the grabbing of video frames to one per videoInterval on average. After a late
// grab the next may be early, by up to one interval, so that each frame can be grabbed as soon as
// it is painted. A fixed tick would make every frame wait.
type frameClock struct {
	next time.Time // when the next frame may be grabbed
}

// recordGrab advances the clock for a frame that is grabbed now.
func (c *frameClock) recordGrab(now time.Time) {
	if early := now.Add(-videoInterval); c.next.Before(early) {
		c.next = early
	}
	c.next = c.next.Add(videoInterval)
}
