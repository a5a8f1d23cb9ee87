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
	"warren/node/controller"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/problem"
)

const (
	// MaxPassword bounds a password, maxNote a note and maxReason a reason, in bytes.
	MaxPassword = 16 << 10
	maxNote     = 500
	maxReason   = 256

	maxReaders = 100
	// padding is the multiple of bytes to which a password is filled up.
	padding = 64
	// maxNotesPerMinute stays below the rate from which the audit queue only counts notes, and no
	// longer records them.
	maxNotesPerMinute = 20
)

// keeper holds the secrets on one member.
type keeper struct {
	*store.Register
	copy        localCopy
	keyLocation keyLocation

	mu sync.Mutex
	// noteTimes are the times of the last minute's notes for the audit log.
	noteTimes []time.Time
}

// service implements SecretService.
type service struct{ keeper *keeper }

// Feature serves SecretService, and keeps a technician's copy current.
func Feature(r *store.Register) host.Feature {
	k := &keeper{Register: r, copy: localCopy{register: r}}
	return host.Feature{
		Parts: func() ([]host.Part, error) {
			part := r.RefreshPart(copyFile, time.Minute, func(ctx context.Context) bool {
				_, freshness := k.copy.refresh(ctx, true)
				if !k.isKeyOffControllers() {
					k.askForRecoveryKey(ctx)
				}
				return freshness.GetStale() == "" && !k.copy.hasLost()
			})
			part.Problems = func() []problem.Problem { return append(k.copy.problems(), k.unsealedProblems()...) }
			return []host.Part{part, {Name: "recovery-key", On: host.OnController, Run: k.watchRecoveryKey, Problems: k.savedKeyProblems, Optional: true}}, nil
		},
		Local: func(l host.Local) []host.Route {
			return []host.Route{host.Service(rpc.Service(continuityv1connect.RegisterSecretServiceHandler).Handler(service{k}, l.Options()))}
		},
		Controller: func() []controller.Route {
			path, handler := rpc.Service(continuityv1connect.RegisterRecoveryKeyServiceHandler).Handler(k, controller.Options()...)
			return []controller.Route{{Path: path, Access: controller.People, Handler: handler}}
		},
		Offboarding: host.Offboarding{Stage: host.WithLibrary, Left: k.secretsOfCustomer},
	}
}

// request is one call to the service: its caller, and the secrets that the caller may know of.
type request struct {
	*keeper
	caller    trust.Technician
	secrets   []secret
	freshness *registerv1.Freshness
	// unsealedBecause is why Save has not sealed the secret to the recovery key, although it is meant to be.
	unsealedBecause string
}

// begin identifies the caller of ctx, and refreshes the copy.
func (s service) begin(ctx context.Context) (*request, error) {
	k := s.keeper
	caller, err := k.Host.Caller.Who(ctx)
	if err != nil {
		return nil, err
	}
	all, freshness := k.copy.refresh(ctx, false)
	if freshness.GetConfirmed() == 0 {
		return nil, fault.New(fault.Unavailable, "this machine has no copy of the secrets yet, and %s", freshness.GetStale()).Try("warren status")
	}
	visible := k.visibleTo(caller)
	secrets := slices.DeleteFunc(slices.Clone(all), func(s secret) bool { return !store.SeesSecretsOf(visible, s.customer) })
	return &request{keeper: k, caller: caller, secrets: secrets, freshness: freshness}, nil
}

func (k *keeper) visibleTo(t trust.Technician) policy.Visibility {
	return k.Host.Machine.View.Visible(t.Node, t.Name)
}

// hasAccess reports whether a technician is an active person, and may see the secrets of a customer.
func (k *keeper) hasAccess(t trust.Technician, customer string) bool {
	return t.Active(time.Now()) && !t.ServiceAccount && store.SeesSecretsOf(k.visibleTo(t), customer)
}

func (r *request) find(name string) (secret, error) {
	if i := slices.IndexFunc(r.secrets, func(candidate secret) bool { return candidate.title() == name }); i >= 0 {
		return r.secrets[i], nil
	}
	if stale := r.freshness.GetStale(); stale != "" {
		return secret{}, fault.New(fault.NotFound, "this machine's copy has no secret %.70q, and %s", name, stale).Try("warren secrets")
	}
	return secret{}, fault.New(fault.NotFound, "there is no secret %.70q", name).Try("warren secrets")
}

