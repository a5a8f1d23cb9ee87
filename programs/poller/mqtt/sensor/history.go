package sensor

import (
	"math"
	"slices"
	"strings"
	"time"
)

const (
	// minSamples is how many samples a history needs before a value can count as unusual.
	minSamples = 30
	// A history remembers the present week and the one before.
	week = 7 * 24 * time.Hour
	// newLevelAfter is how long a value has to stay unusual before its new level counts as usual.
	newLevelAfter = 6 * time.Hour
	// maxEpisodes is how often in a week a value can become unusual. Further outliers count as
	// usual.
	maxEpisodes = 3
)

// history tracks the usual range of a value. A sample is unusual if it lies outside that range by
// more than three times the range's width, or ten times during the first day.
type history struct {
	// thisWeek and lastWeek each hold the lowest and the highest sample of that week.
	thisWeek, lastWeek [2]float32
	// beganAt is when the history began, and weekBeganAt is when the current week began.
	beganAt, weekBeganAt unixSeconds
	// unusualSince is when the value became unusual, or 0 while it is usual.
	unusualSince unixSeconds
	samples      uint16 // counted up to minSamples
	rises, falls uint16 // how often the value has gone up and down
	episodes     uint8  // how often it has become unusual this week
	// exempt is true for a value that jumps by its nature, and is therefore never unusual.
	exempt bool
}

// isErraticName reports whether a value's name suggests a counter, a clock, a battery or a signal
// strength. Such values are never unusual.
func isErraticName(name string) bool {
	name = strings.ToLower(name)
	words := []string{
		"rssi", "linkquality", "lqi", "signal", "snr", "battery", "time", "count", "total", "energy", "today", "yesterday", "seq", "heap", "boot",
	}
	return name == "ts" || slices.ContainsFunc(words, func(word string) bool { return strings.Contains(name, word) })
}

func (h *history) usualRange() (low, high float64) {
	return float64(min(h.thisWeek[0], h.lastWeek[0])), float64(max(h.thisWeek[1], h.lastWeek[1]))
}

// isMature reports whether the history has enough samples and covers a whole day.
func (h *history) isMature(now unixSeconds) bool {
	return h.samples >= minSamples && now.since(h.beganAt) >= 24*time.Hour
}

// canBeUnusual reports whether the value can count as unusual at all. A value that has risen often
// and hardly ever fallen is a counter, and is never unusual.
func (h *history) canBeUnusual() bool {
	hasEnoughSamples := !h.exempt && h.samples >= minSamples
	return hasEnoughSamples && (h.rises < 5 || h.falls > h.rises/20)
}

// addSample records a sample of the named value, whose last sample was previous. It reports whether
// the value has thereby become unusual, or usual again. An unusual sample does not widen the usual
// range.
func (h *history) addSample(name string, sample, previous float64, now unixSeconds) (changed bool) {
	point := [2]float32{float32(sample), float32(sample)}
	if h.samples == 0 {
		*h = history{thisWeek: point, lastWeek: point, beganAt: now, weekBeganAt: now, exempt: isErraticName(name), samples: 1}
		return false
	}

	wasUnusual := h.unusualSince != 0
	// An outlier makes the value unusual, unless that has happened too often this week. If the
	// value stays unusual for newLevelAfter, the outlier counts as usual.
	if h.isOutlier(sample, now) {
		if !wasUnusual && h.episodes < maxEpisodes {
			h.unusualSince = now
			h.episodes++
			return true
		}
		if wasUnusual && now.since(h.unusualSince) < newLevelAfter {
			return false
		}
	}

	// The sample counts as usual, so it becomes part of this week's range.
	if now.since(h.weekBeganAt) >= week {
		h.lastWeek = h.thisWeek
		h.thisWeek = point
		h.weekBeganAt = now
		h.episodes = 0
	}
	h.thisWeek = [2]float32{min(h.thisWeek[0], point[0]), max(h.thisWeek[1], point[1])}
	h.unusualSince = 0
	h.samples = min(h.samples+1, minSamples)

	if sample > previous {
		h.rises++
	} else if sample < previous {
		h.falls++
	}
	// Halving the counts keeps their ratio, and prevents an overflow.
	if max(h.rises, h.falls) >= 1000 {
		h.rises = h.rises / 2
		h.falls = h.falls / 2
	}

	return wasUnusual
}

// isOutlier reports whether a sample lies far outside the usual range.
func (h *history) isOutlier(sample float64, now unixSeconds) bool {
	low, high := h.usualRange()
	// A narrow range counts as wider, so that a value that has hardly moved may still change by a
	// step or by a fraction of its size.
	margin := 3 * max(high-low, math.Abs(high)/10, 1)
	if !h.isMature(now) {
		if low == 0 { // A load or a light that has been off may not have been fully on yet.
			return false
		}
		margin *= 10.0 / 3
	}

	return h.canBeUnusual() && (sample < low-margin || sample > high+margin)
}

// resumeFrom restarts the history from the range that usualRanges holds for name, as if a day of
// samples had been seen. It does nothing if there is no such range, or if the history is mature.
func (h *history) resumeFrom(usualRanges map[string][2]float64, name string, now unixSeconds) {
	if r, known := usualRanges[name]; known && !h.isMature(now) {
		span := [2]float32{float32(r[0]), float32(r[1])}
		*h = history{thisWeek: span, lastWeek: span, beganAt: now - 24*60*60, weekBeganAt: now, samples: minSamples}
	}
}

// roundedRange returns the usual range with its ends rounded outwards to multiples of a step. The
// step is a power of two, and about a quarter of the range's width.
func (h *history) roundedRange() [2]float64 {
	low, high := h.usualRange()
	step := math.Exp2(math.Floor(math.Log2(max(high-low, math.Abs(high)/10, 1) / 4)))
	return [2]float64{math.Floor(low/step) * step, math.Ceil(high/step) * step}
}

// updateUsualRanges updates the usual ranges that are published in the inventory. It does so at
// most once a day, and replaces only a range that has become too narrow or much too wide.
func (s *Sensor) updateUsualRanges(now unixSeconds) {
	if now.since(s.usualRangesChangedAt) < 24*time.Hour {
		return
	}

	for i := range s.values {
		v := &s.values[i]
		if !v.history.canBeUnusual() || !v.history.isMature(now) {
			continue
		}

		current := v.history.roundedRange()
		published, known := s.usualRanges[v.name]
		fits := current[0] >= published[0] && current[1] <= published[1]
		closeEnough := 2*(current[1]-current[0]) >= published[1]-published[0]
		if known && fits && closeEnough {
			continue
		}
		if !isValidRange(current) || (!known && len(s.usualRanges) >= MaxValues) {
			continue
		}

		if s.usualRanges == nil {
			s.usualRanges = map[string][2]float64{}
		}
		s.usualRanges[v.name] = current
		s.usualRangesChangedAt = now
	}
}

// isValidRange reports whether both ends of r are finite, and the lower end comes first.
func isValidRange(r [2]float64) bool {
	return r[0] <= r[1] && !math.IsInf(r[0], 0) && !math.IsInf(r[1], 0)
}
