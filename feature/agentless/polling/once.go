package polling

import (
	"context"
	"crypto/ed25519"
	"slices"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/feature/agentless/signed"
	"warren/fleet/source"
	"warren/node/fault"
)

// pollOnceTimeout bounds one poll or action. A sweep of the largest subnet takes longest.
const pollOnceTimeout = 5 * time.Minute

// onceService polls a source once at a technician's request, which a controller brings to the peer
// port.
type onceService struct{ *Poller }

// PollOnce implements RelayService.
func (s onceService) PollOnce(ctx context.Context, req *agentlessv1.PollOnceRequest) (*agentlessv1.Poll, error) {
	from, err := s.callingController(ctx)
	if err != nil {
		return nil, err
	}
	if why := s.whyUnable(); why != "" {
		return nil, cannotPoll(s.machine.Name(), why)
	}
	now := s.machine.View.Now()
	r, author, err := signed.OpenRequest(req.GetRequest(), now.Log, time.Now())
	if err != nil {
		return nil, err
	}
	if r.GetPoller() != s.machine.ID.String() {
		return nil, fault.New(fault.Denied, "the request to poll is for another poller than %s", s.machine.Name())
	}
	s.catchUp(ctx, from)
	if err := s.awaitStep(ctx); err != nil {
		return nil, err
	}
	e := s.duties.Load().byName[r.GetName()]
	switch draft := r.GetDraft(); {
	case draft != nil:
		e = s.store.evaluate(entry{Source: signed.Source{Source: draft}})
		if e.lacksSecret {
			e = s.withStoredSecret(e)
		}
		if e.problem != nil {
			return nil, e.problem
		}
	case e == nil || !signed.MayOperate(now.Policy, now.Log, author, e.Source.Source, time.Now()):
		return nil, fault.New(fault.NotFound, "%s polls no source %.63q that %s may read", s.machine.Name(), r.GetName(), author.Name).Try("warren sources")
	case e.problem != nil:
		return s.unknownPoll(e, e.problem), nil
	}
	poll, err := s.pollOnce(ctx, e)
	if err == nil {
		s.notifySwept(e, poll)
	}
	return poll, err
}

// withStoredSecret gives a draft the secret that another poller has passed on for the stored source
// with the same ID. The secret can be unsealed only if the draft has the same destination.
func (p *Poller) withStoredSecret(draft *entry) *entry {
	if stored := p.duties.Load().byID[draft.GetId()]; stored != nil {
		return p.store.evaluate(entry{Source: draft.Source, passedSecret: stored.passedSecret})
	}
	return draft
}

// pollOnce has the poller program poll a source now, outside its schedule.
func (p *Poller) pollOnce(ctx context.Context, e *entry) (*agentlessv1.Poll, error) {
	ctx, cancel := context.WithTimeout(ctx, pollOnceTimeout)
	defer cancel()
	return withProgram(ctx, p.runner, func(c program) (*agentlessv1.Poll, error) {
		return c.Test(ctx, &agentlessv1.TestRequest{Task: e.task(true)})
	})
}

// notifySwept calls Swept if the poll is a sweep of a subnet.
func (p *Poller) notifySwept(e *entry, poll *agentlessv1.Poll) {
	if p.Swept != nil && e.GetKind() == "subnet" {
		p.Swept(e.Source.Source, poll)
	}
}

// MayAct returns an error unless this machine is a poller of the device with an ID, and the
// technician with the key author may run jobs on it. It does not block.
func (p *Poller) MayAct(author ed25519.PublicKey, device string) error {
	_, err := p.authorisedSource(author, device)
	return err
}

// authorisedSource makes the checks of MayAct, and returns the device's source.
func (p *Poller) authorisedSource(author ed25519.PublicKey, device string) (*entry, error) {
	e := p.store.sourceOf(device)
	now := p.machine.View.Now()
	switch t, known := now.Log.Technician(author); {
	case e == nil || !isPollerOf(e.Source.Source, p.machine.ID, now.Log):
		return nil, fault.New(fault.Denied, "%s is not a poller of this device", p.machine.Name()).Try("warren sources")
	case !known || !signed.MayAct(now.Policy, now.Log, t, e.Source.Source, time.Now()):
		return nil, fault.New(fault.Denied, "the policy does not let %q run jobs on %s", t.Name, e.GetName()).Try("ask an admin for a grant of run on it")
	}
	return e, nil
}

// Act carries out an action on a device if MayAct allows it, and returns a sentence that says what
// was done. It tries once. This machine need not be the poller that polls the device now.
func (p *Poller) Act(ctx context.Context, author ed25519.PublicKey, device, action string) (done string, err error) {
	e, err := p.authorisedSource(author, device)
	switch {
	case err != nil:
		return "", err
	case e.problem != nil:
		return "", e.problem
	case !slices.Contains(source.KindOf(e.GetKind()).GetActions(), action):
		return "", fault.New(fault.Invalid, "a %s source has no action %.40q", e.GetKind(), action).Try("warren sources kinds %s", e.GetKind())
	}
	ctx, cancel := context.WithTimeout(ctx, pollOnceTimeout)
	defer cancel()
	res, err := withProgram(ctx, p.runner, func(c program) (*agentlessv1.ActResponse, error) {
		return c.Act(ctx, &agentlessv1.ActRequest{Task: e.task(true), Action: action})
	})
	return res.GetDone(), err
}
