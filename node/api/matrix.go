package api

import (
	"context"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/node/fault"
)

// Matrix returns the policy as a table of access levels, with a cell for each technician and
// customer. If req has changed cells, it returns the policy text with those changes instead. It
// implements MeaningService.
func (s meaningService) Matrix(ctx context.Context, req *warrenv1.MatrixRequest) (*warrenv1.MatrixResponse, error) {
	m := memberOf(ctx)
	shown := m.shownPolicy(ctx)
	if shown.rules == nil {
		return nil, fault.New(fault.Unavailable, "%s", noPolicyReason(shown.err)).Try("warren doctor")
	}

	out := &warrenv1.MatrixResponse{Revision: shown.revision}
	if len(req.GetChanges()) > 0 {
		var err error
		out.Policy, err = m.withCells(ctx, shown, req.GetChanges())
		return out, err
	}

	for _, t := range shown.members.Technicians {
		out.Technicians = append(out.Technicians, t.Name)
	}
	slices.Sort(out.GetTechnicians())

	grantIndex := map[int]uint32{} // from a grant's index in the policy to its index in out.Grants
	for _, c := range shown.rules.Cells(shown.members, shown.sources()...) {
		cell := &warrenv1.MatrixCell{Technician: c.Technician, Customer: c.Customer, Level: uint32(c.Level), Until: max(0, c.Until.UnixMilli())}
		cell.Register = uint32(c.Register)
		cell.RegisterUntil = max(0, c.RegisterUntil.UnixMilli())
		for _, i := range c.Others {
			if _, ok := grantIndex[i]; !ok {
				grantIndex[i] = uint32(len(grantIndex)) // at most policy.MaxGrants
				g := &shown.rules.Grants[i]
				line := grantLine(g, g.Text())
				if !g.From.After(time.Now()) {
					line.Level = uint32(g.Includes())
				}
				out.Grants = append(out.Grants, line)
			}
			cell.Others = append(cell.Others, grantIndex[i])
		}
		out.Cells = append(out.Cells, cell)
	}

	if code := req.GetCustomer(); code != "" {
		compiled := policy.Compile(shown.rules, shown.members)
		for _, name := range out.GetTechnicians() {
			if hosts := compiled.ClosedHosts(name, code); len(hosts) > 0 {
				out.ClosedHosts = append(out.ClosedHosts, &warrenv1.ClosedHosts{Technician: name, Hosts: hosts})
			}
		}
	}
	return out, nil
}

func grantLine(g *policy.Grant, text string) *warrenv1.GrantLine {
	out := &warrenv1.GrantLine{Line: uint32(g.Line), Text: text, Everywhere: g.Everywhere(), Register: g.Register.String()}
	for _, v := range g.Verbs {
		out.Verbs = append(out.Verbs, string(v))
	}
	return out
}

// withCells returns the text of the current policy with the changed cells applied.
func (m *Member) withCells(ctx context.Context, shown shownPolicy, changes []*warrenv1.MatrixCell) ([]byte, error) {
	if _, err := m.Caller.WhoAdmin(ctx); err != nil {
		return nil, err
	}

	var cells []policy.Cell
	for _, c := range changes {
		cell := policy.Cell{Technician: c.GetTechnician(), Level: policy.Level(min(c.GetLevel(), uint32(policy.Full)+1))}
		cell.Register = policy.Access(min(c.GetRegister(), uint32(policy.WriteRows)+1))

		period, err := periodOf(0, c.GetRegisterUntil())
		cell.RegisterUntil = period.Until
		if err == nil {
			period, err = periodOf(0, c.GetUntil())
		}
		if err == nil {
			cell.Until = period.Until
			err = shown.requireTechnician(cell.Technician)
		}
		if err == nil && c.GetCustomer() != "" {
			cell.Customer, err = m.Records.Customer(ctx, c.GetCustomer())
		}
		if err != nil {
			return nil, err
		}
		cells = append(cells, cell)
	}

	text, err := policy.SetCells(shown.text, cells...)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err)
	}
	return text, nil
}

func (s shownPolicy) requireTechnician(name string) error {
	if t, ok := s.log.TechnicianByName(name); !ok || t.Revoked {
		return fault.New(fault.NotFound, "no technician %q in this mesh", name).Try("warren technicians")
	}
	return nil
}

// periodOf validates the start and the end of a new grant, given in Unix milliseconds; 0 means
// none.
func periodOf(from, until int64) (p policy.Period, _ error) {
	if from != 0 {
		p.From = time.UnixMilli(from).UTC().Truncate(time.Second)
	}
	if until == 0 {
		return p, nil
	}

	p.Until = time.UnixMilli(until).UTC().Truncate(time.Second)
	switch {
	case !p.Until.After(time.Now()):
		return p, fault.New(fault.Invalid, "the grant would end on %s, which has passed", policy.FormatTime(p.Until)).Try("an end in the future")
	case !p.Until.After(p.From):
		return p, fault.New(fault.Invalid, "the grant would end before it begins").Try("an end after its start")
	}
	return p, nil
}
