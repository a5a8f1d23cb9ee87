package raster

import (
	"image"
	"time"
)

const (
	// fullScanInterval is how often the whole screen is scanned. For fastScanDuration after a key
	// or a click, fastScanInterval applies instead.
	fullScanInterval = 200 * time.Millisecond
	fastScanInterval = 50 * time.Millisecond
	fastScanDuration = 300 * time.Millisecond
	// An area that has changed is watched for at least watchPeriod, with margin pixels around it.
	watchPeriod = 250 * time.Millisecond
	margin      = 64
)

// Scanner chooses the area to scan for changes on a screen that does not report them. The cost of
// reading the screen grows with the area, so recently changed areas are scanned every time, and the
// rest five times a second.
type Scanner struct {
	// Screen is the bounds of the whole screen.
	Screen image.Rectangle

	current, previous image.Rectangle // the changed areas of this watchPeriod and the one before
	periodStart       time.Time
	nextFullScan      time.Time
	fastUntil         time.Time
}

// Next returns the area to scan now, which may be empty.
func (s *Scanner) Next(now time.Time) image.Rectangle {
	if now.Sub(s.periodStart) >= watchPeriod {
		s.previous = s.current
		s.current = image.Rectangle{}
		s.periodStart = now
	}

	if now.Before(s.nextFullScan) {
		return s.current.Union(s.previous)
	}

	s.nextFullScan = now.Add(fullScanInterval)
	if now.Before(s.fastUntil) {
		s.nextFullScan = now.Add(fastScanInterval)
	}
	return s.Screen
}

// Saw records the rectangles that had changed in a scanned area.
func (s *Scanner) Saw(area image.Rectangle, changed []image.Rectangle) {
	for _, r := range changed {
		s.current = s.current.Union(r.Inset(-margin).Intersect(s.Screen))
		if !r.Inset(-1).Intersect(s.Screen).In(area) { // the change may extend beyond the scanned area
			s.nextFullScan = time.Time{}
		}
	}
}

// Expect speeds up the full scans after input, which may change any part of the screen.
func (s *Scanner) Expect(now time.Time) {
	if !now.Before(s.fastUntil) {
		s.nextFullScan = time.Time{}
	}
	s.fastUntil = now.Add(fastScanDuration)
}
