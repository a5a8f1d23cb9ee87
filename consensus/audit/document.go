package audit

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/rows"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// Document returns the audit record of a new revision of a signed document, such as the alert rules
// or a job. s is the signed statement that contains the header h.
//
// The record has the act (kind of action) "policy replaced", an empty Statement field, and the
// statement's hash as its target's ID. Stored logs have this form, and every controller has to
// derive the same bytes. Shown undoes it.
func Document(log *trust.Log, h *warrenv1.DocumentHeader, s *warrenv1.Statement) *warrenv1.AuditRecord {
	hash := identity.HashOf(s)
	r := &warrenv1.AuditRecord{
		Act: warrenv1.AuditAct_AUDIT_ACT_POLICY_REPLACED, Actors: signerParties(log, s),
		Target: &warrenv1.AuditParty{
			Kind: warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_DOCUMENT, Id: hash[:], Name: strings.TrimSpace(h.GetKind() + " " + h.GetName()),
		},
	}

	revision := strconv.FormatUint(h.GetRevision(), 10)
	if h.GetDeleted() {
		r.After = namedValues("revision", revision, "deleted", "true")
	} else {
		r.After = namedValues("revision", revision, "sha256", hex.EncodeToString(h.GetBodyHash()), "until", formatExpiry(unixOrZero(h.GetExpires()/1000)))
	}
	r.After = append(r.After, namedValues("customer", h.GetCustomer())...) // always empty before format 9
	return r
}

// AddDecision says in the record of a decision whose request it is on, and which job it approves. job
// is empty for a rejection.
func AddDecision(r *warrenv1.AuditRecord, proposer, job string) {
	decision := "approved"
	if job == "" {
		decision = "rejected"
	}
	r.After = append(namedValues("decision", decision, "proposed_by", proposer, "job", job), r.After...)
}

// A record names at most maxSettings changed settings, and each of their texts has at most
// maxSettingText characters. That keeps it below MaxRecord.
const maxSettings, maxSettingText = 10, 80

// AddSettings puts the settings that a document has changed before the other values of its record.
func AddSettings(r *warrenv1.AuditRecord, changes []*warrenv1.SettingChange) {
	shorten := func(text string) string { return fmt.Sprintf("%.*s", maxSettingText, text) }
	var after []*warrenv1.AuditValue
	for _, c := range changes[:min(len(changes), maxSettings)] {
		r.Before = append(r.Before, namedValues(shorten(c.GetName()), shorten(c.GetBefore()))...)
		after = append(after, namedValues(shorten(c.GetName()), shorten(c.GetAfter()))...)
	}

	if more := len(changes) - maxSettings; more > 0 {
		after = append(after, namedValues("more changes", strconv.Itoa(more))...)
	}
	r.After = append(after, r.After...)
}

// Shown prepares a decoded record for display, in place, and returns it. A record that Document or
// Changed has encoded gets back its real act and its Statement field.
func Shown(r *warrenv1.AuditRecord) *warrenv1.AuditRecord {
	if r.GetAct() == warrenv1.AuditAct_AUDIT_ACT_POLICY_REPLACED && len(r.GetStatement()) == 0 &&
		r.GetTarget().GetKind() == warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_DOCUMENT {
		r.Act = warrenv1.AuditAct_AUDIT_ACT_DOCUMENT_CHANGED
		r.Statement = r.GetTarget().GetId()
	}
	restoreChange(r) // edits of machines and sites are disguised in a similar way
	restoreCustomer(r)
	return r
}

// Rows returns the audit record of a batch of rows of the component register. It is encoded like
// the record of a document, for the same reason, and does not identify individual rows.
func Rows(log *trust.Log, h *warrenv1.RowBatch, s *warrenv1.Statement) *warrenv1.AuditRecord {
	hash := identity.HashOf(s)
	return &warrenv1.AuditRecord{
		Act: warrenv1.AuditAct_AUDIT_ACT_POLICY_REPLACED, Actors: signerParties(log, s),
		Target: &warrenv1.AuditParty{Kind: warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_DOCUMENT, Id: hash[:], Name: "register " + h.GetTable()},
		After: namedValues("cause", h.GetCause(), "change", rows.ID(h.GetChange()).String(),
			"rows", strconv.Itoa(len(h.GetEntries())), "customer", h.GetCustomer()),
	}
}
