package scheduler

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet"
	"warren/fleet/series"
	"warren/fleet/source"
	"warren/programs/poller/kind"
)

const (
	online  = agentlessv1.PollState_POLL_STATE_ONLINE
	offline = agentlessv1.PollState_POLL_STATE_OFFLINE
	unknown = agentlessv1.PollState_POLL_STATE_UNKNOWN
)

type pollFunc func(context.Context, kind.Source, *kind.Reading) error

type fakeProber struct {
	source kind.Source
	poll   pollFunc
}

func (p fakeProber) Poll(ctx context.Context, r *kind.Reading) error { return p.poll(ctx, p.source, r) }

func (p fakeProber) Act(context.Context, string) (string, error) {
	return "It was reset with " + string(p.source.Secret) + ".", nil
}

// bench is a scheduler of the fake kinds "fake" and "snmp", with a node that takes its reports.
type bench struct {
	*Scheduler
	log bytes.Buffer

	mu      sync.Mutex
	opened  map[string]int
	reports int
	polls   map[string][]arrival // by the source's ID
}

// arrival has the times since the start at which a poll ended and at which it arrived.
type arrival struct {
	*agentlessv1.Poll
	taken, arrived time.Duration
}

func newBench(poll pollFunc) *bench {
	b := &bench{opened: map[string]int{}, polls: map[string][]arrival{}}
	var kinds []kind.Kind
	for _, name := range []string{"fake", "snmp"} {
		kinds = append(kinds, kind.Kind{
			Kind:  &agentlessv1.Kind{Name: name, Target: agentlessv1.TargetForm_TARGET_FORM_HOST, Options: []*agentlessv1.Option{kind.Timeout()}, Actions: []string{"reset"}},
			Class: "ups", Timeout: 55 * time.Second, MayOverrun: name == "snmp",
			Open: func(s kind.Source) (kind.Prober, error) {
				b.mu.Lock()
				defer b.mu.Unlock()
				b.opened[s.GetId()]++
				return fakeProber{s, poll}, nil
			},
		})
	}
	log := slog.New(slog.NewTextHandler(&b.log, nil))
	b.Scheduler = New(kinds, NewQueue(log), log)
	return b
}

// run calls story in a bubble, which also fails if a goroutine is left.
func run(t *testing.T, poll pollFunc, story func(*bench)) {
	// The race detector can crash when two threads fire timers of one bubble at once (go.dev/issue/76052).
	threads := runtime.GOMAXPROCS(1)
	defer runtime.GOMAXPROCS(threads)
	synctest.Test(t, func(t *testing.T) {
		b := newBench(poll)
		go func() { _ = b.Run(t.Context()) }()
		go func() { _ = b.queue.Stream(t.Context(), b.take) }()
		story(b)
	})
}

