package metrics

import (
	"cmp"
	"context"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/shirou/gopsutil/v4/host"

	"warren/fleet"
	"warren/fleet/series"
	"warren/internal/retry"
)

// Config configures a Sampler.
type Config struct {
	Outbox fleet.Outbox
	// ExtraSamples returns samples to add to each reading. It must not block, and may be nil. While
	// its samples are incomplete, it includes series.Settled with the value 0.
	ExtraSamples func() []fleet.Sample
	// A value on SampleNow makes the Sampler take the next reading early. SampleNow may be nil.
	SampleNow <-chan struct{}
	// Interval is the time between readings. Zero means a minute.
	Interval time.Duration
	// WithHostFiles calls a function with the host's view of the file system, in place of the
	// restricted view of the node's service. It may be nil.
	WithHostFiles func(func() error) error
	// Log may be nil.
	Log *slog.Logger
}

// Sampler takes readings of this machine, and serves the latest to Prometheus.
type Sampler struct {
	cfg     Config
	mounts  mountMeter
	limiter series.Limiter
	latest  atomic.Pointer[reading]
	ready   chan struct{} // closed once latest is set
}

// New returns a Sampler. It takes no readings until Run is called.
func New(cfg Config) *Sampler {
	cfg.Interval = cmp.Or(cfg.Interval, time.Minute)
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler)).With("part", "metrics")
	return &Sampler{cfg: cfg, mounts: mountMeter{usage: withPurgeableSpace(cfg.readUsageOnHost, askMacCapacity)}, ready: make(chan struct{})}
}

// Run puts a reading into the outbox after a second, and then one every interval, until ctx ends.
// The first interval is shortened at random, so that machines which start together report at
// different moments. An early reading begins a new interval. Run may be called again after it has
// returned.
func (s *Sampler) Run(ctx context.Context) error {
	before := readCounters(ctx)
	timer := time.NewTimer(min(time.Second, s.cfg.Interval))
	defer timer.Stop()

	minInterval := min(2*time.Second, s.cfg.Interval) // rates over a shorter time are mostly noise
	for wait := minInterval + rand.N(s.cfg.Interval-minInterval+1); ; wait = s.cfg.Interval {
		select {
		case <-ctx.Done():
			return nil
		case <-timer.C:
		case <-s.cfg.SampleNow:
			if !retry.Pause(ctx, minInterval) {
				return nil
			}
		}

		timer.Reset(wait)
		now := readCounters(ctx)
		r := s.takeReading(ctx, now.activitySince(before))
		if ctx.Err() != nil {
			return nil // the reading may be incomplete
		}
		before = now

		if s.latest.Swap(&r) == nil {
			close(s.ready)
		}
		if err := s.cfg.Outbox.Put(fleet.Samples, series.Encode(r)); err != nil {
			s.cfg.Log.Warn("reading was not queued", "error", err)
		}
	}
}

// ServeHTTP serves the latest reading in Prometheus' text format. Just after the start, it waits
// for the first reading.
func (s *Sampler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	const maxWait = 8 * time.Second // Prometheus gives up after 10 seconds
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "metrics can only be read; use GET", http.StatusMethodNotAllowed)
		return
	}

	select {
	case <-s.ready:
		w.Header().Set("Content-Type", series.TextContentType)
		_, _ = w.Write(series.Text(*s.latest.Load())) // fails only if the client has gone
	case <-time.After(maxWait):
		http.Error(w, "there is no reading yet; try again in a moment", http.StatusServiceUnavailable)
	case <-r.Context().Done():
	}
}

// reading holds the samples that were taken at one moment.
type reading []fleet.Sample

func (r *reading) add(name string, value float64) { r.addLabelled(name, "", value) }

func (r *reading) addLabelled(name, label string, value float64) {
	*r = append(*r, fleet.Sample{Name: name, LabelValue: label, Value: value})
}

// takeReading measures the machine, and returns the complete reading, trimmed to the limits of
// package series.
func (s *Sampler) takeReading(ctx context.Context, a activity) reading {
	r := make(reading, 0, 64)
	r.addActivity(a)
	if loads := loadAverages(ctx); len(loads) == 3 {
		r.add(series.Load1, loads[0])
		r.add(series.Load5, loads[1])
		r.add(series.Load15, loads[2])
	}
	if total, available, ok := readMemory(ctx); ok {
		r.add(series.MemoryTotal, total)
		r.add(series.MemoryAvailable, available)
		r.add(series.MemoryUsed, ratio(total-available, total))
	}
	if total, used, ok := readSwap(ctx); ok {
		r.add(series.SwapTotal, total)
		r.add(series.SwapUsed, used)
	}
	uptimeSeconds, err := host.UptimeWithContext(ctx)
	if err == nil {
		r.add(series.Uptime, float64(uptimeSeconds))
	}

	r.addSystemTotals(ctx)
	volumes := listVolumes(ctx)
	r = append(r, s.mounts.readSamples(ctx, volumes)...)
	if s.cfg.ExtraSamples != nil {
		r = append(r, s.cfg.ExtraSamples()...)
	}

	// A reading is settled once the mounts can be listed, and the boot lies far enough back for all
	// of them to be there.
	r.addSettled(len(volumes) > 0 && time.Duration(uptimeSeconds)*time.Second >= bootSettleTime)
	r = s.limiter.Fit(r, time.Now())
	// Add the time last, since controllers compare it with the moment of Outbox.Put.
	r.add(series.Time, float64(time.Now().UnixMilli())/1000)
	return r
}

// bootSettleTime is how long after a boot network shares and storage pools may still be getting
// mounted.
const bootSettleTime = 3 * time.Minute

// addSettled adds series.Settled, unless the reading already has it from Config.ExtraSamples.
func (r *reading) addSettled(settled bool) {
	switch {
	case slices.ContainsFunc(*r, func(s fleet.Sample) bool { return s.Name == series.Settled }):
	case settled:
		r.add(series.Settled, 1)
	default:
		r.add(series.Settled, 0)
	}
}

// addActivity adds the CPU use, and the totals over all disks and all interfaces.
func (r *reading) addActivity(a activity) {
	if len(a.cores) > 0 {
		r.add(series.CPUUsed, a.used)
		if !a.waitsUnknown {
			r.add(series.CPUIOWait, a.iowait)
			r.add(series.CPUSteal, a.steal)
		}
		r.add(series.CPUCores, float64(len(a.cores)))
	}

	if len(a.disks) > 0 {
		var read, written, busy float64
		for _, d := range a.disks {
			read += d.GetReadRate()
			written += d.GetWriteRate()
			busy = max(busy, d.GetBusy())
		}
		r.add(series.DiskRead, read)
		r.add(series.DiskWritten, written)
		r.add(series.DiskBusy, busy)
	}

	if len(a.interfaces) > 0 {
		var received, sent float64
		for _, nic := range a.interfaces {
			received += nic.GetReceiveRate()
			sent += nic.GetSendRate()
		}
		r.add(series.NetworkReceived, received)
		r.add(series.NetworkSent, sent)
		r.add(series.NetworkErrors, roundValue(a.networkErrors))
	}
}
