package console

import (
	"fmt"
	"net/http"
	"testing"

	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/node/platform"
)

// fakeController answers every question with an empty message, and keeps it.
type fakeController struct{ asked []*http.Request }

func (c *fakeController) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.asked = append(c.asked, r)
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprint(w, "{}")
}

func TestOnlyATechniciansPageAsksControllers(t *testing.T) {
	t.Parallel()
	w := newWorld(t, true)
	controller := &fakeController{}
	w.mesh.Controller = controller
	owner := platform.OwnUID() + stranger
	w.member.OwnerUID = owner
	technicians, owners := w.enter(technician, 1), w.enter(owner, 1)

	for _, p := range []string{
		fleetv1connect.AlertServiceListProcedure,
		fleetv1connect.QueryServiceQueryProcedure,
		fleetv1connect.NotifyServiceListReceiversProcedure,
	} {
		controller.asked = nil
		if res := w.call(p, owners, 1); res.Code != http.StatusForbidden || len(controller.asked) != 0 {
			t.Errorf("an owner calls %s: %d, %s", p, res.Code, res.Body)
		}
		if res := w.call(p, technicians, 1); res.Code != http.StatusOK || len(controller.asked) != 1 {
			t.Fatalf("a technician calls %s: %d, %s", p, res.Code, res.Body)
		}
		if controller.asked[0].Header.Get("Authorization") != "" {
			t.Errorf("%s hands the page's bearer to a controller", p)
		}
	}
	if res := w.call(fleetv1connect.SharingServiceGetSharingProcedure, owners, 1); res.Code != http.StatusOK {
		t.Errorf("an owner asks what is shared: %d, %s", res.Code, res.Body)
	}
	for _, p := range []string{
		"/api/v1/query", "/api/v1/write", "/federate", "/metrics",
		fleetv1connect.DeliveryServiceDeliverProcedure, fleetv1connect.RosterServiceApplyProcedure,
	} {
		if res := w.call(p, technicians, 1); res.Code != http.StatusNotFound {
			t.Errorf("a page reaches %s: %d", p, res.Code)
		}
	}
}
