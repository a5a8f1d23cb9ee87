package audit

import (
	"strings"

	warrenv1 "warren/api/warren/v1"
)

// Word returns the name of an audit act as people and scripts see it, such as "machine admitted".
func Word(a warrenv1.AuditAct) string {
	return strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(a.String(), "AUDIT_ACT_")), "_", " ")
}

// KindWord returns the name of a kind of party in the same form, such as "machine".
func KindWord(k warrenv1.AuditPartyKind) string {
	return strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(k.String(), "AUDIT_PARTY_KIND_")), "_", " ")
}
