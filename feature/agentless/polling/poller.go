package polling

import (
	"context"
	"log/slog"
	"math"
	"net"
	"net/http"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	"warren/consensus/trust"
	"warren/feature/internal/embedded"
	"warren/fleet"
	"warren/internal/retry"
	"warren/internal/rpc"
	"warren/internal/wake"
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/plan"
	"warren/node/presence"
	"warren/node/problem"
	"warren/node/records"
	"warren/node/view"
)

const (
	// programName is the name of the poller program, of its folder and of the part that runs it.
	programName = "poller"
	// saveRetryPause is how long documents that could not be saved wait for the next attempt.
	saveRetryPause = 10 * time.Second
)

// Poller is one node's part in polling. It is ready for Feature once it has its Image.
type Poller struct {
	Image *embedded.Image
	// Swept is called with every poll of a source of the kind "subnet", scheduled or not. It may be
	// nil. Other reports wait until it returns.
	Swept func(*agentlessv1.Source, *agentlessv1.Poll)

	machine     host.Machine
	controllers *controller.Links
	peers       *presence.Tracker
	dial        func(context.Context, trust.Device) (net.Conn, error)
	replan      func() error
	log         *slog.Logger

	store    *store
	leases   *leases
	runner   *runner
	reporter *reporter
	// dispatcher is nil except on controllers.
	dispatcher *dispatcher

	duties atomic.Pointer[duties]
	// A send on wake has the loop take a step. So does a channel sent on stepRequests, which the
	// loop closes after the step.
	wake         chan struct{}
	stepRequests chan chan struct{}
	// watchesTrustLog tells that the loop wants to hear of a new trust log.
	watchesTrustLog atomic.Bool
	// nudged fires when a controller nudges this machine, which then follows the controllers until
	// nudgedUntil even without a source.
	nudged      wake.Signal
	nudgedUntil atomic.Pointer[time.Time]
	// refusedWithLog is the trust log by which a document was last refused. With a newer log the
	// documents are fetched again.
	refusedWithLog atomic.Pointer[trust.Log]
	// unsaved fires when the store may have something to save, and saveErr is the outcome of the
	// last attempt.
	unsaved wake.Signal
	saveErr atomic.Pointer[error]
}

// NewImage returns the poller program for one node.
func NewImage() *embedded.Image { return embedded.NewImage(programName, built) }

// Feature returns polling as a feature of one node.
func (p *Poller) Feature() host.Feature {
	return host.Feature{
		Open: p.open, Parts: p.parts, Peer: p.peerRoutes, Controller: p.controllerRoutes,
		Wants: func(self *plan.Self) { self.Limited = append(self.Limited, p.duties.Load().peers...) },
	}
}

func (p *Poller) open(h host.Host) {
	m := h.Machine
	p.machine = m
	p.controllers = h.Controllers
	p.peers = h.Peers
	p.dial = h.Peers.Dial
	p.replan = h.Replan
	p.Image.InUse = func() bool { return len(p.duties.Load().byName) > 0 }
	p.log = m.Log.With("part", programName)
	p.wake = make(chan struct{}, 1)
	p.stepRequests = make(chan chan struct{})
	p.duties.Store(&duties{})
	p.store = newStore(m.Files.Dir().Fleet("sources"), m.Key, p.log)
	p.store.load(m.Trust())
	p.store.applyRestore(m.Restored())
	p.leases = newLeases(m.ID)
	p.reporter = &reporter{outbox: h.Outbox, log: p.log, queue: make(chan queuedPolls, 16)}
	programRoutes := http.NewServeMux()
	programRoutes.Handle(rpc.Service(agentlessv1connect.RegisterRecallServiceHandler).Handler(recallService{p}, rpc.CompressFrom(math.MaxInt)))
	embeddedProgram := embedded.Program{Image: p.Image, Dir: m.Files.Dir().Fleet(programName), Peers: programRoutes, Log: p.log}
	p.runner = &runner{start: embeddedProgram.Run, report: p.report, onBrokenChange: p.wakeLoop, log: p.log}
	if h.Controller != nil {
		p.dispatcher = &dispatcher{
			controller: h.Controller, view: m.View, nudge: p.nudge, stopped: make(chan struct{}),
			followStreams: map[identity.NodeID]int{}, absent: map[identity.NodeID]*absentPoller{},
		}
	}
}

func (p *Poller) parts() ([]host.Part, error) {
	return []host.Part{
		{Name: programName, Run: p.run, Problems: p.problems, Apply: func(now view.Now, _ plan.Plan) error {
			if !p.watchesTrustLog.Load() {
				return nil
			}
			if p.duties.Load().log != now.Log || p.store.lastRestore() < p.machine.Restored() {
				p.wakeLoop()
			}
			return nil
		}},
		{Name: "dispatcher", On: host.OnController, Run: p.dispatcher.run},
	}, nil
}

