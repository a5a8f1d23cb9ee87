//go:build linux || windows

package runner

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet"
	"warren/fleet/job"
	"warren/internal/testing/waittest"
)

// broker is a machine with a fake for the poller program. A sensor gets its command while it is
// awake, and then confirms it unless it is slow.
type broker struct {
	*machine
	denies atomic.Bool

	fake         sync.Mutex
	asleep, slow bool
	program      *fakeProgram
	commands     map[string]int
}

type fakeProgram struct {
	*broker
	ctx    context.Context
	kill   context.CancelFunc
	news   chan struct{}
	orders map[uint64]*agentlessv1.Order
	// asking have asked whether they may send.
	asking, stopped map[uint64]bool
	waitsForNode    bool
}

func (p *fakeProgram) Send(m *agentlessv1.Orders) error {
	p.fake.Lock()
	defer p.fake.Unlock()
	for _, group := range m.GetStart() {
		for _, o := range group.GetOrders() {
			p.orders[o.GetId()] = o
		}
	}
	for _, id := range m.GetStop() {
		p.stopped[id] = true
	}
	if m.GetNoted() && p.ctx.Err() == nil {
		for id := range p.asking {
			if !slices.Contains(m.GetRefused(), id) {
				o := p.orders[id]
				o.Sent = true
				p.commands[o.GetName()]++
			}
		}
		p.asking, p.waitsForNode = map[uint64]bool{}, false
	}
	trySignal(p.news)
	return nil
}

func (p *fakeProgram) Receive() (*agentlessv1.Steps, error) {
	for p.ctx.Err() == nil {
		if steps := p.steps(); len(steps) > 0 {
			return &agentlessv1.Steps{Steps: steps}, nil
		}
		select {
		case <-p.ctx.Done():
		case <-p.news:
		}
	}
	return nil, io.ErrUnexpectedEOF
}

func (p *fakeProgram) steps() (steps []*agentlessv1.Step) {
	p.fake.Lock()
	defer p.fake.Unlock()
	if p.waitsForNode {
		return nil
	}
	for id, o := range p.orders {
		switch {
		case p.stopped[id]:
			steps = append(steps, &agentlessv1.Step{Id: id, Sent: o.GetSent(), End: agentlessv1.OrderEnd_ORDER_END_FAILED, Said: "it still has 1.0"})
			delete(p.orders, id)
		case o.GetSent() && !p.slow:
			steps = append(steps, &agentlessv1.Step{Id: id, Sent: true, End: agentlessv1.OrderEnd_ORDER_END_DONE, Said: "It has 2.0."})
			delete(p.orders, id)
		case !o.GetSent() && !p.asleep:
			steps = append(steps, &agentlessv1.Step{Id: id, Sent: true, Firmware: "1.0"})
			p.asking[id] = true
		}
	}
	p.waitsForNode = len(steps) > 0
	return steps
}

func (b *broker) tuneRunner(r *Runner) {
	plan := r.cfg.Plan
	r.cfg.PerHour = 1
	r.cfg.Plan = func() job.Plan {
		out := plan()
		out.Technicians = slices.Delete(out.Technicians, 1, 2) // so that one signature is enough
		out.GroupsOf = func(string) job.Machine { return job.Machine{Tags: []string{"lab"}} }
		out.AuthoriseOn = func(ed25519.PublicKey, string) error {
			if b.denies.Load() {
				return errors.New("no grant on the source")
			}
			return nil
		}
		return out
	}
	r.cfg.Actions = func() []job.Action {
		return append(fakeActions(), job.Action{Name: job.SensorUpdate}, job.Action{Name: job.SensorSet})
	}
	r.cfg.Carry = func(ctx context.Context, use func(job.Program) error) error {
		p := &fakeProgram{broker: b, news: make(chan struct{}, 1), orders: map[uint64]*agentlessv1.Order{}, asking: map[uint64]bool{}, stopped: map[uint64]bool{}}
		p.ctx, p.kill = context.WithCancel(ctx)
		defer p.kill()
		b.set(func() { b.program = p })
		return use(p)
	}
}

