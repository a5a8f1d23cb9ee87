package scheduler

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
	"warren/programs/poller/kind"
)

const plantID = "00000000000000aa"

// fakeBroker is a kind with a device set, in which each device has one value.
type fakeBroker struct {
	mu       sync.Mutex
	devices  *kind.Devices
	down     bool
	values   map[string]float64
	firmware map[string]string
}

func (f *fakeBroker) hear(key string, value float64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.values[key] = value
	return f.devices.MarkChanged(key, kind.ValuesChanged)
}

func (f *fakeBroker) setDown(down bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.down = down
	f.devices.PollAgain()
}

func (f *fakeBroker) Poll(context.Context, *kind.Reading) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.down {
		return errors.New("connection refused")
	}
	return nil
}

func (f *fakeBroker) Read(key string, r *kind.Reading) kind.Status {
	f.mu.Lock()
	defer f.mu.Unlock()
	r.Add(series.SensorValue, f.values[key], "name", "temperature")
	r.Inventory.Hardware = &fleetv1.Hardware{Firmware: f.firmware[key]}
	return kind.Status{Name: "Sensor " + key, State: online}
}

func (f *fakeBroker) Recall(known *agentlessv1.KnownDevice) {
	f.mu.Lock()
	defer f.mu.Unlock()
	key := known.GetInventory().GetOrigin().GetKey()
	f.firmware[key] = known.GetInventory().GetHardware().GetFirmware()
	f.devices.MarkChanged(key, kind.Urgent)
}

func (f *fakeBroker) Carry(context.Context, kind.Order) (string, error) { return "", nil }

// runPlant calls story a second after a source with a device set has been applied.
func runPlant(t *testing.T, recall Recall, story func(*bench, *fakeBroker)) {
	synctest.Test(t, func(t *testing.T) {
		b, f := newBench(nil), &fakeBroker{values: map[string]float64{}, firmware: map[string]string{}}
		b.Recall, b.kinds = recall, []kind.Kind{{
			Kind:  &agentlessv1.Kind{Name: "broker", Many: true, Target: agentlessv1.TargetForm_TARGET_FORM_HOST, Options: []*agentlessv1.Option{kind.MaxDevices()}},
			Class: "sensor", Timeout: time.Second,
			Open: func(s kind.Source) (kind.Prober, error) {
				f.devices = s.Devices
				return f, nil
			},
		}}
		go func() { _ = b.Run(t.Context()) }()
		go func() { _ = b.queue.Stream(t.Context(), b.take) }()
		s := &agentlessv1.Source{Id: plantID, Name: "plant", Kind: "broker", Target: "127.0.0.1", EveryMs: 60_000}
		b.Apply(&agentlessv1.Work{Tasks: []*agentlessv1.Task{{Source: s, Held: true}}})
		b.pass(time.Second)
		story(b, f)
	})
}

// drain returns the polls since the last call, by the device's ID.
func (b *bench) drain() map[string][]arrival {
	b.mu.Lock()
	defer b.mu.Unlock()
	out := map[string][]arrival{}
	for _, p := range b.polls[plantID] {
		out[p.GetDevice()] = append(out[p.GetDevice()], p)
	}
	clear(b.polls)
	return out
}

func idOf(key string) string { return fleet.DeviceID(plantID, key) }

func seriesIn(p arrival) (out []string) {
	for _, s := range p.GetSeries() {
		out = append(out, fmt.Sprint(s.GetName(), s.GetLabels(), s.GetValue()))
	}
	return out
}

func TestASensorIsReportedAtOnceThenSparinglyAndThenRepeated(t *testing.T) {
	runPlant(t, nil, func(b *bench, f *fakeBroker) {
		f.hear("a", 1)
		b.pass(time.Second)
		first := b.drain()[idOf("a")]
		if len(first) != 1 || first[0].GetInventory().GetOrigin().GetName() != "Sensor a" || first[0].GetInventory().GetClass() != "sensor" {
			t.Fatalf("a new sensor is reported as %v", first)
		}
		for i := range 2000 {
			f.hear("a", float64(i+1))
			b.pass(10 * time.Millisecond)
		}
		b.pass(10 * time.Second)
		flood := b.drain()[idOf("a")]
		if last := flood[len(flood)-1]; len(flood) > 6 || last.GetSeries()[0].GetValue() != 2000 || last.GetInventory() != nil {
			t.Errorf("20 s of a flood are %d polls, and the last is %v", len(flood), last)
		}
		b.pass(5 * time.Minute)
		if quiet := b.drain()[idOf("a")]; len(quiet) != 4 {
			t.Errorf("five quiet minutes are %d polls, want 4", len(quiet))
		}
		f.devices.Remove("a")
		b.pass(5 * time.Minute)
		if after := b.drain()[idOf("a")]; len(after) != 1 || !after[0].GetGone() {
			t.Errorf("a removed sensor is reported as %v", after)
		}
		f.hear("a", 1)
		f.devices.Leave("a")
		b.pass(5 * time.Minute)
		if after := b.drain()[idOf("a")]; len(after) != 1 || !after[0].GetGone() || after[0].GetInventory() == nil {
			t.Errorf("a sensor that has left is reported as %v", after)
		}
	})
}

