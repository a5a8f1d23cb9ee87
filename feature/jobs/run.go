package jobs

import (
	"context"
	"net"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/consensus/trust"
	"warren/feature/jobs/direct"
	"warren/fleet/job"
	"warren/fleet/job/dispatch"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/fault"
)

// gossipGracePeriod is how long gossip may take to report a machine as online. It counts from the
// start of this node, or from the admission of the machine.
const gossipGracePeriod = time.Minute

// runService runs direct jobs: this node hands them to the machines itself.
type runService struct{ jobs *Jobs }

// Preview implements RunService.
func (s runService) Preview(ctx context.Context, spec *jobv1.Spec) (*jobv1.PreviewResponse, error) {
	d, err := s.jobs.draftJob(ctx, spec, false)
	if err != nil {
		return nil, err
	}
	d.preview.Store = d.preview.GetStore() || d.rollsOutIntoCrisis(ctx)
	return d.preview, nil
}

// Run implements RunService.
func (s runService) Run(ctx context.Context, req *jobv1.RunRequest, out jobv1connect.RunServiceRunServerStream) error {
	d, err := s.jobs.draftJob(ctx, req.GetSpec(), true)
	if err != nil {
		return err
	}

	events := make(chan *jobv1.RunEvent, 16)
	j, err := s.jobs.startDirect(ctx, d, events)
	if err != nil {
		return err
	}
	defer j.DropEvents()

	if req.GetDetach() {
		return out.Send(&jobv1.RunEvent{Job: j.Summary()})
	}

	defer j.Cancel() // harmless once the job is over
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case e, open := <-events:
			if !open {
				return nil
			}
			if err := out.Send(e); err != nil {
				return err
			}
		}
	}
}

// startDirect signs a draft and starts it as a direct job. events receives the job's progress, and
// may be nil.
func (js *Jobs) startDirect(ctx context.Context, d *jobDraft, events chan<- *jobv1.RunEvent) (_ *direct.Job, err error) {
	if d.preview.GetNeedsApproval() {
		return nil, client.NeedsApproval(d.targetCount())
	}
	if d.rollsOutIntoCrisis(ctx) {
		return nil, fault.New(fault.Conflict, "a crisis holds back roll-outs").Try("warren job create, and ask an admin to make the job essential").
			Says(fault.CrisisHolds)
	}

	// Give the job its ID now, since a job that no machine may run is never signed.
	job.SetAuthor(d.Manifest, d.author.Key)
	req := direct.Request{
		Manifest: d.Manifest, Work: d.Work, Author: d.author.Name, Key: d.key, Connect: js.connectRunner, ConnectPoller: js.connectPoller, Events: events,
		Previous: d.previous, KeepOthers: d.keepOthers,
	}
	if d.targetCount() > 0 {
		if req.Signed, err = d.signJob(); err != nil {
			return nil, err
		}
		req.Manifest = req.Signed.Manifest
		req.Work = req.Signed.Work
	}

	gossip := js.peers.Heard()
	for _, t := range d.matches {
		// A machine that gossip has never mentioned may still be online: in a large mesh it may be
		// in another gossip pool, or gossip may not have caught up yet.
		presenceUnknown := gossip[t.ID].Since.IsZero() && (js.machine.Plan().Pool != nil || time.Since(js.machine.Started) < gossipGracePeriod || time.Since(t.NotBefore) < gossipGracePeriod)
		req.Targets = append(req.Targets, direct.Target{
			Node: t.ID, Name: t.Name, Customer: identity.CustomerCode(t.Customer), Offline: !t.online && !presenceUnknown, Refusal: t.refusal, Polled: t.polled,
			Explain: func(offline *fault.Error) *fault.Error { return js.peers.WithStatedClock(t.Device, offline) },
		})
	}
	return js.direct.Start(ctx, req)
}

// connectRunner connects to a machine for a direct job. The returned function keeps the connection
// open for the next job.
func (js *Jobs) connectRunner(ctx context.Context, node identity.NodeID) (jobv1connect.RunnerServiceClient, func(), error) {
	link, err := js.linkRunner(ctx, node, &js.direct.Links)
	if err != nil {
		return nil, nil, err
	}
	return link, func() { js.direct.Links.Put(node, link) }, nil
}

// linkRunner returns a connection to a machine's RunnerService. It reuses a connection from idle
// only after the machine has answered. Otherwise a machine that is switched off would seem to have
// received the job.
func (js *Jobs) linkRunner(ctx context.Context, node identity.NodeID, idle *direct.Links) (*direct.Link, error) {
	d, err := js.devices.Live(node.String())
	if err != nil {
		return nil, err
	}

	dial := js.runnerPipe.Dial
	if d.ID != js.machine.ID {
		if _, err := js.peers.ReachOnline(ctx, d); err != nil {
			return nil, err
		}
		dial = func(ctx context.Context) (net.Conn, error) { return js.peers.Dial(ctx, d) }
	}

	if link := idle.Take(node); link != nil {
		return link, nil
	}
	conn, err := dial(ctx)
	if err != nil {
		return nil, client.Lost(d.Name)
	}
	return direct.NewLink(conn, d.Name), nil
}

// runAgain starts the next version of a direct job. The job goes on in the node after the call has
// returned.
func (js *Jobs) runAgain(ctx context.Context, previous *direct.Job, req *jobv1.AgainRequest) (*direct.Job, error) {
	id := previous.ID.Short()
	previous, err := js.withReports(ctx, previous)
	if err != nil {
		return nil, fault.New(fault.Unavailable, "only a controller knows how job %s has ended: %s", id, fault.Of(err).Message).Try("again when one answers, or warren run").
			Says(fault.NoController)
	}
	if !dispatch.Ended(previous.Summary().GetState()) {
		return nil, fault.New(fault.Conflict, "job %s is still running", id).Try("again when it has ended, or warren job cancel %s", id).Says(fault.JobRunning)
	}

	select {
	case <-previous.Done(): // the job is saved after its last result, and is done only then
	case <-time.After(time.Second): // if the job is still not done, the table refuses the next version
	}
	if err := checkSameSecrets(previous.ID, previous.Work, req); err != nil {
		return nil, err
	}

	d := &jobDraft{jobs: js}
	if d.author, d.key, err = js.caller.Person(ctx); err != nil {
		return nil, err
	}
	d.Work = previous.Work
	d.Secrets = req.GetSecrets()
	if d.Manifest, err = nextManifest(job.Header{Manifest: previous.Manifest}, d.author, time.Now()); err != nil {
		return nil, err
	}
	// The version is 1 if the caller is not the author of the previous job, and so starts a new
	// job.
	if d.Manifest.GetVersion() > 1 {
		d.previous = previous
		d.keepOthers = req.GetFailed()
	}

	// Take the previous targets that still exist. With --failed, leave out those that have
	// succeeded.
	var devices []trust.Device
	var polled []*jobv1.Polled
	for _, r := range previous.Results(false) {
		if req.GetFailed() && r.GetState() == jobv1.State_STATE_DONE {
			continue
		}
		if r.GetPolled() != nil {
			polled = append(polled, r.GetPolled())
		} else if device, err := js.devices.Live(r.GetNode()); err == nil {
			devices = append(devices, device)
		}
	}

	if err := d.setRerunTargets(ctx, previous.ID, devices, polled); err != nil {
		return nil, err
	}
	return js.startDirect(ctx, d, nil)
}
