package metrics

import (
	"context"
	"errors"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
)

type fakeOutbox chan []byte

func (o fakeOutbox) Put(_ fleet.Lane, entry []byte) error {
	o <- entry
	return nil
}

func TestSamplerReadsThisMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out, began := make(fakeOutbox, 1), time.Now()
		s := New(Config{Outbox: out, ExtraSamples: func() []fleet.Sample { return []fleet.Sample{{Name: series.UpdatesPending, Value: 3}} }})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- s.Run(ctx) }()

		page := httptest.NewRecorder()
		s.ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/metrics", nil))
		if !strings.Contains(page.Body.String(), "\nwarren_updates_pending 3\n") {
			t.Errorf("/metrics right after the start:\n%s", page.Body)
		}
		last := float64(began.Unix())
		for _, gap := range [][2]float64{{1, 1}, {1, 60}, {60, 60}} {
			samples, err := series.Decode(<-out)
			got := reading(samples).values()
			if after := math.Round(got[series.Time] - last); err != nil || after < gap[0] || after > gap[1] {
				t.Errorf("a reading came after %v s, want %v: %v, %v", after, gap, got, err)
			}
			last = got[series.Time]
			if _, says := got[series.Settled]; !says {
				t.Errorf("%s is missing", series.Settled)
			}
			for _, name := range []string{
				series.CPUCores, series.MemoryTotal, series.MemoryUsed, series.DiskSize + "/", series.Processes, series.Threads, series.Uptime,
			} {
				if got[name] <= 0 {
					t.Errorf("%s is %v", name, got[name])
				}
			}
		}
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func TestTheFirstIntervalIsLongEnoughForRates(t *testing.T) {
	for range 20 {
		synctest.Test(t, func(t *testing.T) {
			out := make(fakeOutbox, 1)
			go func() { _ = New(Config{Outbox: out, Interval: 5 * time.Second}).Run(t.Context()) }()
			<-out
			first := time.Now()
			<-out
			if gap := time.Since(first); gap < 2*time.Second || gap > 5*time.Second {
				t.Errorf("the second reading came after %v", gap)
			}
		})
	}
}

func TestAReadingComesEarlyWhenAskedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := make(fakeOutbox, 1)
		early := make(chan struct{})
		go func() { _ = New(Config{Outbox: out, SampleNow: early}).Run(t.Context()) }()
		<-out
		<-out
		asked := time.Now()
		early <- struct{}{}
		<-out
		if took := time.Since(asked); took != 2*time.Second {
			t.Errorf("the reading came after %v", took)
		}
	})
}

func TestLiveShowsAProcessWithoutItsArguments(t *testing.T) {
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	socket := os.NewFile(uintptr(fd), "socket")
	defer socket.Close()
	child := exec.Command("sh", "-c", "echo; read secret")
	child.ExtraFiles = []*os.File{socket, socket}
	in, _ := child.StdinPipe()
	out, _ := child.StdoutPipe()
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { in.Close(); _ = child.Wait() }()
	if _, err := out.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		var frames []*fleetv1.LiveFrame
		err := Live(t.Context(), MaxProcesses, func(f *fleetv1.LiveFrame) error {
			if frames = append(frames, f); len(frames) == 2 {
				return io.EOF
			}
			return nil
		})
		f := frames[1]
		i := slices.IndexFunc(f.GetProcesses(), func(p *fleetv1.LiveProcess) bool { return int(p.GetPid()) == child.Process.Pid })
		if !errors.Is(err, io.EOF) || i < 0 || f.GetTime()-frames[0].GetTime() != 1000 || len(f.GetCores()) == 0 || f.GetMemoryUsed() == 0 {
			t.Fatalf("%v: %v", err, f)
		}
		// It may inherit more than it was given.
		if p := f.GetProcesses()[i]; p.GetName() != "sh" || p.GetThreads() != 1 || p.GetSockets() < 2 || p.GetFiles() < 3 || strings.Contains(p.String(), "secret") {
			t.Errorf("shown as %v", p)
		}
	})
}

const serviceMounts = `1 0 8:1 /@ / ro,relatime shared:1 - btrfs /dev/sda1 rw
2 1 8:1 /@/var/lib/warren /var/lib/warren rw - btrfs /dev/sda1 rw
3 1 8:1 / /pool ro - btrfs /dev/sda1 rw
4 1 8:2 /tmp/private /t rw - ext4 /dev/sda2 rw
5 1 8:2 / /var ro - ext4 /dev/sda2 rw,errors=remount-ro
6 1 0:5 / /run rw - tmpfs tmpfs rw
7 1 7:0 / /snap/core/1 ro - squashfs /dev/loop0 ro
8 1 7:1 / /image ro - ext4 /dev/loop1 ro
9 1 0:9 / /var/lib/docker/merged rw - overlay overlay rw
10 1 0:10 / /mnt/our\040files ro - nfs4 nas:/files rw,hard
11 1 8:3 / /broken ro - ext4 /dev/sda3 ro
12 1 8:4 / /covered ro - ext4 /dev/sda4 rw
13 12 0:13 / /covered rw - tmpfs tmpfs rw
14 1 0:14 / /auto rw - autofs systemd-1 rw
`

func TestOnlyRealFileSystemsAreMeasured(t *testing.T) {
	for mountinfo, want := range map[string][]string{
		serviceMounts:                           {"/", "/var", "/broken", "/mnt/our files"},
		"1 0 0:9 / / rw - overlay overlay rw\n": {"/"},
	} {
		if got := mountsOf(t, map[string]string{"proc/self/mountinfo": mountinfo}); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestTemperatureOfFakeSensors(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{
		"thermal/thermal_zone0/temp": {Data: []byte("41000\n")},
		"thermal/thermal_zone1/temp": {Data: []byte("127000\n")},
		"hwmon/hwmon0/name":          {Data: []byte("k10temp\n")},
		"hwmon/hwmon0/temp1_input":   {Data: []byte("55500\n")},
		"hwmon/hwmon1/name":          {Data: []byte("drivetemp\n")},
		"hwmon/hwmon1/temp1_input":   {Data: []byte("60000\n")},
	}); err != nil {
		t.Fatal(err)
	}
	if got := readTemperature(dir); got != 55.5 {
		t.Errorf("got %v", got)
	}
}

func FuzzProcFiles(f *testing.F) {
	f.Add(serviceMounts)
	f.Fuzz(func(t *testing.T, s string) {
		mountsOf(t, map[string]string{"proc/self/mountinfo": s})
		shrinkableARC(s, 1)
		parseStat(s)
		got, ok := parseStat("7 (" + s + ") D 1 7 7 0 -1 0 0 0 0 0 100 50 0 0 20 0 4 0 99 8192 1 0\n")
		want := process{id: processID{7, 99}, name: s, state: "waiting", cpuSeconds: 1.5, threads: 4, memory: uint64(os.Getpagesize())}
		if !ok || got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

func BenchmarkReading(b *testing.B) {
	s, before := New(Config{}), readCounters(b.Context())
	b.ReportAllocs()
	var size int
	for b.Loop() {
		size = len(series.Encode(s.takeReading(b.Context(), readCounters(b.Context()).activitySince(before))))
	}
	b.ReportMetric(float64(size), "B/reading")
}
