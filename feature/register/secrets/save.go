package secrets

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	continuityv1 "warren/api/warren/continuity/v1"
	"warren/consensus/document"
	"warren/feature/register/book"
	"warren/feature/register/store"
	"warren/mesh/identity"
	"warren/node/documents"
	"warren/node/fault"
)

func (s service) Save(ctx context.Context, req *continuityv1.SaveSecretRequest) (*continuityv1.Secret, error) {
	if err := checkRequest(req); err != nil {
		return nil, err
	}
	call, err := s.begin(ctx)
	if err != nil {
		return nil, err
	}
	if stale := call.freshness.GetStale(); stale != "" {
		return nil, fault.New(fault.Unavailable, "secrets cannot be changed now: %s", stale).Try("%s", store.StaleHint(stale))
	}
	writer, err := call.Host.Documents.NewWriter(ctx, document.Draft{Kind: document.Secret, Name: req.GetName()})
	if err != nil {
		return nil, err
	}
	old, err := call.find(req.GetName())
	switch {
	case req.GetIfRevision() != 0 && fault.KindOf(err) == fault.NotFound:
		err = documents.CheckRevision(document.Secret, req.GetName(), nil, req.IfRevision)
	case req.GetCreate() && err == nil:
		return nil, fault.New(fault.Conflict, "there is a secret %q already", old.name).Try("another name, or warren secrets set %s", old.name)
	case req.GetCreate():
		old = secret{sealed: sealed{&continuityv1.SealedSecret{}, req.GetName(), ""}, doc: &document.Version{}}
		old.customer, err = call.customerForNew(ctx, req.GetCustomer())
	}
	if err != nil {
		return nil, err
	}
	next := sealed{proto.CloneOf(old.SealedSecret), old.name, old.customer}
	if unheard := call.freshness.GetUnheard(); len(unheard) > 0 && req.GetPassword() == "" && !old.isSinceRestore {
		return nil, fault.New(fault.Unavailable, "this change would win over a newer password on a machine that has not connected since the controller was restored: %s", fault.FirstNames(unheard)).
			Try("again after starting those machines, or revoking those that are lost; or enter the password again")
	}
	if !req.GetCreate() {
		next.Ancestors = old.ancestorsOfNext()
	}
	if req.Note != nil {
		next.Note = req.GetNote()
	}
	if req.Component != nil {
		if err := call.setComponent(ctx, &next, req); err != nil {
			return nil, err
		}
	}
	if !store.SeesSecretsOf(call.visibleTo(call.caller), next.customer) {
		return nil, fault.New(fault.Invalid, "it is not clear which customer is meant").Try("--customer CODE")
	}
	if err := call.reseal(ctx, next, old, req); err != nil {
		return nil, err
	}
	if writer.Draft.Body, err = proto.Marshal(next.SealedSecret); err != nil {
		return nil, err
	}
	writer.Draft.Customer = next.customer
	writer.IfRevision = cmp.Or(req.IfRevision, &old.revision)
	written, err := writer.Write(ctx)
	if err != nil {
		return nil, err
	}
	call.copy.hasWritten.Store(true)
	call.copy.refresh(ctx, false)
	saved := call.describe(secret{sealed: next, doc: &document.Version{Author: call.caller.Name, Time: time.Now()}}, nil)
	saved.Revision = written.GetUniqueRevision()
	saved.UnsealedBecause = call.unsealedBecause
	if !req.GetCreate() {
		saved.Unheard = call.freshness.GetUnheard()
	}
	return saved, nil
}

func checkRequest(req *continuityv1.SaveSecretRequest) error {
	switch password := req.GetPassword(); {
	case password == "" && req.GetCreate():
		return fault.New(fault.Invalid, "the password is empty").Try("--secret-file FILE")
	case len(password) > MaxPassword || strings.ContainsRune(password, 0):
		return fault.New(fault.Invalid, "a password has to be text of at most %d KiB", MaxPassword>>10).Try("a shorter one")
	case !identity.ValidText(req.GetNote(), maxNote):
		return fault.New(fault.Invalid, "a note has to be one line of at most %d bytes", maxNote).Try("a shorter one")
	case len(req.GetReaders()) > maxReaders:
		return fault.New(fault.Invalid, "a secret can have %d readers at most", maxReaders).Try("fewer")
	}
	return nil
}

// customerForNew returns the customer of a new secret: the one that word names, or else the only
// one that the caller sees.
func (r *request) customerForNew(ctx context.Context, word string) (string, error) {
	if word != "" {
		return r.Customer(ctx, word)
	}
	return r.Host.Documents.CustomerFor(ctx, nil, nil)
}

// setComponent sets the component that a secret is for. A new secret whose request names no
// customer goes to the component's customer.
func (r *request) setComponent(ctx context.Context, next *sealed, req *continuityv1.SaveSecretRequest) error {
	next.Component = ""
	if req.GetComponent() == "" {
		return nil
	}
	b, err := r.Open(ctx)
	if err != nil {
		return err
	}
	scope := book.Scope{Only: !req.GetCreate() || req.GetCustomer() != "", Customer: next.customer}
	row, err := b.Find(scope, book.Components, req.GetComponent())
	if err != nil {
		return err
	}
	next.Component = row.ID.String()
	next.customer = row.Customer
	return nil
}

