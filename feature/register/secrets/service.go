package secrets

import (
	"context"
	"crypto/rand"
	"slices"
	"strconv"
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
	// MaxPassword, maxNote and maxReason are the maximum lengths in bytes of a password, of a
	// secret's note, and of the reason that a person gives for opening a secret.
	MaxPassword = 16 << 10
	maxNote     = 500
	maxReason   = 256

	maxReaders = 100
	// paddingBlock hides a password's length: each is padded to a multiple of this many bytes.
	paddingBlock = 64
	// maxAuditNotesPerMinute limits how often secrets are opened. At a higher rate, the audit queue
	// might only count the notes and not record them.
	maxAuditNotesPerMinute = 20
)

// vault holds one member's state for secrets: the local copy, and the known location of the
// recovery key.
type vault struct {
	*store.Register
	copy        localCopy
	keyLocation keyLocation

	mu sync.Mutex
	// auditNoteTimes holds the times of the notes that were queued for the audit log in the last
	// minute. mu guards it.
	auditNoteTimes []time.Time
}

// service implements SecretService.
type service struct{ vault *vault }

// Feature returns the feature that serves SecretService, and keeps a technician's copy of the
// secrets current. On a controller it also serves RecoveryKeyService.
func Feature(r *store.Register) host.Feature {
	v := &vault{Register: r, copy: localCopy{register: r}}
	return host.Feature{
		Parts: func() ([]host.Part, error) {
			part := r.RefreshPart(copyFileName, time.Minute, func(ctx context.Context) bool {
				_, freshness := v.copy.refresh(ctx, true)
				if !v.isKeyOffControllers() {
					v.queryKeyLocation(ctx)
				}
				return freshness.GetStale() == "" && !v.copy.hasLost()
			})
			part.Problems = func() []problem.Problem { return append(v.copy.lostProblems(), v.unsealedProblems()...) }
			return []host.Part{part, {Name: "recovery-key", On: host.OnController, Run: v.watchRecoveryKey, Problems: v.savedKeyProblems, Optional: true}}, nil
		},
		Local: func(l host.Local) []host.Route {
			return []host.Route{host.Service(rpc.Service(continuityv1connect.RegisterSecretServiceHandler).Handler(service{v}, l.Options()))}
		},
		Controller: func() []controller.Route {
			path, handler := rpc.Service(continuityv1connect.RegisterRecoveryKeyServiceHandler).Handler(v, controller.Options()...)
			return []controller.Route{{Path: path, Access: controller.People, Handler: handler}}
		},
		Offboarding: host.Offboarding{Stage: host.WithLibrary, Left: v.secretsOfCustomer},
	}
}

// request is one call of SecretService. It holds the caller, and the secrets that the caller may
// see, which include those that the caller cannot open.
type request struct {
	*vault
	caller    trust.Technician
	secrets   []secret
	freshness *registerv1.Freshness
	// unsealedBecause says why Save has not sealed the secret to the recovery key, although the
	// secret is meant for that key.
	unsealedBecause string
}

// newRequest identifies the caller of ctx, and refreshes the copy.
func (s service) newRequest(ctx context.Context) (*request, error) {
	v := s.vault
	caller, err := v.Host.Caller.Who(ctx)
	if err != nil {
		return nil, err
	}

	all, freshness := v.copy.refresh(ctx, false)
	if freshness.GetConfirmed() == 0 {
		return nil, fault.New(fault.Unavailable, "this machine has no copy of the secrets yet, and %s", freshness.GetStale()).Try("warren status").
			Says(fault.CopyOutdated)
	}

	visible := v.visibleTo(caller)
	secrets := slices.DeleteFunc(slices.Clone(all), func(s secret) bool { return !store.SeesSecretsOf(visible, s.customer) })
	return &request{vault: v, caller: caller, secrets: secrets, freshness: freshness}, nil
}

func (v *vault) visibleTo(t trust.Technician) policy.Visibility {
	return v.Host.Machine.View.Visible(t.Node, t.Name)
}

// hasAccess reports whether a technician is an active person, and may see the secrets of a customer.
func (v *vault) hasAccess(t trust.Technician, customer string) bool {
	return t.Active(time.Now()) && !t.ServiceAccount && store.SeesSecretsOf(v.visibleTo(t), customer)
}

func (r *request) findSecret(name string) (secret, error) {
	if i := slices.IndexFunc(r.secrets, func(candidate secret) bool { return candidate.displayName() == name }); i >= 0 {
		return r.secrets[i], nil
	}
	if stale := r.freshness.GetStale(); stale != "" {
		return secret{}, fault.New(fault.NotFound, "this machine's copy has no secret %.70q, and %s", name, stale).Try("warren secrets").Says(fault.CopyOutdated)
	}
	return secret{}, fault.New(fault.NotFound, "there is no secret %.70q", name).Try("warren secrets").Says(fault.NoSuchName, name)
}

