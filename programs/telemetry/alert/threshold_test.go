package alert

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/fleet/series"
	"warren/internal/rpc"
	"warren/programs/telemetry/alert/rule"
)

// adjustment reads "SCOPE=VALUE", where the value may be off or on.
func adjustment(name, text string) *fleetv1.Adjustment {
	on, setting, _ := strings.Cut(text, "=")
	a := &fleetv1.Adjustment{Rule: name, On: on, Off: setting == "off"}
	var value float64
	if _, err := fmt.Sscan(setting, &value); err == nil {
		a.Value = &value
	}
	return a
}

// adjust replaces all adjustments by those of one rule.
func (c *controller) adjust(name string, texts ...string) {
	all := &fleetv1.Adjustments{}
	for _, text := range texts {
		all.Adjustments = append(all.Adjustments, adjustment(name, text))
	}
	c.roster.Documents = append(slices.DeleteFunc(c.roster.Documents, func(d *fleetv1.Document) bool { return d.Kind == fleet.ThresholdsDocument }),
		&fleetv1.Document{Kind: fleet.ThresholdsDocument, Body: must(proto.Marshal(all))})
}

func TestTheNearestAdjustmentWins(t *testing.T) {
	const source = "0123456789abcdef"
	machine := &fleetv1.Machine{Id: fleet.DeviceID(source, "vm"), Site: "acme/Bern", Customer: "ACME"}
	words := strings.NewReplacer("all", "", "customer", "customer:acme", "site", "site:acme/Bern", "source", "device:"+fleet.DeviceID(source, ""),
		"device", "device:"+machine.Id, "other", "customer:beta", "elsewhere", "site:beta/Bern")
	for set, want := range map[string]string{
		"":                                     "",
		"all=80":                               "all=80",
		"all=80 customer=85":                   "customer=85",
		"all=80 customer=85 site=70":           "site=70",
		"site=70 source=60":                    "source=60",
		"all=80 customer=85 site=70 device=99": "device=99",
		"all=80 other=50 elsewhere=off":        "all=80",
		"all=80 customer=off":                  "customer=off",
		"customer=off device=90":               "device=90",
		"customer=85 site=off":                 "site=off",
		"all=off site=on":                      "",
		"all=80 customer=off device=on":        "all=80",
		"all=off customer=on site=off":         "site=off",
	} {
		all := adjustments{}
		for text := range strings.FieldsSeq(set) {
			a := adjustment("", words.Replace(text))
			all[adjustmentKey{on: a.On}] = a
		}
		if got := all.effectiveFor(machine); (got == nil) != (want == "") || got != nil && !proto.Equal(got, adjustment("", words.Replace(want))) {
			t.Errorf("with %q: %v holds, want %q", set, got, want)
		}
	}
}

func TestEscalation10AManagersThresholdsHoldOnlyForTheirCustomer(t *testing.T) {
	document := func(kind, name string, texts ...string) *fleetv1.Document {
		all := &fleetv1.Adjustments{}
		for _, text := range texts {
			all.Adjustments = append(all.Adjustments, adjustment("DiskFull", text))
		}
		return &fleetv1.Document{Kind: kind, Name: name, Body: must(proto.Marshal(all))}
	}
	all := must(readAdjustments([]*fleetv1.Document{
		document(fleet.ThresholdsDocument, "", "=80", "customer:acme=85"),
		document(fleet.CustomerThresholdsDocument, "acme", "=off", "customer:acme=97", "customer:beta=off", "site:Rack=off", "device:b=off", "device:a=NaN"),
		{Kind: fleet.CustomerThresholdsDocument, Name: "spoilt", Body: []byte{0xff}},
	}))["DiskFull"]
	for machine, want := range map[*fleetv1.Machine]float64{
		{Id: "a", Customer: "acme"}: 97, {Id: "b", Customer: "beta", Site: "Rack"}: 80, {Id: "c", Site: "Rack"}: 80,
	} {
		if got := all.effectiveFor(machine); got.GetValue() != want {
			t.Errorf("for %v holds %v, want %v", machine, got, want)
		}
	}
}

func TestEachThresholdIsInItsRule(t *testing.T) {
	defaults, n := must(rule.Parse([]byte(rule.Defaults))), 0
	for _, r := range defaults.Rules {
		if th := rule.ThresholdOf(r, defaults); th != nil {
			n++
			if th.Default < th.Min || th.Default > th.Max || th.Wait == 0 && th.Expr(r, th.Max) == r.Query() {
				t.Errorf("%+v is not in %s", th, r.Query())
			}
		}
	}
	if n != 22 {
		t.Errorf("%d rules have a threshold", n)
	}
}

func TestAThresholdFollowsTheMachine(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.machine("web").Customer, c.machine("db").Customer = "ACME", "beta"
		c.reports("web", series.DiskUsed, "/", 0.85)
		c.reports("db", series.DiskUsed, "/", 0.85)
		c.pass(2 * minute)
		c.adjust("DiskFull", "customer:acme=80")
		c.pass(minute, "firing: web: disk / is 85% full")
		if got := c.only().GetAnnotations()["threshold"]; got != "80%, set for this customer" {
			t.Errorf("the threshold is given as %q", got)
		}
		c.reports("web", series.DiskUsed, "/", 0.79)
		c.pass(3 * minute) // it does not flap
		c.reports("web", series.DiskUsed, "/", 0.77)
		c.pass(2*minute, "resolved: web: disk / is 79% full")
		c.machine("db").Customer = "acme"
		c.pass(2*minute, "firing: db: disk / is 85% full")
		c.adjust("DiskFull", "customer:acme=80", "device:"+idOf("db")+"=86")
		c.pass(minute, "resolved: db: disk / is 85% full")
	})
}

