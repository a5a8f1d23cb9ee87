package patch

import (
	"fmt"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/report"
)

// MachinesCSV returns a spreadsheet with a row for each machine of a vulnerability report. The cell
// of an unknown count is empty.
func MachinesCSV(r *fleetv1.VulnerabilityReport) []byte {
	records := [][]string{strings.Fields("device customer system exploited fixable open unknown unchecked_packages support support_ends at_least")}
	for _, m := range r.GetMachines() {
		records = append(records, []string{
			m.GetDevice(), m.GetCustomer(), m.GetSystem(), optionalCell(m.Exploited), optionalCell(m.Fixable), optionalCell(m.Open), m.GetUnknown(),
			strings.Join(m.GetUncheckedPackages(), " "), m.GetSupport(), dateCell(m.GetSupportEnds()), strings.Join(m.GetAtLeast(), " "),
		})
	}
	return report.CSV(records)
}

// FindingsCSV returns a spreadsheet with a row for each finding on each machine. A machine whose findings
// may be incomplete also has a row that says why, with the state "unknown".
func FindingsCSV(r *fleetv1.VulnerabilityReport) []byte {
	heading := strings.Fields("device customer state note cve urgency exploited epss source packages installed fixed advisories accepted_until")
	records := [][]string{heading}
	for _, f := range r.GetFindings() {
		exploited := map[string]string{"true": "yes", "false": "no"}[optionalCell(f.Exploited)]
		for _, position := range f.GetMachines() {
			m := r.GetMachines()[position]
			records = append(records, []string{
				m.GetDevice(), m.GetCustomer(), f.GetState(), f.GetAcceptedReason(), f.GetCve(), f.GetUrgency(), exploited, optionalCell(f.Epss), f.GetSource(),
				strings.Join(f.GetPackages(), " "), f.GetInstalled(), f.GetFixed(), strings.Join(f.GetAdvisories(), " "), dateCell(f.GetAcceptedUntil()),
			})
		}
	}

	for _, m := range r.GetMachines() {
		if m.GetUnknown() != "" {
			record := make([]string, len(heading))
			copy(record, []string{m.GetDevice(), m.GetCustomer(), unknownFinding, m.GetUnknown()})
			records = append(records, record)
		}
	}
	return report.CSV(records)
}

// optionalCell formats *value. It returns "" for nil, which stands for an unknown value.
func optionalCell[T any](value *T) string {
	if value == nil {
		return ""
	}
	return fmt.Sprint(*value)
}

// dateCell formats a Unix time as a date in UTC. It returns "" for 0.
func dateCell(milliseconds int64) string {
	if milliseconds == 0 {
		return ""
	}
	return time.UnixMilli(milliseconds).UTC().Format(time.DateOnly)
}
