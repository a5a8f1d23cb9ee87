package summary

import (
	"strings"
	"testing"
	"time"

	"warren/programs/telemetry/history"
)

func TestOnlyASystemWithAKnownEndOfSupportIsFine(t *testing.T) {
	const fine = "No system is near its end of support."
	for _, c := range []struct {
		os, version, system string
		tone, says          string
	}{
		{"debian", "13.1", "", toneGood, fine},
		{"centos", "7", "CentOS Linux 7 (Core)", toneRemarks, "Regular security updates for CentOS 7 ended in June 2024."},
		{"windows", "10.0.22631", "Windows 11 Pro 23H2", toneRemarks, "Regular security updates for Windows 11 Pro 23H2 ended in November 2025."},
		{"windows", "10.0.22631", "Windows 11 Enterprise 23H2", toneRemarks, "Regular security updates for Windows 11 Enterprise 23H2 end in November 2026."},
		{"gentoo", "2.17", "Gentoo Linux", toneRemarks, "The end of support is unknown for the systems of: web."},
	} {
		f := newMesh(t)
		f.add("web", "acme")
		f.each = func(_ string, _ time.Time, r *history.Row) {
			r.Condition.OS = c.os
			r.Condition.Version = c.version
			r.Condition.System = c.system
		}
		f.fill(at(0, 0, 0), at(32, 0, 0))

		page := f.november()
		contains(t, page, `class="verdict `+c.tone, c.says)
		if c.tone != toneGood && strings.Contains(page, fine) {
			t.Errorf("the report on %s %s says: %s", c.os, c.version, fine)
		}
	}
}