func newBroker(t *testing.T) *broker {
	b := &broker{commands: map[string]int{}}
	b.machine = newMachine(t, b.tuneRunner)
	return b
}

// set changes the fake.
func (b *broker) set(change func()) {
	b.fake.Lock()
	defer b.fake.Unlock()
	change()
	if b.program != nil {
		trySignal(b.program.news)
	}
}

// sent counts the commands, and says if a sensor has had two.
func (b *broker) sent() (text string) {
	b.set(func() {
		total := 0
		for _, n := range b.commands {
			total += n
		}
		text = fmt.Sprint(total, " to ", len(b.commands))
	})
	return text
}

func (b *broker) awaitOrders(n int) {
	b.t.Helper()
	waittest.Until(b.t, "the program has the orders", func() (has bool) {
		b.set(func() { has = b.program != nil && b.program.ctx.Err() == nil && len(b.program.orders) == n })
		return has
	})
}

func (b *broker) awaitSent(text string) {
	b.t.Helper()
	waittest.Until(b.t, "commands: "+text, func() bool { return b.sent() == text })
}

func (b *broker) later(d time.Duration) {
	b.ahead.Add(int64(d))
	b.Recheck()
}

func (b *broker) awaitReport(what string, is func(*jobv1.Result) bool) {
	b.t.Helper()
	waittest.Until(b.t, what, func() bool {
		b.heard.Lock()
		defer b.heard.Unlock()
		return len(b.results) > 0 && is(b.results[len(b.results)-1])
	})
}

func sensor(n int) *jobv1.Polled {
	self := ownKey.ID()
	return &jobv1.Polled{Device: fleet.DeviceID("00000000000000aa", fmt.Sprint(n)), Name: fmt.Sprintf("s%d.lab", n), Poller: self[:]}
}

// sensors makes a stored update of so many.
func sensors(n int) option {
	return func(d *job.Draft) {
		action(job.SensorUpdate, "2.0")(d)
		d.Targets, d.Manifest.Direct = nil, false
		for i := range n {
			d.Polled = append(d.Polled, sensor(i))
		}
	}
}

func bundles(j *job.Job) (all []*jobv1.SubmitManyRequest) {
	for targets := range slices.Chunk(j.Targets, job.MaxRuns) {
		var requests []*jobv1.SubmitRequest
		for _, target := range targets {
			a, _ := j.Assign(target)
			requests = append(requests, &jobv1.SubmitRequest{Assignment: a})
		}
		all = append(all, job.Bundle(requests))
	}
	return all
}

// handAll gives the first answer.
func (b *broker) handAll(j *job.Job) (first *jobv1.Result) {
	for _, req := range bundles(j) {
		first = cmp.Or(first, must(b.SubmitMany(from(context.Background(), controller), req)).GetResults()[0])
	}
	return first
}

func (b *broker) withdrawFrom(j *job.Job, n int) {
	req := &jobv1.WithdrawRequest{}
	for i := range n {
		id := j.ID.On(sensor(i))
		req.More = append(req.More, id[:])
	}
	must(b.Withdraw(from(context.Background(), controller), req))
}

func (b *broker) awaitClosed() {
	b.t.Helper()
	waittest.Until(b.t, "no book is open", func() bool {
		b.later(orderSetLinger)
		b.orders.mu.Lock()
		defer b.orders.mu.Unlock()
		return len(b.orders.sets) == 0
	})
}

