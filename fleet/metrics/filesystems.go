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
	// mountTimeout is how long a reading waits for mountsAtOnce file systems.
	mountTimeout = 5 * time.Second
	mountsAtOnce = 64
	// maxHanging bounds the threads that are stuck in the kernel.
	maxHanging = 1024
)

// volume is a mounted file system.
type volume struct {
	point string
	// id tells it from one that was mounted there earlier, and may still hang.
	id string
	// broken tells that errors have made it read-only, as far as /proc and /sys show.
	broken bool
	// probe asks the file system itself, and overrules broken. It may hang, and may be nil.
	probe func() (broken bool)
}

func (v volume) key() string { return v.id + " " + v.point }

// filesystems measures mounts that may hang, as those of a dead file server do.
type filesystems struct {
	usage func(mount string) (*disk.UsageStat, error)
	// measured has the mounts that have answered since they were mounted.
	measured map[string]bool

	mu      sync.Mutex
	pending map[string]bool // the keys of the volumes that have not answered yet
}

// errNoSize is for the single files that are mounted into containers, and for file
// systems that tell no size.
var errNoSize = errors.New("the mount has no size")

func usage(mount string) (*disk.UsageStat, error) {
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

type answer struct {
	usage  *disk.UsageStat
	err    error
	broken bool
}

func (f *filesystems) read(ctx context.Context, volumes []volume) (r reading) {
	measured := make(map[string]bool, len(volumes))
	for some := range slices.Chunk(volumes, mountsAtOnce) {
		for i, a := range f.ask(ctx, some) {
			v := some[i]
			measured[v.point] = a.err == nil || f.measured[v.point]
			switch {
			case a.err == nil:
				r.addUsage(v.point, a.usage)
			case measured[v.point]:
				r.addOf(series.MountUnreadable, v.point, 1)
			case errors.Is(a.err, errNoSize), errors.Is(a.err, fs.ErrNotExist): // or another mount hides it
			case errors.Is(a.err, fs.ErrPermission):
				r.addOf(series.MountUnreadable, v.point, 0)
			default:
				r.addOf(series.MountUnreadable, v.point, 1)
			}
			if a.broken {
				r.addOf(series.MountReadOnly, v.point, 1)
			}
		}
	}
	f.measured = measured
	return r
}

// ask returns an answer for each volume, which is an error for one that hangs.
func (f *filesystems) ask(ctx context.Context, volumes []volume) []answer {
	ctx, cancel := context.WithTimeout(ctx, mountTimeout)
	defer cancel()
	answers := make([]answer, len(volumes))
	done := make(chan func(), len(volumes))
	asked := 0
	for i, v := range volumes {
		answers[i] = answer{err: os.ErrDeadlineExceeded, broken: v.broken}
		if !f.begin(v) {
			continue
		}
		asked++
		// The system call cannot be interrupted, so nobody waits for this goroutine.
		// There is at most one for each mount.
		go func() {
			u, err := f.usage(v.point)
			broken := v.broken
			if v.probe != nil {
				broken = v.probe()
			}
			f.mu.Lock()
			delete(f.pending, v.key())
			f.mu.Unlock()
			done <- func() { answers[i] = answer{u, err, broken} }
		}()
	}
	for range asked {
		select {
		case note := <-done:
			note()
		case <-ctx.Done():
			return answers
		}
	}
	return answers
}

// begin notes that a volume is being asked, unless it has yet to answer.
func (f *filesystems) begin(v volume) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.pending[v.key()] || len(f.pending) >= maxHanging {
		return false
	}
	if f.pending == nil {
		f.pending = map[string]bool{}
	}
	f.pending[v.key()] = true
	return true
}

func (r *reading) addUsage(mount string, u *disk.UsageStat) {
	r.addOf(series.DiskSize, mount, float64(u.Total))
	r.addOf(series.DiskFree, mount, float64(u.Free))
	r.addOf(series.DiskUsed, mount, ratio(float64(u.Used), float64(u.Used+u.Free)))
	if u.InodesTotal > 0 {
		r.addOf(series.DiskInodesUsed, mount, ratio(float64(u.InodesUsed), float64(u.InodesTotal)))
	}
}
