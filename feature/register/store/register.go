package store

import (
	"context"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	registerv1 "warren/api/warren/register/v1"
	"warren/api/warren/register/v1/registerv1connect"
	"warren/consensus/policy"
	"warren/consensus/rows"
	"warren/feature/register/book"
	"warren/internal/retry"
	"warren/internal/rpc"
	"warren/node/controller"
	"warren/node/fault"
	"warren/node/host"
)

// Register gives access to the register on one member. It can be used once the node has opened its
// Feature.
type Register struct {
	// Facts returns the facts of the devices that the local caller of ctx may read. For unchanged
	// devices it should return the same pointers, so that the last Book can be reused cheaply.
	Facts func(ctx context.Context) []*registerv1.Facts
	// Host gives the packages that build on the register access to the node.
	Host host.Host

	copy localCopy

	// mu guards cached.
	mu     sync.Mutex
	cached cachedBook
}

// cachedBook is the Book that Open made last, with the inputs that it was made of.
type cachedBook struct {
	book    *book.Book
	rows    rows.Set
	devices []*registerv1.Facts
	// trustLen is the length of the trust log. The Book depends on that log, which shows the
	// machines that have joined with a loan's invite.
	trustLen uint64
	usedAt   time.Time
}

// Feature returns the feature that keeps this machine's copy current. On a controller it also
// serves the rows to other machines.
func (r *Register) Feature() host.Feature {
	return host.Feature{
		Open: func(h host.Host) {
			r.Host = h
			r.copy.host = &r.Host
			r.copy.updateLock = make(chan struct{}, 1)
		},
		Parts: func() ([]host.Part, error) {
			return []host.Part{{Name: "register", Run: r.keepCurrent, Problems: r.copy.listProblems, Optional: true}}, nil
		},
		Controller: func() []controller.Route {
			path, handler := rpc.Service(registerv1connect.RegisterCopyServiceHandler).Handler(copyService{&r.Host}, controller.BulkOptions()...)
			return []controller.Route{{Path: path, Access: controller.People, Handler: handler}}
		},
	}
}

// keepCurrent refreshes the copy in the background until ctx ends. It also frees the cached Book
// when the Book has not been used for a minute, or may hold erased text.
func (r *Register) keepCurrent(ctx context.Context) error {
	const minPause, maxPause = time.Second / 2, time.Minute
	for {
		var stateChanged <-chan struct{}
		viewChanged := r.Host.Machine.View.Watch()
		ctrl := r.Host.Controller
		if ctrl != nil {
			stateChanged = ctrl.State().Watch()
		}
		// A controller refreshes only if its replica differs from the copy. Any other machine has
		// to ask to find out.
		if ctrl == nil || ctrl.State().Snapshot().Rows() != r.copy.currentRows() {
			r.copy.refresh(ctx)
		}

		pause := maxPause
		if r.copy.isRecovering() {
			pause = handBackInterval
		}

		r.mu.Lock()
		if time.Since(r.cached.usedAt) > maxPause || r.cached.rows.Erased() != r.copy.currentRows().Erased() {
			r.cached = cachedBook{}
		}
		r.mu.Unlock()

		if !retry.Pause(ctx, minPause) {
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-viewChanged:
		case <-stateChanged:
		case <-time.After(pause):
		}
	}
}

// Rights returns the rights of the local caller of ctx, or an error if the caller may read nothing.
func (r *Register) Rights(ctx context.Context) (policy.RegisterRights, error) {
	technician, err := r.Host.Caller.Who(ctx)
	if err != nil {
		return policy.RegisterRights{}, err
	}
	rights := r.Host.Machine.View.RegisterRights(technician)
	if rights.Read.None() {
		return rights, fault.New(fault.Denied, "the policy does not let %s read the register", technician.Name).
			Try(`ask an admin for a grant with "register": "read"`).Because("no-register").Says(fault.NotGranted)
	}
	return rights, nil
}

