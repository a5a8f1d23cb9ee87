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

// onceService runs on a poller, and polls a source once at a technician's request. The request
// arrives through a controller.
type onceService struct{ *Poller }

// PollOnce implements RelayService. The request names a stored source, or carries a draft: a source
// that has not been saved.
func (s onceService) PollOnce(ctx context.Context, req *agentlessv1.PollOnceRequest) (*agentlessv1.Poll, error) {
	from, err := s.callingController(ctx)
	if err != nil {
		return nil, err
	}
	if reason := s.unableReason(); reason != "" {
		return nil, errCannotPoll(s.machine.Name(), reason)
	}

	trustAndPolicy := s.machine.View.Now()
	request, author, err := signed.OpenRequest(req.GetRequest(), trustAndPolicy.Log, time.Now())
	if err != nil {
		return nil, err
	}
	if request.GetPoller() != s.machine.ID.String() {
		return nil, fault.New(fault.Denied, "the request to poll is for another poller than %s", s.machine.Name())
	}

	// The source may have been saved a moment ago, so fetch the newest documents first.
	s.catchUp(ctx, from)
	if err := s.awaitReconcile(ctx); err != nil {
		return nil, err
	}

	// Choose the source to poll: the draft if there is one, and otherwise the stored source. A
	// stored source that the author may not operate is reported as missing.
	e := s.duties.Load().byName[request.GetName()]
	switch draft := request.GetDraft(); {
	case draft != nil:
		e = s.store.prepareEntry(entry{Source: signed.Source{Source: draft}})
		if e.lacksSecret {
			e = s.withStoredSecret(e)
		}
		if e.problem != nil {
			return nil, e.problem
		}
	case e == nil || !signed.MayOperate(trustAndPolicy.Policy, trustAndPolicy.Log, author, e.Source.Source, time.Now()):
		return nil, fault.New(fault.NotFound, "%s polls no source %.63q that %s may read", s.machine.Name(), request.GetName(), author.Name).Try("warren sources").
			Says(fault.NotPolledFor, s.machine.Name())
	case e.problem != nil:
		return s.unknownPoll(e, e.problem), nil
	}

	poll, err := s.pollOnce(ctx, e)
	if err == nil {
		s.notifySweep(e, poll)
	}
	return poll, err
}

// withStoredSecret returns a copy of a draft with the secret of the stored source that has the same
// ID, if another poller has passed that secret to this machine. The secret can be unsealed only if
// the draft would send it to the same destination.
func (p *Poller) withStoredSecret(draft *entry) *entry {
	if stored := p.duties.Load().byID[draft.GetId()]; stored != nil {
		return p.store.prepareEntry(entry{Source: draft.Source, passedSecret: stored.passedSecret})
	}
	return draft
}

// pollOnce has the poller program poll a source now, outside its schedule.
func (p *Poller) pollOnce(ctx context.Context, e *entry) (*agentlessv1.Poll, error) {
	ctx, cancel := context.WithTimeout(ctx, pollOnceTimeout)
	defer cancel()
	return withProgram(ctx, p.runner, func(c programClient) (*agentlessv1.Poll, error) {
		return c.Test(ctx, &agentlessv1.TestRequest{Task: e.toTask(true)})
	})
}

// notifySweep calls the OnSweep callback if the poll is a sweep of a subnet.
func (p *Poller) notifySweep(e *entry, poll *agentlessv1.Poll) {
	if p.OnSweep != nil && e.GetKind() == "subnet" {
		p.OnSweep(e.Source.Source, poll)
	}
}

// MayAct returns nil if this machine is a poller of the device with the given ID, and the
// technician whose key is author may run jobs on that device. It does not block.
func (p *Poller) MayAct(author ed25519.PublicKey, device string) error {
	_, err := p.authorisedSource(author, device)
	return err
}

// authorisedSource makes the checks of MayAct, and returns the device's source.
func (p *Poller) authorisedSource(author ed25519.PublicKey, device string) (*entry, error) {
	e := p.store.sourceOf(device)
	current := p.machine.View.Now()
	switch t, known := current.Log.Technician(author); {
	case e == nil || !isPollerOf(e.Source.Source, p.machine.ID, current.Log):
		return nil, fault.New(fault.Denied, "%s is not a poller of this device", p.machine.Name()).Try("warren sources")
	case !known || !signed.MayAct(current.Policy, current.Log, t, e.Source.Source, time.Now()):
		return nil, fault.New(fault.Denied, "the policy does not let %q run jobs on %s", t.Name, e.GetName()).Try("ask an admin for a grant of run on it").
			Says(fault.NotGranted)
	}
	return e, nil
}

// Act carries out an action on a device if MayAct allows it, and returns a sentence that says what
// was done. It tries once. This machine need not hold the lease of the device's source.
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
	res, err := withProgram(ctx, p.runner, func(c programClient) (*agentlessv1.ActResponse, error) {
		return c.Act(ctx, &agentlessv1.ActRequest{Task: e.toTask(true), Action: action})
	})
	return res.GetDone(), err
}
