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

// Register is the register on one member. It can be used once its Feature is open.
type Register struct {
	// Facts gives the devices that the local caller of ctx may read. Equal answers should be
	// the same pointers, so that a Book can be used again.
	Facts func(ctx context.Context) []*registerv1.Facts
	// Host is the member's, for the packages that build on the register.
	Host host.Host

	copy localCopy

	mu   sync.Mutex
	last opened
}

// opened is a Book and what it was made of.
type opened struct {
	book    *book.Book
	rows    rows.Set
	devices []*registerv1.Facts
	// entries is the length of the trust log.
	entries uint64
	used    time.Time
}

// Feature keeps this machine's copy, and on a controller serves the others'.
func (r *Register) Feature() host.Feature {
	return host.Feature{
		Open: func(h host.Host) {
			r.Host = h
			r.copy.host, r.copy.turn = &r.Host, make(chan struct{}, 1)
		},
		Parts: func() ([]host.Part, error) {
			return []host.Part{{Name: "register", Run: r.follow, Problems: r.copy.problems, Optional: true}}, nil
		},
		Controller: func() []controller.Route {
			path, handler := rpc.Service(registerv1connect.RegisterCopyServiceHandler).Handler(copyService{&r.Host}, controller.Options()...)
			return []controller.Route{{Path: path, Access: controller.People, Handler: handler}}
		},
	}
}

// follow keeps the copy current while nobody asks, and frees a Book that nobody uses.
func (r *Register) follow(ctx context.Context) error {
	const atMost, atLeast = time.Second / 2, time.Minute
	for {
		var applied <-chan struct{}
		changed, c := r.Host.Machine.View.Watch(), r.Host.Controller
		if c != nil {
			applied = c.State().Watch()
		}
		if c == nil || c.State().Snapshot().Rows() != r.copy.now() {
			r.copy.refresh(ctx)
		}
		r.mu.Lock()
		if time.Since(r.last.used) > atLeast || r.last.rows.Erased() != r.copy.now().Erased() {
			r.last = opened{}
		}
		r.mu.Unlock()
		if !retry.Pause(ctx, atMost) {
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-applied:
		case <-time.After(atLeast):
		}
	}
}

// Rights are those of the local caller of ctx. It refuses one who may read nothing.
func (r *Register) Rights(ctx context.Context) (policy.RegisterRights, error) {
	t, err := r.Host.Caller.Who(ctx)
	if err != nil {
		return policy.RegisterRights{}, err
	}
	rights := r.Host.Machine.View.RegisterRights(t)
	if rights.Read.None() {
		return rights, fault.New(fault.Denied, "the policy does not let %s read the register", t.Name).
			Try(`ask an admin for a grant with "register": "read"`).Because("no-register")
	}
	return rights, nil
}

// Open gives the local caller of ctx their Book.
func (r *Register) Open(ctx context.Context) (*book.Book, error) {
	rights, err := r.Rights(ctx)
	if err != nil {
		return nil, err
	}
	var devices []*registerv1.Facts
	var asking sync.WaitGroup
	asking.Go(func() { devices = r.Facts(ctx) })
	signed, freshness := r.copy.refresh(ctx)
	asking.Wait()
	if freshness.GetConfirmed() == 0 && signed.Sequence() == 0 && !r.early() {
		return nil, fault.New(fault.Unavailable, "this machine has no copy of the register yet, and %s", freshness.GetStale()).Try("warren status")
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	same := func(a, b *registerv1.Facts) bool { return a == b || proto.Equal(a, b) }
	entries := r.Host.Machine.Trust().Len()
	next := r.last.book
	switch l := r.last; {
	case next == nil || l.entries != entries || !slices.EqualFunc(l.devices, devices, same) || !reflect.DeepEqual(next.Rights, rights):
		next = nil
	case l.rows != signed:
		next = next.Updated(signed)
	}
	if next == nil {
		next = book.NewWithJoins(signed, devices, rights, r.Joined)
	}
	r.last = opened{book: next, rows: signed, devices: devices, entries: entries, used: time.Now()}
	b := *next
	b.Freshness = freshness
	return &b, nil
}

// OpenFor is Open with the Scope of a customer as people name one: by code or name, "-" for
// the provider, and nothing for all.
func (r *Register) OpenFor(ctx context.Context, customer string) (*book.Book, book.Scope, error) {
	b, err := r.Open(ctx)
	if customer = strings.TrimSpace(customer); err != nil || customer == "" {
		return b, book.Scope{}, err
	}
	code, err := r.Customer(ctx, customer)
	if err == nil && !b.Rights.Read.Has(code) {
		err = fault.New(fault.Denied, "the policy does not let you read the register of %s", ownerName(code)).Try("ask an admin")
	}
	return b, book.Of(code), err
}

// Customer gives the code of a customer that the local caller of ctx may see. "-" is the provider.
func (r *Register) Customer(ctx context.Context, word string) (string, error) {
	if word == "-" {
		return "", nil
	}
	return r.Host.Records.Customer(ctx, word)
}

// Writable gives the codes of the customers whose rows the local caller of ctx may write,
// sorted. "" is the provider.
func (r *Register) Writable(ctx context.Context, b *book.Book) []string {
	return slices.DeleteFunc(append([]string{""}, r.Host.Records.Customers(ctx)...), func(code string) bool { return !b.Rights.Write.Has(code) })
}

// Home is the customer that gets a new row: the chosen one, else the provider, else the only
// one that the local caller of ctx may write.
func (r *Register) Home(ctx context.Context, b *book.Book, s book.Scope) (string, error) {
	if s.Only || b.Rights.Write.Has("") {
		return s.Customer, MayWrite(b.Rights, s.Customer)
	}
	switch codes := r.Writable(ctx, b); len(codes) {
	case 0:
		return "", MayWrite(b.Rights, "")
	case 1:
		return codes[0], nil
	default:
		return "", fault.New(fault.Invalid, "it is not clear which customer is meant").Try("--customer with one of %s", fault.FirstNames(codes))
	}
}

// Signed gives all rows that this machine holds, whoever asks. It is for a controller's own work.
func (r *Register) Signed(ctx context.Context) (rows.Set, *registerv1.Freshness) {
	return r.copy.refresh(ctx)
}

// Newest is the newest version of a row that this machine holds, or nil. It asks nobody and
// checks no rights: it is for a row that the caller has just written.
func (r *Register) Newest(id book.ID) *book.Row {
	if history := r.copy.now().History(id); len(history) > 0 {
		return new(book.RowOf(id, history[0]))
	}
	return nil
}

// MayWrite refuses rights that do not cover a customer's rows.
func MayWrite(rights policy.RegisterRights, customer string) error {
	if rights.Write.Has(customer) {
		return nil
	}
	what := "the register"
	if !rights.Write.None() {
		what += " of " + ownerName(customer)
	}
	return fault.New(fault.Denied, "the policy does not let you write %s", what).Try(`ask an admin for a grant with "register": "write"`)
}

func ownerName(code string) string {
	if code == "" {
		return "the provider"
	}
	return code
}
