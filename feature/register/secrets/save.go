package secrets

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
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

// Save implements SecretService. It creates a secret, or writes a new version of one. It needs a
// current copy of the secrets.
func (s service) Save(ctx context.Context, req *continuityv1.SaveSecretRequest) (*continuityv1.Secret, error) {
	if err := checkSaveRequest(req); err != nil {
		return nil, err
	}

	call, err := s.newRequest(ctx)
	if err != nil {
		return nil, err
	}
	if stale := call.freshness.GetStale(); stale != "" {
		return nil, fault.New(fault.Unavailable, "secrets cannot be changed now: %s", stale).Try("%s", store.StaleHint(stale)).Says(fault.CopyOutdated)
	}
	writer, err := call.Host.Documents.NewWriter(ctx, document.Draft{Kind: document.Secret, Name: req.GetName()})
	if err != nil {
		return nil, err
	}

	// Find the old version. A new secret starts from an empty one.
	old, err := call.findSecret(req.GetName())
	switch {
	// The caller expects a revision of a secret that no longer exists. CheckRevision makes the
	// error for that.
	case req.GetIfRevision() != 0 && fault.KindOf(err) == fault.NotFound:
		err = documents.CheckRevision(document.Secret, req.GetName(), nil, req.IfRevision)
	case req.GetCreate() && err == nil:
		return nil, fault.New(fault.Conflict, "there is a secret %q already", old.name).Try("another name, or warren secrets set %s", old.name).
			Says(fault.NameInUse, old.name)
	case req.GetCreate():
		old = secret{sealedSecret: sealedSecret{&continuityv1.SealedSecret{}, req.GetName(), ""}, doc: &document.Version{}}
		old.customer, err = call.customerForNewSecret(ctx, req.GetCustomer())
	}
	if err != nil {
		return nil, err
	}

	// Build the next version.
	next := sealedSecret{proto.CloneOf(old.SealedSecret), old.name, old.customer}
	// Unheard lists the machines that have not connected since a restore. One of them may hold a
	// newer password, which a change that keeps the old password would override.
	if missingMachines := call.freshness.GetUnheard(); len(missingMachines) > 0 && req.GetPassword() == "" && !old.isSinceRestore {
		return nil, fault.New(fault.Unavailable, "this change would win over a newer password on a machine that has not connected since the controller was restored: %s", fault.FirstNames(missingMachines)).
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

	// The caller must be allowed to see the secrets of the customer that the secret now belongs to.
	if !store.SeesSecretsOf(call.visibleTo(call.caller), next.customer) {
		return nil, fault.New(fault.Invalid, "it is not clear which customer is meant").Try("--customer CODE").Says(fault.ChooseCustomer)
	}
	if err := call.resealIfNeeded(ctx, next, old, req); err != nil {
		return nil, err
	}

	// Sign the next version, and send it to the controllers.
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

	saved := call.secretMessage(secret{sealedSecret: next, doc: &document.Version{Author: call.caller.Name, Time: time.Now()}}, nil)
	saved.Revision = written.GetUniqueRevision()
	saved.UnsealedBecause = call.unsealedBecause
	if !req.GetCreate() {
		saved.Unheard = call.freshness.GetUnheard()
	}
	return saved, nil
}

func checkSaveRequest(req *continuityv1.SaveSecretRequest) error {
	switch password := req.GetPassword(); {
	case password == "" && req.GetCreate():
		return fault.New(fault.Invalid, "the password is empty").Try("--secret-file FILE").Says(fault.SecretMissing)
	case len(password) > MaxPassword || strings.ContainsRune(password, 0):
		return fault.New(fault.Invalid, "a password has to be text of at most %d KiB", MaxPassword>>10).Try("a shorter one").
			Says(fault.TextTooLong, strconv.Itoa(MaxPassword))
	case !identity.ValidText(req.GetNote(), maxNote):
		return fault.New(fault.Invalid, "a note has to be one line of at most %d bytes", maxNote).Try("a shorter one").Says(fault.TextTooLong, strconv.Itoa(maxNote))
	case len(req.GetReaders()) > maxReaders:
		return fault.New(fault.Invalid, "a secret can have %d readers at most", maxReaders).Try("fewer").Says(fault.TooMany, strconv.Itoa(maxReaders))
	}
	return nil
}

// customerForNewSecret returns the code of the customer that a new secret belongs to. If codeOrName
// is empty, that is the only customer that the caller sees.
func (r *request) customerForNewSecret(ctx context.Context, codeOrName string) (string, error) {
	if codeOrName != "" {
		return r.ResolveCustomer(ctx, codeOrName)
	}
	return r.Host.Documents.CustomerFor(ctx, nil, nil)
}

// setComponent sets the register's component that a secret is for. If the request creates the
// secret and names no customer, the secret gets the component's customer.
func (r *request) setComponent(ctx context.Context, next *sealedSecret, req *continuityv1.SaveSecretRequest) error {
	next.Component = ""
	if req.GetComponent() == "" {
		return nil
	}

	b, err := r.Open(ctx)
	if err != nil {
		return err
	}
	scope := book.Scope{OneCustomer: !req.GetCreate() || req.GetCustomer() != "", Customer: next.customer}
	row, err := b.Find(scope, book.Components, req.GetComponent())
	if err != nil {
		return err
	}

	next.Component = row.ID.String()
	next.customer = row.Customer
	return nil
}

// resealIfNeeded encrypts next with a new key if the request changes the password, the readers or
// the number of shares needed. It also does so if the request asks for a recovery seal that the
// secret lacks. Otherwise next keeps the old version's seal.
func (r *request) resealIfNeeded(ctx context.Context, next sealedSecret, old secret, req *continuityv1.SaveSecretRequest) error {
	password := req.GetPassword()
	sharesNeeded := cmp.Or(int(req.GetNeeds()), old.sharesNeeded(), 1)
	forRecovery := wantsRecovery(old, req, sharesNeeded)
	// Tell the caller if a break-glass secret loses its recovery seal although the request has not
	// asked for that.
	if !forRecovery {
		next.Recovery = nil
		if req.Recovery == nil && old.sharesNeeded() > 1 && old.hasRecoverySeal() {
			r.unsealedBecause = "this machine cannot confirm that " + old.doc.Author + " was entitled to let that key open it alone"
		}
	}

	// Keep the old seal if nothing that it depends on changes.
	asksForSeal := req.GetRecovery() || len(req.GetRecoveryKey()) > 0
	lacksSeal := forRecovery && asksForSeal && old.recoveryState(r.Host.Machine.Trust()) != recoverySealed
	onlyReadersMayChange := password == "" && sharesNeeded == old.sharesNeeded() && !lacksSeal
	if onlyReadersMayChange && len(req.GetReaders()) == 0 && !old.doubtful {
		return nil
	}

	readers, err := r.readerKeys(old, next.customer, req)
	switch {
	case err != nil:
		return err
	case sharesNeeded > len(readers):
		return fault.New(fault.Invalid, "the secret would need %d people to open it, and have %d", sharesNeeded, len(readers)).Try("--reader NAME for each person").
			Says(fault.TooFewReaders, fmt.Sprint(sharesNeeded), strconv.Itoa(len(readers)))
	case onlyReadersMayChange && slices.EqualFunc(readers, old.GetReaders(), bytes.Equal):
		return nil
	}

	if forRecovery {
		if next.Recovery, err = r.newRecoverySeal(ctx, old, req.GetRecovery()); err != nil {
			return err
		}
	}

	// KnownTo records who has known the password without being a reader. A new password is known
	// only to the caller. An unchanged one is also known to everybody who knew it before.
	oldPassword, auditSuffix, openErr := r.openToReseal(ctx, old, req.GetRecoveryKey())
	knownTo := [][]byte{r.caller.Key}
	if password == "" || password == oldPassword {
		if openErr != nil {
			return openErr
		}
		if err := r.noteInAuditLog(old.customer, "sealed secret "+old.name+" anew with its password unchanged"+auditSuffix, ""); err != nil {
			return err
		}
		password = oldPassword
		knownTo = old.knownToKeys()
		if !slices.ContainsFunc(knownTo, func(key []byte) bool { return bytes.Equal(key, r.caller.Key) }) {
			knownTo = append(knownTo, r.caller.Key)
		}
	}

	if err := next.sealPassword(password, readers, sharesNeeded); err != nil {
		return err
	}
	next.KnownTo = slices.DeleteFunc(knownTo, func(key []byte) bool { return next.readerIndex(key) >= 0 })
	return nil
}

// openToReseal returns the password of the old version. It first tries the caller's own share, and
// then the recovery key, if recoverySeed is given. auditSuffix is text for the audit log that
// mentions the recovery key, or "" if that key was not used.
func (r *request) openToReseal(ctx context.Context, old secret, recoverySeed []byte) (password, auditSuffix string, err error) {
	if o, err := r.newOpener(ctx, old); err == nil {
		if password, _, err := o.openPassword(nil); err == nil {
			return password, "", nil
		}
	}
	if len(recoverySeed) > 0 {
		password, err = r.openWithRecoveryKey(old.sealedSecret, recoverySeed)
		return password, ", opened with the recovery key", err
	}

	hint := "again with --secret-file FILE"
	if old.hasRecoverySeal() {
		hint += ", or with --recovery-key FILE to keep the password"
	}
	return "", "", fault.New(fault.Denied, "you cannot open %q alone, so other readers need a new password", old.name).Try("%s", hint).Says(fault.NeedsNewPassword)
}

// readerKeys returns the public keys of the readers that a request names. If the request names
// none, a new secret gets the caller as its reader, and an existing secret keeps the readers who
// still have access.
func (r *request) readerKeys(old secret, customer string, req *continuityv1.SaveSecretRequest) (keys [][]byte, _ error) {
	names := req.GetReaders()
	switch {
	// The request names the readers, who are looked up below.
	case len(names) > 0:
	case req.GetCreate():
		names = []string{r.caller.Name}
	case old.doubtful:
		return nil, fault.New(fault.Conflict, "this machine cannot confirm that %s was entitled to choose the readers of %q", old.doc.Author, old.name).
			Try("again with --reader NAME for each person")
	default:
		return slices.DeleteFunc(slices.Clone(old.GetReaders()), func(key []byte) bool {
			return !r.hasAccess(r.technicianByKey(key), customer)
		}), nil
	}

	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		switch t, _ := r.Host.Machine.Shown().TechnicianByName(name); {
		case !t.Active(time.Now()):
			return nil, fault.New(fault.NotFound, "there is no technician %.70q with access", name).Try("warren technicians").Says(fault.NoSuchName, name)
		case t.ServiceAccount:
			return nil, fault.New(fault.Invalid, "%s is a service account, which cannot read secrets", t.Name).Try("a person; warren technicians lists them").
				Says(fault.ServiceAccount, t.Name)
		case !store.SeesSecretsOf(r.visibleTo(t), customer):
			return nil, fault.New(fault.Invalid, "%s may not see the secrets of %s", t.Name, cmp.Or(customer, "your own firm")).Try("warren technicians grant %s", t.Name).
				Says(fault.CannotReadSecrets, t.Name)
		case !slices.ContainsFunc(keys, func(key []byte) bool { return bytes.Equal(key, t.Key) }):
			keys = append(keys, t.Key)
		}
	}
	return keys, nil
}
