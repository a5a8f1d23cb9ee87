package ipmi_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"warren/programs/poller/ipmi"
	"warren/programs/poller/kind"
	"warren/programs/poller/kind/kindtest"
)

func poll(t *testing.T, p kind.Prober) *kind.Reading {
	t.Helper()
	r, err := kindtest.Poll(t, p)
	if err != nil || len(r.Inventory.GetUnread()) > 0 {
		t.Fatal(err, r.Inventory.GetUnread())
	}
	return r
}

func TestConformance(t *testing.T) {
	kindtest.Run(t, ipmi.Kind(), start(t, equipped()).device("lab", "labpass"))
}

func TestReadingsAreThoseOfIpmitool(t *testing.T) {
	t.Parallel()
	s := start(t, equipped())
	r := poll(t, kindtest.Open(t, ipmi.Kind(), s.device("reader", "labpass")))
	got := kindtest.Values(r)
	if diff := cmp.Diff(map[string]float64{
		"warren_power_on": 1, "warren_power_watts": 220, "warren_component_failing System": 0,
		"warren_sensor_celsius CPU Temp": 42, "warren_component_failing CPU Temp": 0, "warren_sensor_celsius Exhaust [2J": 160, "warren_component_failing Exhaust [2J": 1,
		"warren_fan_rpm Fan 1": 5400, "warren_component_failing Fan 1": 0, "warren_fan_rpm Fan 2": 0, "warren_component_failing Fan 2": 2,
		"warren_component_failing PS1": 0, "warren_component_failing PS2": 2, "warren_disk_failing Drive 0": 0, "warren_disk_failing Drive 1": 1,
		"warren_messages critical": 0, "warren_messages warning": 0, "warren_messages info": 0,
	}, got); diff != "" {
		t.Error(diff)
	}
	theirs := s.ipmitool("-c", "sdr", "list", "full")
	for key, name := range map[string]string{"warren_sensor_celsius CPU Temp": "CPU Temp", "warren_fan_rpm Fan 1": "Fan 1", "warren_fan_rpm Fan 2": "Fan 2", "warren_power_watts": "Pwr Consumption"} {
		line := regexp.MustCompile(name + `,([0-9.]+),.*,(\w+)\n`).FindStringSubmatch(theirs)
		if line == nil {
			t.Fatalf("ipmitool lacks %s: %s", name, theirs)
		}
		if value, _ := strconv.ParseFloat(line[1], 64); value != got[key] || (line[2] == "ok") != (got["warren_component_failing "+name] == 0) {
			t.Errorf("%s is %v, and ipmitool says %q", key, got[key], line[0])
		}
	}
	h, theirs := r.Inventory.GetHardware(), s.ipmitool("fru", "print", "0")+s.ipmitool("mc", "info")
	for label, ours := range map[string]string{"Product Manufacturer": h.GetVendor(), "Product Name": h.GetModel(), "Product Serial": h.GetSerial(), "Firmware Revision": h.GetFirmware()} {
		if !regexp.MustCompile(label + ` +: ` + ours + `\n`).MatchString(theirs) {
			t.Errorf("%s is %q, and ipmitool says:\n%s", label, ours, theirs)
		}
	}
}

func TestAServerThatIsOffAndBareIsOnline(t *testing.T) {
	t.Parallel()
	s := start(t, "")
	s.write("power", "0\n")
	r := poll(t, kindtest.Open(t, ipmi.Kind(), s.device("lab", "labpass")))
	if on, reported := kindtest.Values(r)["warren_power_on"]; on != 0 || !reported || r.Inventory.GetEquipment().GetPower() != "off" {
		t.Error(r.Series, r.Inventory)
	}
}

func TestOnlyNewEntriesOfTheLogAreReported(t *testing.T) {
	t.Parallel()
	s := start(t, equipped()+strings.Repeat("sel_add 0x20 2 0 0 0 0 0x20 0 4 8 8 0x6f 3 0xff 0xff\n", 8))
	p := kindtest.Open(t, ipmi.Kind(), s.device("lab", "labpass"))
	expect := func(events int, last string, critical float64) {
		t.Helper()
		r, got := poll(t, p), ""
		if n := len(r.Events); n > 0 {
			got = r.Events[n-1].GetSeverity() + " " + r.Events[n-1].GetSummary()
		}
		if len(r.Events) != events || !strings.HasPrefix(got, last) || kindtest.Values(r)["warren_messages critical"] != critical {
			t.Fatalf("%v, %v; want %d, %q and %v", r.Events, kindtest.Values(r), events, last, critical)
		}
	}
	add := func(event string) {
		s.ipmitool(strings.Fields("raw 0x0a 0x44 0 0 2 0 0 0 0 0x20 0 4 " + event + " 0xff 0xff")...)
	}
	expect(5, "critical PS2: Power Supply input lost", 0)
	expect(0, "", 0)
	add("1 1 1 9")
	add("1 1 0x81 9")
	expect(2, "info CPU Temp: Upper Critical", 1)
	expect(0, "", 1)
	s.ipmitool("sel", "clear")
	add("1 1 1 7")
	expect(1, "warning CPU Temp: Upper Non-critical", 1)
}

