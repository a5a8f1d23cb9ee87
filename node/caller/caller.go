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

// In this file, the caller is the user or machine that sent the request being served. The listener
// records the caller in the request's context, and handlers check the caller's rights through Keys.

// callerKey is the context key for the uid of the local user who made a request.
type callerKey struct{}

// Nobody is the uid of a caller whose credentials the operating system did not report.
const Nobody = -1

// UID returns the uid of the local user who made the request, or Nobody.
func UID(ctx context.Context) int {
	if uid, ok := ctx.Value(callerKey{}).(int); ok {
		return uid
	}
	return Nobody
}

// As records the local user uid in ctx as the caller. The user must already be authenticated.
func As(ctx context.Context, uid int) context.Context {
	return context.WithValue(ctx, callerKey{}, uid)
}

type passkeyKey struct{}

// Passkey identifies the passkey with which a remote caller has signed in. The zero value means a
// caller on this machine.
type Passkey struct {
	Name string
	// SignedOut is closed when its user signs out, or the passkey is removed.
	SignedOut <-chan struct{}
}

// WithPasskey records in ctx how the caller has signed in.
func WithPasskey(ctx context.Context, passkey Passkey) context.Context {
	return context.WithValue(ctx, passkeyKey{}, passkey)
}

// PasskeyOf returns the passkey that WithPasskey has recorded in ctx.
func PasskeyOf(ctx context.Context) Passkey {
	passkey, _ := ctx.Value(passkeyKey{}).(Passkey)
	return passkey
}

// Peer returns the authenticated machine that made a request through the mesh's tunnels.
func Peer(ctx context.Context) (peertls.Peer, error) {
	p, ok := peertls.PeerFrom(ctx)
	if !ok {
		return p, fault.New(fault.Denied, "the caller is not a peer")
	}
	return p, nil
}

// Keys decides which local user may act as the technician who works from this machine: root, or
// the user who joined the mesh. A handler picks a method by the role that it requires, and by
// whether it has to sign something:
//
//	required role      technician only   with the signing key
//	any technician     Who               Signer
//	a person           -                 Person
//	manager or admin   WhoManager        Manager
//	admin              WhoAdmin          Admin
//
// A manager is a technician with a mandate: an admin's signed permission to approve and change one
// customer's devices. Refusals carry a hint for the user (Try), and may carry a reason for programs
// (Because) and a code that the web console translates (Says).
type Keys struct {
	Self  identity.NodeID
	Files statedir.Files
	View  *view.Cache // this machine's copy of the trust log and the policy
	// Unlocked holds the technician's key while it is unlocked, if the key has a passphrase.
	Unlocked *passphrase.Unlocked
}

// Kept returns the technician who works from this machine, and their key as it is stored on disk.
// The caller in ctx must be root or the user who joined the mesh, and the trust log must list the
// technician with access that is neither revoked nor over.
func (k Keys) Kept(ctx context.Context) (technician trust.Technician, noKey statedir.Technician, _ error) {
	stored, err := k.Files.Technician()
	if errors.Is(err, fs.ErrNotExist) {
		hint := "again on the machine that you joined from as a technician"
		if ownerOfLostKey, _ := k.View.Now().Log.TechnicianOfNode(k.Self); ownerOfLostKey.Admin {
			hint += "; if no admin's key is left, " + problem.AppointAdmin
		}
		return technician, noKey, fault.New(fault.Denied, "no technician works from this machine").
			Try("%s", hint).Because("no-technician").Says(fault.NoTechnician)
	}
	if err != nil {
		return technician, noKey, err
	}

	uid := UID(ctx)
	isRootOrOwner := uid == 0 || uid == stored.UID
	if uid < 0 || !isRootOrOwner {
		return technician, noKey, fault.New(fault.Denied, "the technician's key here belongs to another user").Try("again as that user, or as " + platform.Admin).Says(fault.OtherUsersKey)
	}

	technician, ok := k.View.Now().Log.Technician(stored.Public())
	if !ok {
		return technician, noKey, fault.New(fault.Denied, "the mesh does not know this machine's technician yet").Because("no-technician").Try("again in a moment, then warren status").Says(fault.UnknownTechnician)
	}
	if err := k.CheckNotRemoved(technician); err != nil {
		return technician, noKey, err
	}
	return technician, stored, nil
}

// CheckNotRemoved fails for a technician who was revoked, or whose access has ended. A machine
// that was revoked with its technician may hear only of its own revocation, so that counts too.
func (k Keys) CheckNotRemoved(technician trust.Technician) error {
	machine, _ := k.View.Now().Log.Device(technician.Node)
	switch {
	case technician.Revoked || (machine.Revoked && technician.GoesWith(machine)):
		return fault.New(fault.Denied, "technician %q was revoked", technician.Name).Because("revoked").Try("ask an admin for a new invite").Says(fault.TechnicianRevoked, technician.Name)
	case technician.Ended(time.Now()):
		end := technician.NotAfter.UTC().Format(time.RFC3339)
		return fault.New(fault.Denied, "the access of technician %q ended at %s", technician.Name, end).Because("ended").
			Try("ask an admin for a new invite; if that time has not come yet, set this machine's clock").Says(fault.AccessEnded, technician.Name, end)
	}
	return nil
}

// Who returns the technician whom the caller may act as, for requests that need no signature. It
// works while their key is locked.
func (k Keys) Who(ctx context.Context) (trust.Technician, error) {
	t, _, err := k.Kept(ctx)
	return t, err
}

