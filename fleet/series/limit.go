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
	// KeptWorst is how many of a metric's series a Limiter keeps in any case, beginning with the
	// worst value. A reading fits into MaxSamples if every metric has at most KeptWorst series, or
	// MaxIncidents where that limit applies.
	KeptWorst = 48
	// MaxIncidents is the most series that a machine reports for each metric about recent logins or
	// keys.
	MaxIncidents = 10
	// recoveryPeriod is how long a Limiter remembers the worst value of a series. The room beyond
	// KeptWorst goes to the series with the worst remembered values, so that controllers see them
	// recover.
	recoveryPeriod = 2 * time.Hour
)

// Limiter trims the successive readings of one machine to the limits that Decode accepts. The zero
// value is ready to use. It is not safe for concurrent use.
type Limiter struct {
	peaks map[seriesKey]peak
}

type seriesKey struct{ name, label string }

// peak is the worst recent value of a series, and the time when the series last had it.
type peak struct {
	badness float64
	at      time.Time
}

// RankedBy returns the metric whose values decide which series of the named metric a Limiter keeps.
func RankedBy(name string) string {
	switch name {
	case DiskSize, DiskFree:
		return DiskUsed
	case CheckValue:
		return CheckStatus
	}
	return name
}

// badness returns a rank for the value of s. A higher rank is worse.
func badness(s fleet.Sample) float64 {
	if s.Name == CertificateRemaining {
		return -s.Value
	}
	return math.Abs(s.Value) // exit codes of Windows can be negative
}

// Fit keeps the worst series of each metric that has too many, and adds Omitted samples that count
// the others. It leaves room for one more sample. It may modify the samples slice.
func (l *Limiter) Fit(samples []fleet.Sample, now time.Time) []fleet.Sample {
	maps.DeleteFunc(l.peaks, func(_ seriesKey, p peak) bool { return now.Sub(p.at) > recoveryPeriod })
	if len(samples) <= MaxPerMetric {
		return samples
	}

	if l.peaks == nil {
		l.peaks = map[seriesKey]peak{}
	}
	for _, s := range samples {
		// Unreadable and read-only mounts, and unreadable certificates, recover by reporting a
		// value again. Give their series the worst possible peak, so that the value is kept when it
		// returns.
		switch s.Name {
		case MountUnreadable, MountReadOnly:
			l.peaks[seriesKey{DiskUsed, s.LabelValue}] = peak{math.Inf(1), now}
		case CertificateUnreadable:
			l.peaks[seriesKey{CertificateRemaining, s.LabelValue}] = peak{math.Inf(1), now}
		}
	}

	// If the reading as a whole is still too large with MaxPerMetric series of each metric, trim it
	// again to the lower limit.
	out := l.trimSeries(slices.Clone(samples), MaxPerMetric, now)
	if len(out) >= MaxSamples {
		return l.trimSeries(samples, KeptWorst, now)
	}
	return out
}

// trimSeries keeps at most limit series of each metric. It appends an Omitted sample for each kind
// of label, such as "mount", that has lost series.
func (l *Limiter) trimSeries(samples []fleet.Sample, limit int, now time.Time) []fleet.Sample {
	byMetric := map[string][]fleet.Sample{}
	for _, s := range samples {
		byMetric[s.Name] = append(byMetric[s.Name], s)
	}

	dropped := map[seriesKey]bool{}
	// omitted maps the name of a label to the number of series that were left out.
	omitted := map[string]int{}
	for name, group := range byMetric {
		m, _ := Lookup(name)
		// Skip a metric that fits or has only one series. A metric that is ranked by another one is
		// skipped too: further down, it loses the same series as that other metric.
		if len(group) <= limit || m.Label == "" || RankedBy(name) != name {
			continue
		}
		l.rankSamples(group, now)
		for _, s := range group[limit:] {
			dropped[seriesKey{name, s.LabelValue}] = true
		}
		omitted[m.Label] = max(omitted[m.Label], len(group)-limit)
	}

	samples = slices.DeleteFunc(samples, func(s fleet.Sample) bool { return dropped[seriesKey{RankedBy(s.Name), s.LabelValue}] })
	for _, labelName := range slices.Sorted(maps.Keys(omitted)) {
		samples = append(samples, fleet.Sample{Name: Omitted, LabelValue: labelName, Value: float64(omitted[labelName])})
	}
	return samples
}

// rankSamples updates the peaks from the samples of one metric, and sorts the samples. The
// KeptWorst samples with the worst current values come first. The rest follow in the order of their
// peaks.
func (l *Limiter) rankSamples(samples []fleet.Sample, now time.Time) {
	for _, s := range samples {
		if p, known := l.peaks[seriesKey{s.Name, s.LabelValue}]; !known || badness(s) >= p.badness {
			l.peaks[seriesKey{s.Name, s.LabelValue}] = peak{badness(s), now}
		}
	}

	slices.SortFunc(samples, func(a, b fleet.Sample) int {
		return cmp.Or(cmp.Compare(badness(b), badness(a)), cmp.Compare(len(a.LabelValue), len(b.LabelValue)), cmp.Compare(a.LabelValue, b.LabelValue))
	})
	slices.SortStableFunc(samples[KeptWorst:], func(a, b fleet.Sample) int {
		return cmp.Compare(l.peaks[seriesKey{b.Name, b.LabelValue}].badness, l.peaks[seriesKey{a.Name, a.LabelValue}].badness)
	})
}
