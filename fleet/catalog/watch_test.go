package catalog

import (
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

// watch evaluates one search over the members of the roster.
func (c controller) watch(s WatchedSearch) WatchResult {
	var records []*fleetv1.DeviceRecord
	for _, m := range c.currentRoster().GetMachines() {
		records = append(records, &fleetv1.DeviceRecord{Id: m.GetId(), Customer: m.GetCustomer()})
	}
	return c.Watch(c.t.Context(), records, []WatchedSearch{s})[0]
}

func TestAWatchedSearchClearsOnlyTheDevicesThatAreKnownNotToMatch(t *testing.T) {
	c := first(t)
	off := WatchedSearch{Query: "!device.firewall.enabled", Alerting: []string{"web", "db", "revoked"}}
	c.send("web", fleet.Inventory, 1, entry(1, 0, &fleetv1.Inventory{Firewall: &fleetv1.Firewall{}}))
	same(t, "before db has reported", c.watch(off), WatchResult{Matching: []string{"web"}, Undecided: []string{"db"}})

	c.send("web", fleet.Inventory, 1, entry(2, 0, &fleetv1.Inventory{Hostname: "its firewall cannot be read"}))
	c.send("db", fleet.Inventory, 1, entry(1, 0, &fleetv1.Inventory{Firewall: &fleetv1.Firewall{Enabled: true}}))
	same(t, "afterwards", c.watch(off), WatchResult{Undecided: []string{"web"}})
}

func TestAWatchedSearchReadsPackagesWithinItsCustomer(t *testing.T) {
	c := first(t)
	roster := rosterOf(c.name)
	roster.Machines[0].Customer = "Acme"
	roster.Machines[1].Customer = "globex"
	c.Apply(fleet.NewRoster(roster))
	for _, node := range []string{"web", "db"} {
		c.send(node, fleet.Inventory, 1, host(1, node))
		c.send(node, fleet.Packages, 1, entry(1, 0, &fleetv1.PackageList{Packages: []*fleetv1.InstalledPackage{{Name: "telnetd", Version: "1"}}}))
	}

	const query = `"telnetd" in device.packages`
	same(t, "for all customers", c.watch(WatchedSearch{Query: query}), WatchResult{Matching: []string{"db", "web"}})
	same(t, "after db has moved to another customer", c.watch(WatchedSearch{Query: query, Customer: "acme", Alerting: []string{"db"}}), WatchResult{Matching: []string{"web"}})
	same(t, "a search that matches all but the private machine", c.watch(WatchedSearch{Query: "true"}), WatchResult{Matching: []string{"db", "web"}})
}

func TestUnknownPresenceNeitherRaisesNorClears(t *testing.T) {
	c := first(t)
	roster := rosterOf(c.name)
	roster.Machines[0].Presence = fleetv1.Presence_PRESENCE_OFFLINE
	c.Apply(fleet.NewRoster(roster))

	same(t, "offline", c.watch(WatchedSearch{Query: "!device.online"}), WatchResult{Matching: []string{"web"}})
	same(t, "online", c.watch(WatchedSearch{Query: "device.online", Alerting: []string{"web", "db"}}), WatchResult{Undecided: []string{"db"}})
}

func TestAFailingWatchedSearchClearsNothing(t *testing.T) {
	c := first(t)
	for _, query := range []string{"", "device.name ==", "device.nosuch == 1"} {
		result := c.watch(WatchedSearch{Query: query, Alerting: []string{"web"}})
		if result.Err == nil {
			t.Errorf("%q does not fail", query)
		}
		same(t, query, [][]string{result.Matching, result.Undecided}, [][]string{nil, {"web"}})
	}
}

func TestAWatchedSearchCoversDeviceSets(t *testing.T) {
	c := first(t).withBroker()
	c.report("web", 1, 0, sensor("a", "1"), sensor("b", "2"), sensor("c", ""))
	var sensors []*fleetv1.Machine
	var ids []string
	for _, key := range []string{"a", "b", "c"} {
		ids = append(ids, sensorID(key))
		sensors = append(sensors, &fleetv1.Machine{Id: sensorID(key), Name: key + ".iot", Polled: &fleetv1.PolledDevice{Record: &fleetv1.AgentlessRecord{Kind: "mqtt"}}})
	}
	sources := fleet.NewAgentless(&fleetv1.AgentlessDevices{Devices: []*fleetv1.Machine{brokerRow()}})
	c.Apply(fleet.NewRoster(rosterOf(c.name)).WithAgentless(sources.WithChanges(sensors, nil)))

	same(t, "the result", c.watch(WatchedSearch{Query: `device.firmware == "1"`, Alerting: ids}), WatchResult{Matching: ids[:1], Undecided: ids[2:]})
}
