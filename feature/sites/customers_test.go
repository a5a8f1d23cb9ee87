package sites

import (
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	warrenv1 "warren/api/warren/v1"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/records"
)

func TestGatewaysOfASiteBelongToOneCustomer(t *testing.T) {
	t.Parallel()
	for edit, refused := range map[string]bool{
		`devices: "srv" gateway: true site: "Paris"`:                  true,
		`devices: "neighbour" gateway: true`:                          true,
		`devices: "spare" gateway: true site: "Paris"`:                true,
		`devices: "srv" gateway: true site: "Office"`:                 true,
		`devices: "lyon" site: "Paris"`:                               true,
		`devices: ["paris-1", "paris-2"] site: "Lyon"`:                true,
		`devices: ["paris-1", "lyon"] site: "Nice"`:                   true,
		`devices: ["srv", "spare"] gateway: true site: "Nice"`:        true,
		`devices: "paris-1" customer: "globex"`:                       true,
		`devices: ["paris-1", "lyon"] customer: "initech"`:            true,
		`devices: "srv" gateway: true site: "Paris" customer: "acme"`: false,
		`devices: "srv" gateway: true site: "Lyon"`:                   false,
		`devices: "srv" site: "Paris"`:                                false,
		`devices: ["paris-1", "paris-2"] customer: "globex"`:          false,
		`devices: "paris-1" customer: "globex" site: "Nice"`:          false,
		`devices: "office-1" customer: "acme"`:                        false,
		// An earlier version has let these two share a site.
		`devices: "old-1" add_tags: "x"`:           false,
		`devices: "old-1" gateway: false`:          false,
		`devices: "old-1" customer: "globex"`:      false,
		`devices: ["old-1", "old-2"] site: "Nice"`: false,
	} {
		w, s := customersWorld(t)
		var e warrenv1.RecordEdit
		if err := prototext.Unmarshal([]byte(edit), &e); err != nil {
			t.Fatal(err)
		}
		_, shown := s.Preview(caller.As(t.Context(), 0), &warrenv1.PreviewRecordsRequest{Edit: &e})
		_, err := s.Change(caller.As(t.Context(), 0), &warrenv1.ChangeRecordsRequest{Edit: &e})
		if mixes(shown) != refused || mixes(err) != refused || (w.Log().Changed() == 0) != refused {
			t.Errorf("%s: the preview says %v, the change %v", edit, shown, err)
		}
	}
}

func TestOtherWaysIntoAnotherCustomersSite(t *testing.T) {
	t.Parallel()
	w, s := customersWorld(t)
	if _, err := w.trySiteEdit(0, addLAN+`gateway: "unplaced" site: "paris"`); !mixes(err) {
		t.Errorf("a route through a gateway without a site: %v", err)
	}
	w.mustEditSite(`site: "old" rename: "Older"`)

	change := func(e *warrenv1.RecordEdit) error {
		_, err := s.Change(caller.As(t.Context(), 0), &warrenv1.ChangeRecordsRequest{Edit: e})
		return err
	}
	for _, move := range [][2]string{{"lyon", "Nice"}, {"paris-1", "Lyon"}} {
		if err := change(&warrenv1.RecordEdit{Devices: move[:1], Site: &move[1]}); err != nil {
			t.Fatal(err)
		}
	}
	if err := change(&warrenv1.RecordEdit{Devices: []string{"lyon"}, Undo: true}); !mixes(err) {
		t.Errorf("the way back to a site that another customer has now: %v", err)
	}
}

func mixes(err error) bool {
	return fault.KindOf(err) == fault.Conflict && fault.Of(err).Reason == "other-customer"
}

func customersWorld(t *testing.T) (*world, records.Service) {
	w, s, _ := editing(t)
	for _, m := range [][4]string{
		{"paris-1", "gateway", "Paris", "acme"},
		{"paris-2", "gateway", "Paris", "acme"},
		{"lyon", "gateway", "Lyon", "globex"},
		{"office-1", "gateway", "Office", ""},
		{"office-2", "gateway", "Office", ""},
		{"unplaced", "gateway", "", "globex"},
		{"old-1", "gateway", "Old", "acme"},
		{"old-2", "gateway", "Old", "globex"},
		{"srv", "device", "", "globex"},
		{"neighbour", "device", "paris", "globex"},
		{"spare", "device", "", ""},
	} {
		w.Device(m[0], m[0], func(r *warrenv1.DeviceRecord) {
			r.Roles = m[1:2]
			r.Site = m[2]
			r.Customer = m[3]
		})
	}
	return w, s
}
