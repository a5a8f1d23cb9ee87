package scheduler

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/series"
	"warren/fleet/source"
	"warren/programs/poller/kind"
)

func TestAPollIsCompleted(t *testing.T) {
	b := newBench(func(_ context.Context, _ kind.Source, r *kind.Reading) error {
		r.Add("a", 1, "x", "1", "y", "2")
		r.Add("a", 2, "y", "2", "x", "1")
		r.Add("a", 3, "x", "2", "y", "1")
		r.Omitted["interface"] = 7
		return nil
	})
	b.arp.path = t.TempDir() + "/arp"
	table := `IP address       HW type     Flags       HW address            Mask     Device
192.0.2.1        0x1         0x2         02:00:00:aa:bb:cc     *        eth0
192.0.2.1        0x1         0x0         00:00:00:00:00:00     *        eth1
`
	if err := os.WriteFile(b.arp.path, []byte(table), 0o600); err != nil {
		t.Fatal(err)
	}
	p := b.Test(t.Context(), task(0, time.Minute))
	got := fmt.Sprint(value(p, "a"), value(p, series.Omitted), value(p, series.AgentlessUp), len(value(p, series.ProbeSeconds)))
	if got != "[1 3] [7] [1] 1" || p.GetAddress() != "192.0.2.1" || !strings.Contains(strings.Join(p.GetFindings(), ""), `7 of the kind "interface"`) {
		t.Errorf("%s in %v", got, p)
	}
	if i := p.GetInventory().GetInterfaces(); len(i) != 1 || i[0].GetMac() != "02:00:00:aa:bb:cc" || !slices.Equal(i[0].GetAddresses(), []string{"192.0.2.1/32"}) {
		t.Error(p.GetInventory())
	}
}

func TestAnUnfinishedSweepKeepsWhatItHasFound(t *testing.T) {
	b := newBench(func(_ context.Context, _ kind.Source, r *kind.Reading) error {
		r.Hosts = []*agentlessv1.Host{{Address: "192.0.2.7"}}
		return fmt.Errorf("%w: the time was up", kind.ErrUnable)
	})
	if p := b.Test(t.Context(), task(0, time.Minute)); p.GetState() != unknown || len(p.GetHosts()) != 1 {
		t.Error(p)
	}
}

func TestNoTextHoldsTheSecret(t *testing.T) {
	b := newBench(func(_ context.Context, s kind.Source, r *kind.Reading) error {
		r.AddFinding("It said x%sx.", "open-sesame")
		return errors.New("unavailable for 'lab'\x1b[2J with open-sesame")
	})
	task := task(0, time.Minute)
	task.Secret = []byte("lab\nopen-sesame")
	if p := b.Test(t.Context(), task); p.GetReason() != "unavailable for '[secret]' [2J with [secret]" || p.GetFindings()[0] != "It said x[secret]x." {
		t.Error(p)
	}
	if done, err := b.Act(t.Context(), task, "reset"); done != "It was reset with [secret] [secret]." || err != nil {
		t.Error(done, err)
	}
	if _, err := b.Act(t.Context(), task, "melt"); err == nil {
		t.Error("an action that the kind does not have was carried out")
	}
}

func TestAPollIsCutToFitAReport(t *testing.T) {
	long := strings.Repeat("x", series.MaxLabelLength)
	p := newBench(func(_ context.Context, _ kind.Source, r *kind.Reading) error {
		for i := range 9000 {
			r.Add(fmt.Sprint("a", i), 1, "a", long, "b", long, "c", long, "d", long, "e", long, "f", long)
		}
		return nil
	}).Test(t.Context(), task(0, time.Minute))
	if omitted := value(p, series.Omitted); proto.Size(p)+framingBytes > source.MaxReport || len(omitted) != 1 || len(p.GetSeries())-3+int(omitted[0]) != 9000 {
		t.Errorf("%d series in %d bytes, and %v omitted", len(p.GetSeries()), proto.Size(p), omitted)
	}
}

func TestAMalformedPollSpoilsNoOther(t *testing.T) {
	run(t, func(_ context.Context, s kind.Source, r *kind.Reading) error {
		if s.GetName() == "device-0" {
			r.Inventory.Hostname = "\xff"
		}
		return nil
	}, func(b *bench) {
		b.hold(task(0, time.Minute), task(1, time.Minute))
		b.pass(time.Second)
		if bad, good := b.of(task(0, 0))[0], b.of(task(1, 0))[0]; bad.GetState() != unknown || good.GetState() != online {
			t.Error(bad, good)
		}
	})
}

func TestAQueueThatNobodyReadsIsBoundedAndLosesNoInventory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(answers)
		go func() { _ = b.Run(t.Context()) }()
		b.hold(task(0, time.Minute))
		b.pass(time.Second)
		for range 8 {
			b.queue.Add(&agentlessv1.Poll{Reason: strings.Repeat("x", 3<<20)}, 0)
		}
		b.pass(time.Minute)
		go func() { _ = b.queue.Stream(t.Context(), b.take) }()
		b.pass(time.Second)
		if polls := b.of(task(0, 0)); len(b.polls[""]) != 5 || polls[0].taken < time.Second || polls[0].GetInventory() == nil {
			t.Errorf("%d large polls, and %v", len(b.polls[""]), polls)
		}
		if !strings.Contains(b.log.String(), "count=4") {
			t.Error(b.log.String())
		}
	})
}
