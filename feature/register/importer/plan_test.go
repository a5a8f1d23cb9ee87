package importer

import (
	"encoding/csv"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	registerv1 "warren/api/warren/register/v1"
	"warren/consensus/policy"
	"warren/consensus/rows"
	"warren/feature/register/book"
	"warren/feature/register/export"
	"warren/feature/register/sheet"
	"warren/feature/register/store"
	"warren/internal/testing/waittest"
	"warren/node/fault"
)

// randomFile has few different values, so that its lines meet each other and stored rows.
func randomFile(r *rand.Rand) string {
	columns := [][]string{
		{"Name", "a", "A", "b", "c", "d, e; f", "=1+1", "Total", "'g"},
		{"Tag", "", "", "1", "2", "003", "4", "n/a"},
		{"Serial", "", "", "S1", "s 1", "S2", "S3", "1.2E+11", "none", "'1.2E+11"},
		{"Location", "X", "Y", "two\nlines", "+1", "#N/A"},
		{"Vendor", "V", "v", "W; Inc."},
		{"Needs", "a", "b", "1", "a, c", "V"},
		{"Cost", "€1", "JPY 1200", "£-2.50", "?"},
		{"Bought", "2026-01-02", "3.4.26"},
		{"Category", "Laptops", "Other"},
		{"Client", "Firm B"},
		{"Serial (old)", "17.10", "@x"},
	}
	r.Shuffle(len(columns)-1, func(i, j int) { columns[i+1], columns[j+1] = columns[j+1], columns[i+1] })
	columns = columns[:2+r.IntN(len(columns)-1)]
	var text strings.Builder
	out := csv.NewWriter(&text)
	for line := range 2 + r.IntN(8) {
		var cells []string
		for _, c := range columns {
			switch {
			case line == 0:
				cells = append(cells, c[0])
			case r.IntN(3) == 0:
				cells = append(cells, "")
			default:
				cells = append(cells, c[1+r.IntN(len(c)-1)])
			}
		}
		_ = out.Write(cells)
	}
	out.Flush()
	return text.String()
}

func (w *world) export(table, format string) string {
	w.t.Helper()
	b := w.Book()
	data, err := export.Encode(b, slices.Collect(b.Rows(table)), b.Table(table), format)
	if err != nil {
		w.t.Fatal(err)
	}
	return string(data)
}

// exportsChangeNothing imports each table's export, in both formats.
func (w *world) exportsChangeNothing(tables ...string) {
	w.t.Helper()
	for _, table := range tables {
		want := ""
		if n := len(slices.Collect(w.Book().Rows(table))); n > 0 {
			want = fmt.Sprint(n, " unchanged")
		}
		for _, format := range []string{"csv", "xlsx"} {
			if v, err := w.try(table, w.export(table, format)); err != nil || summary(v) != want {
				w.t.Fatalf("the %s export: %s, %v, %v\n%s", format, summary(v), v.GetRows(), err, w.export(table, "csv"))
			}
		}
	}
}

func TestRepeatsAndExportsChangeNothingAndUndoRestores(t *testing.T) {
	for seed := range waittest.Rounds[uint64](10, 60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w, r := newWorld(t), rand.New(rand.NewPCG(seed, 0))
			w.Devices = []*registerv1.Facts{{Device: "d1", Name: "c", Customer: "firm-a", Serial: "S3"}}
			for range 8 {
				before, file := w.all(), randomFile(r)
				t.Log(file)
				if _, err := w.try("components", file); err != nil {
					t.Fatal(err)
				}
				change := w.change
				if v, err := w.try("components", file); err != nil || w.change != "" {
					t.Fatalf("the same file again: %s, %v, %v", summary(v), v.GetRows(), err)
				}
				w.exportsChangeNothing("components")
				w.change = change
				if change != "" && r.IntN(3) == 0 {
					w.undo()
					if diff := cmp.Diff(before, w.all()); diff != "" {
						t.Fatalf("after undo (-want +got):\n%s", diff)
					}
				}
			}
		})
	}
}

func TestAnExportFillsAnotherRegister(t *testing.T) {
	from, to := newWorld(t), newWorld(t)
	from.loadPeople()
	for _, step := range [][2]string{{"components", "01"}, {"components", "04"}, {"components", "07"}, {"contracts", "03"}} {
		if _, err := from.try(step[0], sample(t, step[1]), currency("USD")); err != nil {
			t.Fatal(err)
		}
	}
	twin := from.AddRow("components", "", "name", "twin", "Preis", "high", "id", "7")
	from.AddRow("components", "", "name", "twin", "needs", twin.ID.String())
	from.load("components", "Name,Holder\ndesk,hanako@firm-a.example\n", "1 new")
	tables := []string{"people", "vendors", "contracts", "components"}
	from.exportsChangeNothing(tables...)
	for _, table := range tables {
		var want []string
		keys := "customer|name|tag|serial|email|phone|remote_days|cost|bought|start|notice|vendor|holder|needs|note|Preis"
		for r := range from.Book().Rows(table) {
			want = append(want, from.shown(r, keys))
		}
		to.load(table, from.export(table, "csv"), fmt.Sprint(len(want), " new"))
		to.has(table, keys, want...)
	}
}