// technicianByKey returns the technician with a public key. For an unknown key it returns a revoked
// technician named "unknown".
func (v *vault) technicianByKey(key []byte) trust.Technician {
	if t, ok := v.Host.Machine.Trust().Technician(key); ok {
		return t
	}
	return trust.Technician{Name: "unknown", Revoked: true}
}

// knownToKeys returns the public keys of everybody who may know the password: first the readers,
// and then the others who have entered it or could once read it.
func (s sealedSecret) knownToKeys() [][]byte { return slices.Concat(s.GetReaders(), s.GetKnownTo()) }

// secretMessage returns a secret as the API shows it, without the password. It fills in the
// component's name only if b is not nil and has the component's row.
func (v *vault) secretMessage(s secret, b *book.Book) *continuityv1.Secret {
	message := &continuityv1.Secret{
		Name: s.displayName(), Customer: s.customer, Component: s.GetComponent(), Note: s.GetNote(), Needs: uint32(s.sharesNeeded()),
		Author: s.doc.Author, Changed: s.doc.Time.UnixMilli(), Revision: s.revision,
		Recovery: s.recoveryState(v.Host.Machine.Trust()), LostAs: s.lostVersionName,
	}

	// ExposedTo names the people who may know the password but no longer have access.
	for i, key := range s.knownToKeys() {
		switch t := v.technicianByKey(key); {
		case !v.hasAccess(t, s.customer):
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

// List implements SecretService. If the request sets KnownTo, it lists only the secrets whose
// password that technician may know.
func (s service) List(ctx context.Context, req *continuityv1.ListSecretsRequest) (*continuityv1.ListSecretsResponse, error) {
	call, err := s.newRequest(ctx)
	if err != nil {
		return nil, err
	}

	scope := book.Scope{OneCustomer: req.GetCustomer() != ""}
	if scope.OneCustomer {
		if scope.Customer, err = call.ResolveCustomer(ctx, req.GetCustomer()); err != nil {
			return nil, err
		}
	}

	var b *book.Book
	if req.GetKnownTo() == "" && slices.ContainsFunc(call.secrets, func(item secret) bool { return item.GetComponent() != "" }) {
		// An error only leaves the components unnamed, because people who may not read the register
		// can still use secrets.
		b, _ = call.Register.Open(ctx)
	}

	matchesKnownTo := func(key []byte) bool {
		t := call.technicianByKey(key)
		return strings.EqualFold(t.Name, req.GetKnownTo()) || t.HasID(req.GetKnownTo())
	}
	answer := &continuityv1.ListSecretsResponse{Freshness: call.freshness}
	for _, t := range call.Host.Machine.Shown().Technicians() {
		if scope.OneCustomer && call.hasAccess(t, scope.Customer) {
			answer.PossibleReaders = append(answer.PossibleReaders, t.Name)
		}
	}
	for _, item := range call.secrets {
		if scope.Has(item.customer) && (req.GetKnownTo() == "" || slices.ContainsFunc(item.knownToKeys(), matchesKnownTo)) {
			answer.Secrets = append(answer.Secrets, call.secretMessage(item, b))
		}
	}
	return answer, nil
}

// Remove implements SecretService.
func (s service) Remove(ctx context.Context, req *continuityv1.SecretRequest) (*continuityv1.Secret, error) {
	call, err := s.newRequest(ctx)
	if err != nil {
		return nil, err
	}
	old, err := call.findSecret(req.GetName())
	if err != nil {
		return nil, err
	}

	// A version that only this machine has is removed without the controllers.
	if old.localName != "" {
		if _, _, err = call.Host.Caller.Person(ctx); err == nil && !req.GetDryRun() {
			err = call.copy.removeLocal(ctx, old)
		}
		return call.secretMessage(old, nil), err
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
	return call.secretMessage(old, nil), nil
}

// newOpener unlocks the caller's key, and returns an opener for a secret.
func (r *request) newOpener(ctx context.Context, target secret) (o opener, err error) {
	o.sealedSecret = target.sealedSecret
	o.displayName = target.displayName()
	if _, o.key, err = r.Host.Caller.Person(ctx); err == nil && !target.isWellFormed() {
		err = o.damagedError()
	}

	for _, key := range target.GetReaders() {
		o.readerNames = append(o.readerNames, r.technicianByKey(key).Name)
	}
	o.activeReaders = r.secretMessage(target, nil).GetReaders()
	return o, err
}

// revealAudited is the common part of Open and Share. It finds the secret that req names, and calls
// produce with it. produce returns the text for the caller, and a description of the action for the
// audit log. The caller gets the text only after the audit note has been queued.
func (s service) revealAudited(ctx context.Context, req *continuityv1.SecretRequest, produce func(*request, opener) (text, action string, _ error)) (*continuityv1.SecretText, error) {
	if len(req.GetReason()) > maxReason || len(req.GetShares()) > maxReaders {
		return nil, fault.New(fault.Invalid, "a reason may have %d bytes, and there can be %d shares at most", maxReason, maxReaders).Try("fewer").
			Says(fault.ReasonTooLong, strconv.Itoa(maxReason))
	}

	call, err := s.newRequest(ctx)
	if err != nil {
		return nil, err
	}
	target, err := call.findSecret(req.GetName())
	if err != nil {
		return nil, err
	}
	o, err := call.newOpener(ctx, target)
	if err != nil {
		return nil, err
	}

	text, action, err := produce(call, o)
	if err == nil {
		err = call.noteInAuditLog(target.customer, action, req.GetReason())
	}
	if err != nil {
		return nil, err
	}
	return &continuityv1.SecretText{Text: text, Freshness: call.freshness, LostAs: target.lostVersionName}, nil
}

// Open implements SecretService. It returns a secret's password.
func (s service) Open(ctx context.Context, req *continuityv1.SecretRequest) (*continuityv1.SecretText, error) {
	return s.revealAudited(ctx, req, func(call *request, o opener) (string, string, error) {
		if seed := req.GetRecoveryKey(); len(seed) > 0 {
			password, err := call.openWithRecoveryKey(o.sealedSecret, seed)
			return password, "opened secret " + o.name + " with the recovery key", err
		}

		password, senders, err := o.openPassword(req.GetShares())
		action := "opened secret " + o.name
		if len(senders) > 0 {
			action += " with the shares of " + strings.Join(senders, ", ")
		}
		return password, action, err
	})
}

// Share implements SecretService. It returns the caller's share of a break-glass secret, sealed to
// another reader.
func (s service) Share(ctx context.Context, req *continuityv1.SecretRequest) (*continuityv1.SecretText, error) {
	return s.revealAudited(ctx, req, func(call *request, o opener) (string, string, error) {
		recipient := slices.Index(o.readerNames, strings.ToLower(req.GetTo()))
		switch {
		case o.sharesNeeded() == 1:
			return "", "", fault.New(fault.Invalid, "secret %q needs no shares: each of its readers opens it alone", o.name).Try("warren secrets open %s", o.name)
		case recipient < 0:
			return "", "", fault.New(fault.Invalid, "a share goes to another holder of %q, and %.70q is not a holder", o.name, req.GetTo()).Try("warren secrets, which lists the holders")
		case o.readerNames[recipient] == call.caller.Name:
			return "", "", fault.New(fault.Invalid, "you need no share from yourself: yours is used when you open %q", o.name).
				Try("ask another holder for warren secrets share %s --to %s", o.name, call.caller.Name)
		}
		if t := call.technicianByKey(o.GetReaders()[recipient]); !call.hasAccess(t, o.customer) {
			return "", "", fault.New(fault.Denied, "%s no longer has access, and gets no share", t.Name).Try("another holder").Says(fault.CannotReadSecrets, t.Name)
		}

		text, err := o.passShare(recipient)
		return text, "passed a share of secret " + o.name + " to " + o.readerNames[recipient], err
	})
}

// noteInAuditLog queues an audit note about a customer's secret. If there were so many notes in the
// last minute that the queue might drop this one, it returns an error instead.
func (r *request) noteInAuditLog(customer, action, reason string) error {
	now := time.Now()
	r.mu.Lock()
	r.auditNoteTimes = slices.DeleteFunc(r.auditNoteTimes, func(t time.Time) bool { return now.Sub(t) > time.Minute })
	hasRoom := len(r.auditNoteTimes) < maxAuditNotesPerMinute
	if hasRoom {
		r.auditNoteTimes = append(r.auditNoteTimes, now)
	}
	r.mu.Unlock()
	if !hasRoom {
		return fault.New(fault.Conflict, "you have opened %d secrets within a minute, and the audit log takes no more", maxAuditNotesPerMinute).Because("often").Try("again in a minute").
			Says(fault.TooManyRequests)
	}

	event := auditqueue.Event{
		Kind: warrenv1.NoteKind_NOTE_KIND_NOTED, Technician: r.caller.Key, From: r.Host.Machine.ID, Verb: document.Secret, Reason: reason, Cause: action, Time: now,
		Customer: customer,
	}
	_, _ = rand.Read(event.Session[:]) // never fails
	r.Host.Activity.Note(event)
	return nil
}
