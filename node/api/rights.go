package api

import (
	"cmp"
	"context"
	"slices"
	"strings"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/session"
)

// describeVerbs returns a grant's verbs, marked "by consent" if this machine's user is asked first.
func describeVerbs(g session.Grant) []string {
	if !g.Consent {
		return g.Verbs
	}

	out := slices.Clone(g.Verbs)
	for i := range out {
		out[i] += " by consent"
	}
	return out
}

// Mine returns the machines that the calling technician has access to. It implements
// MeaningService.
func (s meaningService) Mine(ctx context.Context, _ *warrenv1.MineRequest) (*warrenv1.MineResponse, error) {
	m := memberOf(ctx)
	t, err := m.Caller.Who(ctx)
	if err != nil {
		return nil, err
	}

	rights := m.View.MonitorRights(t)
	describe := func(o policy.Owners) *warrenv1.Owners { return &warrenv1.Owners{All: o.All, Codes: o.Codes} }
	return &warrenv1.MineResponse{
		Technician: t.Name, Places: m.Devices.Places(t),
		Observer: rights.Observer, Reads: describe(rights.Read), Writes: describe(rights.Write), Works: describe(rights.Works),
	}, nil
}

// Rights lists who may open which sessions on this machine, from the grants that its session broker
// enforces. It implements MeaningService.
func (s meaningService) Rights(ctx context.Context, _ *warrenv1.RightsRequest) (*warrenv1.RightsResponse, error) {
	m := memberOf(ctx)
	log := m.visibleLog()
	rules := m.Plan().Session
	out := &warrenv1.RightsResponse{}
	for _, g := range rules.Grants {
		grantee, ok := rules.Technician(g.Technician)
		if !ok || g.Host != "" { // a grant with a Host is for a LAN host behind this gateway
			continue
		}

		right := &warrenv1.Right{Technician: grantee.Name, Node: grantee.Node.Short(), Verbs: describeVerbs(g), Users: g.Users}
		if slices.Contains(g.Users, "") { // these verbs do not run as an OS user
			right.Users = nil
		}
		if t, ok := log.Technician(g.Technician); ok {
			right.Admin = t.Admin
		}
		if d, ok := log.Device(grantee.Node); ok {
			right.Node = d.Name
		}
		out.Rights = append(out.Rights, right)
	}

	out.Rights = mergeRights(out.GetRights())
	return out, nil
}

// mergeRights sorts rights, and merges the entries with the same technician, machine and OS users.
func mergeRights(rights []*warrenv1.Right) []*warrenv1.Right {
	order := func(a, b *warrenv1.Right) int {
		return cmp.Or(strings.Compare(a.GetTechnician(), b.GetTechnician()), strings.Compare(a.GetNode(), b.GetNode()),
			slices.Compare(a.GetUsers(), b.GetUsers()))
	}
	slices.SortStableFunc(rights, order)

	var out []*warrenv1.Right
	for _, r := range rights {
		if last := len(out) - 1; last >= 0 && order(out[last], r) == 0 {
			out[last].Verbs = append(slices.Clone(out[last].GetVerbs()), r.GetVerbs()...)
			continue
		}
		out = append(out, r)
	}
	return out
}
