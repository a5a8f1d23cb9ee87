package sensor

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/programs/poller/kind"
	"warren/programs/poller/kind/kindtest"
)

// poller has a table that listens, and one sensor of it.
type poller struct {
	*Table
	t *testing.T
}

const key = "a"

func newPoller(t *testing.T, silentAfter time.Duration) *poller {
	k := kind.Kind{Kind: &agentlessv1.Kind{Many: true, Target: agentlessv1.TargetForm_TARGET_FORM_BROKER, Options: []*agentlessv1.Option{kind.MaxDevices()}}}
	p := &poller{NewTable(kindtest.Device{Target: "mqtt://127.0.0.1"}.Source(t, k).Devices, 20_000, silentAfter), t}
	p.SetListening(true)
	return p
}

// story runs a test on a clock of its own.
func story(t *testing.T, silentAfter time.Duration, tell func(*poller)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { tell(newPoller(t, silentAfter)) })
}

// say is a live message with names, each followed by its value.
func (p *poller) say(values ...string) *Sensor {
	s, _ := p.Claim(key, "json", true)
	for i := 0; i < len(values); i += 2 {
		if values[i] == "firmware" {
			s.ReportFact(Firmware, values[i+1], Current)
		} else {
			s.ReportValue(values[i], Parse(values[i+1]), true, ValueTraits{})
		}
	}
	s.MarkHeard()
	return s
}

func (p *poller) read() (*kind.Reading, kind.Status) {
	r := kind.NewReading()
	return r, p.Read(key, r)
}

func (p *poller) expect(when string, want agentlessv1.PollState) {
	p.t.Helper()
	if _, status := p.read(); status.State != want {
		p.t.Fatalf("%s it is %s (%s), not %s", when, status.State, status.Reason, want)
	}
}

// series is the value of one, or "absent".
func (p *poller) series(name string) string {
	r, _ := p.read()
	if v, has := kindtest.Values(r)[name]; has {
		return fmt.Sprint(v)
	}
	return "absent"
}

func (p *poller) events() (summaries []string) {
	r, _ := p.read()
	for _, e := range r.Events {
		summaries = append(summaries, e.GetKind()+": "+e.GetSummary())
	}
	return summaries
}

// known is what a controller would recall after a pause.
func (p *poller) known(pause time.Duration) *agentlessv1.KnownDevice {
	r, status := p.read()
	time.Sleep(pause)
	r.Inventory.Origin = &fleetv1.Origin{Key: key, Name: status.Name}
	return &agentlessv1.KnownDevice{Inventory: r.Inventory, QuietMs: new(uint64(time.Since(status.LastHeard).Milliseconds()))}
}

// successor is the poller that takes over after a pause.
func (p *poller) successor(pause time.Duration) *poller {
	known := p.known(pause)
	next := newPoller(p.t, p.silentAfter)
	next.Recall(known)
	next.Claim(key, "json", false)
	return next
}

func (p *poller) ask(name, desired string) {
	if err := p.Get(key).SetDesired(name, desired); err != nil {
		p.t.Fatal(err)
	}
}

