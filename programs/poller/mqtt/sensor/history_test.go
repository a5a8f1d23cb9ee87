package sensor

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

// unusual reports a value every ten minutes, and counts how often it is unusual.
func (p *poller) unusual(name string, count int, value func(i int) any) (n int) {
	for i := range count {
		time.Sleep(10 * time.Minute)
		p.say(name, fmt.Sprint(value(i)))
		if p.series("warren_sensor_unusual "+name) == "1" {
			n++
		}
	}
	return n
}

const day = 144

func room(i int) any { return 21 + 3*math.Sin(float64(i)*2*math.Pi/day) }

func always(v float64) func(int) any { return func(int) any { return v } }

func TestOrdinaryValuesAreNotUnusual(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for name, value := range map[string]func(int) any{
		"temperature": room,
		"noise":       func(int) any { return 100 * random.NormFloat64() },
		"season":      func(i int) any { return 20 - float64(i)/day + random.Float64() },
		"litres":      func(i int) any { return 1000*(i%(3*day)) + 1_000_000*(1-min(i/(3*day), 1)) },
		"open":        func(i int) any { return i == 500 },
		"relay":       func(i int) any { return i / 500 % 2 },
		"step":        func(i int) any { return 3000 + 100*(i/500%2) },
		"rssi":        func(i int) any { return -40 - 50*(i/500%2) },
		"load":        func(i int) any { return 2000 * (i % day / 100) },
	} {
		story(t, 0, func(p *poller) { same(p.t, name, p.unusual(name, 20*day, value), 0) })
	}
}

func TestValueFarOutsideIsUnusualUntilItIsTheNewLevel(t *testing.T) {
	story(t, 0, func(p *poller) {
		p.unusual("short", 10, room)
		same(p.t, "after a short history", p.unusual("short", 1, always(850)), 0)
		p.unusual("t", 40, room)
		same(p.t, "on the first day", p.unusual("t", 2, always(85)), 2)
		p.unusual("t", 2*day, room)
		same(p.t, "back in range", p.series("warren_sensor_unusual t"), "0")
		same(p.t, "reports at a new level", p.unusual("t", day, always(-10)), 36)
	})
}

func TestUsualRangeOutlastsARestartAndChangesSeldom(t *testing.T) {
	story(t, 0, func(p *poller) {
		random, inventories := rand.New(rand.NewPCG(1, 2)), map[string]bool{}
		for i := range 30 * day {
			p.unusual("t", 1, always(room(i).(float64)+random.Float64()))
			r, _ := p.read()
			inventories[r.Inventory.String()] = true
		}
		if len(inventories) > 5 {
			p.t.Errorf("a month gives %d inventories", len(inventories))
		}
		same(p.t, "after a restart", p.successor(time.Minute).unusual("t", 1, always(85)), 1)
	})
}
