package demo

import (
	"context"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"time"

	"warren/fleet"
	"warren/fleet/metrics"
	"warren/fleet/series"
)

// readHost takes one real reading of this computer. Generated readings lead up to its memory
// and disks, so that the charts go on smoothly with the nodes' real readings.
func readHost(ctx context.Context) ([]fleet.Sample, error) {
	sampling, stop := context.WithCancel(ctx)
	defer stop()
	box := &firstEntry{stop: stop}
	if err := metrics.New(metrics.Config{Outbox: box, Interval: 10 * time.Millisecond}).Run(sampling); err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return series.Decode(box.entry)
}

// firstEntry is a fleet.Outbox that keeps one entry, and then stops its sampler.
type firstEntry struct {
	entry []byte
	stop  func()
}

func (f *firstEntry) Put(_ fleet.Lane, entry []byte) error {
	f.entry = append([]byte(nil), entry...)
	f.stop()
	return nil
}

// activity says how busy a device is, from 0 to 1: most in working hours, and less at weekends.
// It is smooth, and differs from name to name.
func activity(name string, at time.Time) float64 {
	hour := float64(at.Hour()) + float64(at.Minute())/60
	peak := func(around, width float64) float64 { return math.Exp(-math.Pow((hour-around)/width, 2)) }
	working := 0.8*peak(10, 2.2) + 0.7*peak(15, 2.2)
	if day := at.Weekday(); day == time.Saturday || day == time.Sunday {
		working /= 4
	}
	return (0.2 + working) * (0.7 + 0.3*wave(name, at, 47*time.Minute)*wave(name, at, 13*time.Minute))
}

// wave swings between -1 and 1, with a phase that depends on the name.
func wave(name string, at time.Time, period time.Duration) float64 {
	return math.Sin(2 * math.Pi * (float64(at.Unix())/period.Seconds() + share(name)))
}

// share turns a name into a number from 0 to 1.
func share(name string) float64 {
	return float64(crc32.ChecksumIEEE([]byte(name))) / (1 << 32)
}

// generatedReading invents what a machine has measured at an earlier time. It has the series of
// the host's reading that the console draws.
func generatedReading(name string, host []fleet.Sample, at time.Time) []fleet.Sample {
	busy := activity(name, at) * (0.6 + 0.8*share(name)) * (0.85 + 0.3*rand.Float64())
	weeksAgo := float64(time.Since(at)) / float64(backlogLength)
	var reading []fleet.Sample
	for _, s := range host {
		switch s.Name {
		case series.CPUUsed:
			s.Value = 0.02 + 0.45*busy
		case series.CPUIOWait:
			s.Value = 0.03 * busy
		case series.Load1:
			s.Value = 0.05 + 1.2*busy
		case series.MemoryUsed:
			s.Value *= 0.85 + 0.15*activity(name, at)
		case series.DiskUsed:
			s.Value *= 1 - 0.03*weeksAgo
		case series.NetworkReceived, series.DiskWritten:
			s.Value = math.Round(9e5 * busy * (0.7 + 0.6*rand.Float64()))
		case series.NetworkSent, series.DiskRead:
			s.Value = math.Round(4e5 * busy * (0.7 + 0.6*rand.Float64()))
		case series.Processes, series.TCPConnections:
			s.Value = math.Round(s.Value * (0.9 + 0.2*busy))
		case series.CPUCores:
		default:
			continue
		}
		s.Value = math.Round(s.Value*1e4) / 1e4 // which series.Encode writes in few bytes
		reading = append(reading, s)
	}
	return reading
}
