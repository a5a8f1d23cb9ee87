package alert

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
	"warren/internal/testing/faulttest"
)

const overloaded = "Controller hq is overloaded, so it cannot tell which machines are down"

func TestAnOverloadedControllerReportsItselfAndNobodyElse(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.at("", "", "old", "back", "late")
		c.down("old", "back")
		c.pass(minute, "firing: back is down", "firing: old is down")
		c.down("late")
		c.pass(5 * second)
		c.roster.Overloaded = true
		c.presence(fleetv1.Presence_PRESENCE_UNSPECIFIED, "web", "db")
		c.up("back")
		c.pass(9 * second)
		c.pass(10*minute, "firing: "+overloaded)
		c.roster.Overloaded = false
		c.up("web", "late")
		c.pass(40*second, "resolved: back is down")
		c.down("db")
		c.pass(12*second, "firing: db is down")
		c.pass(30*second, "resolved: "+overloaded)
	})
}

func TestAShortOverloadTellsNobody(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.roster.Overloaded = true
		c.pass(5 * second)
		c.roster.Overloaded = false
		c.pass(2 * minute)
	})
}

const sites, atSite = 30, 100

// provider adds 3,000 machines at 30 sites, and gives those of each site.
func (c *controller) provider() (bySite [sites][]*fleetv1.Machine) {
	for i := range sites * atSite {
		m := c.machine(fmt.Sprint("m", i))
		m.Site, m.Address = fmt.Sprint("s", i%sites), fmt.Sprint("198.51.100.", i%sites)
		bySite[i%sites] = append(bySite[i%sites], m)
	}
	return bySite
}

// told takes what people have been told since the last call.
func (c *controller) told() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	news := c.news
	c.news = nil
	return news
}

func TestAMachineAmongThreeThousandIsDownAfterTenSeconds(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.provider()
		c.pass(3 * second)
		c.down("m1234")
		c.pass(9 * second)
		c.pass(2*second, "firing: m1234 is down")
	})
}

// Ten sites lose their uplinks again and again. Their machines are missed, and come back, one by one.
func TestFaultSitesThatFlapAreOneAlertEach(t *testing.T) {
	run := faulttest.Begin(t, "sites-flap")
	for round := range uint64(run.Pick(1, 5)) {
		flap(t, run.Rand(round), run.Pick(100, 600))
	}
}

func flap(t *testing.T, random *rand.Rand, lasts int) {
	story(t, func(t *testing.T, c *controller) {
		const flapping = 10
		type change struct {
			machine *fleetv1.Machine
			to      fleetv1.Presence
		}
		bySite := c.provider()
		changes, flaps := map[int][]change{}, 0
		for _, machines := range bySite[:flapping] {
			for at := random.IntN(30); at < lasts; flaps++ {
				down, up := 6+random.IntN(60), 21+random.IntN(30)
				for _, m := range machines {
					missed, back := at+random.IntN(6), at+down+random.IntN(20)
					changes[missed] = append(changes[missed], change{m, fleetv1.Presence_PRESENCE_OFFLINE})
					changes[back] = append(changes[back], change{m, fleetv1.Presence_PRESENCE_ONLINE})
				}
				at += down + up
			}
		}
		roster := fleet.NewRoster(proto.CloneOf(c.roster))
		for at := range lasts + 100 {
			diff := roster.Diff(roster)
			for _, one := range changes[at] {
				m := proto.CloneOf(one.machine)
				m.Presence, m.Since = one.to, time.Now().UnixMilli()
				diff.Roster.Machines = append(diff.Roster.Machines, m)
			}
			roster = roster.Patch(diff)
			c.store.Apply(roster)
			c.engine.Apply(roster)
			time.Sleep(second)
			synctest.Wait()
		}
		news := c.told()
		fired := slices.DeleteFunc(slices.Clone(news), func(s string) bool { return !strings.HasPrefix(s, stateFiring) })
		if len(fired) < flapping/2 || len(fired) > flaps || len(news) != 2*len(fired) {
			t.Errorf("%d outages of sites made %d alerts, of which %d ended:\n%s", flaps, len(fired), len(news)-len(fired), strings.Join(news, "\n"))
		}
	})
}

func TestAControllerWhoseClockJumpsHasOneAlert(t *testing.T) {
	for _, jump := range []time.Duration{time.Hour, -time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			c, random := newController(t), rand.New(rand.NewPCG(1, 30))
			c.provider()
			c.newEngine()
			for range 12 {
				for name := range c.readings {
					clock := time.Now().Add([]time.Duration{-5 * second, 0, 0, 5 * second}[random.IntN(4)])
					switch name {
					case "hq":
					case "web":
						clock = time.Now().Add(5 * time.Hour)
					default:
						clock = clock.Add(-jump)
					}
					c.reports(name, series.Time, "", float64(clock.Unix()))
				}
				c.apply()
				c.deliver(0)
				for _, r := range c.runners() {
					for _, each := range r.group.Rules {
						if each.Alert == clockOffRule || each.ReadsPresence() {
							if err := r.evaluateRule(t.Context(), each, time.Now()); err != nil {
								t.Fatal(err)
							}
						}
					}
				}
				c.engine.evaluatedAt = time.Now()
				c.engine.publish(time.Now())
				time.Sleep(minute)
			}
			want := []string{"firing: The clock of hq differs from that of most machines by 1h0m0s", "firing: The clock of web is off by 5h 0m 0s"}
			if got := c.told(); !slices.Equal(got, want) {
				t.Errorf("after a jump of %s, %d messages: %.500q", jump, len(got), got[:min(5, len(got))])
			}
		})
	}
}
