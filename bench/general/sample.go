package main

import (
	"fmt"
	"time"

	"warren/bench/benchmesh"
)

// sample is one thing measured several times.
type sample []time.Duration

// milliseconds makes a sample of what a lab noted.
func milliseconds(values []float64) sample {
	var s sample
	for _, v := range values {
		s.add(time.Duration(v * float64(time.Millisecond)))
	}
	return s
}

func (s *sample) add(d time.Duration) { *s = append(*s, d) }

// at returns the value below which the share p of the sample lies.
func (s sample) at(p float64) time.Duration { return benchmesh.Quantile(s, p) }

func (s sample) median() time.Duration { return s.at(0.5) }

func (s sample) worst() time.Duration { return s.at(1) }

func (s sample) String() string {
	return fmt.Sprintf("%s (p95 %s, %d runs)", short(s.median()), short(s.at(0.95)), len(s))
}

// rates are measured several times, in Mbit/s unless a unit is given.
type rates []float64

func (r rates) median() float64 { return benchmesh.Median(r) }

func (r rates) String() string { return r.in("Mbit/s") }

func (r rates) in(unit string) string {
	format := "%.0f %s (%.0f to %.0f, %d runs)"
	if r.median() < 20 {
		format = "%.2f %s (%.2f to %.2f, %d runs)"
	}
	return fmt.Sprintf(format, r.median(), unit, benchmesh.Quantile(r, 0), benchmesh.Quantile(r, 1), len(r))
}

func short(d time.Duration) string {
	switch {
	case d < 10*time.Millisecond:
		return fmt.Sprintf("%.2f ms", float64(d)/float64(time.Millisecond))
	case d < time.Second:
		return fmt.Sprintf("%.1f ms", float64(d)/float64(time.Millisecond))
	}
	return fmt.Sprintf("%.2f s", d.Seconds())
}

// ratio of two medians, 0 where there is none.
func ratio[T time.Duration | float64](ours, theirs T) float64 {
	if theirs == 0 {
		return 0
	}
	return float64(ours) / float64(theirs)
}
