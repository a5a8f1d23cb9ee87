package api

import (
	"strings"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/node/caller"
	"warren/node/fault"
)

func TestExplainFindsHostsAndAddresses(t *testing.T) {
	w := newWorld(t)
	w.WithBranches()
	s := meaningService{}
	explain := func(dst string) (*warrenv1.ExplainResponse, error) {
		return s.Explain(w.admit(t.Context()), &warrenv1.ExplainRequest{Src: "owner", Dst: dst, Verb: "tcp:80"})
	}
	for dst, name := range map[string]string{"Printer.Paris-Nord.firm.internal": "printer", "198.18.0.9": "printer", "198.18.1.9": "lyon-lan"} {
		if got, err := explain(dst); !strings.Contains(got.GetMissing(), `"dst": ["`+name+`"]`) {
			t.Errorf("%s: %v, %v", dst, got, err)
		}
	}
	for dst, kind := range map[string]fault.Kind{"192.168.1.9": fault.Conflict, "192.0.2.1": fault.NotFound, "printer.lyon": fault.NotFound, "a.b.c": fault.Invalid} {
		if _, err := explain(dst); fault.KindOf(err) != kind {
			t.Errorf("%s: %v, want %v", dst, err, kind)
		}
	}
}

func TestAnInviteDoesNotLeadIntoAnotherCustomersSite(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.Device("paris-1", "paris-1", func(r *warrenv1.DeviceRecord) {
		r.Roles = []string{"gateway"}
		r.Site = "Paris"
		r.Customer = "acme"
	})
	req := &warrenv1.CreateInviteRequest{Role: "gateway", Site: "Paris", Customer: "globex", Uses: 1, Expires: 60}
	if _, err := (inviteService{}).Create(w.admit(caller.As(t.Context(), 0)), req); fault.KindOf(err) != fault.Conflict || fault.Of(err).Reason != "other-customer" {
		t.Errorf("an invite: %v", err)
	}
}
