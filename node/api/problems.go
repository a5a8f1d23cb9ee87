package api

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/gossip"
	"warren/node/controller"
	"warren/node/fault"
	"warren/node/presence"
	"warren/node/problem"
)

// listProblems returns all problems for `warren status`. It merges the problems that the node's
// components have reported, those that the caller has found, and the results of checks that it runs
// now.
func (l *Local) listProblems(ctx context.Context, found ...problem.Problem) []problem.Problem {
	membership := l.Membership()
	hasUnusedInvite := membership.KeepsLink() // then no controller has the request yet
	if membership.Pending != nil && !hasUnusedInvite {
		found = append(found, problem.Problem{
			Code: problem.WaitsForApproval, Severity: problem.Warning, Target: problem.Here,
			Summary: "this machine is waiting for approval", Hint: "warren approve on an admin's machine",
		})
	}
	if err := l.Files.Dir().Full(); err != nil {
		cause := fault.Of(err)
		found = append(found, problem.Problem{
			Code: problem.DiskFull, Severity: problem.Critical, Target: problem.Here, Args: []string{cause.Error()},
			Summary: cause.Error() + "; this machine keeps working, but loses what is new when it restarts", Hint: cause.Hint,
		})
	}
	if file := l.Files.Dir().Recovery(); fileExists(file) {
		found = append(found, problem.RecoveryKeyIn(file))
	}
	if l.Console != nil {
		found = append(found, l.Console.Problems()...)
	}

	name := membership.Name
	if m := l.Joined.Load(); m != nil {
		if d, ok := m.visibleLog().Device(m.Self); ok {
			name = d.Name
		}
		found = append(found, m.listProblems(ctx)...)
	}
	return l.Problems.Now(name, found...) // merged and sorted, with name in place of problem.Here
}

func fileExists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}

// listProblems returns the problems that only a member of a mesh can have.
func (m *Member) listProblems(ctx context.Context) []problem.Problem {
	snapshot := m.View.Now()
	var out []problem.Problem
	self, _ := snapshot.Log.Device(m.Self)
	if self.Ended(time.Now()) { // removed, or a time-limited membership has run out
		return ownEndProblems(self, time.Now())
	}

	if !self.Revoked { // a revoked machine hears from nobody
		// Being cut off explains all silent peers, so they are not listed. An expired machine gets
		// no tunnels, so its network is not to blame.
		if out = m.cutOffProblems(ctx); out == nil || self.Expired(time.Now()) {
			out = append(controllersDown(m.listControllers(ctx), m.Contact), m.peersDown(ctx)...)
		}
		out = slices.Concat(out, m.voterProblems(), m.ownTechnicianProblems(), ownEndProblems(self, time.Now()), unconfirmedProblems(self), m.leftoverProblems(time.Now()))
	}

	if snapshot.PolicyErr != nil {
		_, revision := snapshot.Log.Policy()
		out = append(out, problem.Problem{
			Code: problem.NoPolicy, Severity: problem.Critical, Target: problem.Here, Args: []string{fmt.Sprint(revision)},
			Summary: snapshot.PolicyErr.Error() + "; until then nothing is allowed", Hint: "upgrade warren here, or wait for a controller",
		})
	}
	if snapshot.Fork != nil {
		out = append(out, problem.Problem{
			Code: problem.HistoryDiffers, Severity: problem.Critical, Target: problem.Here,
			Summary: "a controller sent this machine a different history of the mesh: " + snapshot.Fork.Error(),
			Hint:    problem.AfterRollback + "warren status on other machines to find the odd one out, then revoke that controller",
		})
	}
	if snapshot.Astray != nil { // the last edits of members' records were rejected
		out = append(out, problem.Problem{
			Code: problem.ChangesDiffer, Severity: problem.Warning, Target: problem.Here,
			Summary: "changed names, tags and sites of machines do not apply here: " + snapshot.Astray.Error(),
			Hint:    "any new change by an admin, if the one who signed the last was revoked since; " + problem.AfterRollback + "compare warren device on other machines",
		})
	}

	out = slices.Concat(out, m.outdatedVersionProblems(), m.unprotectedKeyProblems(), m.lostRevocationProblems(), m.recoveredAdmins(time.Now()), m.unvouchedChanges(), m.expiringMembers(time.Now()))
	if m.Problems != nil {
		out = append(out, m.Problems()...)
	}
	// A key that is lost is no longer at risk on a controller.
	if slices.ContainsFunc(out, func(p problem.Problem) bool { return p.Code == problem.TechnicianKeyLost }) {
		out = slices.DeleteFunc(out, func(p problem.Problem) bool { return p.Code == problem.AdminOnController })
	}
	return m.redirectHintsToAdmin(out)
}

