package trust

import (
	"errors"
	"fmt"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// A machine's record in the trust log runs out at NotAfter. To renew it, the machine signs a
// "still here" request, which a controller appends to the log. Each renewal raises the record's
// Epoch by one, so that a request cannot be replayed. A record marked Final cannot be renewed.

// Lifetimes of machines' records, from the day they are signed or renewed. A controller's record
// never expires, so that a mesh cannot lose its Raft voters through expiry.
const (
	ManagedLifetime = 90 * 24 * time.Hour
	GatewayLifetime = 30 * 24 * time.Hour
	BYODLifetime    = 30 * 24 * time.Hour
)

// RenewalGrace is how long after its end a record can still be renewed: a
// machine that was switched off over a holiday comes back by itself.
const RenewalGrace = 7 * 24 * time.Hour

// ExpiryNotice is how long before the end of a record people are warned.
const ExpiryNotice = 14 * 24 * time.Hour

// Expired reports whether a record was not renewed in time, so that only admins can renew it.
func (d Device) Expired(now time.Time) bool {
	isRevokedOrRemoved := d.Gone()
	isRenewable := !isRevokedOrRemoved && !d.Final && !d.NotAfter.IsZero()
	return isRenewable && !now.Before(d.NotAfter.Add(RenewalGrace))
}

// Lifetime returns how long a record with these roles and this ownership lasts, or 0 if it never
// expires.
func Lifetime(roles []string, ownership warrenv1.Ownership) time.Duration {
	switch {
	case slices.Contains(roles, RoleController):
		return 0
	case slices.Contains(roles, RoleGateway):
		return GatewayLifetime
	case ownership == warrenv1.Ownership_OWNERSHIP_BYOD:
		return BYODLifetime
	default:
		return ManagedLifetime
	}
}

// RenewAt returns when a machine begins to renew its record: a third of a lifetime after it was
// signed or renewed. The result is zero for a record that never expires.
func (d Device) RenewAt() time.Time {
	if d.NotAfter.IsZero() {
		return time.Time{}
	}
	return d.NotAfter.Add(-d.recordLifetime() * 2 / 3)
}

// LifeBegan returns when a record was signed or last renewed, or zero if it is never renewed.
func (d Device) LifeBegan() time.Time {
	if d.NotAfter.IsZero() || d.Final {
		return time.Time{}
	}
	return d.NotAfter.Add(-d.recordLifetime())
}

// recordLifetime returns the lifetime for the roles that the machine joined with, since later
// changes of roles do not move a record's expiry.
func (d Device) recordLifetime() time.Duration {
	if d.originalRoles != nil {
		return Lifetime(d.originalRoles, d.Ownership)
	}
	return Lifetime(d.Roles, d.Ownership)
}

// ClockSkew is how far a machine's clock may be from the controller's when it
// renews its record.
const ClockSkew = 24 * time.Hour

// SignStillHere signs the statement by which d requests the renewal of its record.
func (d Device) SignStillHere(mesh identity.MeshID, now time.Time, key identity.NodeKey) (*warrenv1.Statement, error) {
	return identity.Sign(identity.TypeStillHere, &warrenv1.StillHere{
		Mesh: mesh[:], Key: key.Public(), Epoch: d.Epoch + 1, Time: now.UnixMilli(),
	}, key.Signer())
}

// applyRenewal extends a record's lifetime. It changes nothing else, so no admin has to sign: the
// machine proves that it is alive and has its key, and an unwanted machine can be revoked.
//
// A controller signs the entry's place in the log and its time. Otherwise a machine could
// forge a chain of renewals into the far future and mislead other machines with it. A renewal is
// refused before RenewAt, so that renewals cannot fill the chain, and after RenewalGrace.
func (w *writer) applyRenewal(m *warrenv1.Renewal) error {
	if err := w.checkSignedByController(); err != nil {
		return fmt.Errorf("renewal: %w", err)
	}

	var request warrenv1.StillHere
	signers, err := identity.OpenWith(w.decodedEntry.check, m.GetStatement(), identity.TypeStillHere, &request)
	if err != nil {
		return errors.Join(ErrInvalid, err)
	}

	id := identity.NodeIDOf(request.GetKey())
	d, ok := w.devices.get(id[:])
	at := w.decodedEntry.signedAt()
	switch {
	case string(request.GetMesh()) != string(w.mesh[:]):
		return fmt.Errorf("%w: a renewal for another mesh", ErrInvalid)
	case len(signers) != 1 || !signers.Has(request.GetKey()):
		return fmt.Errorf("%w: a renewal is asked for by its own machine", ErrUnauthorised)
	case !ok:
		return fmt.Errorf("%w: no machine %s", ErrUnauthorised, id.Short())
	case w.Revoked(kindNode, id[:]):
		return fmt.Errorf("%w: machine %s", ErrRevoked, d.Name)
	case d.NotAfter.IsZero():
		return fmt.Errorf("%w: the record of %s has no end", ErrInvalid, d.Name)
	case d.Final:
		return fmt.Errorf("%w: the record of %s is final; it has to join anew", ErrUnauthorised, d.Name)
	case request.GetEpoch() != d.Epoch+1:
		return fmt.Errorf("%w: epoch %d of %s after %d", ErrInvalid, request.GetEpoch(), d.Name, d.Epoch)
	case !validMillis(request.GetTime()) || at.Sub(time.UnixMilli(request.GetTime())).Abs() > ClockSkew:
		return fmt.Errorf("%w: the clock of %s is over %s off", ErrInvalid, d.Name, ClockSkew)
	case at.Before(d.RenewAt()):
		return fmt.Errorf("%w: the record of %s can be renewed from %s on", ErrInvalid, d.Name, d.RenewAt().Format(time.RFC3339))
	case at.After(d.NotAfter.Add(RenewalGrace)):
		return fmt.Errorf("%w: the record of %s ended at %s; an admin has to renew it", ErrUnauthorised, d.Name, d.NotAfter.Format(time.RFC3339))
	}

	w.extendLife(d)
	return nil
}

// applyLateRenewal renews an expired record on the admins' signatures. It needs no statement from
// the machine, which proves its key whenever it connects. So it also works for a machine that is
// still off, or whose clock is wrong.
func (w *writer) applyLateRenewal(m *warrenv1.LateRenewal) error {
	d, known := w.devices.get(m.GetNode())
	if _, err := w.checkSigners(w.deviceThreshold(d.Roles), adminsOnly); err != nil {
		return err
	}
	switch {
	case !known || !d.Expired(w.decodedEntry.signedAt()):
		return fmt.Errorf("%w: machine %.32x has no expired record that can be renewed", ErrInvalid, m.GetNode())
	case w.Revoked(kindNode, d.ID[:]):
		return fmt.Errorf("%w: machine %s", ErrRevoked, d.Name)
	}

	w.extendLife(d)
	w.recoveryRecords = true // the log needs format 14 from here on
	return nil
}

func (w *writer) extendLife(d Device) {
	// Records store whole seconds.
	d.NotAfter = timeFromUnix(w.decodedEntry.signedAt().Add(Lifetime(d.Roles, d.Ownership)).Unix())
	d.Epoch++
	w.devices = w.devices.with(d.ID[:], d)
}

// checkSignedByController checks an entry that needs no admin's signature. Exactly one controller
// that is not revoked must have signed it. It must not list ("fold") revocations, because that
// fixes their order in the log, which is for admins to decide.
func (w *writer) checkSignedByController() error {
	id := identity.NodeIDOf(w.signers[0])
	byOneController := len(w.signers) == 1 && w.controllers.has(id[:])
	if !byOneController || w.Revoked(kindNode, id[:]) || w.Revoked(kindController, id[:]) {
		return fmt.Errorf("%w: a live controller has to sign", ErrUnauthorised)
	}
	if len(w.entry.GetRevocations()) != 0 {
		return fmt.Errorf("%w: it folds a revocation", ErrInvalid)
	}
	return nil
}
