package catalog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect/v2"
	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/fleet/search"
	"warren/fleet/series"
	"warren/internal/disk"
	"warren/internal/rpc"
)

// fakeNetwork hands requests to the handler of their host, as coming from caller.
type fakeNetwork struct {
	hosts  map[string]http.Handler
	caller string
}

func (n fakeNetwork) RoundTrip(r *http.Request) (*http.Response, error) {
	defer r.Body.Close()
	if n.hosts[r.URL.Host] == nil {
		return nil, errors.New("it is down")
	}
	r, w := r.Clone(r.Context()), httptest.NewRecorder()
	r.Header.Set(fleet.CallerHeader, n.caller)
	n.hosts[r.URL.Host].ServeHTTP(w, r)
	return w.Result(), nil
}

type controller struct {
	*Catalog
	t     *testing.T
	name  string
	hosts map[string]http.Handler
}

func rosterOf(self string) *fleetv1.Roster {
	return &fleetv1.Roster{
		Self: self, Controllers: []string{"a", "b"},
		Machines: []*fleetv1.Machine{{Id: "web"}, {Id: "db"}, {Id: "laptop", Private: true}},
		Readers:  []*fleetv1.Reader{{Node: "admin", All: true}, {Node: "anna", Machines: []string{"web"}}},
	}
}

func first(t *testing.T) controller {
	return controller{t: t, hosts: map[string]http.Handler{}}.open("a", t.TempDir())
}

// open starts a controller on the same network.
func (c controller) open(name, dir string) controller {
	c.Catalog = New(Config{Dir: dir, Peers: &http.Client{Transport: fakeNetwork{hosts: c.hosts}}, Log: slog.New(slog.DiscardHandler)})
	c.Apply(fleet.NewRoster(rosterOf(name)))
	c.name, c.hosts[name] = name, c.Handler()
	return c
}

func (c controller) runFor(d time.Duration) {
	ctx, cancel := context.WithTimeout(c.t.Context(), d)
	defer cancel()
	if err := c.Run(ctx); err != nil {
		c.t.Fatal(err)
	}
}

func (c controller) as(reader string) fleetv1connect.CatalogServiceClient {
	return fleetv1connect.NewCatalogServiceClient(rpc.Client(&http.Client{Transport: fakeNetwork{c.hosts, reader}}, "http://"+c.name))
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func same(t *testing.T, what string, got, want any) {
	t.Helper()
	if diff := cmp.Diff(want, got, protocmp.Transform()); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func entry(sequence uint64, age time.Duration, body proto.Message) *fleetv1.Entry {
	return &fleetv1.Entry{Sequence: sequence, AgeMs: uint64(age.Milliseconds()), Body: must(proto.Marshal(body))}
}

func host(sequence uint64, name string) *fleetv1.Entry {
	return entry(sequence, 0, &fleetv1.Inventory{Hostname: name})
}

func admin(sequence uint64, age time.Duration, name string) *fleetv1.Entry {
	return entry(sequence, age, &fleetv1.Event{Kind: "admin.added", Subject: name})
}

func diskFree(age time.Duration, free float64) *fleetv1.Entry {
	return &fleetv1.Entry{AgeMs: uint64(age.Milliseconds()), Body: series.Encode([]fleet.Sample{
		{Name: series.DiskFree, LabelValue: "/boot", Value: 1},
		{Name: series.DiskUsed, LabelValue: "/boot", Value: 7},
		{Name: series.DiskFree, LabelValue: "/", Value: free},
	})}
}

func (c controller) send(node string, lane fleet.Lane, stream uint64, entries ...*fleetv1.Entry) int {
	return int(must(c.Deliver(c.t.Context(), &fleetv1.Batch{Node: node, Lane: string(lane), Stream: stream, Entries: entries})).GetSequence())
}

func (c controller) held(node string) *fleetv1.InventoryResponse {
	return must(c.as("admin").Inventory(c.t.Context(), &fleetv1.InventoryRequest{Node: node}))
}

// events are the subjects and ages of those that a reader sees.
func (c controller) events(reader string) (out []string) {
	for _, e := range must(c.as(reader).Events(c.t.Context(), &fleetv1.EventsRequest{Limit: maxEvents})).GetEvents() {
		out = append(out, fmt.Sprint(e.GetEvent().GetSubject(), " ", time.Since(time.UnixMilli(e.GetTime()))))
	}
	return out
}

func TestEntriesCountOnceAndSurviveACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := first(t)
		c.send("web", fleet.Inventory, 7, host(1, "old"), host(5, "new"))
		c.send("web", fleet.Events, 7, admin(1, 72*time.Hour, "eve"))
		c = c.open("a", c.dir)
		same(t, "receipt", c.send("web", fleet.Inventory, 7, host(1, "old")), 5)
		same(t, "receipt of events", c.send("web", fleet.Events, 7), 1)
		same(t, "host", c.held("web").GetSummary().GetInventory().GetHostname(), "new")
		c.send("web", fleet.Events, 7, admin(1, 0, "eve"), admin(2, time.Hour, "bob"))
		same(t, "receipt of a new stream", c.send("web", fleet.Events, 8), 0)
		c.send("web", fleet.Events, 8, admin(1, 0, "kim"))
		same(t, "events", c.events("admin"), []string{"kim 0s", "bob 1h0m0s", "eve 72h0m0s"})
		for _, req := range []*fleetv1.EventsRequest{{Limit: 1}, {Since: time.Now().UnixMilli()}} {
			got := must(c.as("admin").Events(t.Context(), req))
			same(t, "the newest, and whether there are more", []any{len(got.GetEvents()), got.GetMore()}, []any{1, req.GetLimit() > 0})
		}
	})
}

func TestLatestReadingsOutlastARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := first(t)
		c.send("web", fleet.Inventory, 1, entry(1, 0, &fleetv1.Inventory{Filesystems: []*fleetv1.Filesystem{{Mount: "/", SizeBytes: 100, FreeBytes: 80}}}))
		same(t, "free before any sample", c.held("web").GetSummary().GetReadings().GetDisk().GetFree(), int64(80))
		time.Sleep(time.Hour)
		seen := time.Now()
		c.send("web", fleet.Samples, 1, diskFree(0, 50))
		c.send("web", fleet.Samples, 1, diskFree(time.Minute, 60))
		c.runFor(time.Second)
		c = c.open("a", c.dir)
		same(t, "last seen", []time.Time{c.LastSeen("web"), c.LastSeen("db")}, []time.Time{seen, {}})
		same(t, "readings", c.held("web").GetSummary().GetReadings(), &fleetv1.LatestReadings{
			Time: seen.UnixMilli(), Disk: &fleetv1.DiskReading{Mount: "/", Free: 50}, FullestDisk: &fleetv1.DiskReading{Mount: "/boot", Free: 1, Used: 1},
		})
	})
}

func TestReadersSeeOnlyTheirMachines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := first(t)
		for _, node := range []string{"web", "db"} {
			c.send(node, fleet.Inventory, 1, host(1, node))
			c.send(node, fleet.Packages, 1, entry(1, 0, &fleetv1.PackageList{Packages: []*fleetv1.InstalledPackage{{Name: "nginx"}}}))
			c.send(node, fleet.Events, 1, admin(1, 0, node))
		}
		same(t, "events", [][]string{c.events("anna"), c.events("db")}, [][]string{{"web 0s"}, nil})
		_, err := c.as("anna").Inventory(t.Context(), &fleetv1.InventoryRequest{Node: "db"})
		same(t, "inventory", connect.CodeOf(err), connect.CodePermissionDenied)
		same(t, "match", must(c.as("anna").Match(t.Context(), &fleetv1.MatchRequest{
			Expression: `"nginx" in device.packages`, Records: []*fleetv1.DeviceRecord{{Id: "web"}, {Id: "db"}},
		})), &fleetv1.MatchResponse{Matching: []string{"web"}, Undecided: []string{"db"}})

		var mirror search.Mirror
		for _, granted := range []string{"db", "web"} {
			r := rosterOf("a")
			r.Readers[1].Machines = []string{granted}
			c.Apply(fleet.NewRoster(r))
			same(t, "summaries", must(mirror.Fetch(t.Context(), c.as("anna"))).ByNode, map[string]*fleetv1.DeviceSummary{granted: c.held(granted).GetSummary()})
		}
	})
}

