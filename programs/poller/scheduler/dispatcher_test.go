package scheduler

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/programs/poller/kind"
)

// yard has a fake kind with a device set, and a fake node that gives it orders. A device gets its
// command while it is awake, and then confirms it unless it is slow.
type yard struct {
	*bench
	task   *agentlessv1.Task
	toKind chan *agentlessv1.Orders

	state               sync.Mutex
	changed             chan struct{}
	keys                []string
	asleep, slow, stall bool
	refuses, hearsay    bool
	open, commands      int
	// wakes are those of the suspended orders.
	wakes []func()
	ends  map[uint64]*agentlessv1.Step
}

type yardProber struct {
	*yard
	source kind.Source
	// wishes are by key.
	wishes map[string]string
}

func (y *yard) set(change func()) {
	y.state.Lock()
	defer y.state.Unlock()
	change()
	close(y.changed)
	y.changed = make(chan struct{})
	for _, wake := range y.wakes {
		wake()
	}
	y.wakes = nil
}

func (y *yard) await(ctx context.Context, ready func() bool) error {
	for {
		y.state.Lock()
		is, changed := ready(), y.changed
		y.state.Unlock()
		if is {
			return nil
		}
		select {
		case <-ctx.Done():
			return errors.New("no word from it with sesame-seed")
		case <-changed:
		}
	}
}

func (p *yardProber) Listen(ctx context.Context) {
	p.set(func() { p.open++ })
	<-ctx.Done()
	p.set(func() { p.open-- })
}

func (p *yardProber) Poll(context.Context, *kind.Reading) error {
	p.state.Lock()
	defer p.state.Unlock()
	for _, key := range p.keys {
		p.source.Devices.MarkChanged(key, kind.ValuesChanged)
	}
	return nil
}

func (p *yardProber) Recall(*agentlessv1.KnownDevice) {}

func (p *yardProber) Read(key string, r *kind.Reading) kind.Status {
	p.state.Lock()
	defer p.state.Unlock()
	r.Inventory = &fleetv1.Inventory{Area: p.wishes[key], Hardware: &fleetv1.Hardware{Firmware: "1.0"}}
	return kind.Status{Name: key, NameUnconfirmed: p.hearsay, State: online}
}

func (p *yardProber) Carry(ctx context.Context, o kind.Order) (string, error) {
	if o.Args[0] == "panic" {
		panic("sesame-seed")
	}
	if !o.Sent {
		p.state.Lock()
		asleep := p.asleep
		if asleep {
			p.wakes = append(p.wakes, o.Wake)
		}
		p.state.Unlock()
		switch {
		case ctx.Err() != nil:
			return "", errors.New("no word from it with sesame-seed")
		case asleep:
			return "", kind.Suspended(func(ctx context.Context) (string, error) { return p.Carry(ctx, o) })
		}
		if err := o.Record(ctx, true); err != nil {
			return "", err
		}
		p.state.Lock()
		p.commands++
		p.wishes[o.Key] = o.Args[0]
		p.state.Unlock()
		p.source.Devices.MarkChanged(o.Key, kind.Urgent)
	}
	return "It has " + o.Args[0] + ".", p.await(ctx, func() bool { return !p.slow })
}

func newYard(ctx context.Context, running *sync.WaitGroup, keys ...string) *yard {
	y := &yard{
		bench: newBench(answers), task: task(1, 5*time.Second), toKind: make(chan *agentlessv1.Orders, 16),
		changed: make(chan struct{}), keys: keys, ends: map[uint64]*agentlessv1.Step{},
	}
	y.task.Secret = []byte("sesame-seed")
	log := slog.New(slog.DiscardHandler)
	y.Scheduler = New([]kind.Kind{{
		Kind:    &agentlessv1.Kind{Name: "fake", Target: agentlessv1.TargetForm_TARGET_FORM_HOST, Many: true, Options: []*agentlessv1.Option{kind.MaxDevices()}, Actions: []string{"update", "forget"}},
		Timeout: time.Second,
		Open: func(s kind.Source) (kind.Prober, error) {
			return &yardProber{yard: y, source: s, wishes: map[string]string{}}, nil
		},
	}}, NewQueue(log), log)
	receive := func() (*agentlessv1.Orders, error) {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case m := <-y.toKind:
			return m, nil
		}
	}
	note := func(steps *agentlessv1.Steps) error {
		err := y.await(ctx, func() bool { return !y.stall })
		answer := &agentlessv1.Orders{Noted: true}
		y.state.Lock()
		for _, s := range steps.GetSteps() {
			if s.GetEnd() != agentlessv1.OrderEnd_ORDER_END_UNSPECIFIED {
				y.ends[s.GetId()] = s
			} else if y.refuses {
				answer.Refused = append(answer.Refused, s.GetId())
			}
		}
		y.state.Unlock()
		y.toKind <- answer
		return err
	}
	running.Go(func() { _ = y.Run(ctx) })
	running.Go(func() { _ = y.queue.Stream(ctx, y.take) })
	running.Go(func() { _ = y.Carry(ctx, receive, note) })
	return y
}

