package outbox

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

const day = 24 * time.Hour

// fakeController keeps what is new by stream and sequence number.
type fakeController struct {
	before func(context.Context, *fleetv1.Batch) error // fails a call
	flaky  bool                                        // loses every fifth answer

	mu    sync.Mutex
	calls int
	held  []stored
}

type stored struct {
	lane, body       string
	stream, sequence uint64
	dated, arrived   time.Time
}

func (c *fakeController) Deliver(ctx context.Context, b *fleetv1.Batch) (*fleetv1.Receipt, error) {
	if c.before != nil {
		if err := c.before(ctx, b); err != nil {
			return nil, err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	var last uint64
	for _, s := range c.held {
		if s.stream == b.GetStream() {
			last = s.sequence
		}
	}
	if b.After != nil && b.GetAfter() != last {
		return &fleetv1.Receipt{Sequence: last}, nil
	}
	for _, e := range b.GetEntries() {
		if e.GetSequence() > last {
			now := time.Now()
			last = e.GetSequence()
			c.held = append(c.held, stored{b.GetLane(), string(e.GetBody()), b.GetStream(), last, now.Add(-time.Duration(e.GetAgeMs()) * time.Millisecond), now})
		}
	}
	if len(b.GetEntries()) > 0 {
		if c.calls++; c.flaky && c.calls%5 == 0 {
			return nil, errors.New("connection reset")
		}
	}
	return &fleetv1.Receipt{Sequence: last}, nil
}

func (c *fakeController) want(t *testing.T, want ...string) {
	t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	var got []string
	for _, s := range c.held {
		got = append(got, s.body)
	}
	if !slices.Equal(got, want) {
		t.Fatalf("the controller holds %d entries, want %d: %.20q", len(got), len(want), got[:min(len(got), 10)])
	}
}

// machine is an Outbox with a fake clock, in a synctest bubble. An Outbox has no
// orderly end, so to start it again is to have killed it.
type machine struct {
	*Outbox
	t      *testing.T
	dir    string
	boots  uint32
	booted time.Time
	skew   time.Duration
}

func onMachine(t *testing.T, story func(*testing.T, *machine)) {
	synctest.Test(t, func(t *testing.T) {
		m := &machine{t: t, dir: filepath.Join(t.TempDir(), "outbox")}
		m.boot()
		story(t, m)
	})
}

func (m *machine) boot() {
	m.boots++
	m.booted = time.Now()
	m.start()
}

func (m *machine) start() {
	m.Outbox = openWithClock(Config{Dir: m.dir, Lanes: lanes()}, clock{
		bootID: m.boots, uptime: func() time.Duration { return time.Since(m.booted) },
		now: func() time.Time { return time.Now().Add(m.skew) },
	})
}

// put adds samples, each followed by a minute.
func (m *machine) put(bodies ...string) {
	for _, b := range bodies {
		must(m.t, m.Put(fleet.Samples, []byte(b)))
		time.Sleep(time.Minute)
	}
}

func (m *machine) connect(c *fakeController) (cut func()) {
	ctx, cancel := context.WithCancel(m.t.Context())
	done := make(chan error, 1)
	go func() { done <- m.Send(ctx, c) }()
	return func() { cancel(); must(m.t, <-done) }
}

// feed connects c for ten minutes.
func (m *machine) feed(c *fakeController) *fakeController {
	defer m.connect(c)()
	time.Sleep(10 * time.Minute)
	return c
}

func (m *machine) files() []string {
	files, _ := filepath.Glob(filepath.Join(m.dir, "*", "*"))
	return files
}

// tear cuts bytes off the newest file.
func (m *machine) tear(n int64) {
	path := slices.Max(m.files())
	info, err := os.Stat(path)
	must(m.t, err)
	must(m.t, os.Truncate(path, info.Size()-n))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func numbered(count, size int) []string {
	out := make([]string, count)
	for i := range out {
		out[i] = fmt.Sprintf("%-*d", size, i)
	}
	return out
}

func TestCutOffFor72HoursAndKilled(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		const online = 10
		samples := numbered(online+72*60, 250)
		began := time.Now()
		c := &fakeController{flaky: true}
		cut := m.connect(c)
		m.put(samples[:online]...)
		cut()
		m.put(samples[online:1500]...)
		must(t, m.Put(fleet.Samples, []byte("killed while writing this")))
		m.tear(7)
		m.start()
		m.skew = day
		m.put(samples[1500:3000]...)
		m.boot()
		m.put(samples[3000:]...)

		for _, c := range []*fakeController{c, {}} { // the second is new
			m.feed(c).want(t, samples...)
			perSecond := map[int64]int{}
			for i, s := range c.held {
				if off := s.dated.Sub(began.Add(time.Duration(i) * time.Minute)); off.Abs() > 5*time.Millisecond {
					t.Fatalf("sample %d is dated %v off", i, off)
				}
				if perSecond[s.arrived.Unix()] += len(s.body); perSecond[s.arrived.Unix()] > 2*defaultSegmentSize {
					t.Fatalf("flooded at sample %d", i)
				}
			}
			if took := c.held[len(samples)-1].arrived.Sub(c.held[online].arrived); took > time.Minute {
				t.Errorf("catching up took %v", took)
			}
		}
		memory := 0
		for _, s := range m.lanes[0].segments {
			memory += cap(s.data)
		}
		if memory > 2*defaultSegmentSize {
			t.Errorf("%d bytes are held in memory", memory)
		}
	})
}

func TestALaneWithLargeBatchesCatchesUpSooner(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		m.lanes[0].batchSize = 16 * defaultSegmentSize
		all := numbered(32, defaultSegmentSize)
		m.put(all...)
		c := m.feed(&fakeController{})
		c.want(t, all...)
		if took := c.held[len(all)-1].arrived.Sub(c.held[0].arrived); took > 5*time.Second {
			t.Errorf("catching up took %v", took)
		}
	})
}

