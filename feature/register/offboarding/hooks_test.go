package offboarding_test

import (
	"os"
	"strings"
	"testing"

	"warren/feature/register/book"
	"warren/feature/register/offboarding"
	"warren/feature/register/store/storetest"
	"warren/node/fault"
	"warren/node/host"
)

func TestACustomersRowsAreExportedAndErased(t *testing.T) {
	t.Parallel()
	w := storetest.New(t, "acme", "bolt")
	rows := offboarding.Feature(w.Register).Offboarding
	acme := host.Customer{Code: "acme"}
	eva := w.AddRow(book.People, "acme", "name", "Eva Maiden")
	w.Write(eva.Set(map[string]string{"name": "Eva Roth"}))
	w.Write(book.Edit{Row: w.AddRow(book.Vendors, "acme", "name", "Former Vendor"), Remove: true})
	w.AddRow(book.People, "bolt", "name", "Bob Stays")
	w.AddRow(book.Vendors, "", "name", "Own Stays")

	exported := map[string]string{}
	write := func(name string, content []byte) error { exported[name] = string(content); return nil }
	err := rows.Export(w.Ctx, acme, write)
	if people := exported["register-people.csv"]; err != nil || len(exported) != 1 || !strings.Contains(people, "Eva Roth") || strings.Contains(people, "Bob") {
		t.Fatalf("the export is %v, %v", exported, err)
	}
	before, err := rows.Left(w.Ctx, acme)
	if err != nil || len(before) != 1 {
		t.Fatalf("%v is left: %v", before, err)
	}
	w.AddRow(book.Runbooks, "acme", "name", "Late Runbook")
	left, err := rows.Left(w.Ctx, acme)
	if err != nil || len(left) != 1 || left[0].Shown.GetName() != "3" || left[0].Shown.GetId() == before[0].Shown.GetId() {
		t.Fatalf("%v is left, after %v: %v", left, before, err)
	}
	if err := left[0].End(w.Ctx); err != nil {
		t.Fatal(err)
	}
	if left, err := rows.Left(w.Ctx, acme); len(left) != 0 || err != nil {
		t.Errorf("%v is left after the erasure: %v", left, err)
	}
	data, err := os.ReadFile(w.Home.Dir().Path("register", "rows"))
	if err != nil {
		t.Fatal(err)
	}
	for text, stays := range map[string]bool{"Eva": false, "Former Vendor": false, "Late Runbook": false, "Bob Stays": true, "Own Stays": true} {
		if strings.Contains(string(data), text) != stays {
			t.Errorf("the copy on disk has %q: %t", text, !stays)
		}
	}

	w.Controller = nil
	if err := rows.Export(w.Ctx, host.Customer{Code: "bolt"}, write); fault.KindOf(err) != fault.Unavailable {
		t.Errorf("an export from a copy that may be old: %v", err)
	}
}
