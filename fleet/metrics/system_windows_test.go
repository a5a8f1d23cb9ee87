package metrics

import (
	"encoding/binary"
	"errors"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/shirou/gopsutil/v4/disk"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/internal/winsys"
	"warren/fleet/series"
)

func TestReadingOfWindows(t *testing.T) {
	before := readCounters(t.Context())
	before.at = before.at.Add(-time.Second)
	got := New(Config{}).takeReading(t.Context(), readCounters(t.Context()).activitySince(before)).values()
	drive := winsys.SystemDrive()
	for _, name := range []string{series.CPUCores, series.MemoryTotal, series.Processes, series.Threads, series.DiskSize + drive} {
		if got[name] <= 0 {
			t.Errorf("%s is missing from %v", name, got)
		}
	}
	for _, name := range []string{series.CPUUsed, series.Uptime, series.TCPConnections} {
		if _, ok := got[name]; !ok {
			t.Errorf("%s is missing from %v", name, got)
		}
	}
	for _, name := range []string{series.Load1, series.Load5, series.CPUIOWait, series.CPUSteal, series.OpenFiles, series.DiskInodesUsed + drive} {
		if v, ok := got[name]; ok {
			t.Errorf("Windows has no %s, but it is %v", name, v)
		}
	}
}

func TestLiveViewOfWindows(t *testing.T) {
	enough := errors.New("enough")
	err := Live(t.Context(), MaxProcesses, func(f *fleetv1.LiveFrame) error {
		i := slices.IndexFunc(f.GetProcesses(), func(p *fleetv1.LiveProcess) bool { return int(p.GetPid()) == os.Getpid() })
		if i < 0 || len(f.GetLoad()) > 0 || len(f.GetCores()) == 0 || f.GetMemoryUsed() == 0 {
			t.Fatalf("got %v", f)
		}
		if p := f.GetProcesses()[i]; p.GetName() == "" || p.GetUser() == "" || p.GetThreads() == 0 || p.Files != nil {
			t.Errorf("got %v", p)
		}
		return enough
	})
	if !errors.Is(err, enough) {
		t.Error(err)
	}
}

func TestDiskIsBusyWhileNotIdle(t *testing.T) {
	at := func(seconds int64, read, idleSeconds uint64) counters {
		const second, today = 10_000_000, 134_000_000_000_000_000
		b := make([]byte, 88)
		binary.LittleEndian.PutUint64(b, read)
		binary.LittleEndian.PutUint64(b[32:], idleSeconds*second)
		binary.LittleEndian.PutUint64(b[56:], today+uint64(seconds)*second)
		return counters{at: time.Unix(seconds, 0), disks: map[string]disk.IOCountersStat{"PhysicalDrive0": parseDiskPerformance(b)}}
	}
	if d := at(60, 7000, 145).activitySince(at(0, 1000, 100)).disks[0]; d.GetBusy() != 0.25 || d.GetReadRate() != 100 {
		t.Errorf("got %v", d)
	}
}
