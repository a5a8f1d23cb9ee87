package caller

import (
	"context"
	"crypto/ed25519"
	"errors"
	"io/fs"
	"time"

	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/passphrase"
	"warren/node/peertls"
	"warren/node/platform"
	"warren/node/problem"
	"warren/node/statedir"
	"warren/node/view"
)

type callerKey struct{}

// Nobody is the uid of a caller whose credentials the system did not give.
const Nobody = -1

// UID is the local uid a request comes from.
func UID(ctx context.Context) int {
	if uid, ok := ctx.Value(callerKey{}).(int); ok {
		return uid
	}
	return Nobody
}

// As puts the local user uid into ctx as the caller. Whoever uses it has
// proof of that.
func As(ctx context.Context, uid int) context.Context {
	return context.WithValue(ctx, callerKey{}, uid)
}

type passkeyKey struct{}

// Passkey is how a caller from outside has signed in. The zero value is a caller on this machine.
type Passkey struct {
	Name string
	// Removed is closed when the passkey is removed.
	Removed <-chan struct{}
}

// WithPasskey notes in ctx how the caller has signed in.
func WithPasskey(ctx context.Context, passkey Passkey) context.Context {
	return context.WithValue(ctx, passkeyKey{}, passkey)
}

// PasskeyOf returns what WithPasskey has noted.
func PasskeyOf(ctx context.Context) Passkey {
	passkey, _ := ctx.Value(passkeyKey{}).(Passkey)
	return passkey
}

// Peer is the machine that a request inside the overlay comes from.
func Peer(ctx context.Context) (peertls.Peer, error) {
	p, ok := peertls.PeerFrom(ctx)
	if !ok {
		return p, fault.New(fault.Denied, "the caller is not a peer")
	}
	return p, nil
}

// Keys decides which local user may act as the technician of this machine.
type Keys struct {
	Self  identity.NodeID
	Files statedir.Files
	View  *view.Cache
	// Unlocked holds a key that has a passphrase.
	Unlocked *passphrase.Unlocked
}

// Kept is the technician who works from this machine and their key as it is stored, for the
// local caller of ctx: the user who joined, or root.
func (k Keys) Kept(ctx context.Context) (t trust.Technician, none statedir.Technician, _ error) {
	kept, err := k.Files.Technician()
	if errors.Is(err, fs.ErrNotExist) {
		hint := "again on the machine that you joined from as a technician"
		if lost, _ := k.View.Now().Log.TechnicianOfNode(k.Self); lost.Admin {
			hint += "; if no admin's key is left, " + problem.AppointAdmin
		}
		return t, none, fault.New(fault.Denied, "no technician works from this machine").
			Try("%s", hint).Because("no-technician").Says(fault.NoTechnician)
	}
	if err != nil {
		return t, none, err
	}
	if uid := UID(ctx); uid < 0 || uid != 0 && uid != kept.UID {
		return t, none, fault.New(fault.Denied, "the technician's key here belongs to another user").Try("again as that user, or as " + platform.Admin).Says(fault.OtherUsersKey)
	}
	t, ok := k.View.Now().Log.Technician(kept.Public())
	switch {
	case !ok:
		return t, none, fault.New(fault.Denied, "the mesh does not know this machine's technician yet").Because("no-technician").Try("again in a moment, then warren status").Says(fault.UnknownTechnician)
	case t.Revoked:
		return t, none, fault.New(fault.Denied, "technician %q was revoked", t.Name).Because("revoked").Try("ask an admin for a new invite").Says(fault.TechnicianRevoked, t.Name)
	case t.Ended(time.Now()):
		end := t.NotAfter.UTC().Format(time.RFC3339)
		return t, none, fault.New(fault.Denied, "the access of technician %q ended at %s", t.Name, end).Because("ended").
			Try("ask an admin for a new invite; if that time has not come yet, set this machine's clock").Says(fault.AccessEnded, t.Name, end)
	}
	return t, kept, nil
}

