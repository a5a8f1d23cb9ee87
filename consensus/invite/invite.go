package invite

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// Limits of an invite.
const (
	MaxUses     = 1000
	MaxLifetime = 7 * 24 * time.Hour
	// MaxLongLifetime is the bound for an invite without approval. See Invite.Long.
	MaxLongLifetime = 90 * 24 * time.Hour
	MaxTags         = 32
	// MaxText bounds site, customer and the like, in bytes.
	MaxText = 128
)

// The roles an invite can give.
const (
	RoleDevice     = "device"
	RoleGateway    = "gateway"
	RoleController = "controller"
	RoleTechnician = "technician"
)

var (
	// ErrInvalid means that an invite or a claim breaks a rule, regardless of its signer.
	ErrInvalid = errors.New("invite not valid")
	// ErrUnauthorised means that the signer lacks the right to make this invite.
	ErrUnauthorised = errors.New("invite signed by somebody who may not give it")
	// ErrRevoked means that the invite was revoked.
	ErrRevoked = errors.New("invite revoked")
	// ErrNotYet and ErrExpired mean that now is outside the invite's validity.
	ErrNotYet  = errors.New("invite not valid yet")
	ErrExpired = errors.New("invite expired")
	// ErrAhead means that the invite names a newest entry (head) that this trust log lacks. The log
	// is either out of date or a different one.
	ErrAhead = errors.New("invite is newer than this trust log")
)

// Log is the part of a trust log that an invite is checked against. *trust.Log implements it.
type Log interface {
	// Inviter returns the name of the technician with a key, and whether they are an admin. It
	// fails if they are revoked or may not sign at that time.
	Inviter(key []byte, at time.Time) (name string, admin bool, err error)
	// Contains reports whether the entry of that number has that hash.
	Contains(hash [32]byte, sequence uint64) bool
	// Revoked reports whether a target was revoked.
	Revoked(kind warrenv1.RevocationKind, target []byte) bool
}

// Invite is a technician's signed offer to join the mesh. It sets the role and labels that the
// holder of its link may get. The holder answers with a claim, a signed request to join.
type Invite struct {
	Mesh      identity.MeshID
	ID        ID
	Key       ed25519.PublicKey // derived from the link's secret; verifies claims
	Role      string
	Tags      []string
	Site      string
	Customer  string
	Ownership warrenv1.Ownership // managed by the firm, or privately owned (BYOD)
	Support   warrenv1.Support   // what technicians may do on a private machine
	// Services lists the services that are announced to the owner of a private machine, as
	// "NAME:PORT".
	Services []string
	Admin    bool
	// ServiceAccount means that the technician is software; see trust.Technician.
	ServiceAccount bool
	// Lasting means that the invite works until it is revoked. Uses and NotAfter are then zero.
	Lasting   bool
	Uses      int
	NotBefore time.Time
	NotAfter  time.Time
	// Approval means that a person must approve each claim.
	Approval bool
	// Head and HeadSequence identify the trust log's newest entry when the invite was made.
	Head         [32]byte
	HeadSequence uint64
	// Inviter is the name of the inviting technician, and Signer is their key.
	Inviter string
	Signer  ed25519.PublicKey
}

// Sign signs an invite with the technician's key. An invite that breaks a rule is not signed.
func Sign(inv *warrenv1.Invite, technician ed25519.PrivateKey) (*warrenv1.Statement, error) {
	if _, err := parseInvite(inv); err != nil {
		return nil, err
	}
	return identity.Sign(identity.TypeInvite, inv, technician)
}

// Read makes the checks that need no log: the signature, the mesh and the invite's form. It is for
// a joining machine, and for a stored invite that Open has accepted before.
func Read(s *warrenv1.Statement, mesh identity.MeshID) (Invite, error) {
	var m warrenv1.Invite
	signers, err := identity.Open(s, identity.TypeInvite, &m)
	if err != nil {
		return Invite{}, errors.Join(ErrInvalid, err)
	}
	if len(signers) != 1 {
		return Invite{}, fmt.Errorf("%w: %d signatures, want one", ErrInvalid, len(signers))
	}

	inv, err := parseInvite(&m)
	if err != nil {
		return Invite{}, err
	}
	if inv.Mesh != mesh {
		return Invite{}, fmt.Errorf("%w: it belongs to another mesh", ErrInvalid)
	}

	inv.Signer = signers[0]
	return inv, nil
}

