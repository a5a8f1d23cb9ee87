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
	"warren/mesh/identity"
	"warren/node/fault"
)

func (s service) Save(ctx context.Context, req *continuityv1.SaveSecretRequest) (*continuityv1.Secret, error) {
	if err := checkRequest(req); err != nil {
		return nil, err
	}
	sh, err := s.shelf(ctx)
	if err != nil {
		return nil, err
	}
	if stale := sh.freshness.GetStale(); stale != "" {
		return nil, fault.New(fault.Unavailable, "secrets cannot be changed now: %s", stale).Try("warren status")
	}
	w, err := sh.Host.Documents.NewWriter(ctx, document.Draft{Kind: document.Secret, Name: req.GetName()})
	if err != nil {
		return nil, err
	}
	old, err := sh.find(req.GetName())
	switch {
	case req.GetCreate() && err == nil:
		return nil, fault.New(fault.Conflict, "there is a secret %q already", old.name).Try("another name, or warren secrets set %s", old.name)
	case req.GetCreate():
		old = secret{sealed: sealed{&continuityv1.SealedSecret{}, req.GetName(), ""}, doc: &document.Version{}}
		old.customer, err = sh.home(ctx, req.GetCustomer())
	}
	if err != nil {
		return nil, err
	}
	next := sealed{proto.CloneOf(old.SealedSecret), old.name, old.customer}
	if req.Note != nil {
		next.Note = req.GetNote()
	}
	if req.Component != nil {
		if err := sh.attach(ctx, &next, req); err != nil {
			return nil, err
		}
	}
	if !covers(sh.visibleTo(sh.person), next.customer) {
		return nil, fault.New(fault.Invalid, "it is not clear which customer is meant").Try("--customer CODE")
	}
	if err := sh.reseal(ctx, next, old, req); err != nil {
		return nil, err
	}
	if w.Draft.Body, err = proto.Marshal(next.SealedSecret); err != nil {
		return nil, err
	}
	w.Draft.Customer, w.IfRevision = next.customer, new(old.doc.GetRevision())
	if _, err := w.Write(ctx); err != nil {
		return nil, err
	}
	sh.copy.refresh(ctx, false)
	return sh.describe(secret{sealed: next, doc: &document.Version{Author: sh.person.Name, Time: time.Now()}}, nil), nil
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

// home is the customer of a new secret: the one that is named, or else the caller's only one.
func (s *shelf) home(ctx context.Context, word string) (string, error) {
	if word != "" {
		return s.Customer(ctx, word)
	}
	return s.Host.Documents.CustomerFor(ctx, nil, nil)
}

// attach sets the component. A new secret that names no customer goes to the component's.
func (s *shelf) attach(ctx context.Context, next *sealed, req *continuityv1.SaveSecretRequest) error {
	next.Component = ""
	if req.GetComponent() == "" {
		return nil
	}
	b, err := s.Open(ctx)
	if err != nil {
		return err
	}
	row, err := b.Find(book.Scope{Only: !req.GetCreate() || req.GetCustomer() != "", Customer: next.customer}, book.Components, req.GetComponent())
	if err == nil {
		next.Component, next.customer = row.ID.String(), row.Customer
	}
	return err
}

// reseal gives next the password and the readers that a request asks for, where it asks for others.
func (s *shelf) reseal(ctx context.Context, next sealed, old secret, req *continuityv1.SaveSecretRequest) error {
	password, needs := req.GetPassword(), cmp.Or(int(req.GetNeeds()), old.needs(), 1)
	if password == "" && len(req.GetReaders()) == 0 && needs == old.needs() && !old.doubtful {
		return nil
	}
	readers, err := s.readers(old, next.customer, req)
	switch {
	case err != nil:
		return err
	case needs > len(readers):
		return fault.New(fault.Invalid, "the secret would need %d people to open it, and have %d", needs, len(readers)).Try("--reader NAME for each person")
	case password == "" && needs == old.needs() && slices.EqualFunc(readers, old.GetReaders(), bytes.Equal):
		return nil
	}
	before := ""
	if o, err := s.opening(ctx, old); err == nil {
		before, _, _ = o.password(nil) // only a reader of an ordinary secret can tell
	}
	known := [][]byte{s.person.Key}
	if password == "" || password == before {
		if before == "" {
			return fault.New(fault.Denied, "you cannot open %q alone, so other readers need a new password", old.name).Try("again with --secret-file FILE")
		}
		if err := s.note("sealed secret "+old.name+" anew with its password unchanged", ""); err != nil {
			return err
		}
		password, known = before, old.knowers()
	}
	if err := next.seal(password, readers, needs); err != nil {
		return err
	}
	next.KnownTo = slices.DeleteFunc(known, func(key []byte) bool { return next.place(key) >= 0 })
	return nil
}

// readers are the keys of those whom a request names. Without names they are the caller's for a new
// secret, and otherwise those of the present readers who still have access.
func (s *shelf) readers(old secret, customer string, req *continuityv1.SaveSecretRequest) (keys [][]byte, _ error) {
	names := req.GetReaders()
	switch {
	case len(names) > 0:
	case req.GetCreate():
		names = []string{s.person.Name}
	case old.doubtful:
		return nil, fault.New(fault.Conflict, "this machine cannot confirm that %s was entitled to choose the readers of %q", old.doc.Author, old.name).
			Try("again with --reader NAME for each person")
	default:
		return slices.DeleteFunc(slices.Clone(old.GetReaders()), func(key []byte) bool {
			t := s.technician(key)
			return !active(t) || !covers(s.visibleTo(t), customer)
		}), nil
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		switch t, _ := s.Host.Machine.Shown().TechnicianByName(name); {
		case !active(t):
			return nil, fault.New(fault.NotFound, "there is no technician %.70q with access", name).Try("warren technicians")
		case !covers(s.visibleTo(t), customer):
			return nil, fault.New(fault.Invalid, "%s may not see the secrets of %s", t.Name, cmp.Or(customer, "your own firm")).Try("warren technicians grant %s", t.Name)
		case !slices.ContainsFunc(keys, func(key []byte) bool { return bytes.Equal(key, t.Key) }):
			keys = append(keys, t.Key)
		}
	}
	return keys, nil
}
