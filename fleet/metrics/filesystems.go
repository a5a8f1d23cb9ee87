package metrics

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/shirou/gopsutil/v4/disk"

	"warren/fleet/series"
)

const (
	// mountTimeout is how long a reading waits for one batch of mountBatchSize mounts.
	mountTimeout   = 5 * time.Second
	mountBatchSize = 64
	// maxHanging limits the number of threads that can be stuck in the kernel on unresponsive
	// mounts.
	maxHanging = 1024
)

// volume is a mounted file system.
type volume struct {
	mountPoint string
	// id distinguishes the volume from an earlier one at the same mount point, which may still
	// hang.
	id string
	// broken is true if /proc and /sys show that errors have made the file system read-only.
	broken bool
	// probe asks the file system itself whether it is broken. Its result overrides volume.broken.
	// It may hang, and may be nil.
	probe func() (broken bool)
}

func (v volume) key() string { return v.id + " " + v.mountPoint }

// mountMeter measures the usage of mounts. It copes with mounts that hang, as those of a dead file
// server do.
type mountMeter struct {
	usage func(mount string) (*disk.UsageStat, error)
	// measured is true for each mount point that has been measured successfully since it was
	// mounted.
	measured map[string]bool

	mu      sync.Mutex
	pending map[string]bool // the keys of the volumes whose query is still running
}

// errNoSize is the error for a single file that is mounted into a container, and for a file system
// that reports no size.
var errNoSize = errors.New("the mount has no size")

func readUsage(mount string) (*disk.UsageStat, error) {
	if filepath.VolumeName(mount) != "" {
		mount += `\` // "C:" alone is the current folder on that drive
	}
	if info, err := os.Stat(mount); err != nil {
		return nil, err
	} else if !info.IsDir() {
		return nil, errNoSize
	}

	u, err := disk.Usage(mount)
	if err == nil && u.Total == 0 {
		return nil, errNoSize
	}
	return u, err
}

// volumeResult is the result of querying one volume.
type volumeResult struct {
	usage  *disk.UsageStat
	err    error
	broken bool
}

// readSamples returns the samples for the volumes: their usage, or that they are unreadable or
// broken.
func (m *mountMeter) readSamples(ctx context.Context, volumes []volume) (r reading) {
	measured := make(map[string]bool, len(volumes))
	for batch := range slices.Chunk(volumes, mountBatchSize) {
		for i, result := range m.queryVolumes(ctx, batch) {
			v := batch[i]
			measured[v.mountPoint] = result.err == nil || m.measured[v.mountPoint]
			switch {
			case result.err == nil:
				r.addUsage(v.mountPoint, result.usage)
			// A mount that could be measured earlier is unreadable now, whatever the error is.
			case measured[v.mountPoint]:
				r.addLabelled(series.MountUnreadable, v.mountPoint, 1)
			case errors.Is(result.err, errNoSize), errors.Is(result.err, fs.ErrNotExist):
				// Report nothing, since the mount has no size or another mount hides it.
			case errors.Is(result.err, fs.ErrPermission):
				// The value 0 means that the node has never been allowed to measure the mount.
				r.addLabelled(series.MountUnreadable, v.mountPoint, 0)
			default:
				r.addLabelled(series.MountUnreadable, v.mountPoint, 1)
			}
			if result.broken {
				r.addLabelled(series.MountReadOnly, v.mountPoint, 1)
			}
		}
	}

	m.measured = measured
	return r
}

// queryVolumes queries the volumes concurrently, and returns a result for each. The result for a
// volume that does not answer within mountTimeout has the error os.ErrDeadlineExceeded.
func (m *mountMeter) queryVolumes(ctx context.Context, volumes []volume) []volumeResult {
	ctx, cancel := context.WithTimeout(ctx, mountTimeout)
	defer cancel()

	results := make([]volumeResult, len(volumes))
	// Each goroutine sends a function that stores its result, so that only this goroutine writes to
	// results.
	done := make(chan func(), len(volumes))
	started := 0
	for i, v := range volumes {
		results[i] = volumeResult{err: os.ErrDeadlineExceeded, broken: v.broken}
		if !m.markPending(v) {
			continue
		}
		started++
		// The system call cannot be interrupted, so this goroutine may outlive queryVolumes. There
		// is at most one such goroutine for each mount.
		go func() {
			u, err := m.usage(v.mountPoint)
			broken := v.broken
			if v.probe != nil {
				broken = v.probe()
			}

			m.mu.Lock()
			delete(m.pending, v.key())
			m.mu.Unlock()
			done <- func() { results[i] = volumeResult{u, err, broken} }
		}()
	}

	for range started {
		select {
		case storeResult := <-done:
			storeResult()
		case <-ctx.Done():
			return results
		}
	}
	return results
}

// markPending marks v as being queried, and returns true. It returns false if an earlier query of v
// is still running, or if too many queries hang.
func (m *mountMeter) markPending(v volume) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.pending[v.key()] || len(m.pending) >= maxHanging {
		return false
	}

	if m.pending == nil {
		m.pending = map[string]bool{}
	}
	m.pending[v.key()] = true
	return true
}

func (r *reading) addUsage(mount string, u *disk.UsageStat) {
	r.addLabelled(series.DiskSize, mount, float64(u.Total))
	r.addLabelled(series.DiskFree, mount, float64(u.Free))
	r.addLabelled(series.DiskUsed, mount, ratio(float64(u.Used), float64(u.Used+u.Free)))
	if u.InodesTotal > 0 {
		r.addLabelled(series.DiskInodesUsed, mount, ratio(float64(u.InodesUsed), float64(u.InodesTotal)))
	}
}