// Open verifies an invite's signature and form, and checks it against the log: the signer may make
// this invite, the invite is not revoked, and the log has the head that the invite names. Checking
// the time is left to Invite.At.
func Open(s *warrenv1.Statement, mesh identity.MeshID, log Log) (Invite, error) {
	inv, err := Read(s, mesh)
	if err != nil {
		return Invite{}, err
	}

	name, admin, err := log.Inviter(inv.Signer, inv.NotBefore)
	if err != nil {
		return Invite{}, errors.Join(ErrUnauthorised, err)
	}
	if name != inv.Inviter {
		return Invite{}, fmt.Errorf("%w: it names %q, the key is %q's", ErrUnauthorised, inv.Inviter, name)
	}
	if !admin && inv.Role != RoleDevice {
		return Invite{}, fmt.Errorf("%w: only an admin invites a %s, %q is none", ErrUnauthorised, inv.Role, name)
	}
	if !admin && !inv.Approval {
		return Invite{}, fmt.Errorf("%w: only an admin waives approval, %q is none", ErrUnauthorised, name)
	}

	if log.Revoked(warrenv1.RevocationKind_REVOCATION_KIND_INVITE, inv.ID[:]) {
		return Invite{}, ErrRevoked
	}
	if !log.Contains(inv.Head, inv.HeadSequence) {
		return Invite{}, ErrAhead
	}
	return inv, nil
}

// Newer reports whether the invite uses a feature that needs format 9 (a schema version) of the
// mesh's state. That decides how a stored Raft log is replayed.
func (i Invite) Newer() bool { return i.Lasting || i.Support != warrenv1.Support_SUPPORT_UNSPECIFIED }

// Long reports whether the invite has an end, but lasts longer than MaxLifetime. The machines that
// it admits are then restricted until a person confirms them. Such an invite needs format 13.
func (i Invite) Long() bool { return !i.Lasting && i.NotAfter.Sub(i.NotBefore) > MaxLifetime }

// LongestLife returns how long an invite with or without approval may last.
func LongestLife(approval bool) time.Duration {
	if approval {
		return MaxLifetime
	}
	return MaxLongLifetime
}

// Spent reports whether the invite has no use left after used uses.
func (i Invite) Spent(used int) bool { return !i.Lasting && used >= i.Uses }

