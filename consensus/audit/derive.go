package audit

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/invite"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// This file derives audit records from signed statements. A record has an act (what was done), its
// actors and its target (both are parties: a person, a machine, an invite and so on), and named
// values from before and after. Every controller hashes these records into its Merkle root, so two
// releases that write an act differently compute different roots. Golden files pin the bytes; new
// wording needs a new act.

// errWrongStatement is the error of Of for any other kind of statement.
var errWrongStatement = errors.New("neither an entry nor a revocation")

// Of returns the act and the target's ID that the audit log records for a trust log entry or a
// revocation.
func Of(s *warrenv1.Statement) (act warrenv1.AuditAct, target []byte, err error) {
	switch identity.Type(s.GetType()) {
	case identity.TypeEntry:
		var e warrenv1.Entry
		if err := proto.Unmarshal(s.GetPayload(), &e); err != nil {
			return 0, nil, err
		}
		return actOfEntry(s, &e)
	case identity.TypeRevocation:
		var m warrenv1.Revocation
		if err := proto.Unmarshal(s.GetPayload(), &m); err != nil {
			return 0, nil, err
		}
		act, _, err := actOfRevocation(m.GetKind())
		return act, m.GetTarget(), err
	default:
		return 0, nil, errWrongStatement
	}
}

func actOfEntry(s *warrenv1.Statement, e *warrenv1.Entry) (warrenv1.AuditAct, []byte, error) {
	nodeID := func(key []byte) []byte {
		id := identity.NodeIDOf(key)
		return id[:]
	}

	switch body := e.GetBody().(type) {
	case *warrenv1.Entry_Genesis:
		hash := identity.HashOf(s)
		return warrenv1.AuditAct_AUDIT_ACT_MESH_FOUNDED, hash[:], nil
	case *warrenv1.Entry_Technician:
		return warrenv1.AuditAct_AUDIT_ACT_TECHNICIAN_ADMITTED, body.Technician.GetKey(), nil
	case *warrenv1.Entry_Mandate: // lets a technician manage one customer's devices
		if body.Mandate.GetWithdrawn() {
			return warrenv1.AuditAct_AUDIT_ACT_MANAGER_REMOVED, body.Mandate.GetTechnician(), nil
		}
		return warrenv1.AuditAct_AUDIT_ACT_MANAGER_NAMED, body.Mandate.GetTechnician(), nil
	case *warrenv1.Entry_Controller:
		return warrenv1.AuditAct_AUDIT_ACT_CONTROLLER_NAMED, nodeID(body.Controller.GetKey()), nil
	case *warrenv1.Entry_Device:
		return warrenv1.AuditAct_AUDIT_ACT_MACHINE_ADMITTED, nodeID(body.Device.GetKey()), nil
	case *warrenv1.Entry_Policy:
		return warrenv1.AuditAct_AUDIT_ACT_POLICY_REPLACED, nil, nil
	case *warrenv1.Entry_RecoveryKey:
		return warrenv1.AuditAct_AUDIT_ACT_RECOVERY_KEY_REPLACED, body.RecoveryKey.GetKey(), nil
	case *warrenv1.Entry_Admission: // a machine joins by an invite that needs no approval
		var c warrenv1.Claim
		err := proto.Unmarshal(body.Admission.GetClaim().GetPayload(), &c)
		return warrenv1.AuditAct_AUDIT_ACT_MACHINE_ADMITTED, nodeID(c.GetNode()), err
	case *warrenv1.Entry_LateRenewal: // admins renew an expired membership
		return warrenv1.AuditAct_AUDIT_ACT_MACHINE_RENEWED, body.LateRenewal.GetNode(), nil
	case *warrenv1.Entry_Renewal: // a machine renews its own membership
		var renewal warrenv1.StillHere
		err := proto.Unmarshal(body.Renewal.GetStatement().GetPayload(), &renewal)
		return warrenv1.AuditAct_AUDIT_ACT_MACHINE_RENEWED, nodeID(renewal.GetKey()), err
	default:
		return 0, nil, errWrongStatement
	}
}

