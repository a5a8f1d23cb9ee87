package discovery

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/node/fault"
)

// pollOf is a sweep of hosts that are written "ADDRESS [MAC [ADDRESS]]".
func pollOf(state agentlessv1.PollState, hosts ...string) *agentlessv1.Poll {
	p := &agentlessv1.Poll{State: state}
	for _, h := range hosts {
		words := append(strings.Fields(h), "")
		p.Hosts = append(p.Hosts, &agentlessv1.Host{Address: words[0], Mac: words[1], Addresses: words[min(2, len(words)-1) : len(words)-1]})
	}
	return p
}

const online, unknown = agentlessv1.PollState_POLL_STATE_ONLINE, agentlessv1.PollState_POLL_STATE_UNKNOWN

func TestWhatIsANewArrival(t *testing.T) {
	var kept *agentlessv1.KeptSweep
	now := time.Now()
	for _, step := range []struct {
		what  string
		after time.Duration
		poll  *agentlessv1.Poll
		want  string
	}{
		{"a first sweep that was cut", 0, pollOf(unknown, "1 a"), ""},
		{"the first whole sweep", 0, pollOf(online, "1 a", "2 b", "3", "4 d 5"), ""},
		{"a sweep that has failed", 0, pollOf(unknown), ""},
		{"another lease, and a newcomer", 0, pollOf(online, "9 a", "6 e"), "6"},
		{"those that were off return", 0, pollOf(online, "2 b", "3 c", "5 f 4"), ""},
		{"another device at a known address", 0, pollOf(online, "2 g"), "2"},
		{"the MAC address is not seen", 0, pollOf(online, "2"), ""},
		{"months pass", hostRetention, pollOf(online, "2"), ""},
		{"one that was forgotten", 0, pollOf(online, "2", "9 a"), "9"},
	} {
		var arrivals []*agentlessv1.Host
		now = now.Add(step.after + time.Hour)
		kept, arrivals = mergeSweep(kept, step.poll, false, now)
		var got []string
		for _, h := range arrivals {
			got = append(got, h.GetAddress())
		}
		if strings.Join(got, " ") != step.want {
			t.Errorf("%s: the new ones are %v, want %q", step.what, got, step.want)
		}
	}
}

func TestArrivalsAreEventsAcrossRestarts(t *testing.T) {
	r := newRig(t)
	subnet := &agentlessv1.Source{Target: "10.1.0.0/24"}
	r.RecordSweep(subnet, pollOf(online, "10.1.0.2 02:00:00:00:00:02"))
	r.open()
	r.RecordSweep(subnet, pollOf(online, "10.1.0.3 02:00:00:00:00:03"))
	if want := []string{"events host.added new host on the LAN: 10.1.0.3, 02:00:00:00:00:03"}; !slices.Equal(r.events, want) {
		t.Errorf("the events are %q", r.events)
	}
	if last, err := r.lastSweep("10.1.0.0/24"); err != nil || len(last.GetHosts()) != 1 {
		t.Errorf("the last sweep has %v, %v", last, err)
	}

	var many []string
	for i := range 200 {
		many = append(many, fmt.Sprint("10.1.0.", 10+i))
	}
	r.events = nil
	r.RecordSweep(subnet, pollOf(online, many...))
	if len(r.events) != maxNewHostEvents+1 || !strings.HasSuffix(r.events[maxNewHostEvents], ": 150") {
		t.Errorf("%d events: %q", len(r.events), r.events)
	}

	if err := os.WriteFile(r.sweepPath(netip.MustParsePrefix("10.1.0.0/24")), []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := r.lastSweep("10.1.0.0/24"); err == nil {
		t.Error("a damaged file reads as an empty LAN")
	}
	r.events = nil
	r.RecordSweep(subnet, pollOf(online, many...))
	if len(r.events) > 0 {
		t.Errorf("a damaged file makes %d hosts new", len(r.events))
	}
}

func TestOnlyControllersGetTheSweeps(t *testing.T) {
	r := newRig(t)
	if _, err := (pollerSweepService{r.Discovery}).Kept(r.world.CalledBy("gw"), &agentlessv1.KeptRequest{Subnet: "10.1.0.0/24"}); fault.KindOf(err) != fault.Denied {
		t.Errorf("a gateway gets %v", err)
	}
}