// redirectHintsToAdmin rewrites the hints that only an admin can follow, unless an admin works from
// this machine.
func (m *Member) redirectHintsToAdmin(list []problem.Problem) []problem.Problem {
	if t, ok := m.visibleLog().TechnicianOfNode(m.Self); ok && t.Admin && !t.Revoked {
		return list
	}

	for i, p := range list {
		switch p.Code {
		case problem.OneController, problem.OneVoter, problem.TwoVoters, problem.OneAdmin, problem.AdminOnController,
			problem.SameKey, problem.AuditContradicted, problem.AuditRefuted, problem.AuditUnsettled, problem.RevocationsKept, problem.AdminRecovered, problem.MembersExpired:
			list[i].Hint = "on an admin's machine: " + p.Hint
		default: // anybody can follow it
		}
	}
	return list
}

// cutOffProblems reports that this machine is probably cut off, if no peer responds although at
// least two should. The state of the other machines is then unknown.
func (m *Member) cutOffProblems(ctx context.Context) []problem.Problem {
	paths := m.Peers.Look(ctx) // pings the peers
	gossiped := m.Peers.Heard()
	silent := 0
	for _, p := range paths {
		if online, _ := presence.Online(p, gossiped[p.ID]); online {
			return nil
		}
		if p.Said.Code == fault.NotUp { // the reason for the failure: it has never been online
			continue
		}
		wasPinged := p.Asked()
		isKnownSilent := wasPinged || !gossiped[p.ID].Since.IsZero()
		if isKnownSilent && !gossiped[p.ID].Asleep() {
			silent++
		}
	}

	if silent < 2 {
		return nil
	}
	return []problem.Problem{{
		Code: problem.Alone, Severity: problem.Critical, Target: problem.Here, Since: m.Contact(), Args: []string{fmt.Sprint(silent)},
		Summary: fmt.Sprintf("none of %d other machines answers, so this one is probably cut off", silent),
		Hint:    "check its network connection, then run warren doctor",
	}}
}

// controllersDown reports the controllers that do not respond, and whether the others lack a
// leader.
func controllersDown(all []*warrenv1.ListedController, contact func() time.Time) []problem.Problem {
	var down []problem.Problem
	hasLeader := false
	voters := 0
	for _, c := range all {
		if c.GetVoter() {
			voters++
		}
		hasLeader = hasLeader || c.GetLeader()
		if !c.GetReachable() {
			down = append(down, problem.Problem{
				Code: problem.ControllerDown, Severity: problem.Warning, Target: c.GetName(), Args: []string{c.GetName()},
				Summary: fmt.Sprintf("controller %s does not answer", c.GetName()), Hint: "warren up, on that machine",
			})
		}
	}

	const consequence = "nothing can be changed until %s, but tunnels and sessions keep working"
	total := fmt.Sprint(len(all))
	allDownText := "none of the " + total + " controllers answers; while all are down"
	recoveryText := "one leads"
	if voters > 1 {
		recoveryText = fmt.Sprintf("%d of the %d voters are up", voters/2+1, voters)
	}
	if len(all) == 1 {
		allDownText = "the only controller, " + all[0].GetName() + ", does not answer; while it is down"
		recoveryText = "it is back"
	}

	switch {
	case len(all) == 0 || hasLeader: // the mesh still works, so add nothing
	case len(down) == len(all):
		return []problem.Problem{{
			Code: problem.NoController, Severity: problem.Critical, Since: contact(), Args: []string{total},
			Summary: allDownText + ", no alerts are raised or sent; " + fmt.Sprintf(consequence, recoveryText), Hint: "warren up, on the controllers",
		}}
	default:
		up := fmt.Sprint(len(all) - len(down))
		if voters > 1 {
			recoveryText += " and elect a leader"
		}
		down = append(down, problem.Problem{
			Code: problem.NoLeader, Severity: problem.Critical, Args: []string{up, total},
			Summary: up + " of " + total + " controllers answer, and none leads; " + fmt.Sprintf(consequence, recoveryText), Hint: "warren up, on the controllers that are down",
		})
	}
	return down
}

// maxNamedOffline is how many offline machines get a problem each. More are summarised in one.
const maxNamedOffline = 10

// chassisWait is how long a status waits for a controller to say which machines are laptops.
const chassisWait = time.Second

// mayBeOff reports whether it is normal for a machine to be offline, as for a laptop.
func (m *Member) mayBeOff(d trust.Device, gossiped gossip.Member) bool {
	return controller.MayBeOff(d, gossiped, m.Devices.Chassis(d.ID))
}

