package facts_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	registerv1 "warren/api/warren/register/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/feature/register/facts"
	"warren/fleet"
	"warren/fleet/search"
	"warren/internal/rpc"
	"warren/node/caller"
	"warren/node/host/hosttest"
	"warren/node/presence"
)

const cloudID, brokerID = "0123456789abcdef", "fedcba9876543210"

// fakeCatalogue has fixed summaries, and a real index of the device sets.
type fakeCatalogue struct {
	fleetv1connect.UnimplementedCatalogServiceHandler
	summaries []*fleetv1.DeviceSummary
	setIndex  search.Index
	// sent counts the devices that Find has answered with.
	sent atomic.Int32
	hang atomic.Bool
}

func (c *fakeCatalogue) Summaries(ctx context.Context, _ *fleetv1.SummariesRequest) (*fleetv1.SummariesResponse, error) {
	if c.hang.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return &fleetv1.SummariesResponse{All: true, Cursor: &fleetv1.CatalogCursor{}, Summaries: c.summaries, Sources: []*fleetv1.DeviceRecord{
		polled(cloudID, "", "cloud", "proxmox", nil).GetRecord(), polled(brokerID, "", "broker", "mqtt", nil).GetRecord(),
	}}, nil
}

func (c *fakeCatalogue) Find(ctx context.Context, req *fleetv1.FindRequest) (*fleetv1.FindResponse, error) {
	found, err := c.setIndex.Find(ctx, req, func(string) bool { return true })
	c.sent.Add(int32(len(found.GetDevices())))
	return found, err
}

func polled(source, key, name, kind string, inventory *fleetv1.Inventory) *fleetv1.DeviceSummary {
	id := fleet.DeviceID(source, key)
	return &fleetv1.DeviceSummary{Node: id, Inventory: inventory, Record: &fleetv1.DeviceRecord{
		Id: id, Name: name, Role: fleet.RoleAgentless, Online: true, State: "online", Agentless: &fleetv1.AgentlessRecord{Source: name, Kind: kind},
	}}
}

type world struct {
	*hosttest.World
	catalogue *fakeCatalogue
	collector *facts.Collector
	t         *testing.T
	stop      func()
}

func newWorld(t *testing.T) *world {
	t.Helper()
	w := &world{World: hosttest.New(t), catalogue: &fakeCatalogue{}, t: t}
	inventory := func(class string, h *fleetv1.Hardware) *fleetv1.Inventory {
		return &fleetv1.Inventory{Class: class, Hardware: h}
	}
	member := func(name string, h *fleetv1.Hardware, battery *float64) string {
		id := w.Device(name, name, func(d *warrenv1.DeviceRecord) { d.Customer = "Acme" }).ID.String()
		w.catalogue.summaries = append(w.catalogue.summaries, &fleetv1.DeviceSummary{Node: id, Inventory: inventory("", h), Readings: &fleetv1.LatestReadings{Battery: battery}})
		return id
	}
	member("desk", &fleetv1.Hardware{Serial: "To Be Filled By O.E.M.", Vendor: "System manufacturer", Model: "Default string", Chassis: "desktop"}, new(1.0))
	member("book", &fleetv1.Hardware{Serial: "PF-1", Vendor: "Lenovo", Model: "T14"}, new(0.5))
	member("rack", &fleetv1.Hardware{Serial: "R-1"}, nil)
	guest := polled(cloudID, "1", "guest.cloud", "proxmox", inventory("vm", &fleetv1.Hardware{Serial: "U-1"}))
	guest.Record.Agentless.Member, guest.Record.Customer = member("guest", nil, nil), "acme"
	bmc := polled("1111111111111111", "", "rack-bmc", "redfish", inventory("server", &fleetv1.Hardware{Serial: "r-1", Vendor: "Dell"}))
	bmc.Record.Customer = "acme"
	w.catalogue.summaries = append(w.catalogue.summaries, bmc,
		polled("2222222222222222", "", "core", "snmp", inventory("switch", &fleetv1.Hardware{Serial: "S-1"})),
		polled("3333333333333333", "", "probe", "snmp", inventory("sensor", nil)))
	w.catalogue.setIndex.Put(guest)
	w.catalogue.setIndex.Put(polled(cloudID, "2", "web.cloud", "proxmox", inventory("vm", &fleetv1.Hardware{Serial: "U-2"})))
	for i := range 50 {
		w.catalogue.setIndex.Put(polled(brokerID, fmt.Sprint(i), fmt.Sprintf("s%d.broker", i), "mqtt", inventory("sensor", nil)))
	}
	w.WithDocuments(fleet.SearchDocument, "down")
	mux := http.NewServeMux()
	mux.Handle("/", w.Controller)
	mux.Handle(rpc.Service(fleetv1connect.RegisterCatalogServiceHandler).Handler(w.catalogue))
	w.Controller = mux
	w.start()
	t.Cleanup(func() { w.stop() })
	return w
}

