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

// maxStay is the longest time for which somebody is let in.
const maxStay = 366 * 24 * time.Hour

// stayOf is how long an approval is to last; 0 is without end. seconds is what was asked for.
func (m *Member) stayOf(ctx context.Context, w waiting, seconds int64) (time.Duration, error) {
	switch {
	case seconds == 0:
		return 0, nil
	case seconds < 0 || seconds > int64(maxStay/time.Second):
		return 0, fault.New(fault.Invalid, "access that ends by itself lasts from one second to 366 days").Try("--for 4h")
	case w.unconfirmed:
		return 0, fault.New(fault.Invalid, "%s is a member already, so it cannot be let in for a time", w.claim.Name).Try("again without --for")
	case w.invite.Admin:
		return 0, fault.New(fault.Invalid, "an admin cannot be let in for a time, since they could let themselves in for good").
			Try("warren reject %s, then invite them without --admin", w.claim.Node.Short())
	case w.invite.Role == invite.RoleController:
		return 0, fault.New(fault.Invalid, "a controller cannot be let in for a time, since the mesh must not lose a voter to a date").Try("again without --for")
	}
	return time.Duration(seconds) * time.Second, m.Records.Gate(ctx, "access can be given for a time")
}

// checkNamesake refuses a machine that would get, by its name, what the policy has given to
// somebody who was let in for a time. A person never gets such a name: see FreeTechnicianName.
func (m *Member) checkNamesake(w waiting) error {
	now := m.View.Now()
	name := w.claim.Name
	d, _ := now.Log.DeviceByName(name)
	t, _ := now.Log.TechnicianByName(name)
	if (d.Final && d.Revoked || !t.NotAfter.IsZero()) && now.Policy.Names(name) {
		return fault.New(fault.Conflict, "the policy still has a grant for %q, who was let in for a time, and a machine of that name would inherit it", name).
			Try("again after taking %s out of the policy, or warren reject %s and join under another name", name, w.claim.Node.Short())
	}
	return nil
}

func moment(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// endedHint is for a machine whose time is up by its own clock.
const endedHint = "if this machine's clock is right, warren leave; to work again, ask an admin for a new invite"

// ownEnd tells a machine that was let in for a time when that is up.
func ownEnd(self trust.Device, now time.Time) []problem.Problem {
	end := moment(self.NotAfter)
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

// leftBehind asks an admin to remove what remains of those whose time is up. Until they are
// revoked, a device whose clock is behind may still let them in.
func (m *Member) leftBehind(at time.Time) (out []problem.Problem) {
	now := m.View.Now()
	if admin, ok := now.Log.TechnicianOfNode(m.Self); !ok || !admin.Admin || admin.Revoked || !now.Log.HasNewerRecords() && !now.Log.HasProviderRecords() {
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
		t, works := now.Log.TechnicianOfNode(d.ID)
		if works {
			who = t.Name
		}
		if works && !t.Revoked {
			person = t.Name
			left = append(left, "the technician")
		}
		switch {
		case !d.Revoked: // the person goes with their machine
			machine = d.Name
			left = append(left, "the machine "+d.Name)
			steps = append(steps, "warren revoke "+d.Name+" --reason ended")
		case person != "":
			steps = append(steps, "warren technicians remove "+person)
		}
		if last, _ := now.Log.TechnicianByName(who); works && last.Key.Equal(t.Key) && now.Policy.Names(who) {
			grant = who
			left = append(left, "the grant")
			steps = append(steps, "take "+who+" out of the policy, on the console's Access page or with warren policy apply")
		}
		if len(left) > 0 {
			out = append(out, problem.Problem{
				Code: problem.LeftBehind, Severity: problem.Warning, Target: d.Name, Since: d.NotAfter,
				Args:    []string{who, moment(d.NotAfter), person, machine, grant},
				Summary: "the access of " + who + " ended at " + moment(d.NotAfter) + "; remove " + strings.Join(left, " and "),
				Hint:    strings.Join(steps, ", then "),
			})
		}
	}
	return out
}