// technician returns the technician with a key, or a revoked one named "unknown" if the key is
// nobody's.
func (k *keeper) technician(key []byte) trust.Technician {
	if t, ok := k.Host.Machine.Trust().Technician(key); ok {
		return t
	}
	return trust.Technician{Name: "unknown", Revoked: true}
}

// knowers returns the keys of all who have a share of the password or have known it, the readers
// first.
func (s sealed) knowers() [][]byte { return slices.Concat(s.GetReaders(), s.GetKnownTo()) }

// describe converts a secret to its message, which has no password. It names the component only if
// b, which may be nil, has that row.
func (k *keeper) describe(s secret, b *book.Book) *continuityv1.Secret {
	message := &continuityv1.Secret{
		Name: s.title(), Customer: s.customer, Component: s.GetComponent(), Note: s.GetNote(), Needs: uint32(s.sharesNeeded()),
		Author: s.doc.Author, Changed: s.doc.Time.UnixMilli(), Revision: s.revision,
		Recovery: s.recoveryState(k.Host.Machine.Trust()), LostAs: s.lostAs,
	}
	for i, key := range s.knowers() {
		switch t := k.technician(key); {
		case !k.hasAccess(t, s.customer):
			message.ExposedTo = append(message.ExposedTo, t.Name)
		case i < len(s.GetReaders()):
			message.Readers = append(message.Readers, t.Name)
		}
	}
	if id, ok := book.ParseID(s.GetComponent()); ok && b != nil && b.Row(id) != nil {
		message.ComponentName = b.Row(id).Name()
	}
	return message
}

func (s service) List(ctx context.Context, req *continuityv1.ListSecretsRequest) (*continuityv1.ListSecretsResponse, error) {
	call, err := s.begin(ctx)
	if err != nil {
		return nil, err
	}
	scope := book.Scope{Only: req.GetCustomer() != ""}
	if scope.Only {
		if scope.Customer, err = call.Customer(ctx, req.GetCustomer()); err != nil {
			return nil, err
		}
	}
	var b *book.Book
	if req.GetKnownTo() == "" && slices.ContainsFunc(call.secrets, func(item secret) bool { return item.GetComponent() != "" }) {
		// If this fails, the components stay unnamed: secrets are also for people who may not read
		// the register.
		b, _ = call.Register.Open(ctx)
	}
	isAskedFor := func(key []byte) bool {
		t := call.technician(key)
		return strings.EqualFold(t.Name, req.GetKnownTo()) || t.HasID(req.GetKnownTo())
	}
	answer := &continuityv1.ListSecretsResponse{Freshness: call.freshness}
	for _, item := range call.secrets {
		if scope.Has(item.customer) && (req.GetKnownTo() == "" || slices.ContainsFunc(item.knowers(), isAskedFor)) {
			answer.Secrets = append(answer.Secrets, call.describe(item, b))
		}
	}
	return answer, nil
}

func (s service) Remove(ctx context.Context, req *continuityv1.SecretRequest) (*continuityv1.Secret, error) {
	call, err := s.begin(ctx)
	if err != nil {
		return nil, err
	}
	old, err := call.find(req.GetName())
	if err != nil {
		return nil, err
	}
	if old.keptAs != "" {
		if _, _, err = call.Host.Caller.Person(ctx); err == nil && !req.GetDryRun() {
			err = call.copy.forget(ctx, old)
		}
		return call.describe(old, nil), err
	}

	writer, err := call.Host.Documents.NewWriter(ctx, document.Draft{Kind: document.Secret, Name: old.name, Deleted: true})
	if err != nil {
		return nil, err
	}
	writer.DryRun = req.GetDryRun()
	writer.IfRevision = &old.revision
	if _, err := writer.Write(ctx); err != nil {
		return nil, err
	}
	call.copy.hasWritten.Store(true)
	call.copy.refresh(ctx, false)
	return call.describe(old, nil), nil
}

// newOpener unlocks the caller's key, and returns an opener for a secret.
func (r *request) newOpener(ctx context.Context, target secret) (o opener, err error) {
	o.sealed = target.sealed
	o.title = target.title()
	if _, o.key, err = r.Host.Caller.Person(ctx); err == nil && !target.wellFormed() {
		err = o.damagedError()
	}
	for _, key := range target.GetReaders() {
		o.readerNames = append(o.readerNames, r.technician(key).Name)
	}
	o.activeReaders = r.describe(target, nil).GetReaders()
	return o, err
}