func TestSummariesComeInPagesAndByDifference(t *testing.T) {
	c, r := first(t), rosterOf("a")
	for i := range 2 * pageSize {
		r.Machines = append(r.Machines, &fleetv1.Machine{Id: fmt.Sprint(i)})
	}
	c.Apply(fleet.NewRoster(r))
	var mirror search.Mirror
	before := must(mirror.Fetch(t.Context(), c.as("admin"))).ByNode
	c.send("web", fleet.Inventory, 1, host(1, "web"))
	after := must(mirror.Fetch(t.Context(), c.as("admin"))).ByNode
	same(t, "machines", len(after), len(r.GetMachines()))
	for id := range after {
		if fetched := before[id] != after[id]; fetched != (id == "web") {
			t.Fatalf("%s fetched again: %v", id, fetched)
		}
	}
}

func TestAMirrorOfAgentlessDevicesIsSentNoMember(t *testing.T) {
	c, printer := first(t), fleet.DeviceID("00000000000000bb", "")
	c.Apply(fleet.NewRoster(rosterOf("a")).WithAgentless(fleet.NewAgentless(&fleetv1.AgentlessDevices{
		Devices: []*fleetv1.Machine{{Id: printer, Polled: &fleetv1.PolledDevice{Record: &fleetv1.AgentlessRecord{}}}},
	})))
	var mirror search.AgentlessMirror
	for sequence := range uint64(2) {
		c.send("web", fleet.Inventory, 1, host(sequence+1, "web"))
		got := must(mirror.Fetch(t.Context(), c.as("admin"))).ByNode
		same(t, "summaries", got, map[string]*fleetv1.DeviceSummary{printer: c.Summary(printer)})
	}
}

func TestPrivateMachineIsCutToThePermittedFields(t *testing.T) {
	c := first(t)
	want := &fleetv1.Inventory{Sharing: fleetv1.Sharing_SHARING_ON, Os: &fleetv1.OperatingSystem{Name: "debian"}, ScreenLock: new(true)}
	sent := proto.CloneOf(want)
	sent.Hostname = "secret"
	sent.Os.Arch = "secret"
	sent.Accounts = []*fleetv1.Account{{Name: "secret"}}
	c.send("laptop", fleet.Inventory, 1, entry(1, 0, sent))
	same(t, "on disk", must(c.readLane("laptop", fleet.Inventory)).GetInventory(), want)
	sent.Sharing = fleetv1.Sharing_SHARING_OFF
	c.send("laptop", fleet.Inventory, 1, entry(2, 0, sent))
	same(t, "after the owner declined", c.held("laptop").GetSummary().GetInventory(), &fleetv1.Inventory{Sharing: sent.GetSharing()})
	_, err := c.Deliver(t.Context(), &fleetv1.Batch{Node: "laptop", Lane: string(fleet.Packages)})
	same(t, "packages", connect.CodeOf(err), connect.CodePermissionDenied)
}

