package loans

import (
	"cmp"
	"context"
	"time"

	registerv1 "warren/api/warren/register/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/rows"
	"warren/consensus/trust"
	"warren/feature/register/book"
	"warren/feature/register/store"
	"warren/fleet/job/action"
	"warren/mesh/identity"
	"warren/node/directory"
	"warren/node/fault"
)

// The outcomes of a LostStep.
const (
	planned   = "planned"
	done      = "done"
	notDone   = "not done"
	notTold   = "unknown"
	usualWait = 2 * time.Minute
	maxWait   = time.Hour
	// lostReason goes into the trust log and the audit log, so it names nobody.
	lostReason = "lost"
)

// loss is one machine that is lost. Either its device or its component may be missing.
type loss struct {
	request
	device    *trust.Device
	component *book.Row
	// unread is why the register could not be opened.
	unread error
	out    *registerv1.LostResponse
}

// Lost implements LoanService.
func (s service) Lost(ctx context.Context, req *registerv1.LostRequest) (*registerv1.LostResponse, error) {
	l, err := s.findLoss(ctx, req)
	if err != nil {
		return nil, err
	}
	wait := cmp.Or(time.Duration(req.GetWaitSeconds())*time.Second, usualWait)
	if err := action.CheckFolders(req.GetErase()); err != nil {
		return nil, fault.New(fault.Invalid, "%w", err)
	} else if wait > maxWait {
		return nil, fault.New(fault.Invalid, "a lost machine is waited for an hour at most").Try("--wait 5m")
	}
	if err := l.check(ctx); err != nil {
		return nil, err
	}
	dry := req.GetDryRun()
	if !dry && req.GetDevice() != l.out.GetDevice() {
		return nil, fault.New(fault.Conflict, "%.100q now stands for another device than the one that was shown, so nothing was done", req.GetName()).Try("again")
	}
	l.secure(ctx, req.GetErase(), wait, dry)
	// A caller who stops waiting for the machine still wants it revoked.
	ctx = context.WithoutCancel(ctx)
	l.revoke(ctx, dry)
	l.mark(ctx, dry)
	return l.out, nil
}

// findLoss takes a word for a member first, since a row could name any device. A member can be
// revoked also where the register does not open.
func (s service) findLoss(ctx context.Context, req *registerv1.LostRequest) (*loss, error) {
	q, err := s.open(ctx, req.GetCustomer())
	l := &loss{request: q, unread: err, out: &registerv1.LostResponse{}}
	if err != nil && (q.register == nil || fault.KindOf(err) != fault.Unavailable || req.GetCustomer() != "") {
		return nil, err
	} else if err != nil {
		l.Book = book.New(rows.Set{}, nil, policy.RegisterRights{})
	}
	if book.Clean(req.GetName()) == "" {
		return nil, fault.New(fault.Invalid, "a device or a component is needed").Try("warren devices")
	}
	log, visible := l.register.Host.Machine.Shown(), l.register.Host.Caller.Visible(ctx)
	member := func(d trust.Device, found bool) *trust.Device {
		if !found || !visible.Customer(d.Customer) || !l.scope.Has(identity.CustomerCode(d.Customer)) {
			return nil
		}
		return &d
	}
	named, err := directory.Find(log, req.GetName())
	// Part of an ID could as well be an asset tag.
	l.device = member(named, err == nil && (book.Fold(named.Name) == book.Fold(req.GetName()) || named.ID.String() == req.GetName()))
	if l.device == nil || l.device.Revoked {
		switch l.component, err = l.Find(l.scope, book.Components, req.GetName()); {
		case err == nil:
			id, _ := identity.ParseNodeID(cmp.Or(l.component.Facts.GetDevice(), l.component.Get("device")))
			if l.device = member(log.Device(id)); l.device != nil && identity.CustomerCode(l.device.Customer) != l.component.Customer {
				l.device = nil
			}
		case l.device == nil:
			return nil, cmp.Or(l.unread, err)
		}
	}
	if d := l.device; d != nil {
		l.component = cmp.Or(l.component, l.componentOf(d))
		l.out.Device = d.ID.String()
		l.out.Name = d.Name
		l.out.Private = d.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD
	}
	l.out.Component, l.out.Freshness = l.Message(l.component), l.Freshness
	return l, nil
}

