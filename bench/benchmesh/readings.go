package benchmesh

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"warren/fleet"
	"warren/fleet/series"
)

// SeriesPerDevice is how many series a simulated device reports.
const SeriesPerDevice = 40

// HealthyMetrics returns the metrics of a machine with nothing wrong, the CPU's first.
func HealthyMetrics() []series.Metric {
	return slices.DeleteFunc(series.All(), func(m series.Metric) bool {
		return slices.Contains([]string{series.ServiceFailed, series.AdminNew, series.ListenerNew}, m.Name)
	})[:SeriesPerDevice]
}

// Simulate is a value of m that raises no alert.
func Simulate(m series.Metric, at time.Time) fleet.Sample {
	s := fleet.Sample{Name: m.Name}
	if m.Label != "" {
		s.LabelValue = "/"
	}
	switch {
	case m.Name == series.Time, m.Name == series.Uptime:
		s.Value = float64(at.Unix())
	case m.Name == series.CPUCores, m.Name == series.FirewallEnabled:
		s.Value = 1
	case m.Unit == series.Ratio, strings.Contains(m.Name, "_load"):
		s.Value = math.Round(rand.Float64()*5000) / 10_000
	case m.Unit == series.Bytes:
		s.Value = float64(1<<36 + rand.IntN(1<<20))
	case m.Unit == series.BytesPerSecond:
		s.Value = float64(rand.IntN(1 << 20))
	}
	return s
}
