package feature_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/api/warren/job/v1/jobv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/consensus/state"
	"warren/feature"
	"warren/fleet"
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/host/hosttest"
	"warren/node/peertls"
)

// fakeState is a controller whose log is not open yet.
type fakeState struct{ *controller.Controller }

func (fakeState) State() *state.State { return state.New() }

func (fakeState) Documents() document.Set { return document.Set{} }

func (fakeState) Backup(context.Context) ([]byte, error) { return nil, nil }

func (fakeState) Confirmed(context.Context) bool { return false }

// controllerOf is hub with the routes and lanes of all features, and with their access
// rules. Behind those is a fake that says for whom it was asked, and remembers who has
// delivered.
func controllerOf(w *hosttest.World, delivered *string) *controller.Controller {
	features := feature.All()
	lanes := features.Lanes()
	for i := range lanes {
		lanes[i].Receive = func(_ context.Context, b *fleetv1.Batch) (*fleetv1.Receipt, error) {
			*delivered = b.GetNode()
			return &fleetv1.Receipt{}, nil
		}
	}
	var routes []controller.Route
	c := controller.New(controller.Config{
		Self: w.Self, Lanes: lanes, Routes: func() []controller.Route { return routes },
		Allow: func(context.Context, identity.NodeID) error { return nil }, Apply: func(*fleet.Roster) {},
		Mesh: func() controller.Mesh {
			return controller.Mesh{View: w.View.Now(), WasUp: func(identity.NodeID) bool { return false }}
		},
	})
	w.Host.Controller = fakeState{c}
	for _, f := range features {
		if f.Controller == nil {
			continue
		}
		if f.Open != nil {
			f.Open(w.Host)
		}
		for _, r := range f.Controller() {
			r.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				fmt.Fprint(w, r.Header.Get(fleet.CallerHeader), "/", r.Header.Get(fleet.UnfilteredHeader))
			})
			routes = append(routes, r)
		}
	}
	return c
}

// ask sends a batch of a lane to a path, and claims in every way to come from hub.
func ask(t *testing.T, c *controller.Controller, hub, from identity.NodeID, path string, lane fleet.Lane) *httptest.ResponseRecorder {
	claims := strings.NewReader(fmt.Sprintf(`{"lane": %q, "node": %q}`, lane, hub))
	r := httptest.NewRequestWithContext(peertls.WithPeer(t.Context(), peertls.Peer{ID: from}), http.MethodPost, path, claims)
	r.Header = http.Header{"Content-Type": {"application/json"}, fleet.CallerHeader: {hub.String()}, fleet.UnfilteredHeader: {"1"}}
	answer := httptest.NewRecorder()
	c.ServeHTTP(answer, r)
	return answer
}

const deliver = fleetv1connect.DeliveryServiceDeliverProcedure

func TestTheConnectionSaysWhoAsks(t *testing.T) {
	w := hosttest.New(t)
	hub := w.Self
	anna := w.MemberAt("annas", "technician", "").ID
	stranger := w.Node("stranger").ID()
	w.Add(&warrenv1.TechnicianRecord{Name: "anna", Key: w.Node("anna").Public(), Node: anna[:], NotBefore: time.Now().Unix()})
	var delivered string
	c := controllerOf(w, &delivered)
	const search = "/" + fleetv1connect.CatalogServiceName + "/Any"
	for _, want := range []struct {
		from   identity.NodeID
		path   string
		status int
		body   string
	}{
		{anna, search, http.StatusOK, anna.String() + "/"},
		{anna, deliver, http.StatusOK, `{"checksAfter":true}`},
		{anna, "/peer/catalog/", http.StatusForbidden, ""},
		{anna, fleetv1connect.RosterServiceApplyProcedure, http.StatusNotFound, ""},
		{hub, "/peer/catalog/", http.StatusOK, hub.String() + "/1"},
		{anna, jobv1connect.PackageServiceReadProcedure, http.StatusOK, ""},
		{anna, jobv1connect.PackageServiceWriteProcedure, http.StatusForbidden, ""},
		{stranger, jobv1connect.PackageServiceReadProcedure, http.StatusForbidden, ""},
		{stranger, search, http.StatusForbidden, ""},
		{stranger, deliver, http.StatusForbidden, ""},
		{stranger, "/api/v1/query", http.StatusForbidden, ""},
	} {
		if got := ask(t, c, hub, want.from, want.path, fleet.Events); got.Code != want.status || want.body != "" && got.Body.String() != want.body {
			t.Errorf("%s asks %s: %d %s, want %d %s", want.from.Short(), want.path, got.Code, got.Body, want.status, want.body)
		}
	}
	if delivered != anna.String() {
		t.Errorf("anna's machine delivered as %s", delivered)
	}
	if got := ask(t, c, hub, anna, deliver, "of-a-later-version"); got.Code == http.StatusOK || !strings.Contains(got.Body.String(), "there is no lane") {
		t.Errorf("a lane that no feature has: %d %s", got.Code, got.Body)
	}
}

func TestPrivateMachinesDeliverOnlyTheirInventoryTicketsAndRecordings(t *testing.T) {
	w := hosttest.New(t)
	laptop := w.Device("laptop", "laptop", func(r *warrenv1.DeviceRecord) { r.Ownership = warrenv1.Ownership_OWNERSHIP_BYOD })
	c := controllerOf(w, new(string))
	for _, lane := range feature.All().Lanes() {
		want := http.StatusForbidden
		// A person there has written the tickets, and has agreed to each recording.
		if lane.Name == fleet.Inventory || lane.Name == "tickets" || lane.Name == "recordings" {
			want = http.StatusOK
		}
		if got := ask(t, c, w.Self, laptop.ID, deliver, lane.Name); got.Code != want {
			t.Errorf("%s: %d %s", lane.Name, got.Code, got.Body)
		}
	}
}
