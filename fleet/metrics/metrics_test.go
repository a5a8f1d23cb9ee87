package metrics

import (
	"fmt"
	"io/fs"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/shirou/gopsutil/v4/cpu"
	"github.com/shirou/gopsutil/v4/disk"
	"github.com/shirou/gopsutil/v4/net"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
)

func (r reading) values() map[string]float64 {
	out := map[string]float64{}
	for _, s := range r {
		out[s.Name+s.LabelValue] = s.Value
	}
	return out
}

func TestRatesIgnoreNewDevicesAndResets(t *testing.T) {
	before := counters{
		at:         time.Unix(0, 0),
		cores:      []cpu.TimesStat{{CPU: "0", User: 100}, {CPU: "2"}},
		disks:      map[string]disk.IOCountersStat{"sda": {ReadBytes: 1000}},
		interfaces: []net.IOCountersStat{{Name: "eth0", BytesRecv: 1e9}},
	}
	now := counters{
		at:         time.Unix(10, 0),
		cores:      []cpu.TimesStat{{CPU: "0", User: 108, Guest: 8, System: 2}, {CPU: "1", User: 999}, {CPU: "2", Idle: 4, Iowait: 4, Steal: 2}},
		disks:      map[string]disk.IOCountersStat{"sda": {ReadBytes: 3000, WriteBytes: 50, IoTime: 2500}, "sdb": {ReadBytes: 1e12}},
		interfaces: []net.IOCountersStat{{Name: "eth0", BytesRecv: 5, BytesSent: 70, Errin: 1}, {Name: "eth1", BytesSent: 1e12}},
	}
	var r reading
	r.addActivity(now.activitySince(counters{at: before.at}))
	if len(r) > 0 {
		t.Errorf("with nothing to compare: %v", r)
	}
	r.addActivity(now.activitySince(before))
	if diff := cmp.Diff(map[string]float64{
		series.CPUUsed: 0.5, series.CPUIOWait: 0.2, series.CPUSteal: 0.1, series.CPUCores: 2,
		series.DiskRead: 200, series.DiskWritten: 5, series.DiskBusy: 0.25,
		series.NetworkReceived: 0, series.NetworkSent: 7, series.NetworkErrors: 0.1,
	}, r.values()); diff != "" {
		t.Error(diff)
	}
}

func TestHangingMountHoldsNothingUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked atomic.Int32
		back := make(chan struct{})
		mounts := []volume{{mountPoint: "/nfs"}, {mountPoint: "/"}}
		began := time.Now()
		f := mountMeter{usage: func(mount string) (*disk.UsageStat, error) {
			if mount == "/nfs" {
				asked.Add(1)
				<-back
			}
			return &disk.UsageStat{Total: 100, Used: 60, Free: 20}, nil
		}}
		want := map[string]float64{series.DiskSize + "/": 100, series.DiskFree + "/": 20, series.DiskUsed + "/": 0.75, series.MountUnreadable + "/nfs": 1}
		for range 3 {
			if diff := cmp.Diff(want, f.readSamples(t.Context(), mounts).values()); diff != "" {
				t.Error(diff)
			}
		}
		if asked.Load() != 1 || time.Since(began) != mountTimeout {
			t.Errorf("asked %d times, waited %v", asked.Load(), time.Since(began))
		}
		f.readSamples(t.Context(), []volume{{mountPoint: "/nfs", id: "mounted anew"}})
		if asked.Load() != 2 {
			t.Error("a new mount waits for the one that it has replaced")
		}
		close(back)
		synctest.Wait()
		if got := f.readSamples(t.Context(), mounts); len(got) != 6 {
			t.Errorf("after it is back: %v", got)
		}
	})
}

func TestMountsThatFailAreReported(t *testing.T) {
	errs := map[string]error{"/stale": syscall.EIO, "/private": fs.ErrPermission, "/file": errNoSize, "/hidden": fs.ErrNotExist, "/share": nil}
	var mounts []volume
	for i := range 2 * mountBatchSize {
		mounts = append(mounts, volume{mountPoint: fmt.Sprint("/", i)})
	}
	for point := range errs {
		mounts = append(mounts, volume{mountPoint: point, broken: point == "/stale"})
	}
	f := mountMeter{usage: func(mount string) (*disk.UsageStat, error) { return &disk.UsageStat{Total: 1, Used: 1}, errs[mount] }}
	if got := f.readSamples(t.Context(), mounts).values(); got[series.DiskUsed+"/share"] != 1 {
		t.Errorf("the last mounts are not measured: %v", got)
	}
	errs["/share"] = fs.ErrPermission // its password has expired
	if diff := cmp.Diff(map[string]float64{
		series.MountUnreadable + "/stale": 1, series.MountReadOnly + "/stale": 1, series.MountUnreadable + "/private": 0, series.MountUnreadable + "/share": 1,
	}, f.readSamples(t.Context(), mounts[2*mountBatchSize:]).values()); diff != "" {
		t.Error(diff)
	}
}

func TestTheCacheOfZFSIsAvailable(t *testing.T) {
	const arcstats = "9 1 0x01 147 39984 1 2\nname type data\nc_min   4    100\nsize   4    700\nl2_size 4 9000\nmemory_all_bytes 4 1000\n"
	for total, want := range map[uint64]uint64{1000: 600, 800: 0} { // the second is a container
		if got := shrinkableARC(arcstats, total); got != want {
			t.Errorf("of %d bytes: got %d, want %d", total, got, want)
		}
	}
}

func TestProcessTable(t *testing.T) {
	table := processTable{countDescriptors: func(uint32) (uint32, uint32, bool) { return descriptorBudget, 0, true }}
	rows := table.buildRows(time.Unix(10, 0), []process{{id: processID{1, 1}, cpuSeconds: 50}, {id: processID{2, 1}, cpuSeconds: 50}})
	if rows[0].Sockets == nil || rows[1].Sockets != nil {
		t.Errorf("the budget is for one process: %v", rows)
	}
	rows = topProcesses(table.buildRows(time.Unix(12, 0), []process{{id: processID{1, 1}, cpuSeconds: 53}, {id: processID{2, 9}, cpuSeconds: 1, name: "a\xff"}}), 2)
	if rows[0].GetCpu() != 1.5 || rows[1].GetCpu() != 0.5 || rows[0].Sockets == nil || rows[1].Sockets == nil || rows[1].GetName() != "a\uFFFD" {
		t.Errorf("two seconds later, with pid 2 used again: %v", rows)
	}
}

func TestFrameHasTheFirstByEachColumn(t *testing.T) {
	var got []uint32
	for _, r := range topProcesses([]*fleetv1.LiveProcess{
		{Pid: 1},
		{Pid: 2, Memory: 1},
		{Pid: 3, Memory: 9},
		{Pid: 4, Cpu: 1},
		{Pid: 5, Threads: 9},
		{Pid: 6, Sockets: new(uint32(9))},
		{Pid: 7, Files: new(uint32(9))},
		{Pid: 8},
	}, 1) {
		got = append(got, r.GetPid())
	}
	if want := []uint32{4, 3, 1, 5, 6, 7}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