// peersDown reports the machines that this one should reach but does not, except for those that may
// be off.
func (m *Member) peersDown(ctx context.Context) []problem.Problem {
	log := m.visibleLog()
	gossiped := m.Peers.Heard()
	var out []problem.Problem
	var names []string
	unknown := 0
	paths := m.Peers.Look(ctx) // pings the peers
	fetchChassis := sync.OnceFunc(func() {
		ctx, cancel := context.WithTimeout(ctx, chassisWait)
		defer cancel()
		m.Devices.FetchChassis(ctx)
	})

	for _, p := range paths {
		d, ok := log.Device(p.ID)
		online, since := presence.Online(p, gossiped[p.ID])
		if !ok || online {
			continue
		}
		if log.IsController(p.ID) || m.mayBeOff(d, gossiped[p.ID]) {
			continue
		}
		fetchChassis() // only its inventory shows whether the machine is a laptop
		if m.mayBeOff(d, gossiped[p.ID]) {
			continue
		}
		if wasPinged := p.Asked(); !wasPinged && since == 0 { // and gossip knows nothing either
			unknown++
			continue
		}

		found := problem.Problem{
			Code: problem.DeviceOffline, Severity: problem.Warning, Target: d.Name, Args: []string{d.Name},
			Summary: d.Name + " is offline", Hint: "check that it is on and connected, then run warren doctor there",
		}
		if p.Said.Code == fault.NotUp {
			found.Code = problem.DeviceNeverUp
			found.Severity = problem.Info
			found.Summary = d.Name + " has not been online yet"
			found.Hint = "warren up, on that machine"
		} else {
			names = append(names, d.Name)
		}
		if since > 0 {
			found.Since = time.UnixMilli(since)
		}
		out = append(out, found)
	}

	if unknown > 0 {
		count := fmt.Sprint(unknown)
		out = append(out, problem.Problem{
			Code: problem.DevicesUnknown, Severity: problem.Warning, Args: []string{count},
			Summary: "it is not known whether " + count + " of the machines are up: the controller has just started, is overloaded, or does not answer",
			Hint:    "again in a minute, or warren ping DEVICE",
		})
	}

	if len(names) <= maxNamedOffline {
		return out
	}
	out = slices.DeleteFunc(out, func(p problem.Problem) bool { return p.Code == problem.DeviceOffline })
	count := fmt.Sprint(len(names))
	some := strings.Join(names[:3], ", ")
	return append(out, problem.Problem{
		Code: problem.DevicesOffline, Severity: problem.Warning, Args: []string{count, some},
		Summary: count + " machines are offline, including " + some, Hint: "warren devices '!device.online'",
	})
}

// ownTechnicianProblems reports that this machine's technician was revoked while the machine was
// not, or that the technician's key is lost.
func (m *Member) ownTechnicianProblems() []problem.Problem {
	t, ok := m.visibleLog().TechnicianOfNode(m.Self)
	if !ok {
		return nil
	}
	if !t.Revoked {
		return m.lostKeyProblems(t)
	}
	if m.visibleLog().IsController(m.Self) { // the founder has left, and the controller is still needed
		return nil
	}

	return []problem.Problem{{
		Code: problem.TechnicianRevoked, Severity: problem.Warning, Target: problem.Here, Args: []string{t.Name},
		Summary: "technician " + t.Name + ", who works from this machine, was revoked; the machine is still in the mesh",
		Hint:    "warren leave, to take the machine out too; to work from it again, join with a new invite",
	}}
}

// voterProblems warns if there are too few voters to tolerate the failure of one.
func (m *Member) voterProblems() []problem.Problem {
	const invite, add = "warren invite --role controller", "warren controllers add NODE"
	switch voters := len(m.View.Now().Voters); {
	case len(m.visibleLog().Controllers()) == 0:
		return []problem.Problem{{
			Code: problem.NoControllerLeft, Severity: problem.Critical,
			Summary: "this mesh has no controller left; nothing in it can be changed any more, but tunnels and sessions keep working",
			Hint:    "warren init --name MESH on another machine, to create a new mesh; then warren leave and warren join on this one",
		}}
	case len(m.visibleLog().Controllers()) == 1:
		return []problem.Problem{{
			Code: problem.OneController, Severity: problem.Info,
			Summary: "there is only one controller; while it is down, nothing can be changed", Hint: invite + ", for a second and a third",
		}}
	case voters == 1:
		return []problem.Problem{{
			Code: problem.OneVoter, Severity: problem.Info,
			Summary: "there is only one voter; while it is down, nothing can be changed", Hint: add + ", to make another controller a voter",
		}}
	case voters == 2:
		return []problem.Problem{{
			Code: problem.TwoVoters, Severity: problem.Warning,
			Summary: "there are two voters; while either is down, nothing can be changed", Hint: invite + ", for a third",
		}}
	}
	return nil
}

// addProblems adds problems to a status response, both structured and as sentences.
func addProblems(out *warrenv1.StatusResponse, list []problem.Problem) {
	for _, p := range list {
		out.Warnings = append(out.Warnings, p.String())
		out.Problems = append(out.Problems, &warrenv1.Problem{
			Code: string(p.Code), Severity: string(p.Severity), Target: p.Target, Since: p.Since.UnixMilli(),
			Summary: p.Summary, Hint: p.Hint, Args: p.Args,
		})
	}
}