func TestAgesSurviveClockChanges(t *testing.T) {
	off := func() { time.Sleep(5 * time.Hour) }
	for name, happens := range map[string]func(*machine){
		"set forward":                    func(m *machine) { m.skew = day },
		"set back while the node is off": func(m *machine) { off(); m.skew = -day; m.start() },
		"reboots": func(m *machine) {
			off()
			m.boot()
			m.put("b")
			off()
			m.boot()
			off()
			m.boot()
		},
		"set before a reboot":    func(m *machine) { m.skew = -day; m.put("b"); off(); m.boot() },
		"set after a reboot":     func(m *machine) { off(); m.boot(); m.put("b"); m.skew = day },
		"boots without the time": func(m *machine) { off(); m.skew = -10_000 * day; m.boot(); m.put("b"); m.skew = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			onMachine(t, func(t *testing.T, m *machine) {
				want := time.Now()
				m.put("a")
				happens(m)
				if got := m.feed(&fakeController{}).held[0].dated; !got.Equal(want) {
					t.Errorf("dated %v off", got.Sub(want))
				}
			})
		})
	}
}

func TestTornTailIsDropped(t *testing.T) {
	for _, n := range []int64{1, 4, 30, headerSize + 3} {
		onMachine(t, func(t *testing.T, m *machine) {
			m.put("a", "torn")
			m.tear(n)
			m.start()
			m.put("b")
			m.start()
			m.feed(&fakeController{}).want(t, "a", "b")
		})
	}
}

func TestDamagedFilesHoldNothingUp(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		all := numbered(5, defaultSegmentSize)
		m.put(all...)
		files := m.files()
		must(t, errors.Join(os.WriteFile(files[1], make([]byte, 4096), 0o600), os.Remove(files[2]), os.Remove(files[3]), os.Mkdir(files[3], 0o700)))
		m.feed(&fakeController{}).want(t, all[0], all[4])
		m.start()
		m.feed(&fakeController{}).want(t, all[0], all[4])
	})
}

func TestFolderRestoredFromCopy(t *testing.T) {
	for _, skew := range []time.Duration{0, -10 * day} {
		onMachine(t, func(t *testing.T, m *machine) {
			backup := t.TempDir()
			one := &fakeController{}
			other := &fakeController{}
			m.put("a")
			must(t, os.CopyFS(backup, os.DirFS(m.dir)))
			m.put("b")
			m.feed(one)
			m.put("c")
			m.feed(other)
			m.dir, m.skew = backup, skew
			m.boot()
			m.put("d", "e", "f")
			m.feed(one).want(t, "a", "b", "d", "e", "f")
			m.start()
			m.put("g")
			m.feed(other).want(t, "a", "b", "c", "d", "e", "f", "g")
		})
	}
}

func TestControllerThatLostEntriesIsRefilled(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		c := &fakeController{}
		crash := func() { c.mu.Lock(); c.held = c.held[:1]; c.mu.Unlock() }
		defer m.connect(c)()
		m.put("a", "b")
		crash()
		m.put("c")
		c.want(t, "a", "b", "c")
		crash()
		time.Sleep(2 * recheckInterval)
		c.want(t, "a", "b", "c")
	})
}

func TestAReadingTakesOneCall(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		var calls atomic.Int32
		c := &fakeController{before: func(context.Context, *fleetv1.Batch) error {
			calls.Add(1)
			return nil
		}}
		defer m.connect(c)()

		readings := numbered(10, 8)
		m.put(readings...)
		c.want(t, readings...)
		if calls.Load() != 11 {
			t.Errorf("ten readings took %d calls, want one each after the first question", calls.Load())
		}
	})
}

