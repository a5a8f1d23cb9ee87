package demo

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"warren/internal/fakefeed"
)

// inventedAdvisories are about packages that every Debian and Ubuntu has. No real CVE has the year 0000.
func inventedAdvisories() []fakefeed.Record {
	record := func(cve, source, urgency string) fakefeed.Record {
		r := fakefeed.Record{ID: "SIMULATED-" + cve, Upstream: []string{cve}}
		for _, release := range []string{"Debian:12", "Debian:13", "Ubuntu:22.04:LTS", "Ubuntu:24.04:LTS", "Ubuntu:26.04:LTS"} {
			r.Affected = append(r.Affected, fakefeed.Affected{Ecosystem: release, Package: source, Fixed: "99-simulated", Urgency: urgency})
		}
		return r
	}
	return []fakefeed.Record{record("CVE-0000-0001", "gzip", "high"), record("CVE-0000-0002", "hostname", "low")}
}

// importAdvisories gives the machines two findings, and accepts the second on the dental practice's. Neither
// is exploited, since all machines have this computer's packages and each would raise an alert.
func (t *tour) importAdvisories(ctx context.Context) error {
	advisories := filepath.Join(t.cfg.Dir, "simulated-advisories.zip")
	if err := os.WriteFile(advisories, fakefeed.Zip(time.Now(), inventedAdvisories()...), 0o600); err != nil {
		return err
	}
	exploited := filepath.Join(t.cfg.Dir, "simulated-exploits.json")
	if err := os.WriteFile(exploited, fakefeed.KEV(time.Now(), "CVE-0000-0003"), 0o600); err != nil {
		return err
	}

	if err := t.founder.command("patches", "feeds", "import", advisories, exploited)(ctx); err != nil {
		return err
	}

	// The first acceptance raises the mesh's format, for which each controller has to answer in time.
	accept := t.founder.command("patches", "accept", "CVE-0000-0002", "--on", "customer:"+dental, "--until", "90d", "--reason", "The practice gets new machines in spring.")
	return await(ctx, "a vulnerability is accepted", accept)
}
