package tracker

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/controller"
)

func withMAC(mac string) *fleetv1.Inventory {
	return &fleetv1.Inventory{Interfaces: []*fleetv1.NetworkInterface{{Mac: mac}}}
}

// withLAN has two switches, a camera and a printer in Paris, and a twin of the printer in Rome.
func (w *world) withLAN() {
	const printer, desk = "02:00:00:00:00:09", "02:00:00:00:00:0d"
	for name, inv := range map[string]*fleetv1.Inventory{
		"core": {Class: "switch", Equipment: &fleetv1.Equipment{
			ChassisId: "02:00:00:00:00:01",
			Neighbours: []*fleetv1.Neighbour{
				{Port: "1", ChassisId: "02-00-00-00-00-02", RemotePort: "24"},
				{Port: "2", ChassisId: "cam", Address: "192.0.2.7"},
				{Port: "3", ChassisId: "02:00:00:00:00:77", Name: "GW1.example.org"},
				{Port: "4", ChassisId: "02:00:00:00:00:99", Name: "phone"},
			},
			Ports: []*fleetv1.Port{{Name: "1", Learnt: []string{printer, desk}}},
		}},
		"floor": {Class: "switch", Equipment: &fleetv1.Equipment{
			ChassisId:  "02:00:00:00:00:02",
			Neighbours: []*fleetv1.Neighbour{{Port: "24", ChassisId: "02:00:00:00:00:01", RemotePort: "1"}},
			Ports:      []*fleetv1.Port{{Name: "5", Learnt: []string{printer}}, {Name: "6", Learnt: []string{desk}}},
		}},
		"camera":  {Interfaces: []*fleetv1.NetworkInterface{{Addresses: []string{"192.0.2.7/32"}}}},
		"printer": withMAC(printer), "twin": withMAC(printer),
	} {
		w.sign(name, w.polledBy("gw1"), func(s *agentlessv1.Source) {
			if name == "twin" {
				s.Site = "Rome"
			}
		})
		w.deliver("gw1", fleet.PolledInventories, w.entry(0, &agentlessv1.Poll{Device: deviceID(name), Inventory: inv}))
	}
	own := &fleetv1.Entry{Sequence: 1, Body: must(proto.Marshal(withMAC(desk)))}
	must(w.catalog.Deliver(w.t.Context(), &fleetv1.Batch{Node: w.id("desk"), Lane: string(fleet.Inventory), Entries: []*fleetv1.Entry{own}}))
}

func (w *world) findLinks() {
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Second)
	defer cancel()
	if err := w.tracker.keepTopologyCurrent(ctx); err != nil {
		w.t.Fatal(err)
	}
	synctest.Wait()
	w.Refresh()
}

func (w *world) mapFor(reader identity.NodeID) (out []string) {
	m := must(agentlessv1connect.NewMapServiceClient(rpc.Client(w.from(reader), controller.URL)).Map(w.t.Context(), &agentlessv1.MapRequest{Site: "paris"}))
	names := map[string]string{}
	for _, n := range m.GetNodes() {
		names[n.GetId()] = n.GetName()
		out = append(out, fmt.Sprint(n.GetName(), " ", n.GetRole(), " ", n.GetClass()))
	}
	for _, l := range m.GetLinks() {
		out = append(out, fmt.Sprintf("%s/%s %s %s/%s", names[l.GetFrom()], l.GetFromPort(), l.GetFoundBy(), names[l.GetTo()], l.GetToPort()))
	}
	return out
}

func TestLinksComeFromLLDPAndLearntAddresses(t *testing.T) {
	inWorld(t, func(w *world) {
		w.withLAN()
		// The switch is dead, and both its poller and the controller have restarted since.
		w.deliver("gw1", fleet.PolledInventories, w.entry(0, &agentlessv1.Poll{Device: deviceID("floor"), Inventory: &fleetv1.Inventory{Class: "other"}}))
		w.start()
		w.findLinks()
		w.same("the map", w.mapFor(w.Self), []string{
			"camera agentless other", "core agentless switch", "desk device ", "floor agentless switch", "gw1 gateway ", "phone  ", "printer agentless other",
			"core/1 lldp floor/24", "core/2 lldp camera/", "core/3 lldp gw1/", "core/4 lldp phone/", "floor/6 mac desk/", "floor/5 mac printer/",
		})
		for name, want := range map[string][]string{
			"floor": {deviceID("core"), deviceID("printer"), w.id("desk")}, "printer": {deviceID("floor")}, "twin": nil,
		} {
			slices.Sort(want)
			w.same("the links of "+name, w.Roster().Machine(deviceID(name)).GetPolled().GetLinks(), want)
		}
	})
}

func TestAMapHasOnlyWhatItsReaderMayRead(t *testing.T) {
	inWorld(t, func(w *world) {
		w.technician("anna")
		w.withLAN()
		w.findLinks()
		w.grant(`{"grants": [{"src": ["anna"], "dst": ["*"], "verbs": ["shell"], "users": ["root"]}]}`)
		w.same("a reader of every member", w.mapFor(w.Node("anna").ID()), []string(nil))
		w.grant(`{"grants": [{"src": ["anna"], "dst": ["floor", "printer"], "verbs": ["shell"], "users": ["root"]}]}`)
		w.same("a reader of two sources", w.mapFor(w.Node("anna").ID()), []string{"floor agentless switch", "printer agentless other", "floor/5 mac printer/"})
	})
}
