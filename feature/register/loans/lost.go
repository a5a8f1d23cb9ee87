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
	outcomePlanned = "planned"
	outcomeDone    = "done"
	outcomeNotDone = "not done"
	outcomeUnknown = "unknown"
)

// The default and the longest time to wait for a lost machine to lock and erase itself.
const (
	defaultWait = 2 * time.Minute
	maxWait     = time.Hour
)

// lostReason is the reason that the trust log and the audit log record. It deliberately names no
// person.
const lostReason = "lost"

// lostMachine holds the state of one call of Lost. Either device or component may be nil, since the
// machine may be known only to the register or only to the mesh.
type lostMachine struct {
	request
	device    *trust.Device
	component *book.Row
	// registerErr says why the register could not be opened. If it is set, the Book is empty.
	registerErr error
	// dryRun makes each step only report what it would do.
	dryRun   bool
	response *registerv1.LostResponse
}

// Lost implements LoanService. It locks and erases a lost machine if possible, revokes the machine,
// and marks it as lost in the register. The response lists the outcome of each step.
func (s service) Lost(ctx context.Context, req *registerv1.LostRequest) (*registerv1.LostResponse, error) {
	l, err := s.findLostMachine(ctx, req)
	if err != nil {
		return nil, err
	}

	if err := action.CheckFolders(req.GetErase()); err != nil {
		return nil, fault.New(fault.Invalid, "%w", err)
	}
	wait := cmp.Or(time.Duration(req.GetWaitSeconds())*time.Second, defaultWait)
	if wait > maxWait {
		return nil, fault.New(fault.Invalid, "a lost machine is waited for an hour at most").Try("--wait 5m")
	}

	if err := l.checkPreconditions(ctx); err != nil {
		return nil, err
	}
	// The request repeats the ID of the device that its dry run has shown, so that a name cannot
	// lead to another machine meanwhile.
	if !l.dryRun && req.GetDevice() != l.response.GetDevice() {
		return nil, fault.New(fault.Conflict, "%.100q now stands for another device than the one that was shown, so nothing was done", req.GetName()).Try("again").
			Says(fault.ChangedSinceShown)
	}

	l.lockAndErase(ctx, req.GetErase(), wait)
	// A caller who stops waiting for the machine still wants it revoked.
	ctx = context.WithoutCancel(ctx)
	l.revokeDevice(ctx)
	l.markLost(ctx)
	return l.response, nil
}

// findLostMachine finds the device and the component that a request names. If the register is
// unavailable, it continues with an empty Book, so that a member can still be revoked.
func (s service) findLostMachine(ctx context.Context, req *registerv1.LostRequest) (*lostMachine, error) {
	q, err := s.newRequest(ctx, req.GetCustomer())
	if err != nil {
		if fault.KindOf(err) != fault.Unavailable || req.GetCustomer() != "" {
			return nil, err
		}
		q.Book = book.New(rows.Set{}, nil, policy.RegisterRights{})
	}
	if book.Clean(req.GetName()) == "" {
		return nil, fault.New(fault.Invalid, "a device or a component is needed").Try("warren devices")
	}

	l := &lostMachine{request: q, registerErr: err, dryRun: req.GetDryRun(), response: &registerv1.LostResponse{}}
	if err := l.resolveName(ctx, req.GetName()); err != nil {
		return nil, err
	}

	if d := l.device; d != nil {
		if l.component == nil {
			l.component = l.componentOf(d)
		}
		l.response.Device = d.ID.String()
		l.response.Name = d.Name
		l.response.Private = d.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD
	}
	l.response.Component = l.Message(l.component)
	l.response.Freshness = l.Freshness
	return l, nil
}

// resolveName looks up a name, and sets l.device, l.component or both. An unrevoked member with
// that name takes precedence over a component, because anybody who may write rows can point a
// component at any device.
func (l *lostMachine) resolveName(ctx context.Context, name string) error {
	// Shown returns the trust log, which lists the mesh's members, without the hidden customers.
	log := l.register.Host.Machine.Shown()
	visible := l.register.Host.Caller.Visible(ctx)
	inScope := func(d trust.Device) bool {
		return visible.Customer(d.Customer) && l.scope.Has(identity.CustomerCode(d.Customer))
	}

	named, err := directory.Find(log, name)
	// Find also matches a prefix of an ID, but such a prefix could equally be an asset tag.
	isExactMatch := err == nil && (book.Fold(named.Name) == book.Fold(name) || named.ID.String() == name)
	if isExactMatch && inScope(named) {
		l.device = &named
		if !named.Revoked {
			return nil
		}
	}

	component, err := l.Find(l.scope, book.Components, name)
	if err != nil {
		if l.device != nil { // a revoked member has that name
			return nil
		}
		return cmp.Or(l.registerErr, err)
	}

	// The name is a component's. Use the device that it stands for only if both belong to the same
	// customer.
	l.component = component
	l.device = nil
	id, _ := identity.ParseNodeID(cmp.Or(component.Facts.GetDevice(), component.Get("device")))
	if d, found := log.Device(id); found && inScope(d) && identity.CustomerCode(d.Customer) == component.Customer {
		l.device = &d
	}
	return nil
}

