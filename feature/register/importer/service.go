package importer

import (
	"cmp"
	"context"
	"crypto/rand"
	"strings"
	"sync"
	"time"

	registerv1 "warren/api/warren/register/v1"
	"warren/api/warren/register/v1/registerv1connect"
	"warren/feature/register/book"
	"warren/feature/register/sheet"
	"warren/feature/register/store"
	"warren/feature/register/value"
	"warren/internal/retry"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/proposer"
)

// service implements ImportService.
type service struct {
	register *store.Register
	// turn is held by the import that runs. Two at once would both add the rows that are missing.
	turn chan struct{}

	mu      sync.Mutex
	uploads map[string][]byte
}

// Feature serves ImportService.
func Feature(r *store.Register) host.Feature {
	return host.Feature{Local: func(l host.Local) []host.Route {
		return []host.Route{host.Service(rpc.Service(registerv1connect.RegisterImportServiceHandler).Handler(newService(r), l.Options()))}
	}}
}

func newService(register *store.Register) *service {
	return &service{register: register, turn: make(chan struct{}, 1), uploads: map[string][]byte{}}
}

// The bounds of the files that wait for their Import.
const maxUploads, uploadLife = 4, time.Minute

// writer is the register, for a caller who may write some of it.
func (s *service) writer(ctx context.Context) (*store.Register, error) {
	rights, err := s.register.Rights(ctx)
	if err == nil && rights.Write.None() {
		err = store.MayWrite(rights, "")
	}
	return s.register, err
}

func (s *service) Upload(ctx context.Context, part *registerv1.ImportPart) (*registerv1.ImportPart, error) {
	if _, err := s.writer(ctx); err != nil {
		return nil, err
	}
	data, err := s.take(part)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.uploads) >= maxUploads {
		return nil, fault.New(fault.Unavailable, "%d files are waiting to be imported on this machine", maxUploads).Try("again in a minute")
	}
	name := rand.Text()
	s.uploads[name] = data
	time.AfterFunc(uploadLife, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.uploads, name)
	})
	return &registerv1.ImportPart{Upload: name}, nil
}

// take gives a part with those before it, and forgets them.
func (s *service) take(part *registerv1.ImportPart) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before, found := s.uploads[part.GetUpload()]
	delete(s.uploads, part.GetUpload())
	switch {
	case !found && part.GetUpload() != "":
		return nil, fault.New(fault.Unavailable, "the first parts of the file are no longer there").Try("again")
	case len(before)+len(part.GetData()) > sheet.MaxBytes:
		return nil, fault.New(fault.Invalid, "the file has more than %d MB", sheet.MaxBytes>>20).Try("split it, or copy only the list into a new file")
	}
	return append(before, part.GetData()...), nil
}

func (s *service) Import(ctx context.Context, req *registerv1.ImportRequest, stream registerv1connect.ImportServiceImportServerStream) error {
	return s.run(ctx, req, stream.Send)
}

func (s *service) run(ctx context.Context, req *registerv1.ImportRequest, send func(*registerv1.ImportResponse) error) error {
	r, err := s.writer(ctx)
	if err != nil {
		return err
	}
	data, err := s.take(req.GetFile())
	if err != nil {
		return err
	}
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	p, err := planFor(ctx, r, req, data)
	if err != nil {
		return err
	}
	if v, n := p.Preview, int(req.GetLimit()); n > 0 {
		v.Problems = v.Problems[:min(n, len(v.Problems))]
		v.Held = v.Held[:min(n, len(v.Held))]
		v.Skipped = v.Skipped[:min(n, len(v.Skipped))]
	}
	total := uint32(len(p.Edits))
	writes := total > 0 && !req.GetDryRun()
	if stale := p.Preview.GetFreshness().GetStale(); writes && stale != "" {
		// An old copy lacks rows, which would then be added twice.
		return fault.New(fault.Unavailable, "nothing was imported, because %s", stale).Try("again when warren status shows a leader; --dry-run works meanwhile")
	}
	if err := send(&registerv1.ImportResponse{Preview: p.Preview, Total: total}); err != nil || !writes {
		return err
	}
	written, err := r.Write(ctx, store.Change{Cause: "import", Edits: p.Edits, Progress: func(done int) {
		_ = send(&registerv1.ImportResponse{Done: uint32(done), Total: total}) // if the caller has left, ctx ends
	}})
	if written.Rows > 0 {
		_ = send(&registerv1.ImportResponse{Done: uint32(written.Rows), Total: total, Change: written.Change.String()}) // as above
	}
	return err
}

// planFor checks a request, and plans it on the caller's Book.
func planFor(ctx context.Context, r *store.Register, req *registerv1.ImportRequest, data []byte) (plan, error) {
	table, err := book.TableOf(req.GetTable())
	if err != nil {
		return plan{}, err
	}
	o := options{
		Licences: strings.HasPrefix(strings.ToLower(req.GetTable()), "licen"), Dates: value.Order(strings.ToLower(req.GetDates())),
		Currency: value.Currency(strings.TrimSpace(req.GetCurrency())), Sheet: req.GetSheet(), Columns: req.GetColumns(),
	}
	switch {
	case o.Dates != "" && o.Dates != value.DMY && o.Dates != value.MDY:
		return plan{}, fault.New(fault.Invalid, "%.20q is no order of dates", req.GetDates()).Try("--dates dmy or --dates mdy")
	case o.Currency == "" && req.GetCurrency() != "":
		return plan{}, fault.New(fault.Invalid, "%.20q is no currency", req.GetCurrency()).Try("a code of ISO 4217, as in --currency EUR")
	}
	f, err := sheet.Read(data)
	if err != nil {
		return plan{}, err
	}
	var b *book.Book
	// An election is waited for, as a write does.
	for giveUp := time.Now().Add(proposer.Patience); ; {
		if b, o.Scope, err = r.OpenFor(ctx, req.GetCustomer()); err != nil {
			return plan{}, err
		}
		if b.Freshness.GetStale() == "" || req.GetDryRun() || time.Now().After(giveUp) || !retry.Pause(ctx, time.Second/2) {
			break
		}
	}
	if home, err := r.Home(ctx, b, o.Scope); err == nil {
		o.Homes = []string{home}
	} else if fault.KindOf(err) != fault.Invalid {
		return plan{}, err
	}
	o.Customer = customers(ctx, r)
	return makePlan(b, table, f, o)
}

// customers knows those that the caller may see, by code and by name. A name that two have is neither's.
func customers(ctx context.Context, r *store.Register) func(string) (string, bool) {
	profiles, _ := r.Host.Records.Profiles(ctx) // without them only codes are known
	codes, named := map[string]bool{}, map[string][]string{}
	for _, code := range r.Host.Records.Customers(ctx) {
		name := bare(cmp.Or(profiles[code].GetName(), code))
		codes[code] = true
		named[name] = append(named[name], code)
	}
	return func(word string) (string, bool) {
		if code := identity.CustomerCode(strings.TrimSpace(word)); codes[code] {
			return code, true
		}
		if same := named[bare(word)]; len(same) == 1 {
			return same[0], true
		}
		return "", false
	}
}
