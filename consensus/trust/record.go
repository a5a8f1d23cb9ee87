package trust

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"net/netip"
	"slices"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// Each entry of the trust log carries one record: the genesis, which founds the mesh, or a
// technician, a machine, a controller or a policy's hash. This file validates records and adds them
// to the log's indexes. A writer is a private copy of the log, with the entry being applied. Its
// set "folded" has the revocations that entries have recorded in the chain. Only these free a name
// or an address, since all machines agree on them.

// Limits of the records of machines and technicians, and of the genesis.
const (
	MaxTags   = 32
	MaxRoutes = 8
	// MaxText bounds site, customer and owner, in bytes.
	MaxText = 128
	// The prefix length of a mesh's IPv4 range lies between these limits.
	minRangeBits = 8
	maxRangeBits = 28

	nonceSize = 16
)

// CheckName checks the name of a mesh, machine or technician. It returns nil, or an ErrInvalid that
// states the rule.
func CheckName(name string) error {
	if !identity.ValidName(name) {
		return fmt.Errorf("%w: name %.80q, want 1 to 63 of a-z, 0-9 and '-', with no '-' at either end", ErrInvalid, name)
	}
	return nil
}

// logFromGenesis checks the first entry of a mesh, and returns a log with only that entry.
func logFromGenesis(decoded decodedEntry) (*Log, error) {
	genesis := decoded.entry.GetGenesis()
	switch {
	case genesis == nil:
		return nil, fmt.Errorf("%w: the first entry founds no mesh", ErrInvalid)
	case len(decoded.entry.GetParent()) != 0 || decoded.entry.GetSequence() != 0 || len(decoded.entry.GetRevocations()) != 0:
		return nil, fmt.Errorf("%w: a genesis comes before all else", ErrInvalid)
	case CheckName(genesis.GetName()) != nil:
		return nil, CheckName(genesis.GetName())
	case len(genesis.GetNonce()) != nonceSize:
		return nil, fmt.Errorf("%w: a nonce of %d bytes, want %d", ErrInvalid, len(genesis.GetNonce()), nonceSize)
	case len(genesis.GetRecoveryKey()) != ed25519.PublicKeySize:
		return nil, fmt.Errorf("%w: a recovery key of %d bytes", ErrInvalid, len(genesis.GetRecoveryKey()))
	}

	// A threshold is the number of admins who must sign one kind of entry.
	t := genesis.GetThresholds()
	l := &Log{
		mesh: decoded.hash, name: genesis.GetName(), recovery: genesis.GetRecoveryKey(),
		thresholds: thresholds{t.GetAdmin(), t.GetController(), t.GetDevice(), t.GetGateway(), t.GetPolicy()},
	}
	for _, k := range []uint32{t.GetAdmin(), t.GetController(), t.GetDevice(), t.GetGateway(), t.GetPolicy()} {
		if k == 0 || k > identity.MaxSignatures {
			return nil, fmt.Errorf("%w: a threshold of %d, want 1 to %d", ErrInvalid, k, identity.MaxSignatures)
		}
	}

	var err error
	if l.ipv4, err = netip.ParsePrefix(genesis.GetIpv4Range()); err != nil || !validIPv4Range(l.ipv4) {
		return nil, fmt.Errorf("%w: IPv4 range %.40q, want a /%d to /%d", ErrInvalid, genesis.GetIpv4Range(), minRangeBits, maxRangeBits)
	}
	if !genesis.GetFounder().GetAdmin() || len(decoded.signers) != 1 || !decoded.signers.Has(genesis.GetFounder().GetKey()) {
		return nil, fmt.Errorf("%w: the founder, an admin, signs the genesis, and nobody else", ErrUnauthorised)
	}

	w := writer{Log: l, batch: &batch{}, decodedEntry: decoded}
	if err := w.addTechnician(genesis.GetFounder()); err != nil {
		return nil, err
	}
	founder, _ := l.technicians.get(genesis.GetFounder().GetKey())
	if err := founder.checkValidAt(decoded.signedAt()); err != nil {
		return nil, err
	}

	l.head = decoded.hash
	l.signed = decoded.signedAt()
	l.entries = l.entries.with(sequenceKey(0), chainLink{decoded.statement, decoded.hash})
	l.size = sizeOf(decoded.statement)
	return l, nil
}