// Open refreshes the copy, and returns a Book with the rows that the local caller of ctx may read.
func (r *Register) Open(ctx context.Context) (*book.Book, error) {
	rights, err := r.Rights(ctx)
	if err != nil {
		return nil, err
	}

	var devices []*registerv1.Facts
	var fetching sync.WaitGroup
	fetching.Go(func() { devices = r.Facts(ctx) })
	signed, freshness := r.copy.refresh(ctx)
	fetching.Wait()
	if freshness.GetConfirmed() == 0 && signed.Sequence() == 0 {
		return nil, fault.New(fault.Unavailable, "this machine has no copy of the register yet, and %s", freshness.GetStale()).Try("warren status").
			Says(fault.CopyOutdated)
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	trustLen := r.Host.Machine.Trust().Len()
	shared := r.cached.reuseBook(signed, devices, rights, trustLen)
	if shared == nil {
		shared = book.NewWithJoins(signed, devices, rights, r.Joined)
	}
	r.cached = cachedBook{book: shared, rows: signed, devices: devices, trustLen: trustLen, usedAt: time.Now()}

	// The cached Book is shared, so the freshness goes into a shallow copy.
	b := *shared
	b.Freshness = freshness
	return &b, nil
}

// reuseBook returns the cached Book if the inputs are unchanged, or an updated Book if only the
// rows have changed. It returns nil if a new Book has to be made.
func (c cachedBook) reuseBook(signed rows.Set, devices []*registerv1.Facts, rights policy.RegisterRights, trustLen uint64) *book.Book {
	sameFacts := func(a, b *registerv1.Facts) bool { return a == b || proto.Equal(a, b) }
	switch {
	case c.book == nil, c.trustLen != trustLen, !slices.EqualFunc(c.devices, devices, sameFacts), !reflect.DeepEqual(c.book.Rights, rights):
		return nil
	case c.rows != signed:
		return c.book.Updated(signed)
	}
	return c.book
}

// OpenFor is like Open, and also returns the Scope that customer selects. customer is a customer's
// code or name, "-" for the provider, or "" for all customers.
func (r *Register) OpenFor(ctx context.Context, customer string) (*book.Book, book.Scope, error) {
	b, err := r.Open(ctx)
	customer = strings.TrimSpace(customer)
	if err != nil || customer == "" {
		return b, book.Scope{}, err
	}

	code, err := r.ResolveCustomer(ctx, customer)
	if err == nil && !b.Rights.Read.Has(code) {
		err = fault.New(fault.Denied, "the policy does not let you read the register of %s", ownerName(code)).Try("ask an admin").Says(fault.NotGranted)
	}
	return b, book.ScopeOf(code), err
}

// ResolveCustomer returns the code of the customer with the given code or name, if the local caller
// of ctx may see that customer. For "-", which stands for the provider, it returns "".
func (r *Register) ResolveCustomer(ctx context.Context, codeOrName string) (string, error) {
	if codeOrName == "-" {
		return "", nil
	}
	return r.Host.Records.Customer(ctx, codeOrName)
}

// WritableCustomers returns the sorted codes of the customers whose rows the local caller of ctx may write.
// The code "" stands for the provider.
func (r *Register) WritableCustomers(ctx context.Context, b *book.Book) []string {
	codes := append([]string{""}, r.Host.Records.Customers(ctx)...)
	return slices.DeleteFunc(codes, func(code string) bool { return !b.Rights.Write.Has(code) })
}

// CustomerForNewRow returns the code of the customer that a new row belongs to. If the scope names
// a customer, that is the result. Otherwise the result is the provider, if the local caller of ctx
// may write the provider's rows. Failing that, it is the only customer whose rows the caller may
// write.
func (r *Register) CustomerForNewRow(ctx context.Context, b *book.Book, scope book.Scope) (string, error) {
	if scope.OneCustomer || b.Rights.Write.Has("") {
		return scope.Customer, CheckMayWrite(b.Rights, scope.Customer)
	}

	switch codes := r.WritableCustomers(ctx, b); len(codes) {
	case 0:
		return "", CheckMayWrite(b.Rights, "")
	case 1:
		return codes[0], nil
	default:
		return "", fault.New(fault.Invalid, "it is not clear which customer is meant").Try("--customer with one of %s", fault.FirstNames(codes)).
			Says(fault.ChooseCustomer)
	}
}

// SignedRows refreshes the copy and returns all its rows, without checking any rights. It is meant
// for a controller's own background work.
func (r *Register) SignedRows(ctx context.Context) (rows.Set, *registerv1.Freshness) {
	return r.copy.refresh(ctx)
}

// NewestRow returns the newest version of a row in this machine's copy, or nil. It asks no controller
// and checks no rights: it is for a row that the caller has just written.
func (r *Register) NewestRow(id book.ID) *book.Row {
	if history := r.copy.currentRows().History(id); len(history) > 0 {
		return new(book.RowOf(id, history[0]))
	}
	return nil
}

// CheckMayWrite returns an error unless the rights allow writing a customer's rows.
func CheckMayWrite(rights policy.RegisterRights, customer string) error {
	if rights.Write.Has(customer) {
		return nil
	}

	what := "the register"
	if !rights.Write.None() {
		what += " of " + ownerName(customer)
	}
	return fault.New(fault.Denied, "the policy does not let you write %s", what).Try(`ask an admin for a grant with "register": "write"`).Says(fault.OnlyWatches)
}

func ownerName(code string) string {
	if code == "" {
		return "the provider"
	}
	return code
}