// At checks that the invite is valid at now. It returns nil, ErrNotYet or ErrExpired.
func (i Invite) At(now time.Time) error {
	switch {
	case now.Before(i.NotBefore):
		return fmt.Errorf("%w: from %s on, but the clock shows %s", ErrNotYet, i.NotBefore.Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	case !i.Lasting && !now.Before(i.NotAfter):
		return fmt.Errorf("%w: at %s, and the clock shows %s", ErrExpired, i.NotAfter.Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	}
	return nil
}

// parseInvite converts an invite and checks that it is well-formed.
func parseInvite(m *warrenv1.Invite) (Invite, error) {
	inv := Invite{
		Key: m.GetKey(), Role: m.GetRole(), Tags: m.GetTags(), Site: m.GetSite(), Customer: m.GetCustomer(),
		Ownership: m.GetOwnership(), Support: m.GetSupport(), Admin: m.GetAdmin(), Uses: int(m.GetUses()),
		NotBefore: time.Unix(m.GetNotBefore(), 0).UTC(), NotAfter: time.Unix(m.GetNotAfter(), 0).UTC(),
		Approval: m.GetApproval(), HeadSequence: m.GetHeadSequence(), Inviter: m.GetInviter(),
		Lasting: m.GetLasting(), Services: m.GetServices(), ServiceAccount: m.GetServiceAccount(),
	}
	if inv.Lasting {
		inv.NotAfter = time.Time{}
	}

	validSizes := copyExact(inv.Mesh[:], m.GetMesh()) && copyExact(inv.ID[:], m.GetId()) && copyExact(inv.Head[:], m.GetHead())
	switch {
	case !validSizes || len(m.GetKey()) != ed25519.PublicKeySize:
		return Invite{}, fmt.Errorf("%w: a mesh, id, key or head of the wrong size", ErrInvalid)
	case !slices.Contains([]string{RoleDevice, RoleGateway, RoleController, RoleTechnician}, inv.Role):
		return Invite{}, fmt.Errorf("%w: role %.40q", ErrInvalid, inv.Role)
	case inv.Ownership != warrenv1.Ownership_OWNERSHIP_MANAGED && inv.Ownership != warrenv1.Ownership_OWNERSHIP_BYOD:
		return Invite{}, fmt.Errorf("%w: ownership %d", ErrInvalid, inv.Ownership)
	case inv.Admin && inv.Role != RoleTechnician:
		return Invite{}, fmt.Errorf("%w: a %s cannot be an admin", ErrInvalid, inv.Role)
	case inv.ServiceAccount && (inv.Admin || inv.Role != RoleTechnician):
		return Invite{}, fmt.Errorf("%w: a service account is a technician who is no admin", ErrInvalid)
	case !inv.Approval && (inv.Role != RoleDevice || inv.Ownership != warrenv1.Ownership_OWNERSHIP_MANAGED):
		return Invite{}, fmt.Errorf("%w: only a plain managed device may go without approval", ErrInvalid)
	case !identity.ValidText(inv.Site, MaxText) || !identity.ValidText(inv.Customer, MaxText):
		return Invite{}, fmt.Errorf("%w: site or customer not printable or over %d bytes", ErrInvalid, MaxText)
	case !identity.ValidName(inv.Inviter):
		return Invite{}, fmt.Errorf("%w: inviter %.80q", ErrInvalid, inv.Inviter)
	case len(inv.Tags) > MaxTags:
		return Invite{}, fmt.Errorf("%w: %d tags, want at most %d", ErrInvalid, len(inv.Tags), MaxTags)
	}

	for i, tag := range inv.Tags {
		if !identity.ValidName(tag) || slices.Contains(inv.Tags[:i], tag) {
			return Invite{}, fmt.Errorf("%w: tag %.80q", ErrInvalid, tag)
		}
	}
	if err := errors.Join(checkUsesAndLifetime(m), checkSupport(inv)); err != nil {
		return Invite{}, err
	}
	return inv, nil
}

// checkUsesAndLifetime checks for how many machines, and for how long, an invite works.
func checkUsesAndLifetime(m *warrenv1.Invite) error {
	if m.GetLasting() {
		isDeviceOrGateway := m.GetRole() == RoleDevice || m.GetRole() == RoleGateway
		switch {
		case m.GetUses() != 0 || m.GetNotAfter() != 0 || m.GetNotBefore() < 0:
			return fmt.Errorf("%w: a lasting invite has a beginning, but no end and no number of uses", ErrInvalid)
		case !m.GetApproval() || m.GetOwnership() != warrenv1.Ownership_OWNERSHIP_MANAGED || !isDeviceOrGateway:
			return fmt.Errorf("%w: a lasting invite is for managed devices and gateways, with approval", ErrInvalid)
		}
		return nil
	}

	longest := LongestLife(m.GetApproval())
	switch {
	case m.GetUses() == 0 || m.GetUses() > MaxUses:
		return fmt.Errorf("%w: %d uses, want 1 to %d", ErrInvalid, m.GetUses(), MaxUses)
	case m.GetNotBefore() < 0 || m.GetNotAfter() <= m.GetNotBefore() || m.GetNotAfter()-m.GetNotBefore() > int64(longest/time.Second):
		return fmt.Errorf("%w: it must end after it begins, and within %s", ErrInvalid, longest)
	}
	return nil
}

// copyExact copies src into dst if both have the same length, and reports whether they do.
func copyExact(dst, src []byte) bool {
	return len(src) == len(dst) && copy(dst, bytes.Clone(src)) == len(dst)
}