func TestNoSensorIsReportedWhileItsBrokerIsDown(t *testing.T) {
	runPlant(t, nil, func(b *bench, f *fakeBroker) {
		f.hear("a", 1)
		b.pass(time.Second)
		b.drain()
		f.setDown(true)
		b.pass(time.Second)
		if own := b.drain()[idOf("")]; len(own) != 1 || own[0].GetState() != offline || !slices.Contains(seriesIn(own[0]), series.SourceUp+"[] 0") {
			t.Errorf("a second after the connection broke, the source is reported as %v", own)
		}
		b.pass(10 * time.Minute)
		if polls := b.drain()[idOf("a")]; len(polls) > 0 {
			t.Errorf("the sensor is reported as %v", polls)
		}
		f.setDown(false)
		b.pass(10 * time.Second)
		if polls := b.drain()[idOf("a")]; len(polls) != 1 || polls[0].GetState() != online {
			t.Errorf("with the broker back, the sensor is reported as %v", polls)
		}
	})
}

func TestABurstLosesNoSensorAndWhatIsOverTheLimitIsSaid(t *testing.T) {
	runPlant(t, nil, func(b *bench, f *fakeBroker) {
		for i := range 20_007 {
			key := fmt.Sprint(strings.Repeat("x", 240), i)
			f.mu.Lock()
			f.firmware[key] = strings.Repeat("1", 500) // together more than the queue holds
			f.mu.Unlock()
			if kept := f.hear(key, 1); kept != (i < 20_000) {
				t.Fatalf("sensor %d is kept: %v", i, kept)
			}
		}
		b.pass(70 * time.Second)
		polls := b.drain()
		own := polls[idOf("")]
		want := []string{series.SourceDevices + "[] 20000", series.Omitted + "[kind device] 7", series.SourceUp + "[] 1"}
		if got := seriesIn(own[len(own)-1]); len(polls) != 20_001 || !slices.Equal(got, want) {
			t.Errorf("%d devices are reported, and the source has %v", len(polls), got)
		}
	})
}

func TestInventoriesAreSentAgainToAControllerThatLacksThem(t *testing.T) {
	lacking := func(context.Context, *agentlessv1.RecallRequest) (*agentlessv1.RecallResponse, error) {
		return &agentlessv1.RecallResponse{Lacking: true}, nil
	}
	runPlant(t, lacking, func(b *bench, f *fakeBroker) {
		f.hear("a", 1)
		b.pass(15 * time.Minute)
		if sent := slices.DeleteFunc(b.drain()[idOf("a")], func(p arrival) bool { return p.GetInventory() == nil }); len(sent) != 2 {
			t.Errorf("the inventory was sent %d times in 15 minutes, want 2", len(sent))
		}
	})
}

func TestTheFirstInventoryHasWhatControllersRecall(t *testing.T) {
	slow := func(_ context.Context, req *agentlessv1.RecallRequest) (*agentlessv1.RecallResponse, error) {
		time.Sleep(time.Second)
		key := map[string]string{"": "a", "a": "b"}[string(req.GetCursor())]
		if key == "" {
			return &agentlessv1.RecallResponse{Cursor: req.GetCursor()}, nil
		}
		known := &agentlessv1.KnownDevice{Inventory: &fleetv1.Inventory{Origin: &fleetv1.Origin{Key: key}, Hardware: &fleetv1.Hardware{Firmware: "1.4.2"}}}
		return &agentlessv1.RecallResponse{Devices: []*agentlessv1.KnownDevice{known}, Cursor: []byte(key), More: key == "a"}, nil
	}
	runPlant(t, slow, func(b *bench, f *fakeBroker) {
		f.hear("b", 1)
		b.pass(5 * time.Second)
		polls := b.drain()
		for _, key := range []string{"a", "b"} {
			if got := polls[idOf(key)]; len(got) == 0 || got[0].GetInventory().GetHardware().GetFirmware() != "1.4.2" {
				t.Errorf("%s is first reported as %v", key, got)
			}
		}
		b.Apply(&agentlessv1.Work{})
		b.pass(time.Minute)
	})
}
