package node

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"warren/internal/retry"
	"warren/mesh/engine"
)

const (
	// busyGCPercent is the GOGC value of a busy node. An idle node uses idleGCPercent, which
	// depends on the OS.
	busyGCPercent = 100
	// startGCPercent is the GOGC value while a node starts. Long-lived objects from that time are
	// scattered among garbage and pin their pages for good, so more garbage means more pinned
	// pages. In a mesh of 80 machines that makes 1.5 MB.
	startGCPercent = 10
	// A node that allocates busyBytes within busyWindow is busy. It then collects no more often
	// than Go's default, because each collection also empties the buffer pools.
	busyBytes  = 4 << 20
	busyWindow = 2 * time.Second
	// A node with a large heap, such as the controller of thousands of machines, also allocates
	// more when idle. It is busy only once it allocates its live heap divided by busyHeapDivisor.
	busyHeapDivisor = 16
	// startDuration is how long the start lasts. A node that allocates startBytes before then is
	// already doing other work, which startGCPercent would slow down by a quarter.
	startDuration = 10 * time.Second
	startBytes    = 48 << 20
	// Long, light work leaves as much garbage as a short burst, for example when machines join one
	// after another. So a node returns memory to the OS when it has allocated releaseBytes since it
	// last did, and less than quietBytes within quietWindow.
	releaseBytes = 3 << 20
	quietBytes   = 2 << 20
	quietWindow  = 20 * time.Second
)

// softMemoryLimit returns the Go memory limit for a machine that is not a controller, in bytes of
// address space. Without it, the tunnel's packet buffers of 64 KiB each would grow without bound.
//
// With a kernel interface, only the first page or two of a buffer are ever touched, so half a
// gigabyte corresponds to about 100 MB of real memory. The userspace network stack touches all
// pages. If the buffers in flight reach the limit, the collector runs constantly and throughput
// drops by two thirds.
func softMemoryLimit(mode engine.Mode) int64 {
	if mode == engine.ModeUserspace {
		return 256 << 20
	}
	return 512 << 20
}

// gcPercentWhenBusy returns the GOGC value for this node while it is busy. Packet buffers count as
// live heap, so busyGCPercent allows several times as much garbage as the node really holds.
func (m *member) gcPercentWhenBusy() int {
	const (
		manyClients         = 100 // WireGuard clients of a gateway
		forwardingGCPercent = 10
		minServerGCPercent  = 15
	)

	r := m.replica.Load()
	switch p := m.currentPlan(); {
	case r != nil && r.State().Log() == nil: // collecting would slow down reading the snapshot
		return busyGCPercent
	case len(p.Gateway.Clients) >= manyClients || m.cfg.Features.Relaying(): // each packet leaves garbage
		return forwardingGCPercent
	case p.Pool != nil && (m.controller != nil || m.cfg.Up.API != ""):
		// In a large mesh, connections allocated among garbage pin a controller's pages, and a program
		// that reads every machine keeps the API's node busy for minutes.
		return max(minServerGCPercent, percentScanned(heapInUse(), scannableBytes()))
	}
	return busyGCPercent
}

// gcPercentWhenIdle returns the GOGC value for an idle node. A collection costs in proportion to
// the bytes that it scans, so scaling by them makes garbage cost the same in a mesh of any size.
func gcPercentWhenIdle(inUse, scanned uint64) int {
	const scannedDivisor = 4
	return max(idleGCPercent, percentScanned(inUse, scanned)/scannedDivisor)
}

// percentScanned returns the share of the live heap that the collector scans for pointers.
func percentScanned(inUse, scanned uint64) int {
	return int(100 * scanned / max(inUse, scanned, 1))
}

// quietDetector notices when a node has become quiet after some work. Its fields are the total
// bytes allocated at the last release of memory and at the last check.
type quietDetector struct{ atLastRelease, atLastCheck uint64 }