func TestThousandsOfOrdersCostTheMachinesOwnJobsNothing(t *testing.T) {
	const n = 5000
	b := newBroker(t)
	j := b.sign("", sensors(n))
	b.want(b.handAll(j), running, "")
	res := b.end(j, n)
	b.equal(fmt.Sprint(job.Word(res.GetState()), " ", string(res.GetStdout()), res.GetChanges()[0].GetBefore()), "done It has 2.0.\n1.0")
	b.awaitClosed()
	b.restart()
	b.want(b.handAll(j), done, "")
	b.equal(b.sent(), "5000 to 5000")

	b.mu.Lock()
	b.equal(fmt.Sprint(len(b.ledger.entries)), "1")
	b.mu.Unlock()
	b.heard.Lock()
	var audit []string
	for _, note := range b.notes {
		audit = append(audit, note.What)
	}
	own := b.entries[fleet.Results]
	b.heard.Unlock()
	if text := strings.Join(audit, "\n"); own > 0 || len(audit) > 4*burstNotes || !strings.Contains(audit[0], "on s0.lab") || !strings.Contains(audit[0], "sensor update 2.0") ||
		!strings.Contains(text, " s1.lab s2.lab ") || !strings.Contains(text, " of lab\n") || !strings.HasSuffix(text, " done") {
		t.Errorf("%d entries in the machine's own lane, and the notes\n%s", own, text)
	}
	b.want(b.hand(b.sign("", action("fake.change", "cups")), 0), running, "") // the one job of this hour
}

func TestAnOrderOutlastsEveryRestartAndIsSentOnce(t *testing.T) {
	b := newBroker(t)
	b.set(func() { b.asleep, b.slow = true, true })
	j := b.sign("", sensors(3), terms(&jobv1.Terms{TimeoutSeconds: 86400, Retries: 3}))
	b.handAll(j)
	restarts := func() {
		for _, restart := range []func(){func() { b.set(func() { b.program.kill() }) }, b.restart, func() { b.reboot(time.Hour) }} {
			b.awaitOrders(3)
			restart()
		}
		b.awaitOrders(3)
	}
	restarts()
	b.awaitReport("asleep", (*jobv1.Result).GetAsleep)
	b.equal(b.sent(), "0 to 0")
	b.set(func() { b.asleep = false })
	b.awaitSent("3 to 3")
	b.awaitReport("awake", func(res *jobv1.Result) bool { return !res.GetAsleep() })
	restarts()
	b.set(func() { b.slow = false })
	b.want(b.end(j, 3), done, "")
	b.equal(b.sent(), "3 to 3")
}

func TestWhatEndsAnOrderThatWaits(t *testing.T) {
	for name, c := range map[string]struct {
		cause func(*broker, *job.Job)
		state jobv1.State
		words string
		// onlyUnsent tells that an order which has sent its command goes on.
		onlyUnsent bool
	}{
		"timeout":      {func(b *broker, _ *job.Job) { b.later(101 * time.Hour) }, failed, "timed out", false},
		"cancellation": {func(b *broker, j *job.Job) { must(0, b.cancelAs(anna, j)) }, cancelled, "was cancelled", false},
		"lost right":   {func(b *broker, _ *job.Job) { b.denies.Store(true); b.Recheck() }, denied, "no grant on the source", false},
		"expiry":       {func(b *broker, _ *job.Job) { b.later(73 * time.Hour) }, skipped, "has expired", true},
		"withdrawal":   {func(b *broker, j *job.Job) { b.withdrawFrom(j, 1) }, skipped, "before the command went out", true},
	} {
		for _, sent := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " ", sent), func(t *testing.T) {
				b := newBroker(t)
				b.set(func() { b.asleep, b.slow = !sent, true })
				j := b.sign("", sensors(1), terms(&jobv1.Terms{TimeoutSeconds: 100 * 3600}), func(d *job.Draft) {
					if name == "timeout" {
						d.Manifest.Expires *= 2
					}
				})
				b.handAll(j)
				b.awaitOrders(1)
				if sent {
					b.awaitSent("1 to 1")
				}
				commands := b.sent()
				c.cause(b, j)
				b.set(func() { b.asleep = false }) // too late
				if sent && c.onlyUnsent {
					b.orders.advanceOrderSets(&pass{now: b.clock()})
					b.set(func() { b.slow = false })
					b.want(b.end(j, 1), done, "")
				} else {
					b.want(b.end(j, 1), c.state, c.words+": it still has 1.0")
				}
				b.equal(b.sent(), commands)
			})
		}
	}
}