func TestActions(t *testing.T) {
	t.Parallel()
	s := start(t, "")
	act := func(action, want string) {
		t.Helper()
		done, err := kindtest.Open(t, ipmi.Kind(), s.device("lab", "labpass")).(kind.Actor).Act(t.Context(), action)
		if got := fmt.Sprint(done, err); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", action, got, want)
		}
	}
	act("reset", "Sent the IPMI command hard reset.")
	act("shutdown", "Sent the IPMI command soft shutdown.")
	act("off", "Sent the IPMI command power down.")
	act("reset", "switched off, so nothing was sent")
	act("shutdown", "off already")
	act("on", "Sent the IPMI command power up.")
	if got := s.commands(); got != "reset 1, shutdown 1, power 0, power 1" {
		t.Error(got)
	}
}

// between passes packets on to s, and lets alter change or drop each answer. It gives its
// address, and counts the requests.
func between(t *testing.T, s *sim, alter func(answer []byte) []byte) (kindtest.Device, *atomic.Int64) {
	front, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	back, err := net.Dial("udp", s.address)
	if err != nil {
		t.Fatal(err)
	}
	var requests atomic.Int64
	var client atomic.Value
	var passing sync.WaitGroup
	t.Cleanup(func() { front.Close(); back.Close(); passing.Wait() })
	passing.Go(func() {
		for b := make([]byte, 2000); ; requests.Add(1) {
			n, from, err := front.ReadFrom(b)
			if err != nil {
				return
			}
			client.Store(from)
			_, _ = back.Write(b[:n])
		}
	})
	passing.Go(func() {
		for b := make([]byte, 2000); ; {
			n, err := back.Read(b)
			if err != nil {
				return
			}
			if answer := alter(b[:n]); answer != nil {
				_, _ = front.WriteTo(answer, client.Load().(net.Addr))
			}
		}
	})
	d := s.device("lab", "labpass")
	d.Target = front.LocalAddr().String()
	return d, &requests
}

func TestAWrongPasswordIsNotTriedAgainAtOnce(t *testing.T) {
	t.Parallel()
	s := start(t, "")
	for user, password := range map[string]string{"lab": "wrong", "nobody": "labpass"} {
		d, requests := between(t, s, func(b []byte) []byte { return b })
		d.Secret, d.Options["username"] = password, user
		p := kindtest.Open(t, ipmi.Kind(), d)
		_, first := kindtest.Poll(t, p)
		_, second := kindtest.Poll(t, p)
		if got := fmt.Sprint(first, second); !regexp.MustCompile(`^login refused.*next attempt`).MatchString(got) || requests.Load() > 6 {
			t.Errorf("%s: %s after %d requests", user, got, requests.Load())
		}
	}
}

func TestSessionsDoNotPileUpWhenPollsTimeOut(t *testing.T) {
	t.Parallel()
	s := start(t, equipped())
	for range 3 {
		ctx, timeOut := context.WithCancel(t.Context())
		inSession := 0
		d, _ := between(t, s, func(b []byte) []byte {
			if b[5] == 0xc0 {
				if inSession++; inSession == 3 {
					timeOut()
				}
			}
			return b
		})
		r := kind.NewReading()
		if err := kindtest.Open(t, ipmi.Kind(), d).Poll(ctx, r); err != nil || len(r.Inventory.GetUnread()) == 0 {
			t.Errorf("the power state was read and the rest was not, but: %v, %v", err, r.Inventory)
		}
		timeOut()
	}
	if got := s.ipmitool("session", "info", "active"); !regexp.MustCompile(`active sessions +: 1\n`).MatchString(got) {
		t.Error(got)
	}
}

// The library would end the program on some of these.
func TestDamagedAnswersEndInAnErrorAtWorst(t *testing.T) {
	t.Parallel()
	s := start(t, equipped())
	var polls sync.WaitGroup
	for seed := range uint64(8) {
		random := rand.New(rand.NewPCG(seed, 0))
		d, _ := between(t, s, func(b []byte) []byte {
			switch {
			case b[5] != 0xc0:
			case seed == 0: // a payload that is shorter than its initialisation vector
				b[14] = 4
			case random.IntN(3) == 0:
				b[14+random.IntN(len(b)-14)] = byte(random.Uint32())
			}
			return b
		})
		p := kindtest.Open(t, ipmi.Kind(), d)
		polls.Go(func() {
			ctx, stop := context.WithTimeout(t.Context(), time.Second)
			defer stop()
			if err := p.Poll(ctx, kind.NewReading()); seed == 0 && err == nil {
				t.Error("a server is online without one sound answer")
			}
		})
	}
	polls.Wait()
}

func TestAPulledSupplyKeepsAlerting(t *testing.T) {
	t.Parallel()
	s := start(t, discrete(1, 8, "PS1", 0)+discrete(2, 8, "PS2", 0, 3)+discrete(3, 8, "PS3", 0)+discrete(4, 8, "PS4"))
	p := kindtest.Open(t, ipmi.Kind(), s.device("lab", "labpass"))
	poll(t, p)
	s.stop()
	s.run(discrete(1, 8, "PS1", 0) + discrete(2, 8, "PS2") + discrete(3, 8, "PS3") + discrete(4, 8, "PS4"))
	for range 2 {
		got := kindtest.Values(poll(t, p))
		_, listed := got["warren_component_failing PS4"]
		if got["warren_component_failing PS2"] != 2 || got["warren_component_failing PS3"] != 1 || listed {
			t.Errorf("got %v", got)
		}
	}
}