func inYard(t *testing.T, story func(*testing.T, *yard)) {
	synctest.Test(t, func(t *testing.T) { story(t, newYard(t.Context(), &sync.WaitGroup{}, "a", "b")) })
}

func (y *yard) order(id uint64, key string) *agentlessv1.Order {
	return &agentlessv1.Order{Id: id, Device: fleet.DeviceID(y.task.GetSource().GetId(), key), Name: key + ".device-1"}
}

func (y *yard) give(action, arg string, orders ...*agentlessv1.Order) {
	y.toKind <- &agentlessv1.Orders{Start: []*agentlessv1.OrderGroup{{Action: action, Args: []string{arg}, Orders: orders}}}
}

// want lets a little time pass, and checks the number of commands and how an order has ended.
func (y *yard) want(t *testing.T, id uint64, commands int, end string) {
	t.Helper()
	y.pass(2 * time.Second)
	y.state.Lock()
	defer y.state.Unlock()
	got := "open"
	if s := y.ends[id]; s != nil {
		got = fmt.Sprint(strings.TrimPrefix(s.GetEnd().String(), "ORDER_END_"), " ", s.GetSent(), " ", s.GetSaid())
	}
	if y.commands != commands || !strings.HasPrefix(got, end) {
		t.Fatalf("%d commands and %q, want %d and %q", y.commands, got, commands, end)
	}
}

func TestACommandWaitsForTheNodesDisk(t *testing.T) {
	inYard(t, func(t *testing.T, y *yard) {
		y.hold(y.task)
		y.set(func() { y.stall = true })
		y.give("update", "2.0", y.order(1, "a"))
		y.want(t, 1, 0, "open")
		y.set(func() { y.stall = false })
		y.want(t, 1, 1, "DONE true It has 2.0.")

		y.set(func() { y.refuses = true })
		y.give("update", "2.0", y.order(2, "b"))
		y.want(t, 2, 1, "FAILED false the command was not sent")
		sent := y.order(3, "b")
		sent.Sent = true
		y.give("update", "2.0", sent)
		y.want(t, 3, 1, "DONE true")
	})
}

func TestNoCommandReliesOnANameThatOnlyAControllerHasGiven(t *testing.T) {
	inYard(t, func(t *testing.T, y *yard) {
		y.hold(y.task)
		y.set(func() { y.hearsay, y.asleep = true, true })
		y.give("update", "2.0", y.order(1, "a"))
		y.want(t, 1, 0, "open")
		y.set(func() { y.hearsay, y.asleep = false, false })
		y.want(t, 1, 1, "DONE true")
		y.set(func() { y.hearsay = true })
		y.give("update", "2.0", y.order(2, "b"))
		y.want(t, 2, 1, "FAILED false the device has not confirmed its name")
	})
}

func TestOrdersThatAreRefusedStoppedOrPanic(t *testing.T) {
	inYard(t, func(t *testing.T, y *yard) {
		y.hold(y.task)
		misnamed := y.order(1, "a")
		misnamed.Name = "b.device-1"
		y.give("update", "2.0", misnamed, &agentlessv1.Order{Id: 2})
		y.want(t, 1, 0, "REFUSED false the device with this ID is called a.device-1")
		y.want(t, 2, 0, "REFUSED false the order names no device")
		y.give("dance", "2.0", y.order(3, "a"))
		y.want(t, 3, 0, "REFUSED false a fake source has no action")
		y.give("update", "panic", y.order(4, "a"))
		y.want(t, 4, 0, "FAILED false the poller cannot poll it: a fault in warren")

		y.set(func() { y.asleep = true })
		y.give("update", "2.0", y.order(5, "a"), y.order(6, "stranger"))
		y.give("forget", "", y.order(7, "stranger"))
		y.pass(time.Hour)
		y.want(t, 7, 0, "FAILED false the source no longer has the device")
		y.toKind <- &agentlessv1.Orders{Stop: []uint64{5, 6}}
		y.want(t, 5, 0, "FAILED false no word from it with [secret]")
		y.want(t, 6, 0, "FAILED false the poller has not heard of the device")
	})
}