// componentOf also finds the component of a revoked device, which has no facts, or makes one.
func (l *loss) componentOf(d *trust.Device) *book.Row {
	id, customer := d.ID.String(), identity.CustomerCode(d.Customer)
	if c := l.OfDevice(id); c != nil {
		return c
	}
	for r := range l.In(book.ScopeOf(customer), "") {
		if r.Table == book.Components && r.Get("device") == id && r.Facts == nil {
			return r
		}
		if r.Table == book.Loans && isOut(r) {
			if joined := l.register.Joined(r.Get("invite"), customer).Device; joined == id {
				return l.heldBy(r)
			}
		}
	}
	if !d.Revoked || !l.Rights.Read.Has(customer) {
		return nil
	}
	automatic := book.Automatic(&registerv1.Facts{Device: id, Name: d.Name, Customer: customer})
	return cmp.Or(l.Row(automatic.ID), &automatic)
}

func (l *loss) isMember() bool { return l.device != nil && !l.device.Revoked }

// check refuses what could not be finished, before anything is begun.
func (l *loss) check(ctx context.Context) error {
	h := &l.register.Host
	if _, _, err := h.Caller.Person(ctx); err != nil {
		return err
	}
	switch d := l.device; {
	case !l.isMember() && l.component != nil:
		return store.MayWrite(l.Rights, l.component.Customer)
	case !l.isMember():
		return fault.New(fault.Conflict, "%q is already revoked, and the register cannot be read", d.Name).Try("warren register")
	case d.ID == h.Machine.ID:
		return fault.New(fault.Invalid, "%q is the machine that you are working from", d.Name).Try("the name of the lost machine; warren devices lists them")
	case h.Machine.Trust().IsController(d.ID):
		return fault.New(fault.Invalid, "%q is a controller, which is neither locked nor erased", d.Name).Try("warren revoke %s --reason lost", d.Name)
	}
	r, err := l.needs.Nodes.Revoke(ctx, &warrenv1.RevokeRequest{Target: l.out.GetDevice(), Reason: lostReason, DryRun: true})
	l.out.Technician = r.GetKind() == "node and technician"
	return err
}

// note adds a step to the answer.
func (l *loss) note(what, subject, outcome, detail string) *registerv1.LostStep {
	step := &registerv1.LostStep{What: what, Subject: subject, Outcome: outcome, Detail: detail}
	l.out.Steps = append(l.out.Steps, step)
	return step
}

// attempt does a step, unless this is a dry run, and notes how it went.
func (l *loss) attempt(what, subject string, dry bool, do func() (detail string, _ error)) {
	if dry {
		l.note(what, subject, planned, "")
	} else if detail, err := do(); err != nil {
		l.note(what, subject, notDone, fault.Of(err).Message)
	} else {
		l.note(what, subject, done, detail)
	}
}

func (l *loss) revoke(ctx context.Context, dry bool) {
	switch {
	case l.device == nil:
		l.note("revoke", "", notDone, "the component stands for no member of the mesh; if it is one, revoke it by its name")
	case l.device.Revoked:
		l.note("revoke", "", done, "it was revoked before")
	default:
		l.attempt("revoke", "", dry, func() (string, error) {
			r, err := l.needs.Nodes.Revoke(ctx, &warrenv1.RevokeRequest{Target: l.out.GetDevice(), Reason: lostReason})
			if r.GetOutcome() == "spreading" {
				return "no controller answered, so the revocation spreads from machine to machine", err
			}
			return "", err
		})
	}
}

// mark sets the component and its loan to lost, and cancels an invite that travelled with it.
func (l *loss) mark(ctx context.Context, dry bool) {
	switch {
	case l.unread != nil:
		l.note("mark", "", notDone, fault.Of(l.unread).Message)
		return
	case l.component == nil:
		l.note("mark", "", notDone, "no component that you may read stands for it")
		return
	}
	values := map[string]string{"state": lost, "loan": ""}
	if l.device != nil {
		values["device"] = l.out.GetDevice()
	}
	edits := []book.Edit{l.component.Set(values)}
	if loan := l.loanOf(l.component); loan != nil {
		edits = append(edits, loan.Set(map[string]string{"state": lost, lost: l.today.String()}))
		if l.hasUnusedInvite(loan) {
			l.attempt("cancel", loan.Get("invite"), dry, func() (string, error) { return "", l.cancelInvite(ctx, loan) })
		}
	}
	l.attempt("mark", "", dry, func() (string, error) {
		_, err := l.register.Write(ctx, store.Change{Cause: lostReason, Edits: edits})
		return "", err
	})
}