func actOfRevocation(k warrenv1.RevocationKind) (warrenv1.AuditAct, warrenv1.AuditPartyKind, error) {
	switch k {
	case warrenv1.RevocationKind_REVOCATION_KIND_NODE:
		return warrenv1.AuditAct_AUDIT_ACT_MACHINE_REVOKED, warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_MACHINE, nil
	case warrenv1.RevocationKind_REVOCATION_KIND_CONTROLLER:
		return warrenv1.AuditAct_AUDIT_ACT_CONTROLLER_REMOVED, warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_MACHINE, nil
	case warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN:
		return warrenv1.AuditAct_AUDIT_ACT_TECHNICIAN_REVOKED, warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_TECHNICIAN, nil
	case warrenv1.RevocationKind_REVOCATION_KIND_INVITE:
		return warrenv1.AuditAct_AUDIT_ACT_INVITE_REVOKED, warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_INVITE, nil
	default:
		return 0, 0, errWrongStatement
	}
}

// Entry returns the audit record of an entry that took the trust log from before (nil for the
// genesis) to after.
func Entry(before, after *trust.Log, s *warrenv1.Statement) (*warrenv1.AuditRecord, error) {
	var e warrenv1.Entry
	if err := proto.Unmarshal(s.GetPayload(), &e); err != nil {
		return nil, err
	}
	act, target, err := actOfEntry(s, &e)
	if err != nil {
		return nil, err
	}

	r := newRecord(act, s)
	r.Actors = signerParties(after, s)
	switch body := e.GetBody().(type) {
	case *warrenv1.Entry_Genesis:
		r.Target = &warrenv1.AuditParty{Kind: warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_MESH, Id: target, Name: after.Name()}
		r.After = namedValues("ipv4_range", after.IPv4Range().String(), "founder", body.Genesis.GetFounder().GetName())
	case *warrenv1.Entry_Technician:
		t := body.Technician
		r.Target = Technician(after, target)
		r.After = namedValues("name", t.GetName(), "admin", strconv.FormatBool(t.GetAdmin()), "machine", hex.EncodeToString(t.GetNode()),
			"until", formatExpiry(unixOrZero(t.GetNotAfter())), "service_account", trueOrEmpty(t.GetServiceAccount()))
	case *warrenv1.Entry_Mandate:
		m := body.Mandate
		r.Target = Technician(after, target)
		r.After = namedValues("customer", m.GetCustomer(), "tags", strings.Join(m.GetTags(), ","), "sites", strings.Join(m.GetSites(), ","))
	case *warrenv1.Entry_RecoveryKey:
		r.Target = keyOwner(after, target)
	case *warrenv1.Entry_Controller:
		r.Target = Machine(after, identity.NodeID(target))
		r.Before, r.After = namedValues("controller", "false"), namedValues("controller", "true")
	case *warrenv1.Entry_Policy:
		r.Target = &warrenv1.AuditParty{Kind: warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_POLICY}
		if before != nil {
			hash, revision := before.Policy()
			r.Before = policyValues(hash[:], revision)
		}
		r.After = policyValues(body.Policy.GetHash(), body.Policy.GetRevision())
	default: // the entry admits or renews a machine
		if adm := e.GetAdmission(); adm != nil {
			if inv, err := invite.Read(adm.GetInvite(), after.Mesh()); err == nil {
				r.Actors = []*warrenv1.AuditParty{Technician(after, inv.Signer)} // the invite's signer grants the admission, not the entry's
			}
		}
		if e.GetRenewal() != nil {
			r.Actors = []*warrenv1.AuditParty{Machine(after, identity.NodeID(target))}
		}
		describeMachine(r, before, after, identity.NodeID(target))
	}
	return r, nil
}

// describeMachine sets the target of r to a machine, and its values to how the machine's record
// differs between the two trust logs.
func describeMachine(r *warrenv1.AuditRecord, before, after *trust.Log, id identity.NodeID) {
	r.Target = Machine(after, id)
	current, _ := after.Device(id)
	r.After = deviceValues(current)

	if before == nil {
		return
	}
	if previous, had := before.Device(id); had {
		r.Before, r.After = diffValues(deviceValues(previous), r.GetAfter())
	}
}

// Revocation returns the audit record of a revocation. log is the trust log from before it.
func Revocation(log *trust.Log, s *warrenv1.Statement) (*warrenv1.AuditRecord, error) {
	var m warrenv1.Revocation
	if err := proto.Unmarshal(s.GetPayload(), &m); err != nil {
		return nil, err
	}
	act, kind, err := actOfRevocation(m.GetKind())
	if err != nil {
		return nil, err
	}

	r := newRecord(act, s)
	r.Actors = signerParties(log, s)
	r.Reason = Cut(m.GetReason()) // truncated to MaxText
	switch kind {
	case warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_MACHINE:
		r.Target = Machine(log, identity.NodeID(m.GetTarget()))
	case warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_TECHNICIAN:
		r.Target = Technician(log, m.GetTarget())
	default:
		r.Target = &warrenv1.AuditParty{Kind: kind, Id: m.GetTarget()}
	}

	r.Before, r.After = namedValues("revoked", "false"), namedValues("revoked", "true")
	if act == warrenv1.AuditAct_AUDIT_ACT_CONTROLLER_REMOVED {
		r.Before, r.After = namedValues("controller", "true"), namedValues("controller", "false")
	}
	return r, nil
}