// reveal runs work on the secret that a request names. work returns the text for the caller, and a
// description of the action for the audit log. The text is answered only once that note is queued.
func (s service) reveal(ctx context.Context, req *continuityv1.SecretRequest, work func(*request, opener) (text, action string, _ error)) (*continuityv1.SecretText, error) {
	if len(req.GetReason()) > maxReason || len(req.GetShares()) > maxReaders {
		return nil, fault.New(fault.Invalid, "a reason may have %d bytes, and there can be %d shares at most", maxReason, maxReaders).Try("fewer")
	}
	call, err := s.begin(ctx)
	if err != nil {
		return nil, err
	}
	target, err := call.find(req.GetName())
	if err != nil {
		return nil, err
	}
	o, err := call.newOpener(ctx, target)
	if err != nil {
		return nil, err
	}
	text, action, err := work(call, o)
	if err == nil {
		err = call.noteInAuditLog(target.customer, action, req.GetReason())
	}
	if err != nil {
		return nil, err
	}
	return &continuityv1.SecretText{Text: text, Freshness: call.freshness, LostAs: target.lostAs}, nil
}

func (s service) Open(ctx context.Context, req *continuityv1.SecretRequest) (*continuityv1.SecretText, error) {
	return s.reveal(ctx, req, func(call *request, o opener) (string, string, error) {
		if seed := req.GetRecoveryKey(); len(seed) > 0 {
			password, err := call.openWithRecoveryKey(o.sealed, seed)
			return password, "opened secret " + o.name + " with the recovery key", err
		}
		password, helpers, err := o.password(req.GetShares())
		action := "opened secret " + o.name
		if len(helpers) > 0 {
			action += " with the shares of " + strings.Join(helpers, ", ")
		}
		return password, action, err
	})
}

func (s service) Share(ctx context.Context, req *continuityv1.SecretRequest) (*continuityv1.SecretText, error) {
	return s.reveal(ctx, req, func(call *request, o opener) (string, string, error) {
		to := slices.Index(o.readerNames, strings.ToLower(req.GetTo()))
		switch {
		case o.sharesNeeded() == 1:
			return "", "", fault.New(fault.Invalid, "secret %q needs no shares: each of its readers opens it alone", o.name).Try("warren secrets open %s", o.name)
		case to < 0:
			return "", "", fault.New(fault.Invalid, "a share goes to another holder of %q, and %.70q is not a holder", o.name, req.GetTo()).Try("warren secrets, which lists the holders")
		case o.readerNames[to] == call.caller.Name:
			return "", "", fault.New(fault.Invalid, "you need no share from yourself: yours is used when you open %q", o.name).
				Try("ask another holder for warren secrets share %s --to %s", o.name, call.caller.Name)
		}
		if t := call.technician(o.GetReaders()[to]); !call.hasAccess(t, o.customer) {
			return "", "", fault.New(fault.Denied, "%s no longer has access, and gets no share", t.Name).Try("another holder")
		}
		text, err := o.passShare(to)
		return text, "passed a share of secret " + o.name + " to " + o.readerNames[to], err
	})
}

// noteInAuditLog queues a note about a customer's secret. It returns an error instead if there were so
// many notes lately that the queue might leave this one out.
func (r *request) noteInAuditLog(customer, action, reason string) error {
	now := time.Now()
	r.mu.Lock()
	r.noteTimes = slices.DeleteFunc(r.noteTimes, func(t time.Time) bool { return now.Sub(t) > time.Minute })
	hasRoom := len(r.noteTimes) < maxNotesPerMinute
	if hasRoom {
		r.noteTimes = append(r.noteTimes, now)
	}
	r.mu.Unlock()
	if !hasRoom {
		return fault.New(fault.Conflict, "you have opened %d secrets within a minute, and the audit log takes no more", maxNotesPerMinute).Because("often").Try("again in a minute")
	}
	event := auditqueue.Event{
		Kind: warrenv1.NoteKind_NOTE_KIND_NOTED, Technician: r.caller.Key, From: r.Host.Machine.ID, Verb: document.Secret, Reason: reason, Cause: action, Time: now,
		Customer: customer,
	}
	_, _ = rand.Read(event.Session[:]) // never fails
	r.Host.Activity.Note(event)
	return nil
}
