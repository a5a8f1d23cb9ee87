package store

import (
	registerv1 "warren/api/warren/register/v1"
	"warren/fleet/report"
)

// StaleWarnings returns the warning for a report that was made from a possibly outdated copy of the
// register. It returns nil if the controllers have just confirmed the copy.
func StaleWarnings(language report.Language, freshness *registerv1.Freshness) []string {
	if freshness.GetStale() == "" {
		return nil
	}
	return []string{language.T("The register is this machine's copy, which may be out of date.", "Das Register ist die Kopie auf diesem Gerät und kann veraltet sein.")}
}

// StaleHint returns advice for a person whose command has failed because the copy is not current.
// stale is the reason in Freshness.Stale.
func StaleHint(stale string) string {
	if stale == ErrAwaitsMembers.Error() {
		return "start the members that warren status names; if they are lost, warren controllers give-up"
	}
	return "again when warren status shows a leader"
}