func TestDeviceThatLiesOrFloods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := first(t)
		long := host(1, "\x1b[2J"+strings.Repeat("ä", 100_000))
		long.AgeMs = math.MaxUint64
		c.send("web", fleet.Inventory, 1, long)
		same(t, "date", c.held("web").GetSummary().GetReported(), time.Now().Add(-maxAge).UnixMilli())
		oneDisk := must(proto.Marshal(&fleetv1.Inventory{Disks: []*fleetv1.Disk{{}}}))
		for i, body := range [][]byte{{0xff}, host(0, strings.Repeat("x", 10<<20)).GetBody(), bytes.Repeat(oneDisk, maxValues+1)} {
			same(t, "receipt of a bad entry", c.send("web", fleet.Inventory, 1, &fleetv1.Entry{Sequence: uint64(i + 2), Body: body}), i+2)
			inv := c.held("web").GetInventory()
			same(t, "host name and notes", []any{inv.GetHostname(), len(inv.GetUnread())}, []any{" [2J" + strings.Repeat("ä", 124) + "…", 1})
		}
		flood := []*fleetv1.Entry{admin(1, time.Second, "eve")}
		for i := range uint64(3 * minKeptEvents) {
			flood = append(flood, entry(i+2, time.Hour, &fleetv1.Event{Kind: "package.changed"}))
		}
		c.send("web", fleet.Events, 1, flood...)
		same(t, "the oldest event", c.events("admin")[3*minKeptEvents:], []string{"eve 1s"})
	})
}

func TestFullDiskRefusesAndRecovers(t *testing.T) {
	if _, err := os.Stat("/dev/full"); err != nil {
		t.Skip(err)
	}
	c := first(t)
	c.send("web", fleet.Inventory, 1, host(1, "old"))
	if err := os.Symlink("/dev/full", filepath.Join(c.dir, "web", "inventory.new")); err != nil { // for one write
		t.Fatal(err)
	}
	_, err := c.Deliver(t.Context(), &fleetv1.Batch{Node: "web", Lane: string(fleet.Inventory), Stream: 1, Entries: []*fleetv1.Entry{host(2, "new")}})
	if connect.CodeOf(err) != connect.CodeUnavailable || !disk.Unwritable(c.Err()) {
		t.Errorf("%v; the last write: %v", err, c.Err())
	}
	same(t, "while full", []any{c.send("web", fleet.Inventory, 1), c.held("web").GetInventory().GetHostname()}, []any{1, "old"})
	same(t, "with room again", []any{c.send("web", fleet.Inventory, 1, host(2, "new")), c.Err()}, []any{2, nil})
}

func TestDamagedFileIsAskedForAgain(t *testing.T) {
	c := first(t)
	c.send("web", fleet.Inventory, 1, host(1, "good"))
	path := filepath.Join(c.dir, "web", "inventory")
	if err := os.WriteFile(path, bytes.ReplaceAll(must(os.ReadFile(path)), []byte("good"), []byte("gold")), 0o600); err != nil {
		t.Fatal(err)
	}
	same(t, "receipt", c.open("a", c.dir).send("web", fleet.Inventory, 1), 0)
	same(t, "an error with a file for a directory", c.open("a", path).Err() != nil, true)
}

func TestControllersFillEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := first(t)
		a.send("web", fleet.Inventory, 1, host(1, "web"))
		a.send("web", fleet.Packages, 1, entry(1, 0, &fleetv1.PackageList{Packages: []*fleetv1.InstalledPackage{{Name: "nginx"}}}))
		a.send("web", fleet.Samples, 1, diskFree(0, 50))
		a.send("db", fleet.Inventory, 1, host(9, "before it was reinstalled"))
		a.send("db", fleet.Events, 1, admin(1, time.Hour, "eve"), admin(2, 0, "bob"))
		a.runFor(time.Minute)

		b := a.open("b", t.TempDir())
		b.send("db", fleet.Inventory, 2, host(1, "db"))
		b.send("db", fleet.Events, 1, admin(2, time.Minute, "bob")) // the outbox has lost the first
		// b learns of web only after it has begun to copy.
		early := rosterOf("b")
		early.Machines = early.Machines[1:]
		b.Apply(fleet.NewRoster(early))
		time.AfterFunc(25*time.Second, func() { b.Apply(fleet.NewRoster(rosterOf("b"))) })
		b.runFor(time.Minute)
		a.runFor(time.Minute)
		for _, node := range []string{"web", "db"} {
			same(t, node, b.held(node), a.held(node))
			same(t, "host", a.held(node).GetInventory().GetHostname(), node)
		}
		same(t, "events", b.events("admin"), []string{"bob 3m0s", "eve 1h3m0s"})
		settled := a.version + b.version
		b.runFor(time.Minute)
		a.runFor(time.Minute)
		same(t, "changes once both agree", a.version+b.version, settled)
	})
}