// shouldRelease is called every quietWindow, and reports whether to return memory to the OS.
func (d *quietDetector) shouldRelease(allocated uint64) bool {
	quiet := allocated-d.atLastCheck < quietBytes
	d.atLastCheck = allocated
	if !quiet || allocated-d.atLastRelease < releaseBytes {
		return false
	}

	d.atLastRelease = allocated
	return true
}

// tuneMemory keeps an idle node small until ctx ends. It adapts the garbage collector to the load,
// and returns unused memory to the OS.
func tuneMemory(ctx context.Context, gcPercentWhenBusy func() int) error {
	if os.Getenv("GOGC") != "" { // an explicit setting wins
		return nil
	}

	// Collect eagerly until the start is over.
	debug.SetGCPercent(startGCPercent)
	defer debug.SetGCPercent(busyGCPercent)
	collected := watchCollections(ctx)
	startTimer := time.After(startDuration)
	before := allocatedBytes()
	for startTimer != nil && allocatedBytes()-before < startBytes {
		select {
		case <-ctx.Done():
			return nil
		case <-startTimer:
			startTimer = nil
		case <-collected:
		}
	}

	// Release the start's garbage, and the executable's pages, which the OS reloads on demand.
	pages := findBinaryPages()
	enterIdle := func() {
		debug.FreeOSMemory()
		debug.SetGCPercent(gcPercentWhenIdle(heapInUse(), scannableBytes()))
	}
	enterIdle()
	pages.evict()

	// While idle, measure the allocation rate at each collection.
	ticker := time.NewTicker(quietWindow)
	defer ticker.Stop()
	detector := quietDetector{allocatedBytes(), allocatedBytes()}
	for {
		baseline := allocatedBytes()
		baselineTime := time.Now()
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
			if detector.shouldRelease(allocatedBytes()) {
				debug.FreeOSMemory()
			}
			pages.evict() // or the pages of all periodic work add up between two collections
			continue
		case <-collected:
		}

		if !isBusy(allocatedBytes()-baseline, heapInUse(), time.Since(baselineTime)) {
			debug.SetGCPercent(gcPercentWhenIdle(heapInUse(), scannableBytes()))
			pages.evict() // the collector has paged in the binary's tables
			continue
		}

		// Stay in busy mode until the rate drops.
		for working := true; working; {
			debug.SetGCPercent(gcPercentWhenBusy())
			baseline = allocatedBytes()
			if !retry.Pause(ctx, busyWindow) {
				return nil
			}
			working = isBusy(allocatedBytes()-baseline, heapInUse(), busyWindow)
		}
		enterIdle()
	}
}

// isBusy reports whether allocating bytes within the given time counts as busy. Very short times
// are rounded up, so that a few objects in one instant do not count.
func isBusy(bytes, inUse uint64, within time.Duration) bool {
	return float64(bytes)/max(within, busyWindow/20).Seconds() > float64(max(busyBytes, inUse/busyHeapDivisor))/busyWindow.Seconds()
}

// allocatedBytes returns the total size of all objects that were ever allocated.
func allocatedBytes() uint64 { return runtimeBytes("/gc/heap/allocs:bytes") }

// heapInUse counts the bytes of the objects that the collector last found in use.
func heapInUse() uint64 { return runtimeBytes("/gc/heap/live:bytes") }

// scannableBytes counts the bytes that may hold pointers, which packet buffers do not.
func scannableBytes() uint64 { return runtimeBytes("/gc/scan/total:bytes") }

func runtimeBytes(name string) uint64 {
	s := []metrics.Sample{{Name: name}}
	metrics.Read(s)
	return s[0].Value.Uint64()
}

// watchCollections returns a channel that signals each garbage collection. It detects a collection
// by the cleanup of an unreachable object.
func watchCollections(ctx context.Context) <-chan struct{} {
	collected := make(chan struct{}, 1)
	var armSentinel func()
	armSentinel = func() {
		runtime.AddCleanup(&[64]byte{}, func(struct{}) {
			select {
			case collected <- struct{}{}:
			default:
			}
			if ctx.Err() == nil {
				armSentinel()
			}
		}, struct{}{})
	}

	armSentinel()
	return collected
}
