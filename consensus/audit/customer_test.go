package audit

import (
	"testing"

	warrenv1 "warren/api/warren/v1"
)

func TestOnlyAMarkFilesANoteUnderACustomer(t *testing.T) {
	for _, c := range []struct{ code, cause, wantCause string }{
		{"acme", "a new router", "a new router"},
		{"", "a new router", "a new router"},
		{"acme", "[customer:globex] typed by a person", "[customer:globex] typed by a person"},
		{"", "[customer:globex] typed by a person", `"[customer:globex] typed by a person"`},
	} {
		record := &warrenv1.AuditRecord{Note: &warrenv1.Statement{}, After: namedValues("cause", MarkCustomer(c.code, c.cause))}
		restoreCustomer(record)

		got := map[string]string{}
		for _, value := range record.GetAfter() {
			got[value.GetName()] = value.GetValue()
		}
		if got["customer"] != c.code || got["cause"] != c.wantCause {
			t.Errorf("the cause %q of the customer %q is filed as %v", c.cause, c.code, got)
		}
	}
}
