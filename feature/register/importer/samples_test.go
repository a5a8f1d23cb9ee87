package importer

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"warren/feature/register/book"
)

func TestGermanExcel(t *testing.T) {
	w := newWorld(t)
	w.load("components", sample(t, "01"), "5 new; 6 Kaufdatum=k.A.; 7 Kaufdatum=31.02.2025; notes encoding")
	w.has("components", "customer|tag|name|serial|location|bought|cost|warranty_ends|note",
		"firm-a|000417|Notebook Vertrieb 1|BW7K2M91|München|2024-04-03|EUR 1299.00|2027-04-02|",
		`firm-a|000418|Monitor 27"|BW7K2M92|Düsseldorf|2023-11-17|EUR 249.90||Fuß locker; Ersatz bestellt`,
		"firm-a|000419|Server Büro|MR-00553|Köln|2021-02-01|EUR 12480.50|2026-01-31|Schrank 2\nSchlüssel am Empfang",
		"firm-a|000420|Drucker Lager|MD88120|München||EUR 1250.00||„geleast“ – bis 2027",
		"firm-a|000421|Dockingstation||München||EUR 0.00||")
}

func (w *world) loadPeople() {
	w.t.Helper()
	w.load("people", sample(w.t, "02"), "5 new; 1 merged; 7 Remote days=two")
}

func TestPeopleInUnicodeText(t *testing.T) {
	w := newWorld(t)
	w.loadPeople()
	w.has("people", "name|email|phone|location|remote_days|role|department",
		"Zofia Przykładowa|zofia@firm-a.example|+1 202 555 0101|Łódź|3|Accountant|Finance",
		"見本 花子|hanako@firm-a.example|+1 202 555 0102|東京|5|Engineer|R&D",
		"Sample, Alex|alex.sample@firm-a.example|0202 555 0103|Leeds|0|Buyer|Purchasing",
		"Sample, Alex|alex.sample2@firm-a.example||Leeds||Driver|Logistics",
		"Pat O'Example||+1 202 555 0104|Leeds||Receptionist|Office")
}

func TestContractsWithTitlesAndTotal(t *testing.T) {
	w := newWorld(t)
	w.load("contracts", sample(t, "03"), "6 new; 4 vendors; 1 title; 2 title; 12 total")
	w.has("contracts", "name|vendor|start|term_months|renews_months|notice|cost|billed|kind",
		"Fibre line|Example Telecom|2020-08-01|36|12|3 months|GBP 189.00|monthly|",
		"CDN|Sample Edge Inc.|2026-03-01|12|12|60 days|USD 2400.00|yearly|",
		"Server support|Specimen Systems|2022-02-15|60|||GBP 4500.00|once|",
		"Identity service|Sample ID|2025-06-10|1|1|14 days|EUR 96.50|monthly|",
		"Copier lease|Example Telecom|2021-10-01|60|12|6 months|GBP 330.00|quarterly|",
		"Old web hosting|Sample Edge Inc.|2025-01-01|12|||GBP 120.00|yearly|")
	w.has("vendors", "customer|name", "firm-a|Example Telecom", "firm-a|Sample Edge Inc.", "firm-a|Specimen Systems", "firm-a|Sample ID")
}

func (w *world) loadWorkbook() {
	w.t.Helper()
	w.load("components", sample(w.t, "04"), "5 new; 6 Serial Number=8.94900000000123E+18; 1 title; notes hidden")
}

func TestWorkbook(t *testing.T) {
	w := newWorld(t)
	w.loadWorkbook()
	w.has("components", "tag|name|serial|bought|warranty_ends|cost|location",
		"000042|lt-042|SX4410A|2026-04-03|2029-04-03|EUR 1149.90|Office",
		"000043|lt-043|123456789012|2025-12-31|2028-12-30|EUR 1188.81|Office",
		"000044|sim-044||2024-02-29||EUR 0.00|Office",
		"000045|srv-045|0077120|2022-06-15|2027-06-15|EUR 5200.00|Server room",
		"000046|lt-046|SX4410E|2019-01-07|||Store")
	if _, err := w.try("components", sample(t, "04"), func(r *request) { r.Sheet = "Prices" }); err == nil {
		t.Error("a sheet that is not there was read")
	}
	w.load("components", sample(t, "04"), "asks columns", func(r *request) { r.Sheet = "read ME" })
}

