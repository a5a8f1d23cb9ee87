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
	// workPercent is how much garbage may pile up beside what is in use on a busy
	// node. While little happens that is restPercent, which depends on the system.
	workPercent = 100
	// startPercent is the same while a node starts. What it then makes and keeps lies
	// between what it throws away, and holds those pages for good: the more garbage may
	// pile up, the more pages. In a mesh of 80 that is 1.5 MB.
	startPercent = 10
	// Who allocates busyBytes within busyTime works, and has the collector run no
	// more often than usual: each run also empties the pools of those buffers.
	busyBytes = 4 << 20
	busyTime  = 2 * time.Second
	// A node that holds much, as the controller of thousands of machines does, also
	// allocates more at rest. It works once it allocates this part of what it holds.
	busyPart = 16
	// afterStart is when the work of starting is over. A node that has allocated
	// startBytes before then does other work already, which startPercent would slow
	// down by a quarter.
	afterStart = 10 * time.Second
	startBytes = 48 << 20
	// Much little work leaves as much behind as a little hard one: a mesh into
	// which machines come one after the other, say. Who has allocated tidyBytes
	// since it was tidied last, and less than calmBytes within calmTime, is
	// tidied again.
	tidyBytes = 3 << 20
	calmBytes = 2 << 20
	calmTime  = 20 * time.Second
)

// collectFrom is where the collector of a machine that is no controller begins
// to work harder, in bytes of address space: the tunnel's packet buffers, of
// 64 KiB each, grow without bound otherwise. It is no hard limit.
//
// With a kernel interface a buffer's first page or two are ever touched, so
// that half a gigabyte stands for about 100 MB of memory. The stack of this
// process touches all of them. A limit that the buffers in flight reach makes
// the collector run all the time, and cost two thirds of the throughput.
func collectFrom(mode engine.Mode) int64 {
	if mode == engine.ModeUserspace {
		return 256 << 20
	}
	return 512 << 20
}

// percentAtWork is how much garbage may pile up while this node is busy. Packet buffers count as
// in use, so workPercent is several times what the node really holds.
func (m *member) percentAtWork() int {
	const manyClients, withManyClients = 100, 10
	const leastForController = 15
	r := m.replica.Load()
	switch p := m.now(); {
	case r != nil && r.State().Log() == nil: // it still reads its snapshot, and collecting would delay its start
		return workPercent
	case len(p.Gateway.Clients) >= manyClients || m.cfg.Features.Relaying(): // each of their packets leaves some
		return withManyClients
	case p.Pool != nil && m.controller != nil: // connections that begin among garbage hold its pages for good
		return max(leastForController, percentSearched(heapInUse(), searchedBytes()))
	}
	return workPercent
}

// percentAtRest is how much garbage may pile up on a resting node. A collection costs in
// proportion to the bytes that it searches, and so garbage costs the same in a mesh of any size.
func percentAtRest(inUse, searched uint64) int {
	const partOfSearched = 5
	return max(restPercent, percentSearched(inUse, searched)/partOfSearched)
}

// percentSearched is the share of the bytes in use that the collector searches for pointers.
func percentSearched(inUse, searched uint64) int {
	return int(100 * searched / max(inUse, searched, 1))
}

// calm notices when a node rests that has worked. Both are bytes allocated: when
// it was tidied last, and when it was looked at last.
type calm struct{ tidied, seen uint64 }

// tidy is asked every calmTime, and tells whether it is time to tidy up.
func (c *calm) tidy(allocated uint64) bool {
	quiet := allocated-c.seen < calmBytes
	c.seen = allocated
	if !quiet || allocated-c.tidied < tidyBytes {
		return false
	}
	c.tidied = allocated
	return true
}

// keepSmall gives memory back that an idle node has no use for, until ctx ends.
func keepSmall(ctx context.Context, percentAtWork func() int) error {
	if os.Getenv("GOGC") != "" { // who sets it knows better
		return nil
	}
	debug.SetGCPercent(startPercent)
	defer debug.SetGCPercent(workPercent)
	ran := collections(ctx)
	for started, before := time.After(afterStart), allocated(); started != nil && allocated()-before < startBytes; {
		select {
		case <-ctx.Done():
			return nil
		case <-started:
			started = nil
		case <-ran:
		}
	}
	program := findProgramPages()
	rest := func() {
		debug.FreeOSMemory()
		debug.SetGCPercent(percentAtRest(heapInUse(), searchedBytes()))
	}
	rest()
	program.drop()
	look := time.NewTicker(calmTime)
	defer look.Stop()
	calm := calm{allocated(), allocated()}
	for was, at := allocated(), time.Now(); ; was, at = allocated(), time.Now() {
		select {
		case <-ctx.Done():
			return nil
		case <-look.C:
			if calm.tidy(allocated()) {
				debug.FreeOSMemory()
				program.drop()
			}
			continue
		case <-ran:
		}
		if !busy(allocated()-was, heapInUse(), time.Since(at)) {
			debug.SetGCPercent(percentAtRest(heapInUse(), searchedBytes()))
			program.drop() // the collector has read tables of all that runs
			continue
		}
		for working := true; working; {
			debug.SetGCPercent(percentAtWork())
			was = allocated()
			if !retry.Pause(ctx, busyTime) {
				return nil
			}
			working = busy(allocated()-was, heapInUse(), busyTime)
		}
		rest()
	}
}

// busy judges no moment: a few objects in one are no work.
func busy(bytes, inUse uint64, within time.Duration) bool {
	return float64(bytes)/max(within, busyTime/20).Seconds() > float64(max(busyBytes, inUse/busyPart))/busyTime.Seconds()
}

// allocated counts the bytes of all objects that were ever made.
func allocated() uint64 { return runtimeBytes("/gc/heap/allocs:bytes") }

// heapInUse counts the bytes of the objects that the collector last found in use.
func heapInUse() uint64 { return runtimeBytes("/gc/heap/live:bytes") }

// searchedBytes counts the bytes that may hold pointers, which packet buffers do not.
func searchedBytes() uint64 { return runtimeBytes("/gc/scan/total:bytes") }

func runtimeBytes(name string) uint64 {
	s := []metrics.Sample{{Name: name}}
	metrics.Read(s)
	return s[0].Value.Uint64()
}

// collections tells each time that the collector has run: it finds an object
// that nobody holds.
func collections(ctx context.Context) <-chan struct{} {
	ran := make(chan struct{}, 1)
	var leave func()
	leave = func() {
		runtime.AddCleanup(&[64]byte{}, func(struct{}) {
			select {
			case ran <- struct{}{}:
			default:
			}
			if ctx.Err() == nil {
				leave()
			}
		}, struct{}{})
	}
	leave()
	return ran
}
