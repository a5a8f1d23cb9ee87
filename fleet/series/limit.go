package series

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"warren/fleet"
)

const (
	// Worst is how many series of a metric are certain to survive a cut: the worst
	// ones. All metrics together fit into MaxSamples with so many each, or with MaxIncidents.
	Worst = 48
	// MaxIncidents is how many series a machine gives of each metric of recent logins or keys.
	MaxIncidents = 10
	// recoveryFor is how long a thing competes with its earlier value for the other
	// places, so that controllers get to see that it has recovered.
	recoveryFor = 2 * time.Hour
)

// Limiter cuts the successive readings of one machine to what Decode accepts. The
// zero value is ready; it is for one goroutine.
type Limiter struct {
	peaks map[key]peak
}

type key struct{ name, thing string }

type peak struct {
	badness float64
	at      time.Time
}

// RankedBy names the metric whose values decide which series of name survive a cut.
func RankedBy(name string) string {
	switch name {
	case DiskSize, DiskFree:
		return DiskUsed
	case CheckValue:
		return CheckStatus
	}
	return name
}

func badness(s fleet.Sample) float64 {
	if s.Name == CertificateRemaining {
		return -s.Value
	}
	return math.Abs(s.Value) // exit codes of Windows can be negative
}

// Fit keeps the worst series of each metric that has too many, and adds Omitted. It
// leaves room for one more sample, and may change samples.
func (l *Limiter) Fit(samples []fleet.Sample, now time.Time) []fleet.Sample {
	maps.DeleteFunc(l.peaks, func(_ key, p peak) bool { return now.Sub(p.at) > recoveryFor })
	if len(samples) <= MaxPerMetric {
		return samples
	}
	if l.peaks == nil {
		l.peaks = map[key]peak{}
	}
	for _, s := range samples {
		switch s.Name { // these recover by having a value again
		case MountUnreadable, MountReadOnly:
			l.peaks[key{DiskUsed, s.Thing}] = peak{math.Inf(1), now}
		case CertificateUnreadable:
			l.peaks[key{CertificateRemaining, s.Thing}] = peak{math.Inf(1), now}
		}
	}
	out := l.cut(slices.Clone(samples), MaxPerMetric, now)
	if len(out) >= MaxSamples {
		return l.cut(samples, Worst, now)
	}
	return out
}

func (l *Limiter) cut(samples []fleet.Sample, limit int, now time.Time) []fleet.Sample {
	byMetric := map[string][]fleet.Sample{}
	for _, s := range samples {
		byMetric[s.Name] = append(byMetric[s.Name], s)
	}
	dropped := map[key]bool{}
	omitted := map[string]int{}
	for name, all := range byMetric {
		m, _ := Lookup(name)
		if len(all) <= limit || m.Label == "" || RankedBy(name) != name {
			continue
		}
		l.rank(all, now)
		for _, s := range all[limit:] {
			dropped[key{name, s.Thing}] = true
		}
		omitted[m.Label] = max(omitted[m.Label], len(all)-limit)
	}
	samples = slices.DeleteFunc(samples, func(s fleet.Sample) bool { return dropped[key{RankedBy(s.Name), s.Thing}] })
	for _, kind := range slices.Sorted(maps.Keys(omitted)) {
		samples = append(samples, fleet.Sample{Name: Omitted, Thing: kind, Value: float64(omitted[kind])})
	}
	return samples
}

// rank sorts the samples of one metric: the worst first, then those that were worst of late.
func (l *Limiter) rank(all []fleet.Sample, now time.Time) {
	for _, s := range all {
		if p, known := l.peaks[key{s.Name, s.Thing}]; !known || badness(s) >= p.badness {
			l.peaks[key{s.Name, s.Thing}] = peak{badness(s), now}
		}
	}
	slices.SortFunc(all, func(a, b fleet.Sample) int {
		return cmp.Or(cmp.Compare(badness(b), badness(a)), cmp.Compare(len(a.Thing), len(b.Thing)), cmp.Compare(a.Thing, b.Thing))
	})
	slices.SortStableFunc(all[Worst:], func(a, b fleet.Sample) int {
		return cmp.Compare(l.peaks[key{b.Name, b.Thing}].badness, l.peaks[key{a.Name, a.Thing}].badness)
	})
}
