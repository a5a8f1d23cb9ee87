package audit

import (
	"slices"
	"strings"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// A note usually concerns the customer of the machine that signed it. Some concern another: a
// technician's laptop notes the opening of a customer's secret, and a store the reading of a
// customer's backup. The cause of such a note begins with a mark, as in "[customer:acme] ".
const markStart, markEnd = "[customer:", "] "

// MarkCustomer returns the cause of a note that concerns the customer with that code. With an
// empty code it returns cause, quoted if it would pass for a mark: it may be a person's text.
func MarkCustomer(code, cause string) string {
	if code == "" && strings.HasPrefix(cause, markStart) {
		return `"` + cause + `"`
	}
	if code == "" {
		return cause
	}
	return markStart + code + markEnd + cause
}

// restoreCustomer turns the mark in the record of a note into the value "customer".
func restoreCustomer(r *warrenv1.AuditRecord) {
	at := slices.IndexFunc(r.GetAfter(), func(v *warrenv1.AuditValue) bool { return v.GetName() == "cause" })
	if at < 0 || r.GetNote() == nil {
		return
	}

	rest, isMarked := strings.CutPrefix(r.GetAfter()[at].GetValue(), markStart)
	code, cause, isClosed := strings.Cut(rest, markEnd)
	if isMarked && isClosed && identity.ValidName(code) {
		r.After = slices.Replace(r.After, at, at+1, namedValues("cause", cause, "customer", code)...)
	}
}