func TestAThresholdThatIsNotTheValue(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		const hour = 1e9
		c.adjust("DiskFillingUp", "device:"+idOf("web")+"=72")
		c.apply()
		for age := 3 * time.Hour; age > 0; age -= minute {
			c.reports("web", series.DiskFree, "/", 48*hour+age.Hours()*hour)
			c.reports("db", series.DiskFree, "/", 48*hour+age.Hours()*hour)
			c.deliver(age)
		}
		c.pass(6 * minute)
		if a := c.only(); a.Device != "web" || a.Name != "DiskFillingUp" {
			t.Errorf("got %v", a)
		}
	})
}

func TestAThresholdThatIsAWait(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.adjust(rule.MachineDown, "device:"+idOf("web")+"=300")
		c.pass(minute)
		c.down("web")
		c.pass(4 * minute)
		c.pass(2*minute, "firing: web is down (threshold 300 s, set for this device)")
	})
}

func TestSwitchingOffIsNotHealing(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.rules("{alert: Own, expr: 'warren_up{device!=\"hq\"}'}")
		c.machine("web").Customer = "acme"
		c.pass(minute, "firing: Own on db", "firing: Own on web")
		c.adjust("Own", "customer:acme=off")
		c.pass(minute, "resolved: Own on web (switched off)")
		for node, want := range map[string]int{"": 1, idOf("web"): 1, idOf("db"): 0} {
			if got := must(c.as("ann").List(t.Context(), &fleetv1.ListAlertsRequest{Node: node})).SwitchedOff; len(got) != want {
				t.Errorf("switched off for %q: %v", node, got)
			}
		}
		c.adjust("Own")
		c.pass(minute, "firing: Own on web")
	})
	story(t, func(t *testing.T, c *controller) {
		c.at("Bern", "", "web", "db")
		c.pass(minute)
		c.down("web", "db")
		c.pass(minute, "firing: 2 machines at Bern are down: db, web")
		c.adjust(rule.MachineDown, "site:Bern=off")
		c.pass(minute, "resolved: 2 machines at Bern are down: db, web (switched off)")
	})
}

func TestAConfinedTechnicianSeesOnlyTheirAdjustments(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.machine("web").Customer = "acme"
		c.machine("db").Customer, c.machine("db").Site = "marker", "marker/HQ"
		c.roster.Readers[1].Confined, c.roster.Readers[1].Customers = true, []string{"acme"}
		c.adjust("DiskFull", "=90", "customer:acme=80", "customer:marker=off", "site:marker/HQ=off", "site:marker/Empty=off", "device:"+idOf("db")+"=off")
		c.pass(minute)
		_, handler := rpc.Service(fleetv1connect.RegisterThresholdServiceHandler).Handler(c.engine.Thresholds())
		for name, want := range map[string]int{"ann": 6, "bob": 2} {
			client := fleetv1connect.NewThresholdServiceClient(rpc.Client(caller{name, handler}, "http://controller"))
			list := must(client.List(t.Context(), &fleetv1.ListThresholdsRequest{Node: idOf("web")}))
			disk := list.Rules[slices.IndexFunc(list.Rules, func(r *fleetv1.RuleThreshold) bool { return r.Rule == "DiskFull" })]
			if len(disk.Adjustments) != want || disk.Holds.GetTarget() != "customer:acme" {
				t.Errorf("%s is shown %v", name, disk)
			}
			if _, err := client.List(t.Context(), &fleetv1.ListThresholdsRequest{Node: idOf("db")}); (err == nil) != (name == "ann") {
				t.Errorf("%s asks about db: %v", name, err)
			}
		}
		if got := must(c.as("bob").List(t.Context(), &fleetv1.ListAlertsRequest{})).SwitchedOff; len(got) != 0 {
			t.Errorf("bob is told of %v", got)
		}
	})
}

func TestARecurringWindowOpensAgain(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.rules("{alert: Always, expr: vector(1)}")
		c.silence("ann", fleetv1.SilenceKind_SILENCE_KIND_MAINTENANCE, 0, &fleetv1.Silence{Every: "5,15,25 * * * *", Zone: "UTC", DurationMs: 120_000})
		c.pass(minute, "firing: Always")
		for now := 2; now < 30; now++ { // without another roster
			time.Sleep(minute)
			if silenced := c.only().SilencedUntil != 0; now%10 != 5 && now%10 != 7 && silenced != (now%10 == 6) {
				t.Errorf("silenced in minute %d: %v", now, silenced)
			}
		}
	})
}

// BenchmarkThresholds evaluates the group of DiskFull for 5,000 machines of 200 customers.
func BenchmarkThresholds(b *testing.B) {
	c, random := newController(b), rand.New(rand.NewPCG(1, 1))
	var set []string
	for i := range 5000 {
		m := c.machine(fmt.Sprint("m", i))
		m.Customer = fmt.Sprint("c", i%200)
		c.reports(m.Name, series.DiskUsed, "/", random.Float64()*0.7)
		if i < 200 {
			set = append(set, fmt.Sprintf("customer:c%d=%v", i, 70+float64(i)/10))
		} else if i < 1200 {
			set = append(set, fmt.Sprintf("device:%s=%d", m.Id, 70+i%30))
		}
	}
	c.newEngine()
	c.apply()
	c.deliver(0)
	for _, set := range [][]string{nil, set, append(set, "device:"+idOf("hq")+"=1")} {
		c.adjust("DiskFull", set...)
		c.apply()
		runners := c.runners()
		health := runners[slices.IndexFunc(runners, func(r *groupRunner) bool { return r.group.Name == "health" })]
		b.Run(fmt.Sprint(len(set), "-adjustments"), func(b *testing.B) {
			for b.Loop() {
				health.evaluateGroup(b.Context(), time.Now(), false)
			}
		})
	}
}
