package storetest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	registerv1 "warren/api/warren/register/v1"
	"warren/api/warren/register/v1/registerv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/rows"
	"warren/consensus/state"
	"warren/feature/register/book"
	"warren/feature/register/store"
	"warren/internal/rpc"
	"warren/node/caller"
	"warren/node/host/hosttest"
)

// World is an admin's machine with an initially empty register. It also acts as the fake
// controller.
type World struct {
	*hosttest.World
	Register *store.Register
	// Ctx is the context of a request by the admin.
	Ctx context.Context
	// Devices holds the device facts that Register.Facts returns.
	Devices []*registerv1.Facts
	// Mux has the fake controller's routes. Tests may add more.
	Mux *http.ServeMux
	// AlterFetch, unless nil, changes each of the fake controller's answers to Fetch.
	AlterFetch func(*registerv1.FetchResponse)
	// FormerCustomers is the fake controller's answer to HandBack.
	FormerCustomers []*warrenv1.StoredDocument

	t testing.TB
	// mu guards signed, which holds the fake controller's rows.
	mu     sync.Mutex
	signed rows.Set
}

// New makes a World. Each customer gets a machine named CODE-pc, so that the mesh knows the
// customer.
func New(t testing.TB, customers ...string) *World {
	t.Helper()
	w := &World{World: hosttest.New(t), Ctx: caller.As(t.Context(), hosttest.Technician), Mux: http.NewServeMux(), t: t}
	for _, code := range customers {
		w.Device(code+"-pc", code+"-pc", func(d *warrenv1.DeviceRecord) { d.Customer = code })
	}

	path, service := rpc.Service(registerv1connect.RegisterCopyServiceHandler).Handler(w)
	w.Mux.Handle(path, service)
	w.Controller = w.Mux
	w.Order = w.ApplyCommand

	w.Reopen()
	return w
}

// Reopen replaces Register, as a restart of the node does.
func (w *World) Reopen() {
	w.Register = &store.Register{Facts: func(context.Context) []*registerv1.Facts { return w.Devices }}
	w.Register.Feature().Open(w.Host)
}

// ApplyCommand applies a command as the controllers do. It stores the rows of a RowsChanged, and
// accepts any other command without storing it.
func (w *World) ApplyCommand(m proto.Message) (_ uint64, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	body, _ := m.(*warrenv1.RowsChanged)
	if w.signed, _, err = w.signed.Put(body.GetBatches(), w.Log(), time.Now(), rows.MaxBytes); errors.Is(err, rows.ErrStale) {
		err = fmt.Errorf("%w: %w", state.ErrStale, err)
	}
	return 0, err
}

// Fetch implements CopyService, with one batch in each answer.
func (w *World) Fetch(_ context.Context, req *registerv1.FetchRequest) (*registerv1.FetchResponse, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	answer := &registerv1.FetchResponse{Sequence: w.signed.Sequence(), Scope: "all", Current: true}
	for batch := range w.signed.After(req.GetAfter(), nil) {
		answer.Batches = append(answer.Batches, batch)
		answer.More = batch.GetSequence() < answer.GetSequence()
		answer.Sequence = batch.GetSequence()
		break
	}

	if w.AlterFetch != nil {
		w.AlterFetch(answer)
	}
	return answer, nil
}

// HandBack implements CopyService. It stores nothing, and answers with w.FormerCustomers.
func (w *World) HandBack(context.Context, *registerv1.HandBackRequest) (*registerv1.HandBackResponse, error) {
	return &registerv1.HandBackResponse{FormerCustomers: w.FormerCustomers}, nil
}

// LoseRows empties the fake controller's register, as a restore of an early backup does.
func (w *World) LoseRows() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.signed = rows.Set{}
}

// Book opens the register.
func (w *World) Book() *book.Book {
	w.t.Helper()
	b, err := w.Register.Open(w.Ctx)
	if err != nil {
		w.t.Fatal(err)
	}
	return b
}

// Write writes edits as one change.
func (w *World) Write(edits ...book.Edit) store.WriteResult {
	w.t.Helper()
	written, err := w.Register.Write(w.Ctx, store.Change{Cause: "edit", Edits: edits})
	if err != nil {
		w.t.Fatal(err)
	}
	return written
}

// AddRow writes a new row, and returns it. keysAndValues alternates between a field's key and its
// value in stored form.
func (w *World) AddRow(table, customer string, keysAndValues ...string) *book.Row {
	w.t.Helper()
	values := map[string]string{}
	for pair := range slices.Chunk(keysAndValues, 2) {
		values[pair[0]] = pair[1]
	}

	row := book.NewRow(table, customer)
	w.Write(row.Set(values))
	return w.Book().Row(row.ID)
}