func (p *Poller) peerRoutes() []host.Route {
	leases := host.Service(rpc.Service(agentlessv1connect.RegisterLeaseServiceHandler).Handler(leaseService{p}, host.PeerOptions(maxHeartbeat)...))
	leases.Limited = true
	return []host.Route{
		leases,
		host.Service(rpc.Service(agentlessv1connect.RegisterNudgeServiceHandler).Handler(nudgeService{p}, host.PeerOptions(host.MaxPeerMessage)...)),
		host.Service(rpc.Service(agentlessv1connect.RegisterRelayServiceHandler).Handler(onceService{p}, host.PeerOptions(host.MaxPeerMessage)...)),
	}
}

func (p *Poller) controllerRoutes() []controller.Route {
	followPath, follow := rpc.Service(agentlessv1connect.RegisterAssignmentServiceHandler).Handler(p.dispatcher, controller.BulkOptions()...)
	relayPath, relay := rpc.Service(agentlessv1connect.RegisterRelayServiceHandler).Handler(relayService{p}, controller.Options()...)
	_, profiles := rpc.Service(agentlessv1connect.RegisterProgramServiceHandler).Handler(profileService{runner: p.runner}, controller.Options()...)
	return []controller.Route{
		{Path: followPath, Access: controller.Members, Handler: follow},
		{Path: relayPath, Access: controller.People, Handler: relay},
		{Path: agentlessv1connect.ProgramServiceCheckProfileProcedure, Access: controller.People, Handler: profiles},
		{Path: agentlessv1connect.ProgramServiceBuiltInProfilesProcedure, Access: controller.People, Handler: profiles},
	}
}

// run polls until ctx ends.
func (p *Poller) run(ctx context.Context) error {
	var reporting, working sync.WaitGroup
	reporting.Go(p.reporter.run)
	working.Go(func() { p.runner.run(ctx) })
	working.Go(func() { p.keepSaved(ctx) })
	l := &loop{Poller: p, followers: perMember{run: p.follow}, heartbeats: perMember{run: p.sendHeartbeats}}
	l.run(ctx)
	working.Wait()
	close(p.reporter.queue)
	reporting.Wait()
	p.save()
	return nil
}

func (p *Poller) wakeLoop() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// awaitStep has the loop take a step, and returns when the program's work reflects all that the
// store has now.
func (p *Poller) awaitStep(ctx context.Context) error {
	done := make(chan struct{})
	select {
	case p.stepRequests <- done:
		<-done
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// keepSaved writes documents apart from the loop, so that a slow disk delays no poll.
func (p *Poller) keepSaved(ctx context.Context) {
	for ctx.Err() == nil {
		unsaved := p.unsaved.Watch()
		saved := p.save()
		if !saved {
			retry.Pause(ctx, saveRetryPause)
			continue
		}
		select {
		case <-ctx.Done():
		case <-unsaved:
		}
	}
}

// save writes the changed documents, keeps the error for problems, and reports success.
func (p *Poller) save() bool {
	err := p.store.save()
	p.saveErr.Store(&err)
	return err == nil
}

// report takes a report of the poller program. It tells the leases and Swept of the polls of the
// sources themselves, and queues all polls for the outbox.
func (p *Poller) report(ctx context.Context, r *agentlessv1.Report) {
	sources := p.duties.Load().byID
	for _, poll := range r.GetPolls() {
		e := sources[fleet.SourceOf(poll.GetDevice())]
		if e == nil || poll.GetState() == agentlessv1.PollState_POLL_STATE_UNSPECIFIED || poll.GetDevice() != e.Device() {
			continue
		}
		if !poll.GetRepeated() {
			p.notifySwept(e, poll)
		}
		changed := p.leases.recordPoll(e.GetName(), poll.GetState() == agentlessv1.PollState_POLL_STATE_OFFLINE)
		if changed {
			p.wakeLoop()
		}
	}
	p.reporter.add(ctx, r.GetPolls())
}

// whyUnable returns why this machine can poll no source at all, or "" if it can poll.
func (p *Poller) whyUnable() string {
	self, _ := p.machine.Trust().Device(p.machine.ID)
	switch {
	case !records.CanPoll(self):
		return "it is a private machine"
	case runtime.GOOS != "linux":
		return "it does not run Linux"
	case !p.Image.Known():
		return "its build of warren carries no poller program"
	}
	return ""
}

func (p *Poller) problems() []problem.Problem {
	err := p.runner.broken()
	if p.Image.Missing() != nil { // which is a problem of its own
		err = nil
	}
	effect := "this machine polls no source"
	if saveErr := p.saveErr.Load(); err == nil && saveErr != nil {
		err = *saveErr
		effect = "after a restart this machine needs a controller to get its sources"
	}
	if err == nil {
		return nil
	}
	why := fault.Of(err).Message
	return []problem.Problem{{
		Code: problem.PartFailed, Severity: problem.Warning, Target: programName, Args: []string{programName, why},
		Summary: programName + " does not work: " + why + "; " + effect + ", and keeps trying", Hint: "warren doctor",
	}}
}
