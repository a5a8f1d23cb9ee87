package catalog

import (
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

func TestDeviceSetsAreFoundAndNotMirrored(t *testing.T) {
	c := first(t).withBroker()
	c.report("web", 1, 0, sensor("a", "1"), sensor("b", "2"))
	c.report("web", 1, 0, happened("a", "changed"))
	// The member db runs on b. Anna reads every member and no source, and Ben the source and no member.
	r := rosterOf(c.name)
	r.Readers = []*fleetv1.Reader{{Node: "owner", Name: "owner", Admin: true, All: true}, {Node: "anna", Name: "anna", All: true}, {Node: "ben", Name: "ben"}}
	table := &fleetv1.AgentlessDevices{Devices: []*fleetv1.Machine{brokerRow()}, Readers: []*fleetv1.Reader{{Name: "ben", Machines: []string{brokerSource}}}}
	c.Apply(fleet.NewRoster(r).WithAgentless(fleet.NewAgentless(table).WithChanges([]*fleetv1.Machine{
		{Id: sensorID("a"), Name: "a.iot", Polled: &fleetv1.PolledDevice{Record: &fleetv1.AgentlessRecord{Kind: "mqtt"}}},
		{Id: sensorID("b"), Name: "b.iot", Polled: &fleetv1.PolledDevice{Record: &fleetv1.AgentlessRecord{Kind: "mqtt", Member: "db"}}},
	}, nil)))

	type sight struct {
		Sources, Mirrored, Found int
		Events                   []string
		Member, Host             string
	}
	for reader, want := range map[string]sight{"owner": {1, 0, 1, []string{"changed"}, "db", "b.iot"}, "ben": {1, 0, 1, []string{"changed"}, "", ""}, "anna": {}} {
		api := c.as(reader)
		summaries := must(api.Summaries(t.Context(), &fleetv1.SummariesRequest{}))
		found := must(api.Find(t.Context(), &fleetv1.FindRequest{Query: `device.firmware == "2"`})).GetDevices()
		got := sight{Sources: len(summaries.GetSources()), Found: len(found), Events: c.found(reader, "")}
		for _, s := range summaries.GetSummaries() {
			if fleet.SourceOf(s.GetNode()) != "" {
				got.Mirrored++
			}
		}
		for _, s := range found {
			got.Member = s.GetRecord().GetAgentless().GetMember()
		}
		member, _ := api.Inventory(t.Context(), &fleetv1.InventoryRequest{Node: "db"})
		got.Host = member.GetHost().GetName()
		same(t, "what "+reader+" sees", got, want)
	}

	revision := func() uint64 {
		return must(c.as("ben").Summaries(t.Context(), &fleetv1.SummariesRequest{})).GetManyRevision()
	}
	before := revision()
	c.report("web", 2, 0, gone("a"))
	c.Apply(c.currentRoster().WithAgentless(c.currentRoster().Agentless.WithChanges(nil, []string{sensorID("a")})))
	same(t, "the revision after a removal differs", revision() != before, true)
	same(t, "devices", must(c.as("ben").Find(t.Context(), &fleetv1.FindRequest{})).GetTotal(), uint32(1))
}