// WhoAdmin returns the caller's technician, and fails unless they are an admin.
func (k Keys) WhoAdmin(ctx context.Context) (trust.Technician, error) {
	t, err := k.Who(ctx)
	if err == nil && !t.Admin {
		err = fault.New(fault.Denied, "technician %q is not an admin", t.Name).Try("again on an admin's machine; warren technicians lists them").Says(fault.NotAdmin)
	}
	return t, err
}

// Person is Signer for what a service account may never sign.
func (k Keys) Person(ctx context.Context) (trust.Technician, ed25519.PrivateKey, error) {
	t, key, err := k.Signer(ctx)
	if t.ServiceAccount {
		return t, nil, ReadOnly(t)
	}
	return t, key, err
}

// ReadOnly returns the refusal for a technician who may watch what they have tried to change.
func ReadOnly(t trust.Technician) error {
	if t.ServiceAccount {
		return fault.New(fault.Denied, "%s is a service account, and may not do this", t.Name).Because("read-only").
			Try("ask a person; a job can be proposed with --propose").Says(fault.OnlyWatches)
	}
	return fault.New(fault.Denied, "%s may monitor this, but not change it", t.Name).Because("read-only").
		Try("ask an admin for more access; a job can be proposed with --propose").Says(fault.OnlyWatches)
}

// Signer returns the caller's technician with their signing key. If the key is locked, the CLI and
// the console ask for the passphrase and repeat their call, so a handler must ask for the key before it
// changes anything.
func (k Keys) Signer(ctx context.Context) (trust.Technician, ed25519.PrivateKey, error) {
	t, stored, err := k.Kept(ctx)
	if err != nil {
		return t, nil, err
	}

	hasPassphrase := stored.Sealed != nil
	if hasPassphrase {
		if stored.Seed, _ = k.Unlocked.Seed(time.Now()); stored.Seed == nil {
			return t, nil, fault.New(fault.Denied, "the key of technician %q is locked", t.Name).Because("locked").Try("warren unlock").Says(fault.KeyLocked)
		}
	}
	return t, ed25519.NewKeyFromSeed(stored.Seed), nil
}

// Admin returns the caller's technician with their signing key, and fails unless they are an admin.
func (k Keys) Admin(ctx context.Context) (trust.Technician, ed25519.PrivateKey, error) {
	if t, err := k.WhoAdmin(ctx); err != nil {
		return t, nil, err
	}
	return k.Person(ctx)
}

// WhoManager returns the caller's technician, and fails unless they are an admin or manage some
// customer. The handler still has to check that the request lies within the manager's mandates.
func (k Keys) WhoManager(ctx context.Context) (trust.Technician, error) {
	if t, err := k.Who(ctx); err == nil && len(t.Mandates) > 0 {
		return t, nil
	}
	return k.WhoAdmin(ctx)
}

// Manager returns the caller's technician with their signing key, and fails unless they are an
// admin or manage some customer.
func (k Keys) Manager(ctx context.Context) (trust.Technician, ed25519.PrivateKey, error) {
	if t, err := k.WhoManager(ctx); err != nil {
		return t, nil, err
	}
	return k.Person(ctx)
}

// MandateFor returns a manager's mandate for the customer with the label. If the label is empty and
// the manager has only one mandate, it returns that mandate.
func MandateFor(manager trust.Technician, customerLabel string) (trust.Mandate, error) {
	mandate, ok := manager.Mandate(customerLabel)
	switch {
	case ok:
		return mandate, nil
	case customerLabel == "" && len(manager.Mandates) == 1:
		return manager.Mandates[0], nil
	case customerLabel == "" && len(manager.Mandates) > 1:
		return mandate, fault.New(fault.Invalid, "%s manages several customers, and none is named", manager.Name).Try("--customer %s", manager.Mandates[0].Customer).
			Says(fault.ChooseCustomer)
	}
	return mandate, Refusal(trust.OutsideMandate(manager.Name + " does not manage that customer"))
}

// Refusal turns a trust.OutsideMandate error into a fault for users. It returns other errors
// unchanged.
func Refusal(err error) error {
	if outside, ok := errors.AsType[trust.OutsideMandate](err); ok {
		return fault.New(fault.Denied, "%w", outside).Because("outside-mandate").Try("ask an admin; warren technicians lists them, and your mandates").
			Says(fault.OutsideMandate, outside.Error())
	}
	return err
}

// Reader returns an error unless the local caller may query the controllers about the fleet. The
// technician may, and so may the user who runs the node on a controller that has no technician.
func (k Keys) Reader(ctx context.Context) error {
	_, err := k.Who(ctx)
	if err == nil {
		return nil
	}

	hasNoTechnician := fault.Of(err).Reason == "no-technician"
	if hasNoTechnician && k.View.Now().Log.IsController(k.Self) {
		return nil
	}
	return err
}

// Visible returns which customers' data the caller in ctx may see. A caller who may not act as the
// technician gets the rights of the machine itself.
func (k Keys) Visible(ctx context.Context) policy.Visibility {
	// Who is asking matters only if the policy separates customers, or cannot be read.
	var technicianName string
	separatesCustomers := k.View.Now().Policy.HasBoundaries()
	if separatesCustomers || k.View.Now().PolicyErr != nil {
		if t, err := k.Who(ctx); err == nil {
			technicianName = t.Name
		}
	}
	return k.View.Visible(k.Self, technicianName)
}