func validIPv4Range(p netip.Prefix) bool {
	validLength := p.Bits() >= minRangeBits && p.Bits() <= maxRangeBits
	return p.Addr().Is4() && p == p.Masked() && validLength
}

// parseTechnician converts a record and checks that it is well-formed, without consulting the log.
func parseTechnician(m *warrenv1.TechnicianRecord) (Technician, error) {
	t := Technician{
		Name: m.GetName(), Key: m.GetKey(), Admin: m.GetAdmin(), NotBefore: timeFromUnix(m.GetNotBefore()), NotAfter: timeFromUnix(m.GetNotAfter()),
		Invite: m.GetInvite(), ServiceAccount: m.GetServiceAccount(),
	}
	switch {
	case CheckName(t.Name) != nil:
		return t, CheckName(t.Name)
	case t.Admin && t.ServiceAccount:
		return t, fmt.Errorf("%w: the service account %s cannot be an admin", ErrInvalid, t.Name)
	case len(t.Key) != ed25519.PublicKeySize || len(m.GetNode()) != len(t.Node):
		return t, fmt.Errorf("%w: a technician's key or node of the wrong size", ErrInvalid)
	case len(t.Invite) != 0 && len(t.Invite) != inviteSize:
		return t, fmt.Errorf("%w: an invite id of %d bytes", ErrInvalid, len(t.Invite))
	case !validPeriod(m.GetNotBefore(), m.GetNotAfter()):
		return t, fmt.Errorf("%w: technician %s ends before he begins", ErrInvalid, t.Name)
	}

	copy(t.Node[:], m.GetNode())
	return t, nil
}

// addTechnician adds a technician, unless the key, the name or the machine is taken. A revoked
// technician's name and machine are free once the revocation is folded into the chain.
func (w *writer) addTechnician(m *warrenv1.TechnicianRecord) error {
	t, err := parseTechnician(m)
	if err != nil {
		return err
	}
	t.Sequence = w.entry.GetSequence()

	switch {
	case w.folded.has(kindTechnician, t.Key):
		return fmt.Errorf("%w: the key of technician %s; a new one is needed", ErrRevoked, t.Name)
	case w.technicians.has(t.Key) || w.WasRecoveryKey(t.Key) || w.isNodeKey(t.Key):
		return fmt.Errorf("%w: the key of technician %s", ErrDuplicate, t.Name)
	}
	if key, ok := w.technicianNames.get([]byte(t.Name)); ok && !w.folded.has(kindTechnician, []byte(key)) {
		return fmt.Errorf("%w: technician name %s", ErrDuplicate, t.Name)
	}
	if key, ok := w.technicianNodes.get(t.Node[:]); ok && !w.folded.has(kindTechnician, []byte(key)) {
		return fmt.Errorf("%w: another technician works from machine %s", ErrDuplicate, t.Node.Short())
	}

	w.technicians = w.technicians.with(t.Key, t)
	w.technicianNames = w.technicianNames.with([]byte(t.Name), string(t.Key))
	w.technicianNodes = w.technicianNodes.with(t.Node[:], string(t.Key))
	if t.Admin {
		w.admins++
	}
	w.serviceAccounts = w.serviceAccounts || t.ServiceAccount
	return nil
}

// HasServiceAccounts reports whether the log has a service account, revoked or not. Such a log
// needs format 18.
func (l *Log) HasServiceAccounts() bool { return l.serviceAccounts }

func (l *Log) isNodeKey(key ed25519.PublicKey) bool {
	id := identity.NodeIDOf(key)
	return l.devices.has(id[:])
}

// addController makes a machine a controller. Its record must already have that role.
func (w *writer) addController(m *warrenv1.ControllerRecord) error {
	id := identity.NodeIDOf(m.GetKey())
	d, ok := w.devices.get(id[:])
	switch {
	case !ok || !slices.Contains(d.Roles, RoleController):
		return fmt.Errorf("%w: machine %s has no record with the role controller", ErrInvalid, id.Short())
	case w.folded.has(kindNode, id[:]) || w.folded.has(kindController, id[:]):
		return fmt.Errorf("%w: machine %s", ErrRevoked, d.Name)
	case w.controllers.has(id[:]):
		return fmt.Errorf("%w: controller %s", ErrDuplicate, d.Name)
	}

	w.controllers = w.controllers.with(id[:], id)
	return nil
}