func TestNoCommandGoesOutWhileTheWindowIsClosed(t *testing.T) {
	b := newBroker(t)
	b.set(func() { b.asleep = true })
	now := b.clock().UTC()
	window := now.Add(time.Hour).Format("15:04-") + now.Add(3*time.Hour).Format("15:04")
	j := b.sign("", sensors(1), terms(&jobv1.Terms{TimeoutSeconds: 3 * 3600, Schedule: &jobv1.Schedule{Window: window, Zone: "UTC"}}))
	b.want(b.handAll(j), scheduled, "")
	b.later(2 * time.Hour)
	b.awaitOrders(1)
	b.ahead.Add(int64(2 * time.Hour)) // and nothing has looked at the clock when the sensor wakes
	b.set(func() { b.asleep = false })
	b.awaitReport("the next opening", func(res *jobv1.Result) bool { return res.GetDue() > b.clock().UnixMilli() })
	b.equal(b.sent(), "0 to 0")
	b.later(22 * time.Hour)
	b.want(b.end(j, 1), done, "")
	b.equal(b.sent(), "1 to 1")
}

func TestOnlyAnOrderThatHasSentNothingIsRetried(t *testing.T) {
	b := newBroker(t)
	b.set(func() { b.asleep, b.slow = true, true })
	j := b.sign("", sensors(1), terms(&jobv1.Terms{Retries: 5}))
	b.handAll(j)
	b.awaitOrders(1)
	b.later(61 * time.Minute)
	b.awaitReport("the second attempt", func(res *jobv1.Result) bool { return res.GetAttempt() == 2 })
	b.set(func() { b.asleep = false })
	b.awaitSent("1 to 1")
	b.later(61 * time.Minute)
	b.want(b.end(j, 1), failed, "timed out")
	b.equal(b.sent(), "1 to 1")
}

func TestTwoJobsUpdateASensorOneAfterTheOther(t *testing.T) {
	b := newBroker(t)
	b.set(func() { b.slow = true })
	first := b.sign("", sensors(1))
	second := b.sign("", sensors(1), func(d *job.Draft) { d.Manifest.Created -= 1000 })
	b.handAll(first)
	b.awaitSent("1 to 1")
	b.handAll(second)
	b.reboot(asleepAfter)
	b.awaitOrders(1)
	b.later(asleepAfter)
	waittest.Until(t, "the second waits", func() bool { return b.handAll(second).GetAsleep() })
	b.equal(b.sent(), "1 to 1")
	b.set(func() { b.slow = false })
	b.want(b.end(first, 1), done, "")
	b.want(b.end(second, 1), done, "")
	b.equal(b.sent(), "2 to 1")
}

func TestAnAuthorFollowsAnOrder(t *testing.T) {
	b := newBroker(t)
	j := b.sign("", sensors(2), func(d *job.Draft) { d.Manifest.Direct = true })
	a, _ := j.Assign(j.Targets[1])
	for range 2 {
		res := b.ask(annasNode, &jobv1.SubmitRequest{Assignment: a, FollowProof: must(j.FollowProof(anna, ownKey.ID()))})
		b.equal(job.Word(res.GetState())+" "+res.GetPolled().GetName()+" "+string(res.GetStdout()), "done s1.lab It has 2.0.\n")
	}
	b.want(b.ask(tomsNode, &jobv1.SubmitRequest{Assignment: a}), denied, "only from its author's machine")
	a.Sealed = must(proto.Marshal(sensor(7)))
	b.want(b.ask(annasNode, &jobv1.SubmitRequest{Assignment: a}), denied, "not a target")
	b.equal(b.sent(), "1 to 1")
}

func TestADamagedBookSendsNothing(t *testing.T) {
	for name, damage := range map[string]func(path string) error{
		"missing": os.Remove,
		"flipped": func(path string) error {
			data := must(os.ReadFile(path))
			data[len(data)-1] ^= 0x55
			return os.WriteFile(path, data, 0o600)
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBroker(t)
			b.set(func() { b.asleep = true })
			j := b.sign("", sensors(2))
			b.handAll(j)
			b.stop()
			must(0, damage(filepath.Join(b.cfg.Dir, orderFileName(j.ID, 1))))
			b.set(func() { b.asleep = false })
			b.start()
			waittest.Until(t, "a refusal", func() bool { return strings.Contains(b.handAll(j).GetReason(), "no longer knows") })
			b.equal(b.sent(), "0 to 0")
		})
	}
}

