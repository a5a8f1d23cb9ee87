package sensor

import (
	"math"
	"slices"
	"strings"
	"time"
)

const (
	// minSamples is how many values a history needs before it judges.
	minSamples = 30
	// A history remembers the present week and the one before.
	week = 7 * 24 * time.Hour
	// newLevelAfter is how long unusual values have to last to become the usual ones.
	newLevelAfter = 6 * time.Hour
	// maxEpisodes is how often in a week a value can become unusual. After that, such values count
	// as usual.
	maxEpisodes = 3
)

// history is the range that a value has kept to. A value is unusual if it lies outside that range
// by three times its width, or by ten times during the first day.
type history struct {
	// thisWeek and lastWeek each hold the lowest and the highest value.
	thisWeek, lastWeek [2]float32
	// beganAt is when the history began, and weekBeganAt when thisWeek did.
	beganAt, weekBeganAt unixSeconds
	// unusualSince is when the value became unusual, or 0 while it is usual.
	unusualSince unixSeconds
	count        uint16 // of samples, up to minSamples
	rises, falls uint16 // how often the value has gone up and down
	episodes     uint8  // how often it has become unusual this week
	// exempt means that the value jumps by its nature, and is never unusual.
	exempt bool
}

// isErratic reports whether a value's name suggests a counter, a clock, a battery or a signal's
// strength.
func isErratic(name string) bool {
	name = strings.ToLower(name)
	words := []string{
		"rssi", "linkquality", "lqi", "signal", "snr", "battery", "time", "count", "total", "energy", "today", "yesterday", "seq", "heap", "boot",
	}
	return name == "ts" || slices.ContainsFunc(words, func(word string) bool { return strings.Contains(name, word) })
}

func (h *history) bounds() (low, high float64) {
	return float64(min(h.thisWeek[0], h.lastWeek[0])), float64(max(h.thisWeek[1], h.lastWeek[1]))
}

// isMature reports whether the history has enough samples and covers a whole day.
func (h *history) isMature(now unixSeconds) bool {
	return h.count >= minSamples && now.since(h.beganAt) >= 24*time.Hour
}

// isJudgeable reports whether the value can be unusual at all. One that has hardly ever fallen is a
// counter, and cannot.
func (h *history) isJudgeable() bool {
	hasEnoughSamples := !h.exempt && h.count >= minSamples
	return hasEnoughSamples && (h.rises < 5 || h.falls > h.rises/20)
}

// add records the value v, whose predecessor was before. It returns true if the value has thereby
// become unusual, or usual again. An unusual value does not widen the range.
func (h *history) add(name string, v, before float64, now unixSeconds) (changed bool) {
	point := [2]float32{float32(v), float32(v)}
	if h.count == 0 {
		*h = history{thisWeek: point, lastWeek: point, beganAt: now, weekBeganAt: now, exempt: isErratic(name), count: 1}
		return false
	}
	wasUnusual := h.unusualSince != 0
	if h.isOutside(v, now) {
		if !wasUnusual && h.episodes < maxEpisodes {
			h.unusualSince = now
			h.episodes++
			return true
		}
		if wasUnusual && now.since(h.unusualSince) < newLevelAfter {
			return false
		}
	}
	if now.since(h.weekBeganAt) >= week {
		h.lastWeek = h.thisWeek
		h.thisWeek = point
		h.weekBeganAt = now
		h.episodes = 0
	}
	h.thisWeek = [2]float32{min(h.thisWeek[0], point[0]), max(h.thisWeek[1], point[1])}
	h.unusualSince = 0
	h.count = min(h.count+1, minSamples)
	if v > before {
		h.rises++
	} else if v < before {
		h.falls++
	}
	if max(h.rises, h.falls) >= 1000 {
		h.rises = h.rises / 2
		h.falls = h.falls / 2
	}
	return wasUnusual
}

// isOutside reports whether v lies far outside the range.
func (h *history) isOutside(v float64, now unixSeconds) bool {
	low, high := h.bounds()
	// A value that has hardly moved may still move by a step, or by a part of itself.
	margin := 3 * max(high-low, math.Abs(high)/10, 1)
	if !h.isMature(now) {
		if low == 0 { // a load or a light that has been off may not have been fully on yet
			return false
		}
		margin *= 10.0 / 3
	}
	return h.isJudgeable() && (v < low-margin || v > high+margin)
}

// resume starts the history from the range that an earlier inventory has for name. It leaves a
// mature history alone.
func (h *history) resume(usual map[string][2]float64, name string, now unixSeconds) {
	if r, known := usual[name]; known && !h.isMature(now) {
		span := [2]float32{float32(r[0]), float32(r[1])}
		*h = history{thisWeek: span, lastWeek: span, beganAt: now - 24*60*60, weekBeganAt: now, count: minSamples}
	}
}

// rounded returns the range, widened to multiples of a power of two that is about a quarter of its
// width.
func (h *history) rounded() [2]float64 {
	low, high := h.bounds()
	step := math.Exp2(math.Floor(math.Log2(max(high-low, math.Abs(high)/10, 1) / 4)))
	return [2]float64{math.Floor(low/step) * step, math.Ceil(high/step) * step}
}

// reviseUsual updates the usual ranges that go into the inventory. It does so once a day at most,
// and only for ranges that no longer fit.
func (s *Sensor) reviseUsual(now unixSeconds) {
	if now.since(s.usualAt) < 24*time.Hour {
		return
	}
	for i := range s.values {
		v := &s.values[i]
		if !v.history.isJudgeable() || !v.history.isMature(now) {
			continue
		}
		current := v.history.rounded()
		published, known := s.usual[v.name]
		fits := current[0] >= published[0] && current[1] <= published[1]
		closeEnough := 2*(current[1]-current[0]) >= published[1]-published[0]
		if known && fits && closeEnough {
			continue
		}
		if !validRange(current) || (!known && len(s.usual) >= MaxValues) {
			continue
		}
		if s.usual == nil {
			s.usual = map[string][2]float64{}
		}
		s.usual[v.name] = current
		s.usualAt = now
	}
}

// validRange reports whether r is finite and in order.
func validRange(r [2]float64) bool {
	return r[0] <= r[1] && !math.IsInf(r[0], 0) && !math.IsInf(r[1], 0)
}
