package sites

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"

	gatewayv1 "warren/api/warren/gateway/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/host/hosttest"
	"warren/node/records"
)

const addLAN = `add_route {prefix: "192.168.1.0/24"} `

// world is a machine with the feature, and no network below.
type world struct {
	*hosttest.World
	t *testing.T
}

func newWorld(t *testing.T) *world { return &world{hosttest.New(t), t} }

func sitesOf(w *world) *Sites {
	h := w.Host
	return &Sites{machine: &h.Machine, caller: h.Caller, devices: h.Devices, peers: h.Peers, records: h.Records}
}

// editing is a world whose changes take effect.
func editing(t *testing.T) (*world, records.Service, *hosttest.FakeLeader) {
	w := newWorld(t)
	return w, records.Service{Machines: w.Machines}, w.WithLeader()
}

// trySiteEdit takes a request in protobuf's text format.
func (w *world) trySiteEdit(uid int, text string) (*gatewayv1.EditSiteResponse, error) {
	w.t.Helper()
	var req gatewayv1.EditSiteRequest
	if err := prototext.Unmarshal([]byte(text), &req); err != nil {
		w.t.Fatal(err)
	}
	return siteService{sitesOf(w)}.Edit(caller.As(w.t.Context(), uid), &req)
}

func (w *world) mustEditSite(text string) *gatewayv1.Site {
	w.t.Helper()
	r, err := w.trySiteEdit(0, text)
	if err != nil {
		w.t.Fatalf("%s: %v", text, err)
	}
	return r.GetSite()
}

func TestSiteEditsRefused(t *testing.T) {
	t.Parallel()
	w, _, _ := editing(t)
	w.MemberAt("gw", "gateway", "Paris")
	for text, want := range map[string]fault.Kind{
		``:                                       fault.Invalid,
		`add_route {prefix: "127.1.0.0/24"}`:     fault.Invalid,
		`adopt {name: "x" address: "127.0.0.1"}`: fault.Invalid,
		`add_route {prefix: "10.99.1.0/24"}`:     fault.Invalid,
		`add_route {prefix: "11.0.0.0/8"}`:       fault.Conflict,
		addLAN + `site: "Lyon" gateway: "gw"`:    fault.Invalid,
		`rename: "Lyon"`:                         fault.NotFound,
		`disable_exit: true`:                     fault.NotFound,
	} {
		if _, err := w.trySiteEdit(0, text); fault.KindOf(err) != want {
			t.Errorf("%s: %v", text, err)
		}
	}
	if _, err := w.trySiteEdit(4712, addLAN); fault.KindOf(err) != fault.Denied {
		t.Errorf("another user: %v", err)
	}
	if w.Log().Changed() != 0 {
		t.Error("something was signed")
	}
}

func TestSiteEditSignsOnce(t *testing.T) {
	t.Parallel()
	w, _, o := editing(t)
	w.MemberAt("gw", "gateway", "")
	o.Refuse = []error{state.ErrStale}
	for range 2 {
		s := w.mustEditSite(`add_route {prefix: "192.168.1.0/24" tags: ["b", "a", "b"]}`)
		if s.GetName() != "gw" || len(s.GetGateways()) != 1 || w.Log().Changed() != 1 {
			t.Errorf("after %d changes: %v", w.Log().Changed(), s)
		}
	}
	if s := w.mustEditSite(addLAN + `clear_tags: true`); len(s.GetRoutes()[0].GetTags()) != 0 {
		t.Errorf("the tags stayed: %v", s)
	}
}

func TestRenameOfALargeSite(t *testing.T) {
	t.Parallel()
	w, _, _ := editing(t)
	w.MemberAt("gw", "gateway", "Paris")
	w.mustEditSite(addLAN)
	log := w.Log()
	for i := range trust.MaxMembers {
		key := w.Node(fmt.Sprint(i))
		ipv4, _ := log.FreeIPv4(key.ID())
		s, _ := trust.SignEntry(log.Draft(time.Now(), &warrenv1.DeviceRecord{
			Key: key.Public(), Name: fmt.Sprint("desk-", i), Roles: []string{"device"}, Site: "Paris",
			Ownership: warrenv1.Ownership_OWNERSHIP_MANAGED, Ipv4: ipv4.AsSlice(),
		}), w.Owner)
		log, _ = log.Append(s)
	}
	w.Merge(&warrenv1.View{Entries: log.Entries(0)})
	w.mustEditSite(`site: "paris" rename: "Orly"`)
	half, err := log.Amend(nil, w.Log().Changes(1)[0])
	if gw, _ := half.DeviceByName("gw"); err != nil || len(gw.Routes) != 2 || len(records.MembersAt(w.Log(), "orly")) != trust.MaxMembers+1 {
		t.Errorf("half way the gateway has the routes %v, %v", gw.Routes, err)
	}

	// A new site under the old name must not get the old one's grants.
	w.MemberAt("new", "gateway", "Paris")
	if name := w.mustEditSite(addLAN + `site: "paris"`).GetRoutes()[0].GetName(); name != "paris-lan-2" {
		t.Errorf("its route is called %s", name)
	}
}

func TestSiteFollowsAllItsGateways(t *testing.T) {
	t.Parallel()
	w, s, _ := editing(t)
	for name, site := range map[string]string{"a": "Paris", "b": "Paris", "c": "Lyon"} {
		w.MemberAt(name, "gateway", site)
		w.mustEditSite(addLAN + fmt.Sprintf("site: %q", site))
	}
	w.MemberAt("old", "device", "LYON") // from before labels
	for _, step := range []struct{ devices, site, want string }{
		{"a", "Orly", "Lyon Paris"},
		{"a", "paris", `already a site "Paris"`},
		{"a", "Paris", "Lyon Paris"},
		{"a b c", "Orly", "cannot both become"},
		{"a b", "Orly", "Lyon Orly"},
		{"a b", "ORLY", "Lyon ORLY"},
		{"hub", "LYON", "Lyon ORLY"},
		{"a b", "Lyon", "Lyon ORLY"},
	} {
		_, err := s.Change(caller.As(t.Context(), 0), &warrenv1.ChangeRecordsRequest{Edit: &warrenv1.RecordEdit{Devices: strings.Fields(step.devices), Site: &step.site}})
		got := w.Log().Sites()[0].Name + " " + w.Log().Sites()[1].Name
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, step.want) {
			t.Fatalf("%+v: %s", step, got)
		}
	}
}

// Bookmarks and static routes outlive a route, and must not lead to another site.
func TestVirtualPrefixStaysWithItsSite(t *testing.T) {
	t.Parallel()
	w, _, _ := editing(t)
	add := func(site, want string) {
		t.Helper()
		if got := w.mustEditSite(addLAN + fmt.Sprintf("site: %q", site)).GetRoutes()[0].GetVirtual(); got != want {
			t.Errorf("%s got %s, want %s", site, got, want)
		}
	}
	const remove = `site: "paris" remove_route: "192.168.1.0/24"`
	w.MemberAt("a", "gateway", "Paris")
	w.MemberAt("b", "gateway", "Lyon")
	add("paris", "198.18.0.0/24")
	w.mustEditSite(remove)
	add("lyon", "198.18.1.0/24")
	add("paris", "198.18.0.0/24")

	w.mustEditSite(`site: "paris" enable_exit {}`)
	w.mustEditSite(remove)
	w.mustEditSite(`site: "paris" rename: "Orly"`)
	w.MemberAt("c", "gateway", "Paris")
	add("paris", "198.18.2.0/24")
	add("orly", "198.18.0.0/24")
}