func (b *bench) take(encoded []byte) error {
	report := &agentlessv1.Report{}
	if err := proto.Unmarshal(encoded, report); err != nil || len(encoded) > source.MaxReport {
		panic(fmt.Sprint("a report is malformed or too large: ", len(encoded), err))
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.reports++
	for _, p := range report.GetPolls() {
		id, now := fleet.SourceOf(p.GetDevice()), time.Since(b.epoch)
		b.polls[id] = append(b.polls[id], arrival{p, now - time.Duration(p.GetAgeMs())*time.Millisecond, now})
	}
	return nil
}

// pass lets time pass.
func (b *bench) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (b *bench) of(t *agentlessv1.Task) []arrival {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.polls[t.GetSource().GetId()]
}

func (b *bench) hold(tasks ...*agentlessv1.Task) { b.Apply(&agentlessv1.Work{Tasks: tasks}) }

func task(n int, every time.Duration) *agentlessv1.Task {
	return &agentlessv1.Task{Held: true, Source: &agentlessv1.Source{
		Id: fmt.Sprintf("%016x", n), Name: fmt.Sprint("device-", n), Kind: "fake", Target: "192.0.2.1", EveryMs: uint32(every.Milliseconds()),
	}}
}

func answers(context.Context, kind.Source, *kind.Reading) error { return nil }

func hangs(ctx context.Context, s kind.Source, _ *kind.Reading) error {
	<-ctx.Done()
	return s.Explain(ctx.Err())
}

func value(p *agentlessv1.Poll, name string) (values []float64) {
	for _, s := range p.GetSeries() {
		if s.GetName() == name {
			values = append(values, s.GetValue())
		}
	}
	return values
}

func TestWithHalfOfAThousandDeadTheOthersAreOnTimeAndSpread(t *testing.T) {
	run(t, func(ctx context.Context, s kind.Source, r *kind.Reading) error {
		if s.GetTarget() == "192.0.2.2" {
			return hangs(ctx, s, r)
		}
		return nil
	}, func(b *bench) {
		var tasks []*agentlessv1.Task
		for n := range 1000 {
			tasks = append(tasks, task(n, time.Minute))
			tasks[n].Source.Target = fmt.Sprint("192.0.2.", 1+n%2)
		}
		b.hold(tasks...)
		b.pass(5 * time.Minute)
		inSecond := map[time.Duration]int{}
		for n, task := range tasks {
			polls := b.of(task)
			if n%2 == 1 {
				if first := polls[0]; first.GetState() != offline || first.arrived > time.Minute || !strings.HasPrefix(first.GetReason(), "timeout") || !slices.Equal(value(first.Poll, series.AgentlessUp), []float64{0}) {
					t.Fatalf("a dead device: %v", first)
				}
				continue
			}
			if len(polls) < 5 || polls[0].arrived > 3*time.Second {
				t.Fatalf("%d polls, the first after %s", len(polls), polls[0].arrived)
			}
			for i, p := range polls[1:] {
				gap := (p.taken - polls[i].taken).Round(10 * time.Millisecond)
				if gap < 30*time.Second || gap > time.Minute || i > 1 && gap != time.Minute || p.arrived-p.taken > maxReportDelay+minReportGap {
					t.Fatalf("poll %d came %s after the last, and was reported %s later", i+1, gap, p.arrived-p.taken)
				}
			}
			inSecond[polls[4].taken%time.Minute/time.Second]++
		}
		for second, n := range inSecond {
			if n > 25 {
				t.Errorf("%d of 500 polls fall into second %d", n, second)
			}
		}
		if b.reports > 120 {
			t.Errorf("%d reports in five minutes", b.reports)
		}
	})
}

func TestApplyConverges(t *testing.T) {
	run(t, answers, func(b *bench) {
		work := &agentlessv1.Work{Tasks: []*agentlessv1.Task{task(0, time.Hour), task(1, time.Hour)}}
		work.Tasks[1].Source.Kind = "snmp"
		step := func(what string, change func(), first, second int) {
			t.Helper()
			work = proto.CloneOf(work)
			change()
			b.Apply(work)
			b.pass(time.Second)
			for n, want := range []int{first, second} {
				if task := task(n, 0); len(b.of(task)) != want || b.opened[task.GetSource().GetId()] != want {
					t.Fatalf("%s: source %d was opened %d times and polled %d times, want %d", what, n, b.opened[task.GetSource().GetId()], len(b.of(task)), want)
				}
			}
		}
		step("at first", func() {}, 1, 1)
		step("the same again", func() {}, 1, 1)
		step("a new profile", func() { work.Profiles = []*agentlessv1.Profile{{Name: "a"}} }, 1, 2)
		step("a new secret", func() { work.Tasks[0].Secret = []byte("x") }, 2, 2)
		step("given up", func() { work.Tasks[0].Held = false }, 2, 2)
		step("taken over", func() { work.Tasks[0].Held = true }, 3, 2)
		if b.of(task(0, 0))[2].GetInventory() == nil {
			t.Error("the poll after a take-over has no inventory")
		}
		step("given up and removed", func() { work.Tasks[0].Held, work.Tasks = false, work.Tasks[:1] }, 3, 2)
		b.pass(3 * time.Hour)
		step("hours later", func() {}, 3, 2)
	})
}

func TestPollsOfOneSourceNeverOverlapAndAnInterruptedOneIsNoOutage(t *testing.T) {
	var busy sync.Mutex
	run(t, func(ctx context.Context, s kind.Source, r *kind.Reading) error {
		if !busy.TryLock() {
			t.Error("two polls overlap")
			return nil
		}
		defer busy.Unlock()
		defer time.Sleep(5 * time.Second) // it is slow to tidy up
		return hangs(ctx, s, r)
	}, func(b *bench) {
		b.hold(task(0, time.Minute))
		b.pass(time.Second)
		b.hold()
		b.pass(time.Second)
		b.hold(task(0, 2*time.Second))
		b.pass(5 * time.Second)
		if polls := b.of(task(0, 0)); len(polls) > 0 {
			t.Errorf("the interrupted poll was reported: %v", polls)
		}
		b.pass(time.Minute)
		if polls := b.of(task(0, 0)); len(polls) < 5 {
			t.Errorf("%d polls", len(polls))
		}
		b.hold()
		b.pass(time.Minute)
	})
}

func TestTheDeadlineFitsTheInterval(t *testing.T) {
	run(t, hangs, func(b *bench) {
		for _, c := range []struct {
			every   time.Duration
			timeout map[string]string
			want    time.Duration
		}{
			{time.Minute, nil, 55 * time.Second},
			{time.Hour, nil, 55 * time.Second},
			{12 * time.Second, nil, 11 * time.Second},
			{time.Minute, map[string]string{"timeout": "2s"}, 2 * time.Second},
			{2 * time.Minute, map[string]string{"timeout": "1h"}, 110 * time.Second},
		} {
			task, began := task(0, c.every), time.Now()
			task.Source.Options = c.timeout
			if p := b.Test(context.Background(), task); time.Since(began) != c.want || p.GetState() != offline {
				t.Errorf("%v: %v after %s", c, p, time.Since(began))
			}
		}
		task, began := task(0, time.Second), time.Now()
		task.Source.Kind = "snmp"
		b.Test(context.Background(), task)
		if time.Since(began) != 55*time.Second {
			t.Errorf("a kind that overruns got %s", time.Since(began))
		}
	})
}

func TestAChangeOfStateIsReportedAtOnceAndKeepsTheInventory(t *testing.T) {
	polls := 0
	run(t, func(_ context.Context, _ kind.Source, r *kind.Reading) error {
		r.AddFinding("It is there.")
		switch polls++; polls {
		case 1, 4:
			r.Inventory.Hostname = "half"
			return errors.New("timeout")
		case 2, 3, 5:
			r.Inventory.Hostname = "old"
		default:
			r.Inventory.Hostname = "new"
		}
		return nil
	}, func(b *bench) {
		b.hold(task(0, time.Minute))
		b.pass(inventoryInterval + time.Hour)
		var inventories []string
		for i, p := range b.of(task(0, 0)) {
			if changed := slices.Contains([]int{0, 1, 3, 4}, i); changed != (p.arrived-p.taken <= minReportGap) || len(p.GetFindings()) > 0 {
				t.Errorf("poll %d has waited %s: %v", i, p.arrived-p.taken, p)
			}
			if v := p.GetInventory(); v != nil {
				inventories = append(inventories, fmt.Sprint(i, " ", v.GetClass(), " ", v.GetHostname()))
			}
		}
		if want := []string{"0 ups ", "1 ups old", "5 ups new", "365 ups new"}; !slices.Equal(inventories, want) {
			t.Errorf("the inventories are %q, want %q", inventories, want)
		}
	})
}

func TestARarelyPolledSourceRepeatsItsReading(t *testing.T) {
	polls := 0.0
	run(t, func(_ context.Context, _ kind.Source, r *kind.Reading) error {
		polls++
		r.Add("polls", polls)
		r.Hosts = []*agentlessv1.Host{{}}
		time.Sleep(50 * time.Second)
		return nil
	}, func(b *bench) {
		b.hold(task(0, time.Hour))
		b.pass(3*time.Hour + time.Minute)
		reported := b.of(task(0, 0))
		for i, p := range reported[1:] {
			repeat := value(p.Poll, "polls")[0] == value(reported[i].Poll, "polls")[0]
			if p.taken-reported[i].taken > source.RepeatInterval || p.GetState() != online || repeat != (len(p.GetHosts()) == 0) || repeat != p.GetRepeated() || p.GetInventory() != nil {
				t.Errorf("after %s: %v", p.taken-reported[i].taken, p)
			}
		}
		if polls != 4 || len(reported) < 90 {
			t.Errorf("%v polls and %d reports", polls, len(reported))
		}
		b.hold()
		b.pass(time.Minute)
	})
}

func TestWhatThePollerCannotDoIsUnknown(t *testing.T) {
	run(t, func(_ context.Context, s kind.Source, _ *kind.Reading) error {
		if len(s.Secret) > 0 {
			panic(string(s.Secret))
		}
		return fmt.Errorf("%w: no privilege", kind.ErrUnable)
	}, func(b *bench) {
		var n int
		for want, change := range map[string]func(*agentlessv1.Task){
			"no privilege":             func(*agentlessv1.Task) {},
			"a fault in warren":        func(t *agentlessv1.Task) { t.Secret = []byte("open-sesame") },
			"does not have the secret": func(t *agentlessv1.Task) { t.Source.Secret = &agentlessv1.Secret{Id: []byte{1}} },
			"does not know the kind":   func(t *agentlessv1.Task) { t.Source.Kind = "mqtt" },
			"has no option --colour":   func(t *agentlessv1.Task) { t.Source.Options = map[string]string{"colour": "red"} },
			"at most every 1s":         func(t *agentlessv1.Task) { t.Source.EveryMs = 0 },
		} {
			n++
			task := task(n, time.Minute)
			change(task)
			b.hold(task)
			b.pass(70 * time.Second)
			if polls := b.of(task); len(polls) < 2 || polls[1].GetState() != unknown || !strings.Contains(polls[1].GetReason(), want) || len(polls[1].GetSeries()) > 0 {
				t.Errorf("want %q: %v", want, polls)
			}
		}
		if log := b.log.String(); !strings.Contains(log, "panicked") || strings.Contains(log, "open-sesame") {
			t.Error(log)
		}
	})
}
