package sensor

import (
	"math/rand/v2"
	"testing"
	"time"
)

// report sends messages with a gap before each, in which the sensor has to stay online.
func (p *poller) report(count int, gap time.Duration, values ...string) {
	p.t.Helper()
	for range count {
		time.Sleep(gap)
		p.expect("after a gap of "+gap.String(), online)
		p.say(values...)
	}
}

func TestRhythmsThatAreNeverSilent(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for name, live := range map[string]func(*poller){
		"once a day": func(p *poller) {
			for range 30 {
				p.report(1, 23*time.Hour+time.Duration(random.IntN(120))*time.Minute)
			}
		},
		"a burst, and then once a day": func(p *poller) {
			p.report(300, time.Second)
			p.report(5, 24*time.Hour)
		},
		"a door that is busy by day": func(p *poller) {
			for range 10 {
				for range 200 {
					p.report(1, time.Duration(random.IntN(300))*time.Second)
				}
				p.report(1, 15*time.Hour)
			}
		},
		"a motion detector that is regular by day": func(p *poller) {
			for range 5 {
				p.report(600, time.Minute, "motion", "true")
				p.report(1, 14*time.Hour, "motion", "true")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			story(t, 0, func(p *poller) {
				p.say()
				live(p)
				time.Sleep(8 * 24 * time.Hour)
				p.expect("after a week", offline)
			})
		})
	}
}

func TestRegularSensorIsSilentAfterAFewMissedReports(t *testing.T) {
	story(t, 0, func(p *poller) {
		p.say()
		p.report(20, time.Minute, "n", "1")
		p.report(1, 3*time.Minute)
		p.devices.TakeChanges()
		time.Sleep(6 * time.Minute)
		p.Sweep()
		same(p.t, "news", len(p.devices.TakeChanges()), 1)
		_, status := p.read()
		same(p.t, "reason", status.Reason, "silent: it has sent nothing for more than 5m")
		same(p.t, "its value", p.series("warren_sensor_value n"), "absent")
		time.Sleep(48 * time.Hour)
		p.say()
		p.report(20, time.Minute)
		time.Sleep(30 * time.Minute)
		p.expect("although it has had an outage", offline)
	})
}

func TestTimeWithoutListeningIsNoSilence(t *testing.T) {
	story(t, time.Minute, func(p *poller) {
		outage := func() {
			p.SetListening(false)
			time.Sleep(time.Hour)
			p.SetListening(true)
			time.Sleep(50 * time.Second)
		}
		p.say()
		outage()
		p.expect("after an outage", unknown)
		time.Sleep(11 * time.Second)
		p.expect("a whole limit after it", offline)
		p.say()
		for range 4 {
			outage()
		}
		p.expect("after many outages", offline)
	})
}

func TestTakeOverKeepsWhatIsKnownOfLife(t *testing.T) {
	story(t, 0, func(p *poller) {
		p.say()
		p.report(20, time.Minute)
		p = p.successor(time.Minute)
		p.expect("after a short pause", online)
		p = p.successor(time.Hour)
		p.expect("after a long one", unknown)
		time.Sleep(6 * time.Minute)
		p.expect("after the limit that was learnt", offline)
		p = p.successor(time.Second)
		p.Get(key).ReportPresence(true, false)
		p.expect("when it was silent", offline)
		p.say().ReportPresence(false, true)
		p = p.successor(time.Second)
		p.expect("after its will", offline)
		p.Get(key).ReportPresence(true, false)
		p.expect("after a retained will is withdrawn", unknown)
	})
}