// fakeSlowPeer is a controller that says it is a day earlier.
type fakeSlowPeer struct{ peerService }

func (p fakeSlowPeer) Index(ctx context.Context, req *fleetv1.CatalogIndexRequest) (*fleetv1.CatalogIndex, error) {
	out := must(p.peerService.Index(ctx, req))
	out.Now -= (24 * time.Hour).Milliseconds()
	return out, nil
}

func TestCopiesAreDatedByTheOwnClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := first(t)
		a.send("web", fleet.Events, 1, admin(1, 25*time.Hour, "eve"))
		_, slow := rpc.Service(fleetv1connect.RegisterCatalogPeerServiceHandler).Handler(fakeSlowPeer{peerService{a.Catalog}})
		a.hosts["a"] = http.StripPrefix(peerPrefix, slow)
		b := a.open("b", t.TempDir())
		b.runFor(time.Second)
		same(t, "events", b.events("admin"), []string{"eve 1h0m1s"})
	})
}

func TestFormerMembersAreHiddenThenDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, r := first(t), rosterOf("a")
		c.send("web", fleet.Inventory, 1, host(1, "web"))
		c.send("db", fleet.Inventory, 1, host(1, "db"))
		r.Machines = r.Machines[1:]
		c.Apply(fleet.NewRoster(r))
		same(t, "answer", c.held("web"), &fleetv1.InventoryResponse{})
		for _, want := range []int{2, 1} {
			c.runFor(saveInterval + time.Second)
			same(t, "files", len(must(filepath.Glob(filepath.Join(c.dir, "*", "inventory")))), want)
			time.Sleep(removedRetention)
		}
	})
}

// FuzzInventory: whatever is accepted has a small summary, and can be printed.
func FuzzInventory(f *testing.F) {
	f.Add(must(proto.Marshal(&fleetv1.Inventory{
		BootTime: math.MaxInt64, Filesystems: []*fleetv1.Filesystem{{}, {SizeBytes: 1, FreeBytes: math.MaxUint64}},
		Interfaces: []*fleetv1.NetworkInterface{{Addresses: []string{strings.Repeat("1", 20_000)}}}, Logins: []*fleetv1.Login{{Since: -1}},
	})))
	f.Fuzz(func(t *testing.T, body []byte) {
		inv, err := decodeInventory(fleet.Inventory, body)
		if err != nil {
			return
		}
		s := &fleetv1.DeviceSummary{}
		summariseInventory(s, inv, 1)
		if _, err := search.NewEncoder(search.Packages).Encode(&search.Device{Summary: s, Inventory: inv}); err != nil || proto.Size(s) > maxMessage/pageSize {
			t.Errorf("a summary of %d bytes; %v", proto.Size(s), err)
		}
	})
}

func TestEventsStayWithTheEarlierCustomer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := first(t)
		c.send("web", fleet.Events, 1, admin(1, 2*time.Hour, "north"), admin(2, 0, "south"))
		r := rosterOf("a")
		r.Machines[0] = &fleetv1.Machine{Id: "web", Customer: "south", Moves: []*fleetv1.CustomerMove{{Time: time.Now().Add(-time.Hour).UnixMilli(), From: "north"}}}
		r.Readers[1] = &fleetv1.Reader{Node: "anna", Name: "anna", Machines: []string{"web"}, Confined: true, Customers: []string{"south"}}
		c.Apply(fleet.NewRoster(r))
		same(t, "events of south's technician", c.events("anna"), []string{"south 0s"})
		same(t, "events of an admin", c.events("admin"), []string{"south 0s", "north 2h0m0s"})
		forSouth := must(c.as("admin").Events(t.Context(), &fleetv1.EventsRequest{PresentCustomer: true}))
		same(t, "events of a report for south", len(forSouth.GetEvents()), 1)
	})
}
