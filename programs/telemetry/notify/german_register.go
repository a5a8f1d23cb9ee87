package notify

import (
	"fmt"

	fleetv1 "warren/api/warren/fleet/v1"
)

// germanDeadline returns the German summary and action of an alert about a deadline in the
// register.
func germanDeadline(a *fleetv1.Alert) (summary, action string) {
	const listAction = "Die Liste zeigt: warren due"

	// Each kind of deadline has three texts: the format of the summary, the kind's name in the
	// plural, and the action.
	texts, known := map[string][3]string{
		"notice":   {"%s: Die Kündigungsfrist endet am %s", "Kündigungsfristen", "Kündigen Sie und tragen Sie den Tag ein, oder bestätigen Sie den Alarm, um zu verlängern."},
		"renewal":  {"%s: Die Laufzeit verlängert sich nach dem %s", "Verlängerungen", "Wenden Sie sich an den Anbieter, wenn Sie das nicht wollen."},
		"end":      {"%s: Vertragsende am %s", "Vertragsenden", "Verlängern oder ersetzen Sie den Vertrag, oder bestätigen Sie den Alarm."},
		"licence":  {"%s: Lizenzende am %s", "Lizenzenden", "Verlängern Sie die Lizenz, oder bestätigen Sie den Alarm."},
		"warranty": {"%s: Garantieende am %s", "Garantieenden", "Verlängern Sie die Garantie, planen Sie Ersatz, oder bestätigen Sie den Alarm."},
		"loan":     {"%s: Rückgabe fällig am %s", "Rückgaben", "Nehmen Sie das Gerät zurück, oder setzen Sie einen späteren Termin."},
		"decision": {"%s: Entscheidung fällig am %s", "Entscheidungen", "Setzen Sie sie um, oder setzen Sie einen späteren Termin."},
	}[a.GetLabels()["kind"]]

	// An alert that names no row only counts further deadlines.
	switch name, isCount := a.GetAnnotations()["row_name"], a.GetLabels()["row"] == ""; {
	case isCount && known:
		return fmt.Sprintf("Weitere fällige %s: %.0f", texts[1], a.GetValue()), listAction
	case isCount:
		return fmt.Sprintf("Weitere unbekannte Fristen: %.0f", a.GetValue()), listAction
	case known:
		return fmt.Sprintf(texts[0], name, a.GetLabels()["date"]), texts[2]
	default:
		return fmt.Sprintf("%s: Die Frist ist unbekannt, es fehlt: %s", name, a.GetAnnotations()["missing"]), "Ergänzen Sie das im Register."
	}
}