// InviteMade returns the audit record of a new invite.
func InviteMade(log *trust.Log, inv invite.Invite, s *warrenv1.Statement) *warrenv1.AuditRecord {
	r := newRecord(warrenv1.AuditAct_AUDIT_ACT_INVITE_MADE, s)
	r.Actors = signerParties(log, s)
	r.Target = Invite(inv)

	uses := strconv.Itoa(inv.Uses)
	if inv.Lasting { // valid until it is revoked
		uses = "any"
	}

	r.After = namedValues("role", inv.Role, "admin", strconv.FormatBool(inv.Admin), "tags", strings.Join(inv.Tags, ","),
		"site", inv.Site, "customer", inv.Customer, "ownership", ownershipName(inv.Ownership), "uses", uses,
		"approval", strconv.FormatBool(inv.Approval), "until", formatExpiry(inv.NotAfter),
		"support", invite.SupportWord(inv.Support), "services", strings.Join(inv.Services, ","), "service_account", trueOrEmpty(inv.ServiceAccount))
	return r
}

// Claimed returns the audit record of a claim, a machine's request to join with an invite. act says
// whether the machine got one of the invite's uses, or was refused because none was left.
func Claimed(act warrenv1.AuditAct, inv invite.Invite, c invite.Claim, from string, s *warrenv1.Statement) *warrenv1.AuditRecord {
	r := newRecord(act, s)
	r.Actors = []*warrenv1.AuditParty{claimantParty(c)}
	r.Target = Invite(inv)
	r.After = namedValues("from", from)
	return r
}

// Rejected returns the audit record of a claim that an admin turned down.
func Rejected(log *trust.Log, c invite.Claim, s *warrenv1.Statement) *warrenv1.AuditRecord {
	r := newRecord(warrenv1.AuditAct_AUDIT_ACT_CLAIM_REJECTED, s)
	r.Actors = signerParties(log, s)
	r.Target = claimantParty(c)
	r.Before, r.After = namedValues("state", "pending"), namedValues("state", "rejected")
	return r
}

// Noted returns the audit record of a device's signed note of a session event. missing counts the
// notes lost before n, and newChain says that the device has started another chain of notes.
func Noted(log *trust.Log, n Note, missing uint64, newChain bool) *warrenv1.AuditRecord {
	r := newRecord(n.Act, n.Statement)
	r.Note = n.Statement
	r.Missing = missing
	r.Anew = newChain

	if key := n.Body.GetTechnician(); len(key) > 0 {
		r.Actors = []*warrenv1.AuditParty{Technician(log, key)}
	} else {
		r.Actors = []*warrenv1.AuditParty{Machine(log, identity.NodeID(n.Body.GetFrom()))}
	}

	r.Target = Machine(log, n.Device)
	r.Reason = n.Body.GetReason()
	r.After = namedValues("session", hex.EncodeToString(n.Body.GetSession()), "verb", n.Body.GetVerb(), "os_user", n.Body.GetOsUser(),
		"cause", n.Body.GetCause())
	return r
}

// newRecord returns a record that refers to the signed statement s by its hash.
func newRecord(act warrenv1.AuditAct, s *warrenv1.Statement) *warrenv1.AuditRecord {
	hash := identity.HashOf(s)
	return &warrenv1.AuditRecord{Act: act, Statement: hash[:]}
}

// signerParties returns the parties that signed a verified statement.
func signerParties(log *trust.Log, s *warrenv1.Statement) []*warrenv1.AuditParty {
	var out []*warrenv1.AuditParty
	for _, sig := range s.GetSignatures() {
		out = append(out, keyOwner(log, sig.GetKey()))
	}
	return out
}

// keyOwner returns the technician, recovery key or machine that a public key identifies.
func keyOwner(log *trust.Log, key []byte) *warrenv1.AuditParty {
	if _, ok := log.Technician(key); ok {
		return Technician(log, key)
	}
	if log.WasRecoveryKey(key) {
		return &warrenv1.AuditParty{Kind: warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_RECOVERY_KEY, Id: key, Name: "recovery key"}
	}
	return Machine(log, identity.NodeIDOf(key))
}

