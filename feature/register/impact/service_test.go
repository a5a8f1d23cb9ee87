package impact

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/store/storetest"
	"warren/node/fault"
)

func get(w *storetest.World, row, customer string, limit uint32) (*registerv1.GetImpactResponse, error) {
	s := service{w.Register}
	return s.Get(w.Ctx, &registerv1.GetImpactRequest{Name: &registerv1.RowName{Row: row, Customer: customer}, Limit: limit})
}

func mustGet(t *testing.T, w *storetest.World, row, customer string, limit uint32) *registerv1.GetImpactResponse {
	t.Helper()
	r, err := get(w, row, customer, limit)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// outline gives names, each behind one dot for each level below the first.
func outline(rows []*registerv1.Dependency) string {
	var words []string
	for _, r := range rows {
		words = append(words, strings.Repeat(".", max(int(r.GetDepth())-1, 0))+r.GetName())
	}
	return strings.Join(words, " ")
}

func TestWhatStopsWithAVendor(t *testing.T) {
	w := storetest.New(t)
	add := func(table, name string, fields ...string) string {
		return w.AddRow(table, "", append(fields, "name", name)...).ID.String()
	}
	vendor := add(book.Vendors, "telecom")
	fibre := add(book.Contracts, "fibre", "vendor", vendor)
	laptop := add(book.Components, "laptop", "kind", "laptop", "vendor", vendor)
	add(book.Components, "bought", "kind", "server", "serial", "S1", "contract", fibre)
	add(book.Components, "rented", "kind", "server", "vendor", vendor)
	add(book.Components, "old", "kind", "service", "vendor", vendor, "state", "retired")
	add(book.Components, "related", "kind", "service", "links", vendor)
	vpn := add(book.Components, "vpn", "kind", "service", "contract", fibre)
	add(book.Components, "archiving", "kind", "operation", "needs", vpn)
	add(book.Components, "sales", "kind", "operation", "critical", "yes", "needs", vpn+" "+laptop)
	add(book.Components, "typing", "kind", "operation", "needs", laptop)

	r := mustGet(t, w, "telecom", "", 0)
	got := []string{outline(r.GetOperations()), outline(r.GetStops()), outline(r.GetUnsupported())}
	if diff := cmp.Diff([]string{"sales archiving", "fibre .vpn ..archiving ..sales rented", "bought laptop"}, got); diff != "" || !r.GetCritical() {
		t.Errorf("critical is %v, and (-want +got):\n%s", r.GetCritical(), diff)
	}
	if got := outline(mustGet(t, w, "sales", "", 0).GetNeeds()); got != "laptop vpn .fibre ..telecom" {
		t.Errorf("sales needs %s", got)
	}
	if r := mustGet(t, w, "rented", "", 0); r.GetCritical() || r.GetTotalStops() != 0 {
		t.Errorf("nothing needs the rented server, but %v", r)
	}
	if r := mustGet(t, w, "telecom", "", 2); outline(r.GetStops()) != "fibre .vpn" || r.GetTotalStops() != 5 {
		t.Errorf("a limit must keep the way to the operations, but leaves %s of %d", outline(r.GetStops()), r.GetTotalStops())
	}
}

func TestALongCycleEndsAndIsNamedOnce(t *testing.T) {
	const n = 3000
	w := storetest.New(t)
	ring, edits := make([]*book.Row, n), []book.Edit(nil)
	for i := range ring {
		ring[i] = book.NewRow(book.Components, "")
	}
	gone := book.NewRow(book.Components, "").ID
	for i, r := range ring {
		edits = append(edits, r.Set(map[string]string{"name": fmt.Sprint(i), "needs": book.JoinIDs(ring[(i+1)%n].ID, gone)}))
	}
	w.Write(edits...)
	r := mustGet(t, w, "0", "", 0)
	if r.GetTotalStops() != n-1 || len(r.GetStops()) != maxRows || r.GetTotalNeeds() != n-1 || r.GetMissing() != 1 {
		t.Errorf("%d of %d stop, %d are needed and %d missing", len(r.GetStops()), r.GetTotalStops(), r.GetTotalNeeds(), r.GetMissing())
	}
	if len(r.GetCycles()) != 1 || r.GetCycles()[0].GetLength() != n {
		t.Fatalf("the cycles are %v", r.GetCycles())
	}
	named := r.GetCycles()[0].GetRows()
	if first, _ := book.ParseID(named[0].GetId()); !strings.Contains(w.Book().Row(first).Get("needs"), named[1].GetId()) {
		t.Errorf("%s does not need the next in the cycle, %s", named[0].GetName(), named[1].GetName())
	}
}

func TestACustomerSeesOnlyItsOwnOperationsOnTheProvidersRow(t *testing.T) {
	w := storetest.New(t, "acme", "zebra")
	hosting := w.AddRow(book.Components, "", "name", "hosting").ID.String()
	w.AddRow(book.Components, "acme", "name", "shop", "kind", "operation", "needs", hosting)
	w.AddRow(book.Components, "zebra", "name", "stripes", "kind", "operation", "critical", "yes", "needs", hosting)
	if r := mustGet(t, w, "hosting", "acme", 0); outline(r.GetOperations()) != "shop" || r.GetTotalStops() != 1 || r.GetCritical() {
		t.Errorf("acme is told %v", r)
	}
	if got := outline(mustGet(t, w, "hosting", "", 0).GetOperations()); got != "stripes shop" {
		t.Errorf("without a customer, the operations are %s", got)
	}
	if _, err := get(w, "stripes", "acme", 0); fault.KindOf(err) != fault.NotFound {
		t.Errorf("another customer's row gives %v", err)
	}
}