func TestNothingIsSentThatTheDiskDoesNotTake(t *testing.T) {
	b := newBroker(t)
	b.set(func() { b.asleep = true })
	j := b.sign("", sensors(job.MaxRuns+1))
	handed := bundles(j)
	must(b.SubmitMany(from(t.Context(), controller), handed[1]))
	b.awaitOrders(1)
	path := filepath.Join(b.cfg.Dir, orderFileName(j.ID, 1))
	b.orders.mu.Lock()
	must(0, errors.Join(os.Remove(path), os.MkdirAll(filepath.Join(path, "in the way"), 0o700)))
	b.orders.mu.Unlock()
	b.want(b.handAll(j), failed, "only once it is on record")
	b.set(func() { b.asleep = false })
	b.want(b.end(j, 1), failed, "only once it is on record")
	b.equal(b.sent(), "0 to 0")
}

func TestABookGoesWithItsJob(t *testing.T) {
	b := newBroker(t)
	old := b.sign("", sensors(1))
	b.handAll(old)
	b.end(old, 1)
	b.awaitClosed()
	b.later(100 * time.Hour)
	recent := b.sign("", sensors(1))
	b.handAll(recent)
	b.end(recent, 1)
	b.awaitClosed()
	b.equal(fmt.Sprint(must(filepath.Glob(filepath.Join(b.cfg.Dir, "*"+orderFileSuffix)))), fmt.Sprint([]string{filepath.Join(b.cfg.Dir, orderFileName(recent.ID, 1))}))
	b.want(b.handAll(old), skipped, "expired")
}

// BenchmarkOrders hands jobs over while all sensors sleep, and then wakes them.
func BenchmarkOrders(bench *testing.B) {
	heap := func() float64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc) / (1 << 20)
	}
	for _, jobs := range []int{1, 10} {
		bench.Run(fmt.Sprint(jobs*10_000), func(bench *testing.B) {
			b := &broker{commands: map[string]int{}}
			b.machine = &machine{dir: bench.TempDir(), entries: map[fleet.Lane]int{}, tune: func(r *Runner) { b.tuneRunner(r); r.cfg.PerHour = 10_000 }}
			b.start()
			defer b.stop()
			open := func() (n int) {
				b.orders.mu.Lock()
				defer b.orders.mu.Unlock()
				for _, book := range b.orders.sets {
					n += len(book.open)
				}
				return n
			}
			for range bench.N {
				bench.StopTimer()
				var requests []*jobv1.SubmitManyRequest
				for i := range jobs {
					requests = append(requests, bundles(b.sign("", sensors(0), func(d *job.Draft) {
						for n := range 10_000 {
							d.Polled = append(d.Polled, sensor(i*10_000+n))
						}
					}))...)
				}
				b.set(func() { b.asleep = true })
				before := heap()
				bench.StartTimer()
				for _, req := range requests {
					must(b.SubmitMany(from(bench.Context(), controller), req))
				}
				bench.StopTimer()
				time.Sleep(2 * reportGap)
				b.heard.Lock()
				b.results = nil
				b.heard.Unlock()
				bench.ReportMetric(heap()-before, "MiB-waiting")
				runtime.KeepAlive(requests)
				began := time.Now()
				b.orders.recheckAll.Store(true)
				b.orders.sendReports(b.orders.advanceOrderSets(&pass{now: b.clock()}))
				bench.ReportMetric(time.Since(began).Seconds()*1000, "ms/pass")
				bench.StartTimer()
				for b.set(func() { b.asleep = false }); open() > 0; {
					time.Sleep(time.Millisecond)
				}
			}
		})
	}
}
