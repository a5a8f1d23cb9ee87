package catalog

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
)

var switchID = fleet.DeviceID("0123456789abcdef", "")

// withSwitch adds a device without an agent, which the technician at "owner" may read.
func (c controller) withSwitch() controller {
	r := rosterOf(c.name)
	r.Readers = []*fleetv1.Reader{{Node: "owner", Name: "owner", Admin: true, All: true}, {Node: "anna", Name: "anna", All: true}}
	c.Apply(fleet.NewRoster(r).WithAgentless(fleet.NewAgentless(&fleetv1.AgentlessDevices{Devices: []*fleetv1.Machine{
		{Id: switchID, Name: "switch", Role: fleet.RoleAgentless, Polled: &fleetv1.PolledDevice{Record: &fleetv1.AgentlessRecord{Kind: "snmp"}}},
	}})))
	return c
}

// poll delivers one entry of a poller, and gives the receipt.
func (c controller) poll(poller string, sequence uint64, age time.Duration, inv *fleetv1.Inventory, events ...*fleetv1.Event) int {
	b := &fleetv1.Batch{Node: poller, Lane: string(fleet.PolledEvents), Stream: uint64(len(poller)), Entries: []*fleetv1.Entry{{Sequence: sequence}}}
	if inv != nil {
		b.Lane, b.Stream = string(fleet.PolledInventories), b.GetStream()+10
	}
	p := Poll{&agentlessv1.Poll{Device: switchID, Inventory: inv, Events: events}, sequence, time.Now().Add(-age)}
	return int(must(c.DeliverPolled(b, []Poll{p})).GetSequence())
}

func (c controller) found(reader, text string) (out []string) {
	for _, e := range must(c.as(reader).Events(c.t.Context(), &fleetv1.EventsRequest{Limit: maxEvents, Text: text})).GetEvents() {
		out = append(out, e.GetEvent().GetSummary())
	}
	return out
}

func firmware(version string) *fleetv1.Inventory {
	return &fleetv1.Inventory{Class: "switch", Hardware: &fleetv1.Hardware{Firmware: version}}
}

func message(kind, text string) *fleetv1.Event {
	return &fleetv1.Event{Kind: kind, Severity: "warning", Summary: text}
}

func TestTheLaterInventoryOfAnyPollerWins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := first(t).withSwitch()
		c.poll("web", 1, time.Hour, firmware("1"))
		c.poll("db", 7, 0, firmware("2"))
		c = c.open("a", c.dir).withSwitch()
		same(t, "receipt after a crash", c.poll("db", 3, 0, firmware("repeated")), 7)
		same(t, "receipt of a backlog", c.poll("web", 2, time.Minute, firmware("old")), 2)
		s := c.Summary(switchID)
		same(t, "summary", []any{s.GetInventory().GetHardware().GetFirmware(), s.GetRecord().GetName(), s.GetLastSeen()}, []any{"2", "switch", int64(0)})
		same(t, "changes", c.found("owner", ""), []string{"firmware 1 -> 2"})
	})
}

func TestWhatTwoPollersReportIsKeptOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := first(t).withSwitch()
		b := a.open("b", t.TempDir()).withSwitch()
		a.poll("web", 1, 48*time.Hour, nil, message("log", "fan failed"))
		a.poll("web", 2, time.Hour, nil, message("trap", "link down"))
		a.poll("web", 3, 2*time.Second, nil, message("trap", "link down"), message("syslog", "again"), message("syslog", "again"))
		b.poll("db", 1, time.Second, nil, message("trap", "link down"), message("syslog", "again"), message("syslog", "again"), message("log", "fan failed"))
		for _, c := range []controller{a, b, a} {
			c.runFor(copyInterval + time.Second)
		}
		for _, c := range []controller{a, b} {
			same(t, "events on "+c.name, c.found("owner", ""), []string{"again", "again", "link down", "link down", "fan failed"})
		}
		same(t, "digests", a.machines[switchID].marks["events"].GetDigest(), b.machines[switchID].marks["events"].GetDigest())
	})
}

func TestAFloodOfSyslogPushesOutNothingElse(t *testing.T) {
	c := first(t).withSwitch()
	c.poll("web", 1, time.Hour, firmware("1"))
	c.poll("web", 2, time.Hour, firmware("2"))
	c.poll("web", 1, time.Hour, nil, message("trap", "Link \x1b[31mDOWN <b>"))
	var lines []*fleetv1.Event
	for i := range 5000 {
		lines = append(lines, message("syslog", fmt.Sprint("line ", i)))
	}
	c.poll("web", 2, 0, nil, lines...)
	all := c.found("owner", "")
	same(t, "events", []any{len(all), all[0]}, []any{minKeptEvents + 2, "line 4999"})
	same(t, "a search", c.found("owner", "down TRAP warning"), []string{"Link  [31mDOWN <b>"})
	same(t, "a reader of every member", c.found("anna", ""), []string(nil))
	same(t, "her summaries", len(must(c.as("anna").Summaries(t.Context(), &fleetv1.SummariesRequest{})).GetSummaries()), 3)
}

func TestAHugeInventoryFitsOrSaysWhatWasCut(t *testing.T) {
	c := first(t).withSwitch()
	for i, learnt := range []int{2, 16} {
		inv := &fleetv1.Inventory{Equipment: &fleetv1.Equipment{Supplies: []*fleetv1.Supply{{Remaining: new(math.NaN())}}}}
		for n := range 5000 {
			inv.Equipment.Ports = append(inv.Equipment.Ports, &fleetv1.Port{
				Name: fmt.Sprint("GigabitEthernet1/0/", n), Description: "desk", Mac: "02:00:00:00:00:01", Speed: 1e9, State: "up", Physical: true,
				Learnt: strings.Fields(strings.Repeat("02:00:00:00:00:02 ", learnt)),
			})
		}
		c.poll("web", uint64(i+1), 0, inv)
		held := must(c.as("owner").Inventory(t.Context(), &fleetv1.InventoryRequest{Node: switchID}))
		ports, unread := held.GetInventory().GetEquipment().GetPorts(), fmt.Sprint(held.GetInventory().GetUnread())
		if len(ports) != 5000 || len(ports[0].GetLearnt()) != min(learnt, 8) || strings.Contains(unread, "40000 entries were left out") != (learnt == 16) {
			t.Errorf("with %d addresses on a port: %d ports, the first %v, unread %s", learnt, len(ports), ports[0], unread)
		}
		same(t, "summary", held.GetSummary().GetInventory(), &fleetv1.Inventory{Class: "other", Equipment: &fleetv1.Equipment{}})
		same(t, "a level that is no number", held.GetInventory().GetEquipment().GetSupplies()[0], &fleetv1.Supply{})
	}
}

func TestOnlyAnAnswerGivesReadings(t *testing.T) {
	c, now := first(t).withSwitch(), time.Now()
	p := &agentlessv1.Poll{Device: switchID, State: agentlessv1.PollState_POLL_STATE_OFFLINE, Series: []*agentlessv1.Series{
		{Name: series.CPUUsed, Value: 0.5}, {Name: series.MemoryUsed, Value: math.NaN()},
	}}
	c.RecordPoll(Poll{Poll: p, Time: now})
	same(t, "last seen while offline", c.Summary(switchID).GetLastSeen(), int64(0))
	p.State = agentlessv1.PollState_POLL_STATE_ONLINE
	c.RecordPoll(Poll{Poll: p, Time: now})
	same(t, "readings", c.Summary(switchID).GetReadings(), &fleetv1.LatestReadings{Time: now.UnixMilli(), CpuUsed: new(0.5)})
}
