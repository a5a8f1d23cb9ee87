package passkey

import (
	"context"
	"crypto/rand"
	"slices"
	"time"

	browserv1 "warren/api/warren/browser/v1"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/fault"
)

const (
	pairingLifetime = 5 * time.Minute
	maxPasskeys     = 16
)

// Pair implements PasskeyService. It returns a link with which one phone can register a passkey.
func (s *Store) Pair(ctx context.Context, request *browserv1.PairRequest) (*browserv1.PairResponse, error) {
	technician, _, err := s.Host.Caller.Person(ctx)
	if err != nil {
		return nil, err
	}
	if !identity.ValidName(request.GetName()) {
		return nil, fault.New(fault.Invalid, "a passkey's name has 1 to %d of a-z, 0-9 and -", identity.MaxName).Try("warren console pair my-phone")
	}

	address, err := s.Site.Address()
	if err != nil {
		return nil, err
	}
	if !request.GetTrustIngress() {
		if err := s.Site.CheckCAA(ctx); err != nil {
			return nil, fault.New(fault.Conflict, "the ingress could forge the page at which you sign in: %s", fault.Of(err).Message).
				Try("warren doctor, which says what to change, or --trust-ingress to accept that risk")
		}
	}

	// Round(0) makes the expiry follow the wall clock, which keeps running while the machine
	// sleeps.
	link := pairing{name: request.GetName(), token: rand.Text(), origin: address.Origin, uid: caller.UID(ctx), expires: time.Now().Add(pairingLifetime).Round(0)}
	if err := s.setPairing(link); err != nil {
		return nil, err
	}

	out := &browserv1.PairResponse{Link: address.Origin + "/console#pair=" + link.token, Expires: link.expires.UnixMilli()}
	if technician.Admin {
		out.Warnings = append(out.Warnings, "This machine holds an admin's key. It is safer to be on call as a second technician with narrow grants.")
	}
	if self := &s.Host.Machine; self.ID == address.Ingress.ID || self.Trust().IsController(self.ID) {
		out.Warnings = append(out.Warnings, "This machine is a controller or the ingress. It is safer to be on call from another machine.")
	}
	return out, nil
}

// setPairing makes link the pending pairing link, which invalidates any earlier one.
func (s *Store) setPairing(link pairing) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.loadOnce(); err != nil {
		return err
	}

	if s.findByName(link.name) != nil {
		return fault.New(fault.Conflict, "there is a passkey %q already", link.name).Try("another name, or warren console passkeys remove %s", link.name)
	}
	if len(s.passkeys) >= maxPasskeys {
		return fault.New(fault.Conflict, "you have %d passkeys, which is the limit", maxPasskeys).Try("warren console passkeys remove NAME")
	}
	s.pairing = link
	return nil
}

// List implements PasskeyService.
func (s *Store) List(ctx context.Context, _ *browserv1.ListPasskeysRequest) (*browserv1.ListPasskeysResponse, error) {
	if _, err := s.Host.Caller.Who(ctx); err != nil {
		return nil, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.loadOnce(); err != nil {
		return nil, err
	}

	out := &browserv1.ListPasskeysResponse{}
	for _, key := range s.passkeys {
		out.Passkeys = append(out.Passkeys, &browserv1.Passkey{
			Name: key.Name, Host: key.Host, Paired: key.Paired.UnixMilli(), LastUsed: key.LastUsed.UnixMilli(), Synced: key.Synced,
		})
	}
	return out, nil
}

// Remove implements PasskeyService. It removes a passkey, or cancels the pending pairing of that
// name. It works even while the technician's key is locked.
func (s *Store) Remove(ctx context.Context, request *browserv1.RemovePasskeyRequest) (*browserv1.RemovePasskeyResponse, error) {
	if _, err := s.Host.Caller.Who(ctx); err != nil {
		return nil, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.loadOnce(); err != nil {
		return nil, err
	}

	if s.pairing.isPending() && s.pairing.name == request.GetName() {
		s.pairing = pairing{}
		return &browserv1.RemovePasskeyResponse{}, nil
	}

	key := s.findByName(request.GetName())
	if key == nil {
		return nil, fault.New(fault.NotFound, "there is no passkey of that name").Try("warren console passkeys")
	}

	// Remove the passkey from memory first, so that a full disk cannot keep a stolen phone signed
	// in.
	s.passkeys = slices.DeleteFunc(s.passkeys, func(other *passkey) bool { return other == key })
	close(key.signedOut)
	s.recordAudit("removed the passkey " + key.Name)
	if err := s.savePasskeys(s.passkeys); err != nil {
		return nil, fault.New(fault.Internal, "the passkey is removed only until the node restarts: %w", err).
			Try("delete %s, which holds all passkeys", s.Host.Machine.Files.PasskeysPath())
	}
	return &browserv1.RemovePasskeyResponse{}, nil
}