func same[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func TestDriftNeedsALiveReportThatDiffers(t *testing.T) {
	story(t, 0, func(p *poller) {
		const drift = "warren_sensor_drift interval"
		s := p.say("interval", "30")
		p.ask("interval", "60")
		p.ask("unheard", "1")
		s.ReportValue("interval", Parse("45"), false, ValueTraits{})
		p.say("other", "1")
		same(p.t, "before a report", p.series(drift), "absent")
		p.say("interval", "30")
		same(p.t, "after one", []string{p.series(drift), p.series("warren_sensor_drift unheard")}, []string{"1", "absent"})
		p.ask("interval", "60.0")
		same(p.t, "after asking again", p.series(drift), "1")
		p = p.successor(time.Second)
		same(p.t, "after a take-over", p.series(drift), "1")
		p.say("interval", "60")
		same(p.t, "events", p.events(), []string{"setting.changed: interval 30 -> 60"})
		same(p.t, "when it agrees", p.series(drift), "0")
		p.say("interval", "5")
		p.ask("interval", "")
		same(p.t, "when the wish is withdrawn", p.series(drift), "0")
	})
}

func TestTextsThatChangeWithEachMessageAreHeldBack(t *testing.T) {
	story(t, 0, func(p *poller) {
		p.say("mode", "x")
		p.ask("mode", "eco")
		events, inventories := 0, map[string]bool{}
		for i := range 3600 {
			p.say("firmware", fmt.Sprint("v", i), "mode", fmt.Sprint("m", i), "note", fmt.Sprint("n", i))
			r, _ := p.read()
			events += len(r.Events)
			inventories[r.Inventory.String()] = true
			time.Sleep(time.Second)
		}
		if events < 20 || events > 50 || len(inventories) > 50 {
			p.t.Errorf("an hour gives %d events and %d inventories", events, len(inventories))
		}
		time.Sleep(changeInterval)
		r, _ := p.read()
		same(p.t, "the last version", r.Inventory.GetHardware().GetFirmware(), "v3599")
	})
}

func TestRecallRepeatsNoEventAndLosesNone(t *testing.T) {
	story(t, 0, func(p *poller) {
		p.say("firmware", "1")
		p.say("firmware", "2")
		p.ask("area", "roof")
		same(p.t, "events", p.events(), []string{"firmware.changed: firmware 1 -> 2"})
		known := p.known(0)
		for version, want := range map[string][]string{"2": nil, "3": {"firmware.changed: firmware 2 -> 3"}} {
			for _, early := range []bool{true, false} {
				next := newPoller(p.t, 0)
				stale, _ := next.Claim(key, "json", false)
				stale.ReportFact(Firmware, "1", Cached)
				if early {
					next.Recall(known)
				}
				next.say("firmware", version)
				next.Recall(known)
				next.Recall(known)
				same(p.t, fmt.Sprintf("events of version %s, recalled early: %t", version, early), next.events(), want)
				r, _ := next.read()
				same(p.t, "area", r.Inventory.GetArea(), "roof")
			}
		}
	})
}

func TestOnlyALiveMessageBringsBackWhatWasForgotten(t *testing.T) {
	story(t, 0, func(p *poller) {
		p.say()
		known := p.known(0)
		p.Remove(key)
		p.Recall(known)
		p.Claim(key, "json", false)
		same(p.t, "whether it is gone", p.Get(key) == nil, true)
		p.say()
		known.Gone = true
		p.Recall(known)
		p.expect("when it is heard", online)
	})
}

func TestBatteryIsLowUntilItIsWellAboveTheLimit(t *testing.T) {
	story(t, 0, func(p *poller) {
		var got []string
		for _, percent := range []string{"16", "15", "18", "21", "3000"} {
			p.say().ReportValue("battery", Parse(percent), true, ValueTraits{Battery: Charge})
			got = append(got, p.series("warren_battery_low"))
		}
		same(p.t, "warren_battery_low", got, []string{"0", "1", "1", "0", "absent"})
	})
}

func TestSensorThatHasLeftGetsItsWishesBackFromAController(t *testing.T) {
	for name, returnsFirst := range map[string]bool{"it returns later": false, "it has returned meanwhile": true} {
		t.Run(name, func(t *testing.T) {
			story(t, 0, func(p *poller) {
				p.say("interval", "30")
				p.ask("interval", "60")
				p.ask("area", "cellar")
				p.Leave(key)
				same(p.t, "news", p.devices.TakeChanges()[key], kind.Left)
				same(p.t, "the source's event", p.TakeEvents()[0].GetSummary(), "a has left; its settings and events are kept for 30 days")
				known := p.known(time.Hour)
				known.Gone = true

				p = newPoller(p.t, 0)
				if returnsFirst {
					p.Claim(key, "json", false)
					p.Get(key).ReportValue("interval", Parse("30"), true, ValueTraits{})
					p.Recall(known)
					p.say()
				} else {
					p.Recall(known)
					same(p.t, "keys while it is away", len(p.devices.Keys()), 0)
					p.Claim(key, "json", false)
					p.say("interval", "30")
				}
				same(p.t, "events", p.events(), []string{"sensor.returned: returned after it had left"})
				same(p.t, "drift", p.series("warren_sensor_drift interval"), "1")
				r, _ := p.read()
				same(p.t, "area", r.Inventory.GetArea(), "cellar")
			})
		})
	}
}