// Technician returns the party for a technician's key, or a stranger if log does not know the key.
func Technician(log *trust.Log, key []byte) *warrenv1.AuditParty {
	p := &warrenv1.AuditParty{Kind: warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_TECHNICIAN, Id: key}
	if t, ok := log.Technician(key); ok {
		p.Name = t.Name
	} else {
		p.Kind = warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_STRANGER
	}
	return p
}

// Machine returns the party for a machine, with its name if log knows the machine.
func Machine(log *trust.Log, id identity.NodeID) *warrenv1.AuditParty {
	p := &warrenv1.AuditParty{Kind: warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_MACHINE, Id: id[:]}
	if d, ok := log.Device(id); ok {
		p.Name = d.Name
	}
	return p
}

// Invite returns the party for an invite, named after the role that it grants.
func Invite(inv invite.Invite) *warrenv1.AuditParty {
	return &warrenv1.AuditParty{Kind: warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_INVITE, Id: inv.ID[:], Name: inv.Role}
}

func claimantParty(c invite.Claim) *warrenv1.AuditParty {
	return &warrenv1.AuditParty{Kind: warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_MACHINE, Id: c.Node[:], Name: Cut(c.Name)}
}

func policyValues(hash []byte, revision uint64) []*warrenv1.AuditValue {
	return namedValues("revision", strconv.FormatUint(revision, 10), "sha256", hex.EncodeToString(hash))
}

func deviceValues(d trust.Device) []*warrenv1.AuditValue {
	var routes []string
	for _, p := range d.Routes {
		routes = append(routes, p.String())
	}

	out := namedValues("name", d.Name, "roles", strings.Join(d.Roles, ","), "tags", strings.Join(d.Tags, ","), "site", d.Site,
		"customer", d.Customer, "ownership", ownershipName(d.Ownership), "owner", d.Owner, "ipv4", d.IPv4.String(),
		"routes", strings.Join(routes, ","), "until", formatExpiry(d.NotAfter), "epoch", strconv.FormatUint(d.Epoch, 10))
	if d.Unconfirmed {
		out = append(out, namedValues("unconfirmed", "true")...)
	}
	if d.Removed {
		out = append(out, namedValues("removed", "true")...)
	}
	if c := d.Client; c != nil {
		out = append(out, namedValues("gateway", c.Gateway.String(), "wireguard_key", base64.StdEncoding.EncodeToString(c.WireGuard[:]), "expires", formatExpiry(c.Expires))...)
	}
	return out
}

func ownershipName(o warrenv1.Ownership) string {
	switch o {
	case warrenv1.Ownership_OWNERSHIP_MANAGED:
		return "managed"
	case warrenv1.Ownership_OWNERSHIP_BYOD:
		return "byod"
	default:
		return fmt.Sprintf("ownership %d", int32(o))
	}
}

func unixOrZero(seconds int64) time.Time {
	if seconds == 0 {
		return time.Time{}
	}
	return time.Unix(seconds, 0)
}

func formatExpiry(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}

// namedValues turns alternating names and values into a list, and omits empty values.
func namedValues(pairs ...string) []*warrenv1.AuditValue {
	var out []*warrenv1.AuditValue
	for i := 0; i+1 < len(pairs); i += 2 {
		if pairs[i+1] != "" {
			out = append(out, &warrenv1.AuditValue{Name: pairs[i], Value: Cut(pairs[i+1])})
		}
	}
	return out
}

// trueOrEmpty formats a flag that older records lack, since namedValues leaves an empty value out.
func trueOrEmpty(flag bool) string {
	if flag {
		return "true"
	}
	return ""
}

// diffValues returns the values that are only in before, and the values that are only in after.
func diffValues(before, after []*warrenv1.AuditValue) (removed, added []*warrenv1.AuditValue) {
	contains := func(list []*warrenv1.AuditValue, v *warrenv1.AuditValue) bool {
		return slices.ContainsFunc(list, func(o *warrenv1.AuditValue) bool {
			return o.GetName() == v.GetName() && o.GetValue() == v.GetValue()
		})
	}

	for _, v := range before {
		if !contains(after, v) {
			removed = append(removed, v)
		}
	}
	for _, v := range after {
		if !contains(before, v) {
			added = append(added, v)
		}
	}
	return removed, added
}