func TestAnOrderWaitsForItsDeviceAndOutlastsChangesOfItsSource(t *testing.T) {
	inYard(t, func(t *testing.T, y *yard) {
		y.set(func() { y.asleep, y.slow = true, true })
		y.give("update", "2.0", y.order(1, "late"))
		y.want(t, 1, 0, "open")
		y.hold(y.task)
		y.want(t, 1, 0, "open")
		y.set(func() { y.keys = append(y.keys, "late") })
		changes := func(commands int) {
			for _, held := range []bool{true, false, true} {
				y.pass(10 * time.Second)
				changed := task(1, 6*time.Second)
				changed.Held = held
				y.hold(changed)
				y.want(t, 1, commands, "open")
			}
		}
		changes(0)
		y.set(func() { y.asleep = false })
		changes(1)
		y.set(func() { y.slow = false })
		y.want(t, 1, 1, "DONE true")
	})
}

func TestAPollerThatDoesNotHoldASourceReportsOnlyWhatItHasDone(t *testing.T) {
	inYard(t, func(t *testing.T, y *yard) {
		y.task.Held = false
		y.hold(y.task)
		open := func() (n int) {
			y.set(func() { n = y.open })
			return n
		}
		y.pass(time.Minute)
		if open() != 0 {
			t.Fatal("it is open without an order")
		}
		y.give("update", "2.0", y.order(1, "a"))
		y.want(t, 1, 1, "DONE")
		y.pass(time.Hour)
		polls := y.of(y.task)
		var area string
		for _, p := range polls {
			if p.GetInventory() != nil { // a poll leaves out one that has not changed
				area = p.GetInventory().GetArea()
			}
			if p.GetDevice() != y.order(0, "a").GetDevice() || p.GetState() != agentlessv1.PollState_POLL_STATE_UNSPECIFIED || len(p.GetSeries()) > 0 {
				t.Error("it has reported ", p.Poll)
			}
		}
		if open() != 0 || area != "2.0" {
			t.Errorf("%d are open, after %v", open(), polls)
		}
	})
}

func TestManyOrdersShareFewGoroutines(t *testing.T) {
	inYard(t, func(t *testing.T, y *yard) {
		var orders []*agentlessv1.Order
		for i := range 3 * maxConcurrentOrders {
			y.set(func() {
				y.keys = append(y.keys, fmt.Sprint("s", i))
				y.asleep = true
				y.slow = true
			})
			orders = append(orders, y.order(uint64(i+1), fmt.Sprint("s", i)))
		}
		y.hold(y.task)
		y.give("update", "2.0", orders...)
		y.want(t, 1, 0, "open")
		y.set(func() { y.asleep = false })
		y.want(t, 1, maxConcurrentOrders, "open")
		y.set(func() { y.slow = false })
		y.want(t, 3*maxConcurrentOrders, 3*maxConcurrentOrders, "DONE")
	})
}

// BenchmarkWaitingOrders measures the memory of updates for 10,000 devices that sleep.
func BenchmarkWaitingOrders(b *testing.B) {
	const n = 10_000
	memory := func() float64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc+stats.StackInuse) / (1 << 20)
	}
	for range b.N {
		var keys []string
		for i := range n {
			keys = append(keys, fmt.Sprint("s", i))
		}
		var running sync.WaitGroup
		ctx, cancel := context.WithCancel(b.Context())
		y := newYard(ctx, &running, keys...)
		until := func(is func() bool) {
			for done := false; !done; time.Sleep(10 * time.Millisecond) {
				y.state.Lock()
				done = is()
				y.state.Unlock()
			}
		}
		y.set(func() { y.asleep = true })
		y.task.Source.EveryMs = 3_600_000
		y.hold(y.task)
		until(func() bool { return len(y.of(y.task)) > n })
		before := memory()
		var orders []*agentlessv1.Order
		for i, key := range keys {
			orders = append(orders, y.order(uint64(i+1), key))
		}
		y.give("update", "2.0", orders...)
		until(func() bool { return len(y.wakes) == n })
		b.ReportMetric(memory()-before, "MiB-waiting")
		y.set(func() { y.asleep = false })
		until(func() bool { return len(y.ends) == n })
		cancel()
		running.Wait()
	}
}
