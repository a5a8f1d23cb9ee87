package secrets

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"sync"
	"time"

	continuityv1 "warren/api/warren/continuity/v1"
	"warren/api/warren/continuity/v1/continuityv1connect"
	registerv1 "warren/api/warren/register/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/auditqueue"
	"warren/consensus/document"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/feature/register/book"
	"warren/feature/register/store"
	"warren/internal/rpc"
	"warren/node/fault"
	"warren/node/host"
)

const (
	// MaxPassword bounds a password, maxNote a note and maxReason a reason, in bytes.
	MaxPassword = 16 << 10
	maxNote     = 500
	maxReason   = 256

	maxReaders = 100
	// padding is the multiple of bytes that a password is filled up to.
	padding = 64
	// notesAMinute is below the number from which the audit queue only counts notes.
	notesAMinute = 20
)

// keeper has the secrets of one member.
type keeper struct {
	*store.Register
	copy localCopy

	mu sync.Mutex
	// noted are the times of the notes of the last minute.
	noted []time.Time
}

// service implements SecretService.
type service struct{ keeper *keeper }

// Feature serves SecretService, and keeps a technician's copy current.
func Feature(r *store.Register) host.Feature {
	k := &keeper{Register: r, copy: localCopy{register: r}}
	return host.Feature{
		Parts: func() ([]host.Part, error) {
			return []host.Part{r.Keeping(copyFile, time.Minute, func(ctx context.Context) bool {
				_, freshness := k.copy.refresh(ctx, true)
				return freshness.GetStale() == ""
			})}, nil
		},
		Local: func(l host.Local) []host.Route {
			return []host.Route{host.Service(rpc.Service(continuityv1connect.RegisterSecretServiceHandler).Handler(service{k}, l.Options()))}
		},
		Offboarding: host.Offboarding{Stage: host.WithLibrary, Left: k.left},
	}
}

// shelf is the secrets that the caller of one request may know of.
type shelf struct {
	*keeper
	person    trust.Technician
	secrets   []secret
	freshness *registerv1.Freshness
}

func (s service) shelf(ctx context.Context) (*shelf, error) {
	k := s.keeper
	person, err := k.Host.Caller.Who(ctx)
	if err != nil {
		return nil, err
	}
	all, freshness := k.copy.refresh(ctx, false)
	if freshness.GetConfirmed() == 0 {
		return nil, fault.New(fault.Unavailable, "this machine has no copy of the secrets yet, and %s", freshness.GetStale()).Try("warren status")
	}
	visible := k.visibleTo(person)
	return &shelf{k, person, slices.DeleteFunc(slices.Clone(all), func(s secret) bool { return !covers(visible, s.customer) }), freshness}, nil
}

func (k *keeper) visibleTo(t trust.Technician) policy.Visibility {
	return k.Host.Machine.View.Visible(t.Node, t.Name)
}

// covers tells whether controllers give somebody the secrets of a customer. Those of the provider
// are only for people who see everything.
func covers(v policy.Visibility, customer string) bool {
	return v.All || customer != "" && v.Customer(customer)
}

func (s *shelf) find(name string) (secret, error) {
	if i := slices.IndexFunc(s.secrets, func(one secret) bool { return one.name == name }); i >= 0 {
		return s.secrets[i], nil
	}
	if stale := s.freshness.GetStale(); stale != "" {
		return secret{}, fault.New(fault.NotFound, "this machine's copy has no secret %.70q, and %s", name, stale).Try("warren secrets")
	}
	return secret{}, fault.New(fault.NotFound, "there is no secret %.70q", name).Try("warren secrets")
}

// technician has the name "unknown" where the key is nobody's.
func (k *keeper) technician(key []byte) trust.Technician {
	if t, ok := k.Host.Machine.Trust().Technician(key); ok {
		return t
	}
	return trust.Technician{Name: "unknown", Revoked: true}
}

// knowers are all who could read the password, or have a share of it.
func (s sealed) knowers() [][]byte { return slices.Concat(s.GetReaders(), s.GetKnownTo()) }

// describe names the component only where b, which may be nil, has it.
func (k *keeper) describe(s secret, b *book.Book) *continuityv1.Secret {
	out := &continuityv1.Secret{
		Name: s.name, Customer: s.customer, Component: s.GetComponent(), Note: s.GetNote(), Needs: uint32(s.needs()),
		Author: s.doc.Author, Changed: s.doc.Time.UnixMilli(),
	}
	for i, key := range s.knowers() {
		switch t := k.technician(key); {
		case !active(t) || !covers(k.visibleTo(t), s.customer):
			out.ExposedTo = append(out.ExposedTo, t.Name)
		case i < len(s.GetReaders()):
			out.Readers = append(out.Readers, t.Name)
		}
	}
	if id, ok := book.ParseID(s.GetComponent()); ok && b != nil && b.Row(id) != nil {
		out.ComponentName = b.Row(id).Name()
	}
	return out
}

