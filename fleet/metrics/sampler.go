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

// Config is what a Sampler needs.
type Config struct {
	Outbox fleet.Outbox
	// More gives samples to add to each reading. It must not block, and may be nil.
	// It gives series.Settled as 0 while its samples are incomplete.
	More func() []fleet.Sample
	// Early gets a value when the next reading should not wait for its turn. It may be nil.
	Early <-chan struct{}
	// Every is the time between readings; zero is a minute.
	Every time.Duration
	// WithHostFiles calls a function outside the service's view of the files. It may be nil.
	WithHostFiles func(func() error) error
	// Log may be nil.
	Log *slog.Logger
}

// Sampler takes readings of this machine, and serves the latest to Prometheus.
type Sampler struct {
	cfg         Config
	filesystems filesystems
	limiter     series.Limiter
	latest      atomic.Pointer[reading]
	ready       chan struct{} // closed once there is a latest
}

// New starts nothing.
func New(cfg Config) *Sampler {
	cfg.Every = cmp.Or(cfg.Every, time.Minute)
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler)).With("part", "metrics")
	return &Sampler{cfg: cfg, filesystems: filesystems{usage: withPurgeableSpace(cfg.usageOnHost, askMacCapacity)}, ready: make(chan struct{})}
}

// Run puts a reading into the outbox after a second, then one each interval, until ctx ends.
// The first interval is cut short at random, so that machines which start together report at
// different moments. A reading that is asked for early begins a new interval. Run may be called
// again after it has returned.
func (s *Sampler) Run(ctx context.Context) error {
	before := readCounters(ctx)
	next := time.NewTimer(min(time.Second, s.cfg.Every))
	defer next.Stop()
	shortest := min(2*time.Second, s.cfg.Every) // rates over a shorter time are mostly noise
	for wait := shortest + rand.N(s.cfg.Every-shortest+1); ; wait = s.cfg.Every {
		select {
		case <-ctx.Done():
			return nil
		case <-next.C:
		case <-s.cfg.Early:
			if !retry.Pause(ctx, shortest) {
				return nil
			}
		}
		next.Reset(wait)
		now := readCounters(ctx)
		r := s.read(ctx, now.since(before))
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

// ServeHTTP answers with the latest reading. Just after the start it waits for
// the first.
func (s *Sampler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	const patience = 8 * time.Second // Prometheus gives up after 10
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "metrics can only be read; use GET", http.StatusMethodNotAllowed)
		return
	}
	select {
	case <-s.ready:
		w.Header().Set("Content-Type", series.TextContentType)
		_, _ = w.Write(series.Text(*s.latest.Load())) // fails where the caller has left
	case <-time.After(patience):
		http.Error(w, "there is no reading yet; try again in a moment", http.StatusServiceUnavailable)
	case <-r.Context().Done():
	}
}

// reading is the samples of one moment.
type reading []fleet.Sample

func (r *reading) add(name string, value float64) { r.addOf(name, "", value) }

func (r *reading) addOf(name, thing string, value float64) {
	*r = append(*r, fleet.Sample{Name: name, Thing: thing, Value: value})
}

func (s *Sampler) read(ctx context.Context, a activity) reading {
	r := make(reading, 0, 64)
	r.addActivity(a)
	if l := loadAverages(ctx); len(l) == 3 {
		r.add(series.Load1, l[0])
		r.add(series.Load5, l[1])
		r.add(series.Load15, l[2])
	}
	if total, available, ok := memory(ctx); ok {
		r.add(series.MemoryTotal, total)
		r.add(series.MemoryAvailable, available)
		r.add(series.MemoryUsed, ratio(total-available, total))
	}
	if total, used, ok := swap(ctx); ok {
		r.add(series.SwapTotal, total)
		r.add(series.SwapUsed, used)
	}
	seconds, err := host.UptimeWithContext(ctx)
	if err == nil {
		r.add(series.Uptime, float64(seconds))
	}
	r.addSystem(ctx)
	volumes := mountPoints(ctx)
	r = append(r, s.filesystems.read(ctx, volumes)...)
	if s.cfg.More != nil {
		r = append(r, s.cfg.More()...)
	}
	r.settle(len(volumes) > 0 && time.Duration(seconds)*time.Second >= bootFor)
	r = s.limiter.Fit(r, time.Now())
	// Last, since controllers compare it with the moment of Put.
	r.add(series.Time, float64(time.Now().UnixMilli())/1000)
	return r
}

// bootFor is how long after a boot shares and pools may still be getting mounted.
const bootFor = 3 * time.Minute

// settle adds series.Settled, unless the reading has it already.
func (r *reading) settle(settled bool) {
	switch {
	case slices.ContainsFunc(*r, func(s fleet.Sample) bool { return s.Name == series.Settled }):
	case settled:
		r.add(series.Settled, 1)
	default:
		r.add(series.Settled, 0)
	}
}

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
		for _, n := range a.interfaces {
			received += n.GetReceiveRate()
			sent += n.GetSendRate()
		}
		r.add(series.NetworkReceived, received)
		r.add(series.NetworkSent, sent)
		r.add(series.NetworkErrors, round(a.networkErrors))
	}
}
