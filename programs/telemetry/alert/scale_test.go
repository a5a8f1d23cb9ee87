package alert

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"warren/fleet"
	"warren/fleet/series"
)

const largeFleet = 10_000

// runners are those of the rules in force, for a test that evaluates by itself.
func (c *controller) runners() []*groupRunner {
	var out []*groupRunner
	for _, g := range c.engine.rules.Groups {
		out = append(out, c.engine.newGroupRunner(c.engine.rules, g))
	}
	return out
}

func TestARuleThatMatchesEverythingIsPublishedInOneGo(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		for i := len(c.roster.Machines); i < largeFleet; i++ {
			c.machine(fmt.Sprint("m", i))
		}
		c.rules("{alert: Everything, expr: warren_up}")
		c.apply()
		time.Sleep(publishDelay * 3 / 2)
		c.mu.Lock()
		defer c.mu.Unlock()
		if len(c.news) != largeFleet {
			t.Errorf("%d alerts fire, want %d", len(c.news), largeFleet)
		}
	})
}

func TestARuleOverItsLimitFails(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.rules("{alert: Everything, expr: warren_up}\n  limit: 2")
		c.pass(second)
		if p := c.engine.listProblems(true); len(p) != 1 || !strings.Contains(p[0], "matches 3 series") {
			t.Errorf("problems: %q", p)
		}
	})
}

// BenchmarkDefaultRules evaluates each group over 10,000 healthy machines with one
// file system, an hour of readings, and some older ones for the disk's trend.
func BenchmarkDefaultRules(b *testing.B) {
	c, random := newController(b), rand.New(rand.NewPCG(1, 1))
	for i := range largeFleet {
		name := c.machine(fmt.Sprint("m", i)).Name
		for metric, v := range ordinary(random, 0) {
			m, _ := series.Lookup(metric)
			c.readings[name] = append(c.readings[name], fleet.Sample{Name: metric, LabelValue: m.Label, Value: v})
		}
	}
	c.newEngine()
	c.apply()
	for age := 3 * time.Hour; age >= 0; age -= minute {
		if age < time.Hour || age%time.Hour == 0 {
			c.deliver(age + minute)
		}
	}
	c.apply()
	now := time.Now()
	for _, r := range c.runners() {
		b.Run(fmt.Sprint(r.group.Name, "-every-", r.group.Interval), func(b *testing.B) {
			for b.Loop() {
				r.evaluateGroup(b.Context(), now, false)
			}
		})
	}
}