// componentOf returns the component of a device, or nil. The Book has no component for a revoked
// device, because such a device has no facts. In that case componentOf searches the components and
// loans that name the device. As a last resort it creates the automatic component, the row that the
// Book would have derived from the device.
func (l *lostMachine) componentOf(d *trust.Device) *book.Row {
	id := d.ID.String()
	customer := identity.CustomerCode(d.Customer)
	if c := l.ComponentOfDevice(id); c != nil {
		return c
	}

	for r := range l.RowsIn(book.ScopeOf(customer), "") {
		if r.Table == book.Components && r.Get("device") == id && r.Facts == nil {
			return r
		}
		if r.Table == book.Loans && IsOut(r) && l.joinedDevice(r) == id {
			return l.lentComponent(r)
		}
	}

	if !d.Revoked || !l.Rights.Read.Has(customer) {
		return nil
	}
	automatic := book.AutomaticRow(&registerv1.Facts{Device: id, Name: d.Name, Customer: customer})
	return cmp.Or(l.Row(automatic.ID), &automatic)
}

// isMember reports whether the machine is an unrevoked member of the mesh.
func (l *lostMachine) isMember() bool { return l.device != nil && !l.device.Revoked }

// checkPreconditions returns an error, before any step is taken, if the steps could not be
// completed. For a member it makes a dry run of the revocation, and notes in the response whether a
// technician would be revoked too.
func (l *lostMachine) checkPreconditions(ctx context.Context) error {
	h := &l.register.Host
	if _, _, err := h.Caller.Person(ctx); err != nil {
		return err
	}

	// A machine that is no member can only be marked as lost, which needs a component that the
	// caller may write.
	switch d := l.device; {
	case !l.isMember() && l.component != nil:
		return store.CheckMayWrite(l.Rights, l.component.Customer)
	case !l.isMember():
		return fault.New(fault.Conflict, "%q is already revoked, and the register cannot be read", d.Name).Try("warren register")
	case d.ID == h.Machine.ID:
		return fault.New(fault.Invalid, "%q is the machine that you are working from", d.Name).Try("the name of the lost machine; warren devices lists them").
			Says(fault.NotForLost, d.Name)
	case h.Machine.Trust().IsController(d.ID):
		return fault.New(fault.Invalid, "%q is a controller, which is neither locked nor erased", d.Name).Try("warren revoke %s --reason lost", d.Name).
			Says(fault.NotForLost, d.Name)
	}

	preview, err := l.needs.Nodes.Revoke(ctx, &warrenv1.RevokeRequest{Target: l.response.GetDevice(), Reason: lostReason, DryRun: true})
	l.response.Technician = preview.GetKind() == "node and technician"
	return err
}

// addStep adds a step to the response, and returns the step. kind is "lock", "erase", "revoke",
// "cancel" or "mark".
func (l *lostMachine) addStep(kind, subject, outcome, detail string) *registerv1.LostStep {
	step := &registerv1.LostStep{What: kind, Subject: subject, Outcome: outcome, Detail: detail}
	l.response.Steps = append(l.response.Steps, step)
	return step
}

// runStep calls do, unless this is a dry run, and adds a step with the outcome to the response.
func (l *lostMachine) runStep(kind, subject string, do func() (detail string, _ error)) {
	if l.dryRun {
		l.addStep(kind, subject, outcomePlanned, "")
		return
	}

	detail, err := do()
	if err != nil {
		l.addStep(kind, subject, outcomeNotDone, fault.Of(err).Message)
		return
	}
	l.addStep(kind, subject, outcomeDone, detail)
}

// revokeDevice removes the machine from the mesh.
func (l *lostMachine) revokeDevice(ctx context.Context) {
	switch {
	case l.device == nil:
		l.addStep("revoke", "", outcomeNotDone, "the component stands for no member of the mesh; if it is one, revoke it by its name")
	case l.device.Revoked:
		l.addStep("revoke", "", outcomeDone, "it was revoked before")
	default:
		l.runStep("revoke", "", func() (string, error) {
			revoked, err := l.needs.Nodes.Revoke(ctx, &warrenv1.RevokeRequest{Target: l.response.GetDevice(), Reason: lostReason})
			if revoked.GetOutcome() == "spreading" {
				return "no controller answered, so the revocation spreads from machine to machine", err
			}
			return "", err
		})
	}
}

// markLost sets the state of the component and of its loan to lost. It also cancels an unused
// invite that was shipped with the machine.
func (l *lostMachine) markLost(ctx context.Context) {
	switch {
	case l.registerErr != nil:
		l.addStep("mark", "", outcomeNotDone, fault.Of(l.registerErr).Message)
		return
	case l.component == nil:
		l.addStep("mark", "", outcomeNotDone, "no component that you may read stands for it")
		return
	}

	values := map[string]string{"state": stateLost, "loan": ""}
	if l.device != nil {
		values["device"] = l.response.GetDevice()
	}
	edits := []book.Edit{l.component.Set(values)}
	if loan := l.activeLoanOf(l.component); loan != nil {
		// A loan records the day on which it reached a state in a field that is named after the
		// state.
		edits = append(edits, loan.Set(map[string]string{"state": stateLost, stateLost: l.today.String()}))
		if l.hasUnusedInvite(loan) {
			l.runStep("cancel", loan.Get("invite"), func() (string, error) { return "", l.cancelInvite(ctx, loan) })
		}
	}

	l.runStep("mark", "", func() (string, error) {
		_, err := l.register.Write(ctx, store.Change{Cause: lostReason, Edits: edits})
		return "", err
	})
}
