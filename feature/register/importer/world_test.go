package importer

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	registerv1 "warren/api/warren/register/v1"
	"warren/api/warren/register/v1/registerv1connect"
	"warren/consensus/policy"
	"warren/feature/register/book"
	"warren/feature/register/editing"
	"warren/feature/register/store/storetest"
	"warren/internal/rpc"
	"warren/node/host/hosttest"
)

type request = registerv1.ImportRequest

// world is a register with the customers Firm A and Firm B.
type world struct {
	*storetest.World
	t       *testing.T
	service *service
	// change is that of the last import.
	change string
}

func newWorld(t *testing.T) *world {
	w := &world{World: storetest.New(t, "firm-a", "firm-b"), t: t}
	w.service = newService(w.Register)
	return w
}

func sample(t testing.TB, number string) string {
	t.Helper()
	files, err := os.ReadDir("testdata")
	if i := slices.IndexFunc(files, func(f os.DirEntry) bool { return strings.HasPrefix(f.Name(), number) }); i >= 0 {
		var data []byte
		if data, err = os.ReadFile("testdata/" + files[i].Name()); err == nil {
			return string(data)
		}
	}
	t.Fatalf("sample %s: %v", number, err)
	return ""
}

// try imports a file, for Firm A unless an option says otherwise.
func (w *world) try(table, file string, options ...func(*request)) (v *registerv1.ImportPreview, err error) {
	req := &request{Table: table, Customer: "Firm A", File: &registerv1.ImportPart{Data: []byte(file)}}
	for _, o := range options {
		o(req)
	}
	err = w.service.runImport(w.Ctx, req, func(m *registerv1.ImportResponse) error {
		w.change = m.GetChange()
		if m.GetPreview() != nil {
			v = m.GetPreview()
		}
		return nil
	})
	return v, err
}

// load imports a file and compares its summary. Then the same file must change nothing.
func (w *world) load(table, file, want string, options ...func(*request)) *registerv1.ImportPreview {
	w.t.Helper()
	v, err := w.try(table, file, options...)
	if err != nil {
		w.t.Fatal(err)
	}
	if got := summary(v); got != want {
		w.t.Errorf("got  %s\nwant %s", got, want)
	}
	change := w.change
	if again, err := w.try(table, file, options...); err != nil || again.GetAdded()+again.GetChanged() > 0 || w.change != "" {
		w.t.Errorf("the same file again: %s, %v", summary(again), err)
	}
	w.change = change
	return v
}

func currency(code string) func(*request) { return func(r *request) { r.Currency = code } }

func dates(order string) func(*request) { return func(r *request) { r.Dates = order } }

func mapping(pairs ...string) func(*request) {
	return func(r *request) {
		r.Columns = map[string]string{}
		for pair := range slices.Chunk(pairs, 2) {
			r.Columns[pair[0]] = pair[1]
		}
	}
}

// summary has the counts that are not zero, and the remarks.
func summary(v *registerv1.ImportPreview) string {
	var parts []string
	for i, n := range []uint32{v.GetAdded(), v.GetChanged(), v.GetUnchanged(), v.GetMerged(), uint32(len(v.GetVendors()))} {
		if n > 0 {
			parts = append(parts, fmt.Sprint(n, " ", []string{"new", "changed", "unchanged", "merged", "vendors"}[i]))
		}
	}
	for _, r := range v.GetQuestions() {
		parts = append(parts, "asks "+r.GetCode())
	}
	for _, r := range v.GetProblems() {
		parts = append(parts, fmt.Sprintf("%d %s=%s", r.GetLine(), r.GetColumn(), r.GetText()))
	}
	for _, r := range v.GetHeld() {
		parts = append(parts, fmt.Sprintf("%d held %s", r.GetLine(), r.GetCode()))
	}
	for _, r := range v.GetSkipped() {
		parts = append(parts, fmt.Sprintf("%d %s", r.GetLine(), r.GetCode()))
	}
	for _, r := range v.GetNotes() {
		parts = append(parts, "notes "+r.GetCode())
	}
	return strings.Join(parts, "; ")
}

// has compares the rows of a table, in any order, by the fields that keys names.
func (w *world) has(table, keys string, want ...string) {
	w.t.Helper()
	var got []string
	for r := range w.Book().Rows(table) {
		got = append(got, w.shown(r, keys))
	}
	slices.Sort(got)
	slices.Sort(want)
	if diff := cmp.Diff(want, got); diff != "" {
		w.t.Errorf("%s by %s (-want +got):\n%s", table, keys, diff)
	}
}

// all is the whole register.
func (w *world) all() map[book.ID]book.Fields {
	out := map[book.ID]book.Fields{}
	for r := range w.Book().Rows("") {
		out[r.ID] = r.Fields
	}
	return out
}

// inProcess calls a handler with the context of the request.
type inProcess struct{ http.Handler }

func (h inProcess) Do(r *http.Request) (*http.Response, error) {
	answer := httptest.NewRecorder()
	h.ServeHTTP(answer, r)
	return answer.Result(), nil
}

// undo takes the last import back.
func (w *world) undo() {
	w.t.Helper()
	route := editing.Feature(w.Register).Local(hosttest.Local())[0]
	client := registerv1connect.NewRegisterServiceClient(rpc.Client(inProcess{route.Handler}, "http://node"))
	if r, err := client.Undo(w.Ctx, &registerv1.UndoRowsRequest{Name: &registerv1.RowName{Row: w.change}}); err != nil || len(r.GetKept()) > 0 {
		w.t.Fatalf("undo: %v, %v", r, err)
	}
}

// shown returns the fields of a row that keys names, with | between them as there.
func (w *world) shown(r *book.Row, keys string) string {
	var cells []string
	for key := range strings.SplitSeq(keys, "|") {
		cells = append(cells, w.Book().DisplayValue(r, key))
		if key == "customer" {
			cells[len(cells)-1] = r.Customer
		}
	}
	return strings.Join(cells, "|")
}

func allRights() policy.RegisterRights {
	return policy.RegisterRights{Read: policy.Owners{All: true}, Write: policy.Owners{All: true}}
}