func (w *writer) replacePolicy(m *warrenv1.PolicyRecord) error {
	if len(m.GetHash()) != len(w.policy) {
		return fmt.Errorf("%w: a policy hash of %d bytes", ErrInvalid, len(m.GetHash()))
	}
	if m.GetRevision() != w.revision+1 {
		return fmt.Errorf("%w: policy revision %d after %d", ErrInvalid, m.GetRevision(), w.revision)
	}

	w.policy = [32]byte(m.GetHash())
	w.revision = m.GetRevision()
	return nil
}

// deviceThreshold returns how many admins must sign a record with these roles: the highest
// threshold of any of them. The gateway threshold also covers routes, which only a gateway has.
func (l *Log) deviceThreshold(roles []string) uint32 {
	k := l.thresholds.device
	if slices.Contains(roles, RoleController) {
		k = max(k, l.thresholds.controller)
	}
	if slices.Contains(roles, RoleGateway) {
		k = max(k, l.thresholds.gateway)
	}
	return k
}

// parseDevice converts a machine's record and checks that it is well-formed.
func (w *writer) parseDevice(m *warrenv1.DeviceRecord) (Device, error) {
	d := Device{
		ID: identity.NodeIDOf(m.GetKey()), Key: m.GetKey(), Name: m.GetName(), Roles: m.GetRoles(), Tags: m.GetTags(),
		Site: m.GetSite(), Customer: m.GetCustomer(), Ownership: m.GetOwnership(), Owner: m.GetOwner(),
		NotBefore: timeFromUnix(m.GetNotBefore()), NotAfter: timeFromUnix(m.GetNotAfter()), Epoch: m.GetEpoch(), Invite: m.GetInvite(),
		Final: m.GetFinal(), Support: m.GetSupport(),
	}
	switch {
	case len(d.Key) != ed25519.PublicKeySize || len(m.GetIpv4()) != 4:
		return Device{}, fmt.Errorf("%w: a device's key or IPv4 address of the wrong size", ErrInvalid)
	case len(d.Invite) != 0 && len(d.Invite) != inviteSize:
		return Device{}, fmt.Errorf("%w: an invite id of %d bytes", ErrInvalid, len(d.Invite))
	case d.Ownership != warrenv1.Ownership_OWNERSHIP_MANAGED && d.Ownership != warrenv1.Ownership_OWNERSHIP_BYOD:
		return Device{}, fmt.Errorf("%w: ownership %d", ErrInvalid, d.Ownership)
	case !validPeriod(m.GetNotBefore(), m.GetNotAfter()):
		return Device{}, fmt.Errorf("%w: device %.80q ends before it begins", ErrInvalid, d.Name)
	case d.Final && (d.NotAfter.IsZero() || slices.Contains(d.Roles, RoleController)): // Final: not renewable
		return Device{}, fmt.Errorf("%w: a final record needs an end, and is no controller's", ErrInvalid)
	case len(d.Roles) == 0 || !allValidAndDistinct(d.Roles, validRole):
		return Device{}, fmt.Errorf("%w: roles %.200q", ErrInvalid, d.Roles)
	}
	if err := d.checkLabels(); err != nil {
		return Device{}, err
	}

	d.IPv4 = netip.AddrFrom4([4]byte(m.GetIpv4()))
	var err error
	if d.Routes, err = w.parseRoutes(m.GetRoutes(), m.GetRoles()); err != nil {
		return Device{}, err
	}
	return d, nil
}

// checkLabels checks a record's site, customer, owner and tags.
func (d Device) checkLabels() error {
	if !identity.ValidText(d.Site, MaxText) || !identity.ValidText(d.Customer, MaxText) || !identity.ValidText(d.Owner, MaxText) {
		return fmt.Errorf("%w: site, customer or owner not printable or over %d bytes", ErrInvalid, MaxText)
	}
	return checkTags(d.Tags)
}

