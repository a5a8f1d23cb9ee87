package sensor

import (
	"math"
	"slices"
	"strings"
	"time"
)

const (
	// enough is how many values a history needs.
	enough = 30
	// A history remembers the present week and the one before.
	week = 7 * 24 * time.Hour
	// newLevel is how long unusual values have to last to become usual.
	newLevel = 6 * time.Hour
	// maxEpisodes is how often in a week a value can be unusual before that is its habit.
	maxEpisodes = 3
)

// history is the range that a value has kept to, and tells when it lies far outside: by three
// times the width of the range, or by ten times during the first day.
type history struct {
	// present and earlier are the lowest and the highest value of two weeks.
	present, earlier [2]float32
	// began is when the history did, and turned the present week.
	began, turned seconds
	// left is since when the value is unusual, or 0.
	left         seconds
	count        uint16
	rises, falls uint16
	episodes     uint8
	// exempt is a value that jumps by its nature.
	exempt bool
}

// erratic tells by its name that a value is a counter, a clock or a signal's strength.
func erratic(name string) bool {
	name = strings.ToLower(name)
	return slices.ContainsFunc([]string{
		"rssi", "linkquality", "lqi", "signal", "snr", "battery", "time", "count", "total", "energy", "today", "yesterday", "seq", "heap", "boot",
	}, func(word string) bool { return strings.Contains(name, word) }) || name == "ts"
}

func (h *history) bounds() (low, high float64) {
	return float64(min(h.present[0], h.earlier[0])), float64(max(h.present[1], h.earlier[1]))
}

func (h *history) mature(now seconds) bool {
	return h.count >= enough && now.since(h.began) >= 24*time.Hour
}

// judged is false of a value that has hardly ever fallen, which is a counter.
func (h *history) judged() bool {
	return !h.exempt && h.count >= enough && (h.rises < 5 || h.falls > h.rises/20)
}

// add takes a value and the one before, and tells whether it has become or ceased to be unusual.
func (h *history) add(name string, v, before float64, now seconds) (changed bool) {
	point := [2]float32{float32(v), float32(v)}
	if h.count == 0 {
		*h = history{present: point, earlier: point, began: now, turned: now, exempt: erratic(name), count: 1}
		return false
	}
	was := h.left != 0
	if h.outside(v, now) && (was && now.since(h.left) < newLevel || !was && h.episodes < maxEpisodes) {
		if !was {
			h.left = now
			h.episodes++
		}
		return !was
	}
	if now.since(h.turned) >= week {
		h.earlier = h.present
		h.present = point
		h.turned = now
		h.episodes = 0
	}
	h.present = [2]float32{min(h.present[0], point[0]), max(h.present[1], point[1])}
	h.left = 0
	h.count = min(h.count+1, enough)
	if v > before {
		h.rises++
	} else if v < before {
		h.falls++
	}
	if max(h.rises, h.falls) >= 1000 {
		h.rises = h.rises / 2
		h.falls = h.falls / 2
	}
	return was
}

func (h *history) outside(v float64, now seconds) bool {
	low, high := h.bounds()
	// A value that has hardly moved may still move by a step, or by a part of itself.
	margin := 3 * max(high-low, math.Abs(high)/10, 1)
	if !h.mature(now) {
		if low == 0 { // a load or a light that has been off may not have been fully on yet
			return false
		}
		margin *= 10.0 / 3
	}
	return h.judged() && (v < low-margin || v > high+margin)
}

// resume continues from the range that an inventory has for a name, unless it knows better.
func (h *history) resume(usual map[string][2]float64, name string, now seconds) {
	if r, known := usual[name]; known && !h.mature(now) {
		span := [2]float32{float32(r[0]), float32(r[1])}
		*h = history{present: span, earlier: span, began: now - 24*60*60, turned: now, count: enough}
	}
}

// rounded is the range, widened to a grid that is about as coarse as a quarter of it.
func (h *history) rounded() [2]float64 {
	low, high := h.bounds()
	step := math.Exp2(math.Floor(math.Log2(max(high-low, math.Abs(high)/10, 1) / 4)))
	return [2]float64{math.Floor(low/step) * step, math.Ceil(high/step) * step}
}

// reviseUsual changes the ranges of the inventory once a day at most, and only those that no
// longer fit.
func (s *Sensor) reviseUsual(now seconds) {
	if now.since(s.usualAt) < 24*time.Hour {
		return
	}
	for i := range s.values {
		v := &s.values[i]
		if !v.history.judged() || !v.history.mature(now) {
			continue
		}
		r := v.history.rounded()
		told, known := s.usual[v.name]
		if known && r[0] >= told[0] && r[1] <= told[1] && 2*(r[1]-r[0]) >= told[1]-told[0] || !finite(r) || !known && len(s.usual) >= MaxValues {
			continue
		}
		if s.usual == nil {
			s.usual = map[string][2]float64{}
		}
		s.usual[v.name], s.usualAt = r, now
	}
}

func finite(r [2]float64) bool { return r[0] <= r[1] && !math.IsInf(r[0], 0) && !math.IsInf(r[1], 0) }
