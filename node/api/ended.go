package api

import (
	"strings"
	"time"

	"warren/consensus/invite"
	"warren/consensus/trust"
	"warren/node/fault"
	"warren/node/problem"
)

// This file handles time-limited memberships, as for a contractor. Such a machine's record in the
// trust log is marked Final: it cannot be renewed, and has Ended once NotAfter has passed. A record
// also becomes final, and ends at once, when a customer's manager removes the machine. Ending is
// not revoking: the machine, its technician and their grants in the policy stay until an admin
// acts.

// maxAccessDuration is the longest time-limited membership (`warren approve --for`).
const maxAccessDuration = 366 * 24 * time.Hour

// accessDuration validates the requested length of a time-limited membership for p, a request to
// join. Zero means that the membership does not end.
func accessDuration(p pendingClaim, seconds int64) (time.Duration, error) {
	switch {
	case seconds == 0:
		return 0, nil
	case seconds < 0 || seconds > int64(maxAccessDuration/time.Second):
		return 0, fault.New(fault.Invalid, "access that ends by itself lasts from one second to 366 days").Try("--for 4h")
	case p.unconfirmed:
		return 0, fault.New(fault.Invalid, "%s is a member already, so it cannot be let in for a time", p.claim.Name).Try("again without --for").Says(fault.NotForATime)
	case p.invite.Admin:
		return 0, fault.New(fault.Invalid, "an admin cannot be let in for a time, since they could let themselves in for good").
			Try("warren reject %s, then invite them without --admin", p.claim.Node.Short()).Says(fault.NotForATime)
	case p.invite.Role == invite.RoleController:
		return 0, fault.New(fault.Invalid, "a controller cannot be let in for a time, since the mesh must not lose a voter to a date").Try("again without --for").
			Says(fault.NotForATime)
	}
	return time.Duration(seconds) * time.Second, nil
}

// checkInheritedGrants refuses a machine whose name would give it the grants of a former
// time-limited member. A person never gets such a name; see trust.Log.FreeTechnicianName.
func (m *Member) checkInheritedGrants(p pendingClaim) error {
	snapshot := m.View.Now()
	name := p.claim.Name
	d, _ := snapshot.Log.DeviceByName(name)
	t, _ := snapshot.Log.TechnicianByName(name)
	wasTemporaryDevice := d.Final && d.Revoked
	isTemporaryTechnician := !t.NotAfter.IsZero()
	if (wasTemporaryDevice || isTemporaryTechnician) && snapshot.Policy.Names(name) {
		return fault.New(fault.Conflict, "the policy still has a grant for %q, who was let in for a time, and a machine of that name would inherit it", name).
			Try("again after taking %s out of the policy, or warren reject %s and join under another name", name, p.claim.Node.Short()).Says(fault.WouldInherit, name)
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
	snapshot := m.View.Now()
	if admin, ok := snapshot.Log.TechnicianOfNode(m.Self); !ok || !admin.Admin || admin.Revoked {
		return nil
	}
	mayHaveFinalRecords := snapshot.Log.HasNewerRecords() || snapshot.Log.HasProviderRecords()
	if !mayHaveFinalRecords { // spare the scan of all devices
		return nil
	}

	for d := range snapshot.Log.Devices() {
		if !d.Ended(at) {
			continue
		}

		// Collect what is left, and the steps that remove it. person, machine and grant stay empty
		// unless that item is left; the console builds its own text from them.
		var leftovers, steps []string
		name := d.Name
		person := ""
		machine := ""
		grant := ""
		t, hasTechnician := snapshot.Log.TechnicianOfNode(d.ID)
		if hasTechnician {
			name = t.Name
		}
		if hasTechnician && !t.Revoked {
			person = t.Name
			leftovers = append(leftovers, "the technician")
		}

		switch {
		case !d.Revoked: // revoking the machine also revokes its technician
			machine = d.Name
			leftovers = append(leftovers, "the machine "+d.Name)
			steps = append(steps, "warren revoke "+d.Name+" --reason ended")
		case person != "":
			steps = append(steps, "warren technicians remove "+person)
		}

		// Grants go by name, so one is left over only if the name still means this technician.
		if holder, _ := snapshot.Log.TechnicianByName(name); hasTechnician && holder.Key.Equal(t.Key) && snapshot.Policy.Names(name) {
			grant = name
			leftovers = append(leftovers, "the grant")
			steps = append(steps, "take "+name+" out of the policy, on the console's Access page or with warren policy apply")
		}

		if len(leftovers) > 0 {
			out = append(out, problem.Problem{
				Code: problem.LeftBehind, Severity: problem.Warning, Target: d.Name, Since: d.NotAfter,
				Args:    []string{name, formatTime(d.NotAfter), person, machine, grant},
				Summary: "the access of " + name + " ended at " + formatTime(d.NotAfter) + "; remove " + strings.Join(leftovers, " and "),
				Hint:    strings.Join(steps, ", then "),
			})
		}
	}
	return out
}
