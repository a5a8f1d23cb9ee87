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
	// importLock lets only one import run at a time. Two concurrent imports would both add the same
	// missing rows.
	importLock chan struct{}

	mu sync.Mutex
	// uploads holds the parts of each large file that have arrived so far. Its key is the random
	// name that Upload has returned.
	uploads map[string][]byte
}

// Feature returns the feature that serves ImportService.
func Feature(r *store.Register) host.Feature {
	return host.Feature{Local: func(l host.Local) []host.Route {
		return []host.Route{host.Service(rpc.Service(registerv1connect.RegisterImportServiceHandler).Handler(newService(r), l.Options()))}
	}}
}

func newService(register *store.Register) *service {
	return &service{register: register, importLock: make(chan struct{}, 1), uploads: map[string][]byte{}}
}

// At most maxUploads files may wait for their next part or their Import call, each for at most
// uploadTimeout.
const maxUploads, uploadTimeout = 4, time.Minute

// registerForWriter returns the register, or an error if the caller has no write access to any part
// of it.
func (s *service) registerForWriter(ctx context.Context) (*store.Register, error) {
	rights, err := s.register.Rights(ctx)
	// CheckMayWrite is called only for its error message. It always fails here.
	if err == nil && rights.Write.None() {
		err = store.CheckMayWrite(rights, "")
	}
	return s.register, err
}

// Upload implements ImportService. It appends a part to a file that is too large for one message,
// and returns the name to send with the next part.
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
		return nil, fault.New(fault.Unavailable, "%d files are waiting to be imported on this machine", maxUploads).Try("again in a minute").Says(fault.TooManyRequests)
	}

	name := rand.Text()
	s.uploads[name] = data
	time.AfterFunc(uploadTimeout, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.uploads, name)
	})

	return &registerv1.ImportPart{Upload: name}, nil
}

// takeUpload returns the earlier parts of a file with this part appended. It removes the earlier
// parts from s.uploads.
func (s *service) takeUpload(part *registerv1.ImportPart) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	earlierParts, found := s.uploads[part.GetUpload()]
	delete(s.uploads, part.GetUpload())

	switch {
	case !found && part.GetUpload() != "":
		return nil, fault.New(fault.Unavailable, "the first parts of the file are no longer there").Try("again")
	case len(earlierParts)+len(part.GetData()) > sheet.MaxBytes:
		return nil, fault.New(fault.Invalid, "the file has more than %d MB", sheet.MaxBytes>>20).Try("split it, or copy only the list into a new file").
			Says(fault.TableTooLarge)
	}
	return append(earlierParts, part.GetData()...), nil
}

func (s *service) Import(ctx context.Context, req *registerv1.ImportRequest, stream registerv1connect.ImportServiceImportServerStream) error {
	return s.runImport(ctx, req, stream.Send)
}

// runImport plans an import and sends the preview. Unless the request is a dry run, it then writes
// the edits and sends the progress.
func (s *service) runImport(ctx context.Context, req *registerv1.ImportRequest, send func(*registerv1.ImportResponse) error) error {
	register, err := s.registerForWriter(ctx)
	if err != nil {
		return err
	}
	data, err := s.takeUpload(req.GetFile())
	if err != nil {
		return err
	}

	select {
	case s.importLock <- struct{}{}:
		defer func() { <-s.importLock }()
	case <-ctx.Done():
		return ctx.Err()
	}

	planned, err := planRequest(ctx, register, req, data)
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
	shouldWrite := total > 0 && !req.GetDryRun()
	if stale := planned.Preview.GetFreshness().GetStale(); shouldWrite && stale != "" {
		// A stale copy of the register may lack rows, which the import would then add again.
		return fault.New(fault.Unavailable, "nothing was imported, because %s", stale).Try("%s; --dry-run works meanwhile", store.StaleHint(stale)).
			Says(fault.CopyOutdated)
	}
	if err := send(&registerv1.ImportResponse{Preview: planned.Preview, Total: total}); err != nil || !shouldWrite {
		return err
	}

	written, err := register.Write(ctx, store.Change{Cause: "import", Edits: planned.Edits, Progress: func(done int) {
		// Errors of send can be ignored: if the caller has disconnected, ctx ends.
		_ = send(&registerv1.ImportResponse{Done: uint32(done), Total: total})
	}})
	if written.Rows > 0 {
		// As above, an error of send can be ignored.
		_ = send(&registerv1.ImportResponse{Done: uint32(written.Rows), Total: total, Change: written.Change.String()})
	}
	return err
}

// planRequest validates a request, and plans the import of data against the register as the caller
// may see it.
func planRequest(ctx context.Context, register *store.Register, req *registerv1.ImportRequest, data []byte) (plan, error) {
	table, err := book.TableOf(req.GetTable())
	if err != nil {
		return plan{}, err
	}

	opts := options{
		IsLicenceList: strings.HasPrefix(strings.ToLower(req.GetTable()), "licen"), Dates: value.Order(strings.ToLower(req.GetDates())),
		Currency: value.Currency(strings.TrimSpace(req.GetCurrency())), Sheet: req.GetSheet(), Columns: req.GetColumns(),
	}
	switch {
	case opts.Dates != "" && opts.Dates != value.DMY && opts.Dates != value.MDY:
		return plan{}, fault.New(fault.Invalid, "%.20q is no order of dates", req.GetDates()).Try("--dates dmy or --dates mdy")
	case opts.Currency == "" && req.GetCurrency() != "":
		return plan{}, fault.New(fault.Invalid, "%.20q is no currency", req.GetCurrency()).Try("a code of ISO 4217, as in --currency EUR").
			Says(fault.BadValue, req.GetCurrency())
	}

	file, err := sheet.Read(data)
	if err != nil {
		return plan{}, err
	}

	var b *book.Book
	// While this machine's copy of the register is stale, wait for the controllers to elect a
	// leader, as a write does.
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

	// An error of the kind Invalid means that there is no default customer. The plan then asks the
	// user if a line needs one.
	if customer, err := register.CustomerForNewRow(ctx, b, opts.Scope); err == nil {
		opts.DefaultCustomers = []string{customer}
	} else if fault.KindOf(err) != fault.Invalid {
		return plan{}, err
	}

	opts.LookUpCustomer = newCustomerFinder(ctx, register)
	return makePlan(b, table, file, opts)
}

// newCustomerFinder returns a function that looks up a customer by code or by name, and returns the
// customer's code. It finds only customers that the caller may see. A name that two customers share
// finds neither.
func newCustomerFinder(ctx context.Context, r *store.Register) func(string) (string, bool) {
	profiles, _ := r.Host.Records.Profiles(ctx) // if this fails, customers are found only by code
	codes := map[string]bool{}
	codesByName := map[string][]string{}
	for _, code := range r.Host.Records.Customers(ctx) {
		name := normaliseText(cmp.Or(profiles[code].GetName(), code))
		codes[code] = true
		codesByName[name] = append(codesByName[name], code)
	}

	return func(codeOrName string) (string, bool) {
		if code := identity.CustomerCode(strings.TrimSpace(codeOrName)); codes[code] {
			return code, true
		}
		if matches := codesByName[normaliseText(codeOrName)]; len(matches) == 1 {
			return matches[0], true
		}
		return "", false
	}
}
