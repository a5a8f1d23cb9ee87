package api

import (
	"context"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/trust"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/presence"
	"warren/node/problem"
	"warren/node/records"
)

// RenewExpired lets an admin renew a machine whose membership has expired. Machines normally renew
// their own records, up to trust.RenewalGrace after the end (NotAfter). After that they count as
// expired, and need this late renewal. It implements InviteService.
func (s inviteService) RenewExpired(ctx context.Context, req *warrenv1.RenewExpiredRequest) (*warrenv1.RenewExpiredResponse, error) {
	m := memberOf(ctx)
	d, err := m.findExpired(req.GetDevice())
	if err != nil {
		return nil, err
	}
	_, key, err := m.Caller.Admin(ctx)
	if err != nil {
		return nil, err
	}
	if !m.View.Reads(d.ID, command.Previous) {
		return nil, fault.New(fault.Conflict, "%s last ran a version of warren before %s, which cannot read a renewal", d.Name, command.PreviousRelease).
			Try("install a newer package on the machine itself, let it reach a controller, and approve it then")
	}

	out := &warrenv1.RenewExpiredResponse{
		Machine: &warrenv1.ApproveResponse{Id: d.ID.String(), Name: d.Name, Addresses: directory.Addresses(m.visibleLog(), d)},
		Expired: d.NotAfter.Unix(),
	}
	if req.GetDryRun() {
		return out, nil
	}

	// A gateway's clients are renewed with it. The gateway comes last, so that the command can be
	// repeated if it is interrupted.
	for _, expired := range append(m.expiredClientsOf(d), d) {
		if err := m.Records.Append(ctx, records.SigningEntry(&warrenv1.LateRenewal{Node: expired.ID[:]}, key)); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// findExpired returns the expired machine that nameOrID identifies, or an error that says why it
// cannot be renewed. `warren approve` tries this when no machine is waiting to join under that
// name, so all errors say that too, and are NotFound.
func (m *Member) findExpired(nameOrID string) (trust.Device, error) {
	const rejoinHint = "a new invite, with which it joins under a new identity"
	d, err := directory.Find(m.visibleLog(), nameOrID)
	switch {
	case err == nil && d.Gone():
		return d, fault.New(fault.NotFound, "no machine is waiting under %q, and %s was revoked or removed, so it is never renewed", nameOrID, d.Name).Try(rejoinHint)
	case err == nil && d.Final:
		return d, fault.New(fault.NotFound, "no machine is waiting under %q, and %s was let in for a time, so it is never renewed", nameOrID, d.Name).Try(rejoinHint)
	case err != nil || !d.Expired(time.Now()):
		return d, notPendingError(nameOrID)
	}
	return d, nil
}

// expiredClientsOf returns a gateway's WireGuard clients that expired only because it could not
// renew them, and not because they reached their own end date.
func (m *Member) expiredClientsOf(gateway trust.Device) []trust.Device {
	now := time.Now()
	return slices.DeleteFunc(presence.ClientsIn(m.visibleLog()), func(d trust.Device) bool {
		ended := !d.Client.Expires.IsZero() && !now.Before(d.Client.Expires)
		return d.Client.Gateway != gateway.ID || ended || !d.Expired(now)
	})
}

// expiringMembers warns admins and controllers of other machines that fail to renew their
// memberships.
func (m *Member) expiringMembers(now time.Time) (out []problem.Problem) {
	log := m.View.Now().Log
	if technician, _ := log.TechnicianOfNode(m.Self); (!technician.Admin || technician.Revoked) && !log.IsController(m.Self) {
		return nil
	}

	var expired, expiring []string
	var earliestEnd time.Time
	for d := range log.DevicesByID() {
		switch {
		case d.Client != nil || d.ID == m.Self:
			// Skip plain WireGuard clients, which their gateway renews, and this machine.
		case d.Expired(now):
			expired = append(expired, d.Name)
		case d.Expired(now.Add(trust.ExpiryNotice + trust.RenewalGrace)): // ends within ExpiryNotice
			expiring = append(expiring, d.Name)
			if earliestEnd.IsZero() || d.NotAfter.Before(earliestEnd) {
				earliestEnd = d.NotAfter
			}
		}
	}

	if len(expired) > 0 {
		names := summariseNames(expired)
		out = append(out, problem.Problem{
			Code: problem.MembersExpired, Severity: problem.Warning, Args: []string{names, slices.Min(expired)},
			Summary: "by this machine's clock, the membership of " + names + " has expired",
			Hint:    "if the clock is right, warren approve " + slices.Min(expired) + " to renew it, or warren revoke if the machine is gone",
		})
	}
	if len(expiring) > 0 {
		names := summariseNames(expiring)
		day := earliestEnd.UTC().Format(time.DateOnly)
		out = append(out, problem.Problem{
			Code: problem.MembersExpiring, Severity: problem.Warning, Args: []string{names, day},
			Summary: "the membership of " + names + " has not been renewed beyond " + day,
			Hint:    "let each reach a controller with its clock right; a week after that day it needs warren approve",
		})
	}
	return out
}