func checkTags(tags []string) error {
	if len(tags) > MaxTags || !allValidAndDistinct(tags, identity.ValidName) {
		return fmt.Errorf("%w: tags %.200q, want at most %d different ones", ErrInvalid, tags, MaxTags)
	}
	return nil
}

// parseRoutes parses and checks the routes of a record with these roles.
func (l *Log) parseRoutes(texts, roles []string) ([]netip.Prefix, error) {
	onNonGateway := len(texts) != 0 && !slices.Contains(roles, RoleGateway)
	if len(texts) > MaxRoutes || onNonGateway {
		return nil, fmt.Errorf("%w: %d routes, want at most %d and on a gateway", ErrInvalid, len(texts), MaxRoutes)
	}

	var out []netip.Prefix
	for _, text := range texts {
		p, err := netip.ParsePrefix(text)
		if err != nil || !l.validRoute(p) || slices.Contains(out, p) {
			return nil, fmt.Errorf("%w: route %.60q", ErrInvalid, text)
		}
		out = append(out, p)
	}
	return out, nil
}

// validRoute reports whether p is canonical, is not a default route, and avoids the overlay's
// ranges.
func (l *Log) validRoute(p netip.Prefix) bool {
	if p != p.Masked() || p.Addr().Is4In6() || p.Bits() == 0 {
		return false
	}
	return !p.Overlaps(l.ipv4) && !p.Overlaps(l.mesh.Prefix())
}

// addDevice adds a well-formed record, unless its key, address or name is taken.
func (w *writer) addDevice(d Device) error {
	d.Sequence = w.entry.GetSequence()
	switch {
	case CheckName(d.Name) != nil:
		return CheckName(d.Name)
	case w.folded.has(kindNode, d.ID[:]):
		return fmt.Errorf("%w: machine %s; it needs a new key", ErrRevoked, d.ID.Short())
	case w.devices.has(d.ID[:]) || w.technicians.has(d.Key) || w.WasRecoveryKey(d.Key):
		return fmt.Errorf("%w: the key of device %s", ErrDuplicate, d.Name)
	case !w.isHostAddress(d.IPv4):
		return fmt.Errorf("%w: IPv4 address %s is none of %s", ErrInvalid, d.IPv4, w.ipv4)
	case w.addressTaken(d.IPv4.As4()):
		return fmt.Errorf("%w: IPv4 address %s", ErrDuplicate, d.IPv4)
	}
	if holder, ok := w.names.get([]byte(d.Name)); ok && !w.folded.has(kindNode, holder[:]) {
		return fmt.Errorf("%w: device name %s", ErrDuplicate, d.Name)
	}

	// Note if the record uses a feature that needs a certain format.
	w.newerRecords = w.newerRecords || d.Final || d.Support != warrenv1.Support_SUPPORT_UNSPECIFIED
	w.providerRecords = w.providerRecords || d.Unconfirmed

	w.devices = w.devices.with(d.ID[:], d)
	w.listing = w.listing.with(append([]byte(d.Name+"\x00"), d.ID[:]...), d.ID)
	w.indexGateway(Device{}, d) // a new machine has no earlier record
	w.names = w.names.with([]byte(d.Name), d.ID)
	w.addresses = w.addresses.with(d.IPv4.AsSlice(), d.ID)

	if len(d.Invite) != 0 {
		w.inviteUses = w.inviteUses.with(append(bytes.Clone(d.Invite), sequenceKey(d.Sequence)...), d.ID)
		used, _ := w.inviteUseCounts.get(d.Invite)
		w.inviteUseCounts = w.inviteUseCounts.with(d.Invite, used+1)
	}
	return nil
}

func validRole(s string) bool {
	return slices.Contains([]string{RoleDevice, RoleGateway, RoleController, RoleTechnician, RoleRelay}, s)
}

func allValidAndDistinct(list []string, valid func(string) bool) bool {
	for i, s := range list {
		if !valid(s) || slices.Contains(list[:i], s) {
			return false
		}
	}
	return true
}