func (s service) List(ctx context.Context, req *continuityv1.ListSecretsRequest) (*continuityv1.ListSecretsResponse, error) {
	sh, err := s.shelf(ctx)
	if err != nil {
		return nil, err
	}
	var scope book.Scope
	if scope.Only = req.GetCustomer() != ""; scope.Only {
		if scope.Customer, err = sh.Customer(ctx, req.GetCustomer()); err != nil {
			return nil, err
		}
	}
	var b *book.Book
	if req.GetKnownTo() == "" && slices.ContainsFunc(sh.secrets, func(one secret) bool { return one.GetComponent() != "" }) {
		b, _ = sh.Register.Open(ctx) // secrets are also for those who may not read the register
	}
	asked := func(key []byte) bool { return strings.EqualFold(sh.technician(key).Name, req.GetKnownTo()) }
	out := &continuityv1.ListSecretsResponse{Freshness: sh.freshness}
	for _, one := range sh.secrets {
		if scope.Has(one.customer) && (req.GetKnownTo() == "" || slices.ContainsFunc(one.knowers(), asked)) {
			out.Secrets = append(out.Secrets, sh.describe(one, b))
		}
	}
	return out, nil
}

func (s service) Remove(ctx context.Context, req *continuityv1.SecretRequest) (*continuityv1.Secret, error) {
	sh, err := s.shelf(ctx)
	if err != nil {
		return nil, err
	}
	old, err := sh.find(req.GetName())
	if err != nil {
		return nil, err
	}
	w, err := sh.Host.Documents.NewWriter(ctx, document.Draft{Kind: document.Secret, Name: old.name, Deleted: true})
	if err != nil {
		return nil, err
	}
	w.DryRun, w.IfRevision = req.GetDryRun(), new(old.doc.GetRevision())
	if _, err := w.Write(ctx); err != nil {
		return nil, err
	}
	sh.copy.refresh(ctx, false)
	return sh.describe(old, nil), nil
}

// opening unlocks the caller's key for a secret.
func (s *shelf) opening(ctx context.Context, one secret) (o opening, err error) {
	o.sealed = one.sealed
	if _, o.key, err = s.Host.Caller.Person(ctx); err == nil && !one.wellFormed() {
		err = o.damaged()
	}
	for _, key := range one.GetReaders() {
		o.names = append(o.names, s.technician(key).Name)
	}
	return o, err
}

// reveal answers with the text that work gives, once the audit log has been told what it says of it.
func (s service) reveal(ctx context.Context, req *continuityv1.SecretRequest, work func(*shelf, opening) (text, what string, _ error)) (*continuityv1.SecretText, error) {
	if len(req.GetReason()) > maxReason || len(req.GetShares()) > maxReaders {
		return nil, fault.New(fault.Invalid, "a reason may have %d bytes, and there can be %d shares at most", maxReason, maxReaders).Try("fewer")
	}
	sh, err := s.shelf(ctx)
	if err != nil {
		return nil, err
	}
	one, err := sh.find(req.GetName())
	if err != nil {
		return nil, err
	}
	o, err := sh.opening(ctx, one)
	if err != nil {
		return nil, err
	}
	text, what, err := work(sh, o)
	if err == nil {
		err = sh.note(what, req.GetReason())
	}
	if err != nil {
		return nil, err
	}
	return &continuityv1.SecretText{Text: text, Freshness: sh.freshness}, nil
}

func (s service) Open(ctx context.Context, req *continuityv1.SecretRequest) (*continuityv1.SecretText, error) {
	return s.reveal(ctx, req, func(_ *shelf, o opening) (string, string, error) {
		password, helpers, err := o.password(req.GetShares())
		what := "opened secret " + o.name
		if len(helpers) > 0 {
			what += " with the shares of " + strings.Join(helpers, ", ")
		}
		return password, what, err
	})
}

func (s service) Share(ctx context.Context, req *continuityv1.SecretRequest) (*continuityv1.SecretText, error) {
	return s.reveal(ctx, req, func(sh *shelf, o opening) (string, string, error) {
		to := slices.Index(o.names, strings.ToLower(req.GetTo()))
		switch {
		case o.needs() == 1:
			return "", "", fault.New(fault.Invalid, "secret %q needs no shares: each of its readers opens it alone", o.name).Try("warren secrets open %s", o.name)
		case to < 0:
			return "", "", fault.New(fault.Invalid, "a share goes to another holder of %q, and %.70q is not a holder", o.name, req.GetTo()).Try("warren secrets, which lists the holders")
		case o.names[to] == sh.person.Name:
			return "", "", fault.New(fault.Invalid, "you need no share from yourself: yours is used when you open %q", o.name).
				Try("ask another holder for warren secrets share %s --to %s", o.name, sh.person.Name)
		}
		if t := sh.technician(o.GetReaders()[to]); !active(t) || !covers(sh.visibleTo(t), o.customer) {
			return "", "", fault.New(fault.Denied, "%s no longer has access, and gets no share", t.Name).Try("another holder")
		}
		text, err := o.pass(to)
		return text, "passed a share of secret " + o.name + " to " + o.names[to], err
	})
}

// note queues a record for the audit log, and refuses where the queue might leave it out.
func (s *shelf) note(what, reason string) error {
	now := time.Now()
	s.mu.Lock()
	s.noted = slices.DeleteFunc(s.noted, func(t time.Time) bool { return now.Sub(t) > time.Minute })
	room := len(s.noted) < notesAMinute
	if room {
		s.noted = append(s.noted, now)
	}
	s.mu.Unlock()
	if !room {
		return fault.New(fault.Conflict, "you have opened %d secrets within a minute, and the audit log takes no more", notesAMinute).Because("often").Try("again in a minute")
	}
	e := auditqueue.Event{
		Kind: warrenv1.NoteKind_NOTE_KIND_NOTED, Technician: s.person.Key, From: s.Host.Machine.ID, Verb: document.Secret, Reason: reason, Cause: what, Time: now,
	}
	_, _ = rand.Read(e.Session[:]) // never fails
	s.Host.Activity.Note(e)
	return nil
}
