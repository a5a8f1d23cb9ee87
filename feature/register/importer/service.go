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
	// running is a lock that the running import holds. Two imports at once would both add the rows
	// that are missing.
	running chan struct{}

	mu sync.Mutex
	// uploads has the first parts of large files, by the random name that Upload has answered with.
	uploads map[string][]byte
}

// Feature serves ImportService.
func Feature(r *store.Register) host.Feature {
	return host.Feature{Local: func(l host.Local) []host.Route {
		return []host.Route{host.Service(rpc.Service(registerv1connect.RegisterImportServiceHandler).Handler(newService(r), l.Options()))}
	}}
}

func newService(register *store.Register) *service {
	return &service{register: register, running: make(chan struct{}, 1), uploads: map[string][]byte{}}
}

// These bound the number of files that wait for their Import, and the time that they wait.
const maxUploads, uploadLife = 4, time.Minute

// registerForWriter returns the register, or an error if the caller may write none of it.
func (s *service) registerForWriter(ctx context.Context) (*store.Register, error) {
	rights, err := s.register.Rights(ctx)
	if err == nil && rights.Write.None() {
		err = store.MayWrite(rights, "")
	}
	return s.register, err
}

func (s *service) Upload(ctx context.Context, part *registerv1.ImportPart) (*registerv1.ImportPart, error) {
	if _, err := s.registerForWriter(ctx); err != nil {
		return nil, err
	}
	data, err := s.takeUpload(part)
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

// takeUpload returns the data of the earlier parts of a file followed by this part, and deletes the
// earlier parts from s.uploads.
func (s *service) takeUpload(part *registerv1.ImportPart) ([]byte, error) {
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
	register, err := s.registerForWriter(ctx)
	if err != nil {
		return err
	}
	data, err := s.takeUpload(req.GetFile())
	if err != nil {
		return err
	}
	select {
	case s.running <- struct{}{}:
		defer func() { <-s.running }()
	case <-ctx.Done():
		return ctx.Err()
	}
	planned, err := planFor(ctx, register, req, data)
	if err != nil {
		return err
	}
	if limit := int(req.GetLimit()); limit > 0 {
		preview := planned.Preview
		preview.Problems = preview.Problems[:min(limit, len(preview.Problems))]
		preview.Held = preview.Held[:min(limit, len(preview.Held))]
		preview.Skipped = preview.Skipped[:min(limit, len(preview.Skipped))]
	}
	total := uint32(len(planned.Edits))
	writes := total > 0 && !req.GetDryRun()
	if stale := planned.Preview.GetFreshness().GetStale(); writes && stale != "" {
		// An old copy lacks rows, which would then be added twice.
		return fault.New(fault.Unavailable, "nothing was imported, because %s", stale).Try("%s; --dry-run works meanwhile", store.StaleHint(stale))
	}
	if err := send(&registerv1.ImportResponse{Preview: planned.Preview, Total: total}); err != nil || !writes {
		return err
	}
	written, err := register.Write(ctx, store.Change{Cause: "import", Edits: planned.Edits, Progress: func(done int) {
		_ = send(&registerv1.ImportResponse{Done: uint32(done), Total: total}) // if the caller has left, ctx ends
	}})
	if written.Rows > 0 {
		_ = send(&registerv1.ImportResponse{Done: uint32(written.Rows), Total: total, Change: written.Change.String()}) // as above
	}
	return err
}

// planFor checks a request, and plans it on the caller's Book.
func planFor(ctx context.Context, register *store.Register, req *registerv1.ImportRequest, data []byte) (plan, error) {
	table, err := book.TableOf(req.GetTable())
	if err != nil {
		return plan{}, err
	}
	opts := options{
		Licences: strings.HasPrefix(strings.ToLower(req.GetTable()), "licen"), Dates: value.Order(strings.ToLower(req.GetDates())),
		Currency: value.Currency(strings.TrimSpace(req.GetCurrency())), Sheet: req.GetSheet(), Columns: req.GetColumns(),
	}
	switch {
	case opts.Dates != "" && opts.Dates != value.DMY && opts.Dates != value.MDY:
		return plan{}, fault.New(fault.Invalid, "%.20q is no order of dates", req.GetDates()).Try("--dates dmy or --dates mdy")
	case opts.Currency == "" && req.GetCurrency() != "":
		return plan{}, fault.New(fault.Invalid, "%.20q is no currency", req.GetCurrency()).Try("a code of ISO 4217, as in --currency EUR")
	}
	file, err := sheet.Read(data)
	if err != nil {
		return plan{}, err
	}
	var b *book.Book
	// While the copy is stale, wait for the controllers to elect a leader, as a write does.
	deadline := time.Now().Add(proposer.Patience)
	for {
		if b, opts.Scope, err = register.OpenFor(ctx, req.GetCustomer()); err != nil {
			return plan{}, err
		}
		if b.Freshness.GetStale() == "" || req.GetDryRun() || time.Now().After(deadline) {
			break
		}
		if !retry.Pause(ctx, time.Second/2) {
			break
		}
	}
	if customer, err := register.CustomerForNewRow(ctx, b, opts.Scope); err == nil {
		opts.DefaultCustomers = []string{customer}
	} else if fault.KindOf(err) != fault.Invalid {
		return plan{}, err
	}
	opts.Customer = customerFinder(ctx, register)
	return makePlan(b, table, file, opts)
}

// customerFinder returns a function that finds the code of a customer whom the caller may see, by
// code or by name. A name that two customers share finds neither.
func customerFinder(ctx context.Context, r *store.Register) func(string) (string, bool) {
	profiles, _ := r.Host.Records.Profiles(ctx) // without them only codes are known
	codes := map[string]bool{}
	codesByName := map[string][]string{}
	for _, code := range r.Host.Records.Customers(ctx) {
		name := bareForm(cmp.Or(profiles[code].GetName(), code))
		codes[code] = true
		codesByName[name] = append(codesByName[name], code)
	}
	return func(word string) (string, bool) {
		if code := identity.CustomerCode(strings.TrimSpace(word)); codes[code] {
			return code, true
		}
		if same := codesByName[bareForm(word)]; len(same) == 1 {
			return same[0], true
		}
		return "", false
	}
}