// start runs a new Collector, as a restart of the node does.
func (w *world) start() {
	w.Restart()
	w.collector = new(facts.Collector)
	feature := w.collector.Feature()
	feature.Open(w.Host)
	parts, err := feature.Parts()
	if err != nil {
		w.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(w.t.Context())
	ended := make(chan error)
	go func() { ended <- parts[0].Run(ctx) }()
	w.stop = func() {
		cancel()
		if err := <-ended; err != nil {
			w.t.Error(err)
		}
	}
}

func (w *world) facts() []*registerv1.Facts {
	return w.collector.Readable(caller.As(w.t.Context(), hosttest.Technician))
}

func (w *world) lines() (out []string) {
	for _, f := range w.facts() {
		line := fmt.Sprintln(f.GetName(), f.GetCustomer(), f.GetKind(), f.GetSerial(), f.GetManufacturer(), f.GetModel(), f.GetVirtual())
		out = append(out, strings.Join(strings.Fields(line), " "))
	}
	slices.Sort(out)
	return out
}

func (w *world) named(name string) *registerv1.Facts {
	all := w.facts()
	if i := slices.IndexFunc(all, func(f *registerv1.Facts) bool { return f.GetName() == name }); i >= 0 {
		return all[i]
	}
	return nil
}

func everything() []string {
	return []string{
		"book acme laptop PF-1 Lenovo T14 false", "core network device S-1 false", "desk acme desktop false", "guest acme server U-1 true",
		"hub hardware false", "rack acme server R-1 Dell false", "web.cloud server U-2 true",
	}
}

func TestEveryDeviceButSensorsIsOneComponent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		if diff := cmp.Diff(everything(), w.lines()); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
		first := w.facts()
		time.Sleep(10 * time.Second)
		if !slices.Equal(first, w.facts()) {
			t.Error("facts that have not changed are other pointers")
		}
		if n := w.catalogue.sent.Load(); n != 2 {
			t.Errorf("the controller has sent %d devices of device sets, but has 2 virtual machines", n)
		}
		joined := w.Device("new", "new")
		if w.named("new") == nil {
			t.Error("a machine that has just joined is missing")
		}
		w.RevokeNode(joined)
		if w.named("new") != nil {
			t.Error("a revoked machine is listed")
		}
		contact := w.named("hub").GetLastContact()
		time.Sleep(time.Minute)
		if w.named("hub").GetLastContact() <= contact {
			t.Error("the last contact of a machine that is online stays for more than a minute")
		}
	})
}

func TestTheLastKnownFactsOutlastTheControllers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.facts()
		w.catalogue.hang.Store(true)
		for range 40 {
			time.Sleep(3 * time.Second)
			began := time.Now()
			if got := w.lines(); !slices.Equal(got, everything()) || time.Since(began) > time.Second/2 {
				t.Fatalf("with a controller that hangs, it took %s to give %q", time.Since(began), got)
			}
		}
		w.stop()
		w.Controller = nil
		w.start()
		if diff := cmp.Diff(everything(), w.lines()); diff != "" {
			t.Errorf("after a restart (-want +got):\n%s", diff)
		}
		if state := w.named("core").GetState(); state != presence.StateUnknown {
			t.Errorf("a switch that nobody tells of is %s", state)
		}
	})
}

func TestAPhoneHasItsHolderAndItsLastContact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		gateway, phone := w.MemberAt("gw", "gateway", "Paris"), w.Device("pixel", "pixel", func(d *warrenv1.DeviceRecord) { d.Owner = "Eva Roth" })
		w.Change([]*warrenv1.MemberChange{{Node: phone.ID[:], Client: &warrenv1.ClientRecord{Gateway: gateway.ID[:], Wireguard: phone.Key}}})
		heard := time.Now()
		w.Clients = presence.ClientReports{phone.ID: {Connected: true, LastHandshake: heard.Unix()}}
		want := fmt.Sprint("phone, Eva Roth, ", heard.UnixMilli())
		for _, when := range []string{"while it is connected", "after its gateway has restarted"} {
			f := w.named("pixel")
			if got := fmt.Sprint(f.GetKind(), ", ", f.GetHolder(), ", ", f.GetLastContact()); got != want {
				t.Errorf("%s: got %s, want %s", when, got, want)
			}
			w.Clients = presence.ClientReports{phone.ID: {}}
			time.Sleep(2 * time.Minute)
		}
	})
}