// reseal seals next again, if the request changes the password, the readers or the number of shares
// that are needed, or asks for a seal that the recovery key lacks.
func (r *request) reseal(ctx context.Context, next sealed, old secret, req *continuityv1.SaveSecretRequest) error {
	password := req.GetPassword()
	needs := cmp.Or(int(req.GetNeeds()), old.sharesNeeded(), 1)
	forRecovery := wantsRecovery(old, req, needs)
	if !forRecovery {
		next.Recovery = nil
		if req.Recovery == nil && old.sharesNeeded() > 1 && old.hasRecoverySeal() {
			r.unsealedBecause = "this machine cannot confirm that " + old.doc.Author + " was entitled to let that key open it alone"
		}
	}
	asksForSeal := req.GetRecovery() || len(req.GetRecoveryKey()) > 0
	lacksSeal := forRecovery && asksForSeal && old.recoveryState(r.Host.Machine.Trust()) != recoverySealed
	onlyReadersMayChange := password == "" && needs == old.sharesNeeded() && !lacksSeal
	if onlyReadersMayChange && len(req.GetReaders()) == 0 && !old.doubtful {
		return nil
	}

	readers, err := r.readerKeys(old, next.customer, req)
	switch {
	case err != nil:
		return err
	case needs > len(readers):
		return fault.New(fault.Invalid, "the secret would need %d people to open it, and have %d", needs, len(readers)).Try("--reader NAME for each person")
	case onlyReadersMayChange && slices.EqualFunc(readers, old.GetReaders(), bytes.Equal):
		return nil
	}
	if forRecovery {
		if next.Recovery, err = r.newRecoverySeal(ctx, old, req.GetRecovery()); err != nil {
			return err
		}
	}

	oldPassword, how, openErr := r.openToReseal(ctx, old, req.GetRecoveryKey())
	knownTo := [][]byte{r.caller.Key}
	if password == "" || password == oldPassword {
		if openErr != nil {
			return openErr
		}
		if err := r.noteInAuditLog(old.customer, "sealed secret "+old.name+" anew with its password unchanged"+how, ""); err != nil {
			return err
		}
		password = oldPassword
		knownTo = old.knowers()
		if !slices.ContainsFunc(knownTo, func(key []byte) bool { return bytes.Equal(key, r.caller.Key) }) {
			knownTo = append(knownTo, r.caller.Key)
		}
	}
	if err := next.seal(password, readers, needs); err != nil {
		return err
	}
	next.KnownTo = slices.DeleteFunc(knownTo, func(key []byte) bool { return next.readerIndex(key) >= 0 })
	return nil
}

// openToReseal returns the password of a secret that the caller opens alone, or else with the recovery key
// of that seed. how says the latter for the audit log.
func (r *request) openToReseal(ctx context.Context, old secret, recoverySeed []byte) (password, how string, err error) {
	if o, err := r.newOpener(ctx, old); err == nil {
		if password, _, err := o.password(nil); err == nil {
			return password, "", nil
		}
	}
	if len(recoverySeed) > 0 {
		password, err = r.openWithRecoveryKey(old.sealed, recoverySeed)
		return password, ", opened with the recovery key", err
	}

	hint := "again with --secret-file FILE"
	if old.hasRecoverySeal() {
		hint += ", or with --recovery-key FILE to keep the password"
	}
	return "", "", fault.New(fault.Denied, "you cannot open %q alone, so other readers need a new password", old.name).Try("%s", hint)
}

// readerKeys returns the keys of the readers that a request names. If it names none, the reader of
// a new secret is the caller, and an existing secret keeps those of its readers who still have
// access.
func (r *request) readerKeys(old secret, customer string, req *continuityv1.SaveSecretRequest) (keys [][]byte, _ error) {
	names := req.GetReaders()
	switch {
	case len(names) > 0:
	case req.GetCreate():
		names = []string{r.caller.Name}
	case old.doubtful:
		return nil, fault.New(fault.Conflict, "this machine cannot confirm that %s was entitled to choose the readers of %q", old.doc.Author, old.name).
			Try("again with --reader NAME for each person")
	default:
		return slices.DeleteFunc(slices.Clone(old.GetReaders()), func(key []byte) bool {
			return !r.hasAccess(r.technician(key), customer)
		}), nil
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		switch t, _ := r.Host.Machine.Shown().TechnicianByName(name); {
		case !t.Active(time.Now()):
			return nil, fault.New(fault.NotFound, "there is no technician %.70q with access", name).Try("warren technicians")
		case t.ServiceAccount:
			return nil, fault.New(fault.Invalid, "%s is a service account, which cannot read secrets", t.Name).Try("a person; warren technicians lists them")
		case !store.SeesSecretsOf(r.visibleTo(t), customer):
			return nil, fault.New(fault.Invalid, "%s may not see the secrets of %s", t.Name, cmp.Or(customer, "your own firm")).Try("warren technicians grant %s", t.Name)
		case !slices.ContainsFunc(keys, func(key []byte) bool { return bytes.Equal(key, t.Key) }):
			keys = append(keys, t.Key)
		}
	}
	return keys, nil
}
