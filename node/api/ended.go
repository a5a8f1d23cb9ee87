package api

import (
	"context"
	"strings"
	"time"

	"warren/consensus/invite"
	"warren/consensus/trust"
	"warren/node/fault"
	"warren/node/problem"
)

// maxAccessDuration is the longest time-limited membership (`warren approve --for`).
const maxAccessDuration = 366 * 24 * time.Hour

// accessDuration validates the requested length of a time-limited membership for p. Zero means that
// the membership does not end.
func (m *Member) accessDuration(ctx context.Context, p pendingClaim, seconds int64) (time.Duration, error) {
	switch {
	case seconds == 0:
		return 0, nil
	case seconds < 0 || seconds > int64(maxAccessDuration/time.Second):
		return 0, fault.New(fault.Invalid, "access that ends by itself lasts from one second to 366 days").Try("--for 4h")
	case p.unconfirmed:
		return 0, fault.New(fault.Invalid, "%s is a member already, so it cannot be let in for a time", p.claim.Name).Try("again without --for")
	case p.invite.Admin:
		return 0, fault.New(fault.Invalid, "an admin cannot be let in for a time, since they could let themselves in for good").
			Try("warren reject %s, then invite them without --admin", p.claim.Node.Short())
	case p.invite.Role == invite.RoleController:
		return 0, fault.New(fault.Invalid, "a controller cannot be let in for a time, since the mesh must not lose a voter to a date").Try("again without --for")
	}
	return time.Duration(seconds) * time.Second, m.Records.Gate(ctx, "access can be given for a time")
}

// checkInheritedGrants refuses a machine whose name would give it the grants of a former
// time-limited member. A person never gets such a name; see trust.Log.FreeTechnicianName.
func (m *Member) checkInheritedGrants(p pendingClaim) error {
	now := m.View.Now()
	name := p.claim.Name
	d, _ := now.Log.DeviceByName(name)
	t, _ := now.Log.TechnicianByName(name)
	wasTemporaryDevice := d.Final && d.Revoked // Final marks a record that cannot be renewed
	isTemporaryTechnician := !t.NotAfter.IsZero()
	if (wasTemporaryDevice || isTemporaryTechnician) && now.Policy.Names(name) {
		return fault.New(fault.Conflict, "the policy still has a grant for %q, who was let in for a time, and a machine of that name would inherit it", name).
			Try("again after taking %s out of the policy, or warren reject %s and join under another name", name, p.claim.Node.Short())
	}
	return nil
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// endedHint is for a machine whose membership has ended according to its own clock.
const endedHint = "if this machine's clock is right, warren leave; to work again, ask an admin for a new invite"

// ownEndProblems reports that this machine's time-limited membership will end or has ended, or that
// a manager has removed the machine.
func ownEndProblems(self trust.Device, now time.Time) []problem.Problem {
	end := formatTime(self.NotAfter)
	switch {
	case !self.Final || self.Revoked:
		return nil
	case self.Removed:
		return []problem.Problem{{
			Code: problem.Removed, Severity: problem.Critical, Target: problem.Here, Since: self.NotAfter,
			Summary: "a manager has removed this machine from the mesh", Hint: "warren leave; to join again, ask for a new invite",
		}}
	case self.Ended(now):
		return []problem.Problem{{
			Code: problem.AccessEnded, Severity: problem.Critical, Target: problem.Here, Since: self.NotAfter, Args: []string{end},
			Summary: "this machine was let in until " + end + ", which by its clock has passed",
			Hint:    endedHint,
		}}
	default:
		return []problem.Problem{{
			Code: problem.AccessEnds, Severity: problem.Info, Target: problem.Here, Args: []string{end},
			Summary: "this machine was let in until " + end + "; then its sessions end and it leaves the mesh",
		}}
	}
}

// leftoverProblems asks an admin to remove the machines, technicians and grants that remain from
// ended memberships. Until they are revoked, a device whose clock is behind may still let them in.
func (m *Member) leftoverProblems(at time.Time) (out []problem.Problem) {
	now := m.View.Now()
	if admin, ok := now.Log.TechnicianOfNode(m.Self); !ok || !admin.Admin || admin.Revoked {
		return nil
	}
	if !now.Log.HasNewerRecords() && !now.Log.HasProviderRecords() {
		return nil
	}

	for d := range now.Log.Devices() {
		if !d.Ended(at) {
			continue
		}

		var left, steps []string
		who := d.Name
		person := ""
		machine := ""
		grant := ""
		t, hasTechnician := now.Log.TechnicianOfNode(d.ID)
		if hasTechnician {
			who = t.Name
		}
		if hasTechnician && !t.Revoked {
			person = t.Name
			left = append(left, "the technician")
		}

		switch {
		case !d.Revoked: // revoking the machine also revokes its technician
			machine = d.Name
			left = append(left, "the machine "+d.Name)
			steps = append(steps, "warren revoke "+d.Name+" --reason ended")
		case person != "":
			steps = append(steps, "warren technicians remove "+person)
		}

		if last, _ := now.Log.TechnicianByName(who); hasTechnician && last.Key.Equal(t.Key) && now.Policy.Names(who) {
			grant = who
			left = append(left, "the grant")
			steps = append(steps, "take "+who+" out of the policy, on the console's Access page or with warren policy apply")
		}

		if len(left) > 0 {
			out = append(out, problem.Problem{
				Code: problem.LeftBehind, Severity: problem.Warning, Target: d.Name, Since: d.NotAfter,
				Args:    []string{who, formatTime(d.NotAfter), person, machine, grant},
				Summary: "the access of " + who + " ended at " + formatTime(d.NotAfter) + "; remove " + strings.Join(left, " and "),
				Hint:    strings.Join(steps, ", then "),
			})
		}
	}
	return out
}
