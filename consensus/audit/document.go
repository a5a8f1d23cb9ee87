package audit

import (
	"encoding/hex"
	"strconv"
	"strings"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/rows"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// Document is the record of a document's new version, whose header s carries.
//
// Older versions take an unknown act for a forgery, and look for a policy's
// statement in the trust log. So it is written as a replaced policy that rests on
// no statement, and has the statement's hash as its target's id. See Shown.
func Document(log *trust.Log, h *warrenv1.DocumentHeader, s *warrenv1.Statement) *warrenv1.AuditRecord {
	hash := identity.HashOf(s)
	r := &warrenv1.AuditRecord{
		Act: warrenv1.AuditAct_AUDIT_ACT_POLICY_REPLACED, Actors: signers(log, s),
		Target: &warrenv1.AuditParty{
			Kind: warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_DOCUMENT, Id: hash[:], Name: strings.TrimSpace(h.GetKind() + " " + h.GetName()),
		},
	}
	revision := strconv.FormatUint(h.GetRevision(), 10)
	if h.GetDeleted() {
		r.After = values("revision", revision, "deleted", "true")
	} else {
		r.After = values("revision", revision, "sha256", hex.EncodeToString(h.GetBodyHash()), "until", until(unix(h.GetExpires()/1000)))
	}
	r.After = append(r.After, values("customer", h.GetCustomer())...) // no header before format 9 has one
	return r
}

// Shown changes a decoded record into what people are shown, and returns it: a
// document's gets its own act and its statement.
func Shown(r *warrenv1.AuditRecord) *warrenv1.AuditRecord {
	if r.GetAct() == warrenv1.AuditAct_AUDIT_ACT_POLICY_REPLACED && len(r.GetStatement()) == 0 &&
		r.GetTarget().GetKind() == warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_DOCUMENT {
		r.Act = warrenv1.AuditAct_AUDIT_ACT_DOCUMENT_CHANGED
		r.Statement = r.GetTarget().GetId()
	}
	restoreChange(r)
	return r
}

// Rows is the record of a batch of the register's rows. It has the form of a document's, for
// the same reason, and names no row.
func Rows(log *trust.Log, h *warrenv1.RowBatch, s *warrenv1.Statement) *warrenv1.AuditRecord {
	hash := identity.HashOf(s)
	return &warrenv1.AuditRecord{
		Act: warrenv1.AuditAct_AUDIT_ACT_POLICY_REPLACED, Actors: signers(log, s),
		Target: &warrenv1.AuditParty{Kind: warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_DOCUMENT, Id: hash[:], Name: "register " + h.GetTable()},
		After: values("cause", h.GetCause(), "change", rows.ID(h.GetChange()).String(),
			"rows", strconv.Itoa(len(h.GetEntries())), "customer", h.GetCustomer()),
	}
}
