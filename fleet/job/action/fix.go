package action

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/fleet/posture"
)

// A machine's posture is its security settings, such as firewall, screen lock and password rules.
// machine.Posture reads them, and posture.Judge turns them into checks that pass or fail.

// checkFix validates the arguments of posture.fix, which are IDs of checks.
func checkFix(a *jobv1.Action) error {
	for _, id := range a.GetArgs() {
		if err := posture.CheckFixable(id); err != nil {
			return err
		}
	}
	return checkArgsAndOptions(a)
}

// fixPosture is the action posture.fix. It fixes the posture checks that the arguments name, or
// else all failed checks. It accepts changed firewall rules (drift) only if that check is named.
func (m machine) fixPosture(ctx context.Context, c job.Call) error {
	settings := m.Posture(ctx)
	checks := slices.DeleteFunc(posture.Judge(settings, time.Now()), func(check *fleetv1.PostureCheck) bool {
		if len(c.GetArgs()) > 0 {
			return !slices.Contains(c.GetArgs(), check.GetId())
		}
		return !check.GetFixable() || check.GetId() == posture.FirewallDrift
	})
	if len(checks) == 0 {
		fmt.Fprintln(c.Stdout, "nothing to fix")
	}

	return tryEach(ctx, checks, func(check *fleetv1.PostureCheck) error {
		if err := m.fixCheck(ctx, c, check, settings.GetInventory()); err != nil {
			return fmt.Errorf("%s: %w", check.GetId(), err)
		}
		return nil
	})
}

// fixCheck applies the remedy for one failed check, and fails unless the check then passes.
func (m machine) fixCheck(ctx context.Context, c job.Call, before *fleetv1.PostureCheck, inv *fleetv1.Inventory) error {
	id := before.GetId()
	switch {
	case id == posture.FirewallDrift && posture.FiltersPackets(inv.GetFirewall()):
		// The current rules are accepted whatever the drift check says here, since the earlier
		// rules may be known only to the node.
		return m.acceptFirewall(ctx, c)
	case before.GetState() == fleetv1.PostureState_POSTURE_STATE_UNKNOWN:
		return fmt.Errorf("left alone, since its state is unknown: %s", before.GetReason())
	case before.GetState() != fleetv1.PostureState_POSTURE_STATE_FAIL:
		fmt.Fprintf(c.Stdout, "%s: nothing to fix: %s\n", id, before.GetReason())
		return nil
	case !before.GetFixable():
		return fmt.Errorf("%s; %s", before.GetReason(), before.GetHint())
	}

	// Record any change in the job's result, even if the remedy has failed halfway.
	err := m.applyRemedy(ctx, c, id, inv)
	checks := posture.Judge(m.Posture(ctx), time.Now())
	after := checks[slices.IndexFunc(checks, func(check *fleetv1.PostureCheck) bool { return check.GetId() == id })]
	if after.GetReason() != before.GetReason() {
		c.Changed(&jobv1.Change{Kind: "posture", Subject: id, Before: before.GetReason(), After: after.GetReason(), Security: true})
	}

	switch {
	case err != nil:
		return err
	case after.GetState() != fleetv1.PostureState_POSTURE_STATE_PASS && after.GetHint() != "" && !after.GetFixable():
		return fmt.Errorf("%s; %s", after.GetReason(), after.GetHint())
	case after.GetState() != fleetv1.PostureState_POSTURE_STATE_PASS:
		return fmt.Errorf("still not in order: %s; look at the machine's own settings", after.GetReason())
	}

	fmt.Fprintf(c.Stdout, "%s: fixed: %s\n", id, after.GetReason())
	return nil
}

// acceptFirewall records the current firewall rules as the baseline for the drift check.
func (m machine) acceptFirewall(ctx context.Context, c job.Call) error {
	f := m.Posture(ctx).GetInventory().GetFirewall()
	if !posture.FiltersPackets(f) {
		return errors.New("the firewall is off, so there are no rules to accept")
	}

	before := m.AcceptedFirewall()
	if err := m.setAcceptedFirewall(f.GetDigest()); err != nil {
		return err
	}

	if before != f.GetDigest() {
		c.Changed(&jobv1.Change{Kind: "posture", Subject: posture.FirewallDrift, Before: before, After: f.GetDigest(), Security: true})
	}
	fmt.Fprintf(c.Stdout, "%s: accepted the %d rules as they are\n", posture.FirewallDrift, f.GetRules())
	return nil
}