func TestAnIDDecidesWithinItsCustomer(t *testing.T) {
	w := newWorld(t)
	own, other := w.AddRow("components", "firm-a", "name", "pc", "tag", "1"), w.AddRow("components", "firm-b", "name", "theirs")
	w.load("components", fmt.Sprintf("ID,Name,Tag\n%s,PC,2\n%s,copy,\n", own.ID, other.ID), "1 new; 1 changed")
	w.has("components", "customer|name|tag", "firm-a|PC|2", "firm-a|copy|", "firm-b|theirs|")
}

// planAs plans a file of components on an empty register.
func planAs(data []byte, table string, rights policy.RegisterRights, customers ...string) (plan, error) {
	f, err := sheet.Read(data)
	if err != nil {
		return plan{}, err
	}
	b := book.New(rows.Set{}, nil, rights)
	return makePlan(b, b.Table(table), f, options{DefaultCustomers: []string{"firm-a"}, Currency: "EUR", LookUpCustomer: func(word string) (string, bool) {
		code := strings.ReplaceAll(strings.ToLower(strings.TrimSpace(word)), " ", "-")
		return code, slices.Contains(customers, code)
	}})
}

func TestAnUnwritableCustomerIsLikeNone(t *testing.T) {
	all := policy.Owners{All: true}
	unwritable, _ := planAs([]byte(sample(t, "07")), "components", policy.RegisterRights{Read: all, Write: policy.Owners{Codes: []string{"firm-a"}}}, "firm-a", "firm-b")
	missing, _ := planAs([]byte(sample(t, "07")), "components", policy.RegisterRights{Read: all, Write: all}, "firm-a")
	if got := summary(unwritable.Preview); !proto.Equal(unwritable.Preview, missing.Preview) || got != "3 new; 2 merged; 6 held contradiction; 7 held contradiction; 8 held customer" {
		t.Errorf("unwritable: %v\nmissing: %v", unwritable.Preview, missing.Preview)
	}
}

func TestAFileInParts(t *testing.T) {
	w := newWorld(t)
	part := &registerv1.ImportPart{}
	for _, text := range []string{"Na", "me\nM\xc3"} {
		var err error
		if part, err = w.service.Upload(w.Ctx, &registerv1.ImportPart{Upload: part.GetUpload(), Data: []byte(text)}); err != nil {
			t.Fatal(err)
		}
	}
	last := func(r *request) { r.File.Upload = part.GetUpload() }
	if _, err := w.try("vendors", "\xbcller\n", last); err != nil {
		t.Fatal(err)
	}
	w.has("vendors", "name", "Müller")
	if _, err := w.try("vendors", "\xbcller\n", last); fault.KindOf(err) != fault.Unavailable {
		t.Errorf("the same parts again: %v", err)
	}
}

func TestTwoImportsAtOnceAddEachRowOnce(t *testing.T) {
	w, done := newWorld(t), make(chan error)
	for range 4 {
		go func() {
			req := &request{Table: "vendors", File: &registerv1.ImportPart{Data: []byte("Name\na\nb\n")}}
			done <- w.service.runImport(w.Ctx, req, func(*registerv1.ImportResponse) error { return nil })
		}()
	}
	for range 4 {
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
	w.has("vendors", "name", "a", "b")
}

// BenchmarkPlan has lines with keys, with one key for all, and with one name for all.
func BenchmarkPlan(b *testing.B) {
	for name, line := range map[string]string{"keys": "pc%d,T%[1]d,S%[1]d", "one key": "pc%d,T,S%[1]d", "one name": "pc,,1.%dE+11"} {
		for _, n := range []int{5_000, 50_000} {
			file := []byte("Name,Tag,Serial,Bought,Cost,Vendor,Needs,Rack\n")
			for i := range n {
				file = fmt.Appendf(fmt.Appendf(file, line, i), ",1/23/23,12.50,V%d,pc%d,R\n", i%100, i+1)
			}
			b.Run(fmt.Sprint(name, "/", n), func(b *testing.B) {
				all := policy.Owners{All: true}
				for b.Loop() {
					if _, err := planAs(file, "components", policy.RegisterRights{Read: all, Write: all}); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}

func FuzzPlan(f *testing.F) {
	for i := range 8 {
		for table := range 4 {
			f.Add([]byte(sample(f, fmt.Sprint("0", i+1))), uint8(table))
		}
	}
	f.Fuzz(func(t *testing.T, data []byte, table uint8) {
		all, tables := policy.Owners{All: true}, book.TableNames()
		p, err := planAs(data, tables[int(table)%len(tables)], policy.RegisterRights{Read: all, Write: all}, "firm-a")
		if err != nil {
			if fault.KindOf(err) != fault.Invalid {
				t.Fatal(err)
			}
			return
		}
		if _, err := proto.Marshal(p.Preview); err != nil || len(p.Edits) != int(p.Preview.GetAdded())+len(p.Preview.GetVendors()) {
			t.Fatalf("%d edits for %v: %v", len(p.Edits), p.Preview, err)
		}
		for _, e := range p.Edits {
			if e.Fields == "" || e.Fields.With(nil) != e.Fields || store.CheckSize(e) != nil {
				t.Fatalf("a row would have %q", e.Fields)
			}
		}
	})
}
