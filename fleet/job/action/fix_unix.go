//go:build unix

package action

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/inventory"
	"warren/fleet/job"
	"warren/fleet/posture"
)

// applyRemedy fixes the problem that the posture check with the given id has found.
func (m machine) applyRemedy(ctx context.Context, c job.Call, id string, inv *fleetv1.Inventory) error {
	switch id {
	case posture.Firewall:
		return m.enableFirewall(ctx, c)
	case posture.VirusSignatures:
		return m.fetchSignatures(ctx)
	case posture.PasswordRules:
		return m.requireLongPasswords()
	case posture.ScreenLock:
		return m.enforceScreenLock(ctx, inv.GetScreenLockRules())
	}
	return nil
}

func (m machine) setAcceptedFirewall(digest string) error {
	return m.writeFile(inventory.AcceptedFirewallFile, digest+"\n", 0o644)
}

// fetchSignatures updates ClamAV's virus signatures.
func (m machine) fetchSignatures(ctx context.Context) error {
	if m.hasSystemd() { // the freshclam daemon holds a lock, and fetches when it starts
		if u, _ := m.readUnit(ctx, "clamav-freshclam.service"); u.active == "active" {
			return errors.New("clamav-freshclam runs, yet gets no signatures; see journalctl -u clamav-freshclam")
		}
	}

	out, err := m.runProgram(ctx, "", "freshclam", "--quiet")
	if err != nil {
		return fmt.Errorf("%w; %s", err, cmp.Or(maskUnprintable(out[:min(len(out), 300)]), "check that the machine reaches ClamAV's mirrors"))
	}
	return nil
}