func TestLicences(t *testing.T) {
	for order, want := range map[string][]string{
		"dmy": {"2026-04-03|2027-04-02", "2025-12-11|2026-12-10", "2026-05-05|"},
		"mdy": {"2026-03-04|2027-02-04", "2025-11-12|2026-10-12", "2026-05-05|"},
	} {
		w := newWorld(t)
		w.load("contracts", sample(t, "05"), "asks dates; asks currency; notes secret")
		w.has("", "name")
		v := w.load("contracts", sample(t, "05"), "3 new; 1 vendors; notes secret", currency("usd"), dates(order))
		w.has("contracts", "name|kind|category|vendor|seats|cost|maintained|start|expires",
			"Example Office|licence|Office|Sample Reseller|25|USD 1250.00|yes|"+want[0],
			"Sample Draw|licence|Graphics|Sample Reseller|3|USD 89.99|no|"+want[1],
			"Specimen Paint|licence|Graphics||2|USD 240.00|yes|"+want[2])
		if text := fmt.Sprint(v, w.all()); strings.Contains(text, "AAAAA") {
			t.Errorf("a licence key is in %s", text)
		}
	}
}

func TestMangledSerials(t *testing.T) {
	w := newWorld(t)
	w.loadPeople()
	w.load("components", sample(t, "06"), "asks currency; notes mdy")
	const problems = "2 Serial=1.23E+11; 3 Serial=1.23E+11; 4 Serial=3.56789E+14; 7 Purchase Date=########; notes mdy"
	w.load("components", sample(t, "06"), "7 new; "+problems, currency("USD"))
	w.has("components", "tag|serial|bought|cost|holder|kind",
		"A-101||2023-01-23|USD 310.50||hardware",
		"A-102||2023-03-04|USD 310.50||hardware",
		"A-103||2022-11-14|USD 649.00|Sample, Alex|phone",
		"A-104|12E4567|2021-06-01|USD 720.00||desktop",
		"A-105||2021-06-01|USD 500.00||desktop",
		"A-106|||USD 500.00||desktop",
		"A-107|000912345678|2024-12-31|USD 199.99||network device")
	b := w.Book()
	phone, _ := b.Find(book.Scope{}, "components", "A-103")
	if got := b.FirstLinked(phone, "holder").Get("department"); got != "Purchasing" {
		t.Errorf("the phone is with the Alex of %s", got)
	}
	scanner, _ := b.Find(book.Scope{}, "components", "A-101")
	w.Write(scanner.Set(map[string]string{"serial": "123456789012"}))
	w.load("components", sample(t, "06"), "7 unchanged; "+problems, currency("USD"))
}

func TestDuplicatesOfTwoCustomers(t *testing.T) {
	w := newWorld(t)
	v := w.load("components", sample(t, "07"), "4 new; 2 merged; 6 held contradiction; 7 held contradiction")
	if got := v.GetHeld()[0].GetLines(); !slices.Equal(got, []uint32{6, 7}) {
		t.Errorf("line 6 is named with %v", got)
	}
	w.has("components", "customer|tag|name|serial|location|state",
		"firm-a|INV-1|PC-01|EC1001|HQ > Floor 1|in use",
		"firm-a|INV-2|PC-02|EC1002|HQ > Floor 2|in use",
		"firm-a|INV-0|PC-01|EC0907|HQ > Store|retired",
		"firm-b|INV-1|PC-01|EC2001|HQ|in use")
}

func TestSecondSource(t *testing.T) {
	w := newWorld(t)
	w.loadPeople()
	w.loadWorkbook()
	before := w.all()
	v := w.load("components", sample(t, "08"), "2 new; 2 changed; 4 Primary user UPN=nobody.known@firm-a.example")
	if !strings.Contains(fmt.Sprint(v.GetRows()[1].GetDifferences()), "LT-FINANCE") {
		t.Errorf("the preview lacks the new name: %v", v.GetRows()[1])
	}
	w.has("components", "tag|name|serial|manufacturer|model|holder|bought|cost|OS version",
		"000042|lt-042|SX4410A|Example Computers|Book 14|Zofia Przykładowa|2026-04-03|EUR 1149.90|10.0.26100.1000",
		"000043|LT-FINANCE|123456789012|Example Computers|||2025-12-31|EUR 1188.81|10.0.26100.1000",
		"000044|sim-044|||||2024-02-29|EUR 0.00|",
		"000045|srv-045|0077120||||2022-06-15|EUR 5200.00|",
		"000046|lt-046|SX4410E||||2019-01-07||",
		"|LT-050|SX5000Z|Example Computers|Book 14||||10.0.26100.1000",
		"|TABLET-9||Sample Mobile|Tab 10||||17.10")
	w.undo()
	if diff := cmp.Diff(before, w.all()); diff != "" {
		t.Errorf("after undo (-want +got):\n%s", diff)
	}
}
