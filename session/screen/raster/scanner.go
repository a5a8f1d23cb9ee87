package raster

import (
	"image"
	"time"
)

const (
	// wholeEvery is how often all of the screen is looked at, eagerEvery the same for
	// eagerFor after a key or a click.
	wholeEvery = 200 * time.Millisecond
	eagerEvery = 50 * time.Millisecond
	eagerFor   = 300 * time.Millisecond
	// warmFor is how long a place that changed is watched, at least; margin is how many
	// pixels around it.
	warmFor = 250 * time.Millisecond
	margin  = 64
)

// Scanner says where to look on a screen that does not tell what is painted. Reading the
// screen costs by the pixel, so what changed of late is looked at each time, and the rest
// five times a second.
type Scanner struct {
	// Screen is all there is.
	Screen image.Rectangle

	hot, warm image.Rectangle // changed since cooled, and in the period before
	cooled    time.Time
	whole     time.Time // when all is looked at next
	eager     time.Time // until when that is done often
}

// Next is where to look now; it may be empty.
func (s *Scanner) Next(now time.Time) image.Rectangle {
	if now.Sub(s.cooled) >= warmFor {
		s.warm = s.hot
		s.hot = image.Rectangle{}
		s.cooled = now
	}
	if now.Before(s.whole) {
		return s.hot.Union(s.warm)
	}
	s.whole = now.Add(wholeEvery)
	if now.Before(s.eager) {
		s.whole = now.Add(eagerEvery)
	}
	return s.Screen
}

// Saw notes what had changed in an area that was looked at.
func (s *Scanner) Saw(area image.Rectangle, changed []image.Rectangle) {
	for _, r := range changed {
		s.hot = s.hot.Union(r.Inset(-margin).Intersect(s.Screen))
		if !r.Inset(-1).Intersect(s.Screen).In(area) { // it may go on outside
			s.whole = time.Time{}
		}
	}
}

// Expect notes input, upon which anything may change.
func (s *Scanner) Expect(now time.Time) {
	if !now.Before(s.eager) {
		s.whole = time.Time{}
	}
	s.eager = now.Add(eagerFor)
}
