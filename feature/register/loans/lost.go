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
	planned        = "planned"
	done           = "done"
	notDone        = "not done"
	outcomeUnknown = "unknown"
)

// How long a lost machine may take to lock and erase itself, by default and at most.
const (
	defaultWait = 2 * time.Minute
	maxWait     = time.Hour
)

// lostReason goes into the trust log and the audit log, so it names nobody.
const lostReason = "lost"

// loss is the work on one lost machine. Either its device or its component may be nil.
type loss struct {
	request
	device    *trust.Device
	component *book.Row
	// registerErr is why the register could not be opened. The Book is empty then.
	registerErr error
	// dryRun makes each step only say what it would do.
	dryRun   bool
	response *registerv1.LostResponse
}

// Lost implements LoanService.
func (s service) Lost(ctx context.Context, req *registerv1.LostRequest) (*registerv1.LostResponse, error) {
	l, err := s.findLoss(ctx, req)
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
	if err := l.prepare(ctx); err != nil {
		return nil, err
	}
	if !l.dryRun && req.GetDevice() != l.response.GetDevice() {
		return nil, fault.New(fault.Conflict, "%.100q now stands for another device than the one that was shown, so nothing was done", req.GetName()).Try("again")
	}
	l.lockAndErase(ctx, req.GetErase(), wait)
	// A caller who stops waiting for the machine still wants it revoked.
	ctx = context.WithoutCancel(ctx)
	l.revoke(ctx)
	l.markLost(ctx)
	return l.response, nil
}

// findLoss finds the device and the component that a request names. It goes on without the register
// where that is unavailable, so that a member can still be revoked.
func (s service) findLoss(ctx context.Context, req *registerv1.LostRequest) (*loss, error) {
	q, err := s.open(ctx, req.GetCustomer())
	if err != nil {
		if fault.KindOf(err) != fault.Unavailable || req.GetCustomer() != "" {
			return nil, err
		}
		q.Book = book.New(rows.Set{}, nil, policy.RegisterRights{})
	}
	if book.Clean(req.GetName()) == "" {
		return nil, fault.New(fault.Invalid, "a device or a component is needed").Try("warren devices")
	}
	l := &loss{request: q, registerErr: err, dryRun: req.GetDryRun(), response: &registerv1.LostResponse{}}
	if err := l.resolve(ctx, req.GetName()); err != nil {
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

// resolve sets the device or the component that has a name. A member that is not revoked comes
// before a component, because whoever writes rows can make a component name any device.
func (l *loss) resolve(ctx context.Context, name string) error {
	log := l.register.Host.Machine.Shown()
	visible := l.register.Host.Caller.Visible(ctx)
	inScope := func(d trust.Device) bool {
		return visible.Customer(d.Customer) && l.scope.Has(identity.CustomerCode(d.Customer))
	}

	named, err := directory.Find(log, name)
	// Find also takes the beginning of an ID, which could as well be an asset tag.
	exact := err == nil && (book.Fold(named.Name) == book.Fold(name) || named.ID.String() == name)
	if exact && inScope(named) {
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
	l.component = component
	l.device = nil
	id, _ := identity.ParseNodeID(cmp.Or(component.Facts.GetDevice(), component.Get("device")))
	if d, found := log.Device(id); found && inScope(d) && identity.CustomerCode(d.Customer) == component.Customer {
		l.device = &d
	}
	return nil
}

// componentOf returns the component of a device, or nil. A revoked device has no facts and so no
// automatic component. For such a device it also searches the rows and loans that name the device,
// and as a last resort makes the automatic component.
func (l *loss) componentOf(d *trust.Device) *book.Row {
	id := d.ID.String()
	customer := identity.CustomerCode(d.Customer)
	if c := l.OfDevice(id); c != nil {
		return c
	}
	for r := range l.In(book.ScopeOf(customer), "") {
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
	automatic := book.Automatic(&registerv1.Facts{Device: id, Name: d.Name, Customer: customer})
	return cmp.Or(l.Row(automatic.ID), &automatic)
}

func (l *loss) isMember() bool { return l.device != nil && !l.device.Revoked }

// prepare refuses a loss that could not be dealt with to the end, before any step is taken. For a
// member it asks for a dry run of the revocation, and notes in the response whether that would
// revoke a technician too.
func (l *loss) prepare(ctx context.Context) error {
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
	preview, err := l.needs.Nodes.Revoke(ctx, &warrenv1.RevokeRequest{Target: l.response.GetDevice(), Reason: lostReason, DryRun: true})
	l.response.Technician = preview.GetKind() == "node and technician"
	return err
}

// addStep adds a step to the response, and returns it.
func (l *loss) addStep(what, subject, outcome, detail string) *registerv1.LostStep {
	step := &registerv1.LostStep{What: what, Subject: subject, Outcome: outcome, Detail: detail}
	l.response.Steps = append(l.response.Steps, step)
	return step
}

// attempt calls do, unless this is a dry run, and adds a step with the outcome to the response.
func (l *loss) attempt(what, subject string, do func() (detail string, _ error)) {
	if l.dryRun {
		l.addStep(what, subject, planned, "")
		return
	}
	detail, err := do()
	if err != nil {
		l.addStep(what, subject, notDone, fault.Of(err).Message)
		return
	}
	l.addStep(what, subject, done, detail)
}

// revoke takes the machine out of the mesh.
func (l *loss) revoke(ctx context.Context) {
	switch {
	case l.device == nil:
		l.addStep("revoke", "", notDone, "the component stands for no member of the mesh; if it is one, revoke it by its name")
	case l.device.Revoked:
		l.addStep("revoke", "", done, "it was revoked before")
	default:
		l.attempt("revoke", "", func() (string, error) {
			revoked, err := l.needs.Nodes.Revoke(ctx, &warrenv1.RevokeRequest{Target: l.response.GetDevice(), Reason: lostReason})
			if revoked.GetOutcome() == "spreading" {
				return "no controller answered, so the revocation spreads from machine to machine", err
			}
			return "", err
		})
	}
}

// markLost sets the component and its loan to lost, and cancels an unused invite that was shipped
// with the machine.
func (l *loss) markLost(ctx context.Context) {
	switch {
	case l.registerErr != nil:
		l.addStep("mark", "", notDone, fault.Of(l.registerErr).Message)
		return
	case l.component == nil:
		l.addStep("mark", "", notDone, "no component that you may read stands for it")
		return
	}
	values := map[string]string{"state": lost, "loan": ""}
	if l.device != nil {
		values["device"] = l.response.GetDevice()
	}
	edits := []book.Edit{l.component.Set(values)}
	if loan := l.activeLoanOf(l.component); loan != nil {
		edits = append(edits, loan.Set(map[string]string{"state": lost, lost: l.today.String()}))
		if l.hasUnusedInvite(loan) {
			l.attempt("cancel", loan.Get("invite"), func() (string, error) { return "", l.cancelInvite(ctx, loan) })
		}
	}
	l.attempt("mark", "", func() (string, error) {
		_, err := l.register.Write(ctx, store.Change{Cause: lostReason, Edits: edits})
		return "", err
	})
}