func TestLyingReceiptsDoNotHarmOtherControllers(t *testing.T) {
	for _, lie := range []uint64{maxReceipt, math.MaxUint64} {
		onMachine(t, func(t *testing.T, m *machine) {
			m.put("a")
			honest := m.feed(&fakeController{})
			m.put("b")
			m.feed(&fakeController{held: []stored{{stream: m.lanes[0].stream, sequence: lie}}})
			m.put("c")
			m.feed(honest).want(t, "a", "b", "c")
		})
	}
}

func TestLanesDoNotWaitForEachOther(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		c := &fakeController{before: func(ctx context.Context, b *fleetv1.Batch) error {
			if b.GetLane() == string(fleet.Samples) {
				<-ctx.Done()
			}
			return ctx.Err()
		}}
		defer m.connect(c)()
		m.put("hangs")
		must(t, m.Put(fleet.Events, []byte("event")))
		synctest.Wait()
		c.want(t, "event")
	})
}

func TestBacksOffAndComesBack(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		until := time.Now().Add(time.Hour)
		refused := 0
		all := numbered(65, 1)
		c := &fakeController{before: func(context.Context, *fleetv1.Batch) error {
			if time.Now().After(until) {
				return nil
			}
			refused++
			return connect.NewError(connect.CodeUnavailable, "")
		}}
		cut := m.connect(c)
		m.put(all...)
		cut()
		c.want(t, all...)
		if refused > 170 {
			t.Errorf("%d calls in an hour", refused)
		}
	})
}

func TestResultsCostAnIdleMachineLittle(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		var calls atomic.Int32
		c := &fakeController{before: func(_ context.Context, b *fleetv1.Batch) error {
			if b.GetLane() == string(fleet.Results) {
				calls.Add(1)
			}
			return nil
		}}
		cut := m.connect(c)
		must(t, m.Put(fleet.Results, []byte("result")))
		time.Sleep(24 * time.Hour)
		m.put("sample")
		cut()
		c.want(t, "result", "sample")
		if n := calls.Load(); n > 8 {
			t.Errorf("%d calls in a day", n)
		}
	})
}

func TestFullLaneDropsTheOldest(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		m.lanes[0].maxBytes = 3 * defaultSegmentSize
		all := numbered(6, defaultSegmentSize)
		m.put(all...)
		m.start()
		m.feed(&fakeController{}).want(t, all[3:]...)
		if m.Put(fleet.Samples, make([]byte, MaxEntry+1)) == nil || m.Put("../x", nil) == nil {
			t.Error("took an entry that is too large, or has no lane")
		}
	})
}

func TestOnlyTheNewestInventoryIsKept(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		must(t, m.Put(fleet.Inventory, []byte("old")))
		m.start()
		must(t, m.Put(fleet.Inventory, []byte("new")))
		m.feed(&fakeController{}).want(t, "new")
		if files := m.files(); len(files) != 1 {
			t.Errorf("on disk: %v", files)
		}
	})
}

func TestWorksFromMemoryWhileTheDiskFails(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		m.put("a")
		must(t, errors.Join(os.Rename(m.dir, m.dir+".away"), os.WriteFile(m.dir, nil, 0o600))) // stops root too
		m.put("b")
		m.feed(&fakeController{}).want(t, "a", "b")
		if m.Err() == nil {
			t.Error("the failure is not reported")
		}
		large := numbered(6, maxUnsaved/4)
		m.put(large...)
		m.feed(&fakeController{}).want(t, large[2:]...)

		must(t, errors.Join(os.Remove(m.dir), os.Rename(m.dir+".away", m.dir)))
		m.feed(&fakeController{})
		must(t, m.Err())
		m.start()
		m.feed(&fakeController{}).want(t, append([]string{"a"}, large[2:]...)...)
	})
}

func FuzzParse(f *testing.F) {
	f.Add(record{stream: 1, sequence: 2, at: stamp{3, 4, 5}, body: []byte("a")}.appendTo(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		records, size := parseRecords(b)
		var again []byte
		for _, r := range records {
			again = r.appendTo(again)
		}
		if !bytes.Equal(again, b[:size]) {
			t.Errorf("read %q as %q", b[:size], again)
		}
	})
}

// lanes have the bounds that the features give them.
func lanes() []Lane {
	return []Lane{
		{Name: fleet.Samples, MaxEntries: 7 * 24 * 60, MaxBytes: 32 << 20},
		{Name: fleet.Inventory, MaxEntries: 1, MaxBytes: MaxEntry},
		{Name: fleet.Packages, MaxEntries: 1, MaxBytes: MaxEntry},
		{Name: fleet.Events, MaxEntries: 20_000, MaxBytes: 8 << 20},
		{Name: fleet.Results, MaxEntries: 20_000, MaxBytes: 16 << 20, IdleRecheck: 6 * time.Hour},
	}
}
