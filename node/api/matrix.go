package api

import (
	"context"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/node/fault"
)

// Matrix returns the access policy as a table for the console, with a cell for each technician and
// customer. A cell has two editable settings, each with an optional end: a level of access to the
// customer's machines, and access to the register, the customer's inventory of components. Further
// grants that also apply to the cell are listed in its Others.
//
// If req has changed cells, Matrix instead returns the policy text with those changes, without
// applying it. It implements MeaningService.
func (s meaningService) Matrix(ctx context.Context, req *warrenv1.MatrixRequest) (*warrenv1.MatrixResponse, error) {
	m := memberOf(ctx)
	current := m.shownPolicy(ctx)
	if current.rules == nil {
		return nil, fault.New(fault.Unavailable, "%s", noPolicyReason(current.err)).Try("warren doctor").Says(fault.PolicyUnreadable)
	}

	out := &warrenv1.MatrixResponse{Revision: current.revision}
	if len(req.GetChanges()) > 0 {
		var err error
		out.Policy, err = m.withCells(ctx, current, req.GetChanges())
		return out, err
	}

	for _, t := range current.members.Technicians {
		out.Technicians = append(out.Technicians, t.Name)
	}
	slices.Sort(out.GetTechnicians())

	grantIndex := map[int]uint32{} // from a grant's index in the policy to its index in out.Grants
	for _, c := range current.rules.Cells(current.members, current.sources()...) {
		// max turns the zero time, which means no end, into 0.
		cell := &warrenv1.MatrixCell{Technician: c.Technician, Customer: c.Customer, Level: uint32(c.Level), Until: max(0, c.Until.UnixMilli())}
		cell.Recorded = c.Recorded
		cell.Register = uint32(c.Register)
		cell.RegisterUntil = max(0, c.RegisterUntil.UnixMilli())

		// Each further grant is sent once, and cells refer to it by index.
		for _, i := range c.Others {
			if _, ok := grantIndex[i]; !ok {
				grantIndex[i] = uint32(len(grantIndex)) // at most policy.MaxGrants
				g := &current.rules.Grants[i]
				line := grantLine(g, g.Text())
				if !g.From.After(time.Now()) { // the grant has begun
					line.Level = uint32(g.Includes()) // the highest level that it gives in full
				}
				out.Grants = append(out.Grants, line)
			}
			cell.Others = append(cell.Others, grantIndex[i])
		}
		out.Cells = append(out.Cells, cell)
	}

	// For one customer, also list the LAN hosts that each technician can at most ping.
	if code := req.GetCustomer(); code != "" {
		compiled := policy.Compile(current.rules, current.members)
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
func (m *Member) withCells(ctx context.Context, current shownPolicy, changes []*warrenv1.MatrixCell) ([]byte, error) {
	if _, err := m.Caller.WhoAdmin(ctx); err != nil {
		return nil, err
	}

	var cells []policy.Cell
	for _, c := range changes {
		// An oversized value is clamped to the first invalid one, so that the conversion cannot
		// wrap round to a valid one.
		cell := policy.Cell{Technician: c.GetTechnician(), Level: policy.Level(min(c.GetLevel(), uint32(policy.Full)+1))}
		cell.Recorded = c.GetRecorded()
		cell.Register = policy.Access(min(c.GetRegister(), uint32(policy.WriteRows)+1))

		const noStart = 0
		registerPeriod, err := periodOf(noStart, c.GetRegisterUntil())
		if err != nil {
			return nil, err
		}
		period, err := periodOf(noStart, c.GetUntil())
		if err != nil {
			return nil, err
		}
		cell.RegisterUntil = registerPeriod.Until
		cell.Until = period.Until

		if err := current.requireTechnician(cell.Technician); err != nil {
			return nil, err
		}
		if c.GetCustomer() != "" {
			if cell.Customer, err = m.Records.Customer(ctx, c.GetCustomer()); err != nil {
				return nil, err
			}
		}
		cells = append(cells, cell)
	}

	text, err := policy.SetCells(current.text, cells...)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err).Says(fault.PolicyMistake, err.Error())
	}
	return text, nil
}

func (s shownPolicy) requireTechnician(name string) error {
	if t, ok := s.log.TechnicianByName(name); !ok || t.Revoked {
		return fault.New(fault.NotFound, "no technician %q in this mesh", name).Try("warren technicians").Says(fault.NoSuchName, name)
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
		return p, fault.New(fault.Invalid, "the grant would end on %s, which has passed", policy.FormatTime(p.Until)).Try("an end in the future").Says(fault.TimePassed)
	case !p.Until.After(p.From):
		return p, fault.New(fault.Invalid, "the grant would end before it begins").Try("an end after its start").Says(fault.EndsBeforeStart)
	}
	return p, nil
}