// Who is the technician of Kept, for what needs no signature. It works while their key is locked.
func (k Keys) Who(ctx context.Context) (trust.Technician, error) {
	t, _, err := k.Kept(ctx)
	return t, err
}

// WhoAdmin is Who, where that person is an admin.
func (k Keys) WhoAdmin(ctx context.Context) (trust.Technician, error) {
	t, err := k.Who(ctx)
	if err == nil && !t.Admin {
		err = fault.New(fault.Denied, "technician %q is not an admin", t.Name).Try("again on an admin's machine; warren technicians lists them").Says(fault.NotAdmin)
	}
	return t, err
}

// Person is Who with the key to sign with. While that is locked, commands and pages ask for the
// passphrase and repeat their call, so a handler calls Person before it changes anything.
func (k Keys) Person(ctx context.Context) (trust.Technician, ed25519.PrivateKey, error) {
	t, kept, err := k.Kept(ctx)
	if err != nil {
		return t, nil, err
	}
	if kept.Sealed != nil {
		if kept.Seed, _ = k.Unlocked.Seed(time.Now()); kept.Seed == nil {
			return t, nil, fault.New(fault.Denied, "the key of technician %q is locked", t.Name).Because("locked").Try("warren unlock").Says(fault.KeyLocked)
		}
	}
	return t, ed25519.NewKeyFromSeed(kept.Seed), nil
}

// Admin is Person, where that person is an admin.
func (k Keys) Admin(ctx context.Context) (trust.Technician, ed25519.PrivateKey, error) {
	if t, err := k.WhoAdmin(ctx); err != nil {
		return t, nil, err
	}
	return k.Person(ctx)
}

// WhoManager is Who, where that person is an admin or the manager of some customer. The caller
// still has to check that what is asked lies within their mandates.
func (k Keys) WhoManager(ctx context.Context) (trust.Technician, error) {
	if t, err := k.Who(ctx); err == nil && len(t.Mandates) > 0 {
		return t, nil
	}
	return k.WhoAdmin(ctx)
}

// Manager is WhoManager with the key to sign with.
func (k Keys) Manager(ctx context.Context) (trust.Technician, ed25519.PrivateKey, error) {
	if t, err := k.WhoManager(ctx); err != nil {
		return t, nil, err
	}
	return k.Person(ctx)
}

// MandateFor gives a manager's mandate for the customer with a label, or their only one where the
// label is empty.
func MandateFor(t trust.Technician, label string) (trust.Mandate, error) {
	m, ok := t.Mandate(label)
	switch {
	case ok:
		return m, nil
	case label == "" && len(t.Mandates) == 1:
		return t.Mandates[0], nil
	case label == "" && len(t.Mandates) > 1:
		return m, fault.New(fault.Invalid, "%s manages several customers, and none is named", t.Name).Try("--customer %s", t.Mandates[0].Customer)
	}
	return m, Refusal(trust.OutsideMandate(t.Name + " does not manage that customer"))
}

// Refusal says for people that something lies outside a mandate. Other errors stay as they are.
func Refusal(err error) error {
	if outside, ok := errors.AsType[trust.OutsideMandate](err); ok {
		return fault.New(fault.Denied, "%w", outside).Because("outside-mandate").Try("ask an admin; warren technicians lists them, and your mandates")
	}
	return err
}

// Reader refuses a local caller who may not ask the controllers about the fleet. The
// technician may, and on a controller without one, whoever runs the node.
func (k Keys) Reader(ctx context.Context) error {
	_, err := k.Who(ctx)
	if err != nil && (fault.Of(err).Reason != "no-technician" || !k.View.Now().Log.IsController(k.Self)) {
		return err
	}
	return nil
}

// Visible is whose things the local caller of ctx may be shown.
func (k Keys) Visible(ctx context.Context) policy.Visibility {
	var name string
	if k.View.Now().Policy.HasBoundaries() || k.View.Now().PolicyErr != nil {
		if t, err := k.Who(ctx); err == nil {
			name = t.Name
		}
	}
	return k.View.Visible(k.Self, name)
}
