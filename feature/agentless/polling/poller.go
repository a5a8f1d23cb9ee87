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

// Poller is the polling feature of one node. On a machine that has sources it runs the poller
// program, and on a controller it also sends the sources to their pollers. Set Image before calling
// Feature.
type Poller struct {
	Image *embedded.Image
	// OnSweep is called with every poll of a source of the kind "subnet", scheduled or not. It may
	// be nil. Other reports wait until it returns.
	OnSweep func(*agentlessv1.Source, *agentlessv1.Poll)

	machine     host.Machine
	controllers *controller.Links
	peers       *presence.Tracker
	dial        func(context.Context, trust.Device) (net.Conn, error)
	// replan makes the node compute its network plan again, which adds tunnels to new fellow
	// pollers.
	replan func() error
	log    *slog.Logger

	store    *store
	leases   *leases
	runner   *runner
	reporter *reporter
	// dispatcher is nil except on controllers.
	dispatcher *dispatcher

	duties atomic.Pointer[duties]
	// A send on wake makes the main loop reconcile. So does a channel sent on reconcileRequests,
	// which the loop closes when it has finished.
	wake              chan struct{}
	reconcileRequests chan chan struct{}
	// watchesTrustLog is set while a new trust log has to wake the main loop.
	watchesTrustLog atomic.Bool
	// nudged fires when a controller asks this machine to fetch its sources (a nudge). The machine
	// then keeps its streams to the controllers open until nudgedUntil, even if it has no source.
	nudged      wake.Signal
	nudgedUntil atomic.Pointer[time.Time]
	// refusedWithLog is the trust log that was current when a document last failed verification.
	// Once there is a newer log, the documents are fetched again.
	refusedWithLog atomic.Pointer[trust.Log]
	// saveNeeded fires when the store may have something to save. saveErr is the outcome of the
	// last attempt.
	saveNeeded wake.Signal
	saveErr    atomic.Pointer[error]
}

// NewImage returns the embedded poller program for one node.
func NewImage() *embedded.Image { return embedded.NewImage(programName, built) }

// Feature returns polling as a feature of one node.
func (p *Poller) Feature() host.Feature {
	return host.Feature{
		Open: p.open, Parts: p.parts, Peer: p.peerRoutes, Controller: p.controllerRoutes,
		// Ask for tunnels to the other pollers, even if the policy grants no access between them.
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
	p.reconcileRequests = make(chan chan struct{})
	p.duties.Store(&duties{})

	p.store = newStore(m.Files.Dir().Fleet("sources"), m.Key, p.log)
	p.store.loadFromDisk(m.Trust())
	p.store.applyRestore(m.Restored())
	p.leases = newLeases(m.ID)
	p.reporter = &reporter{outbox: h.Outbox, log: p.log, queue: make(chan queuedPolls, 16)}

	programRoutes := http.NewServeMux()
	programRoutes.Handle(rpc.Service(agentlessv1connect.RegisterRecallServiceHandler).Handler(recallService{p}, rpc.CompressFrom(math.MaxInt)))
	embeddedProgram := embedded.Program{Image: p.Image, Dir: m.Files.Dir().Fleet(programName), Peers: programRoutes, Log: p.log}
	p.runner = &runner{runProgram: embeddedProgram.Run, onReport: p.forwardReport, onBrokenChange: p.wakeLoop, log: p.log}

	if h.Controller != nil {
		p.dispatcher = &dispatcher{
			controller: h.Controller, view: m.View, nudge: p.nudgeMember, stopped: make(chan struct{}),
			followStreams: map[identity.NodeID]int{}, absent: map[identity.NodeID]*absentPoller{},
		}
	}
}

func (p *Poller) parts() ([]host.Part, error) {
	return []host.Part{
		// Apply wakes the main loop if the trust log has changed, or if there is a restore that the
		// store has not applied yet.
		{Name: programName, Run: p.run, Problems: p.problems, Apply: func(current view.Now, _ plan.Plan) error {
			if !p.watchesTrustLog.Load() {
				return nil
			}
			if p.duties.Load().log != current.Log || p.store.lastRestore() < p.machine.Restored() {
				p.wakeLoop()
			}
			return nil
		}},
		{Name: "dispatcher", On: host.OnController, Run: p.dispatcher.run},
	}, nil
}

func (p *Poller) peerRoutes() []host.Route {
	leaseRoute := host.Service(rpc.Service(agentlessv1connect.RegisterLeaseServiceHandler).Handler(leaseService{p}, host.PeerOptions(maxHeartbeatSize)...))
	// Other pollers may call the lease service without a grant in the policy.
	leaseRoute.Limited = true
	return []host.Route{
		leaseRoute,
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

	l := &mainLoop{Poller: p, followers: memberWorkers{run: p.followController}, heartbeats: memberWorkers{run: p.sendHeartbeats}}
	l.run(ctx)

	working.Wait()
	close(p.reporter.queue)
	reporting.Wait()
	p.saveDocuments()
	return nil
}

func (p *Poller) wakeLoop() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// awaitReconcile makes the main loop reconcile, and returns when the program's work reflects all
// that the store has now.
func (p *Poller) awaitReconcile(ctx context.Context) error {
	done := make(chan struct{})
	select {
	case p.reconcileRequests <- done:
		<-done
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// keepSaved writes changed documents to disk until ctx ends. It runs outside the main loop, so that
// a slow disk delays no poll.
func (p *Poller) keepSaved(ctx context.Context) {
	for ctx.Err() == nil {
		saveNeeded := p.saveNeeded.Watch()
		saved := p.saveDocuments()
		if !saved {
			retry.Pause(ctx, saveRetryPause)
			continue
		}

		select {
		case <-ctx.Done():
		case <-saveNeeded:
		}
	}
}

// saveDocuments writes the changed documents, and reports whether it succeeded. It keeps the error
// for the problems method.
func (p *Poller) saveDocuments() bool {
	err := p.store.saveChanged()
	p.saveErr.Store(&err)
	return err == nil
}

// forwardReport queues all polls in a report of the poller program for the outbox. It also passes
// each poll of a source itself, as opposed to a device in its device set, to the leases and
// OnSweep.
func (p *Poller) forwardReport(ctx context.Context, r *agentlessv1.Report) {
	sources := p.duties.Load().byID
	for _, poll := range r.GetPolls() {
		e := sources[fleet.SourceOf(poll.GetDevice())]
		if e == nil || poll.GetState() == agentlessv1.PollState_POLL_STATE_UNSPECIFIED || poll.GetDevice() != e.Device() {
			continue
		}

		if !poll.GetRepeated() {
			p.notifySweep(e, poll)
		}
		changed := p.leases.recordPoll(e.GetName(), poll.GetState() == agentlessv1.PollState_POLL_STATE_OFFLINE)
		if changed {
			p.wakeLoop()
		}
	}

	p.reporter.queuePolls(ctx, r.GetPolls())
}

// unableReason returns why this machine can poll no source at all, or "" if it can poll.
func (p *Poller) unableReason() string {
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

// problems warns that the poller program keeps failing or, if it does not, that the documents
// cannot be saved.
func (p *Poller) problems() []problem.Problem {
	err := p.runner.brokenErr()
	if p.Image.Missing() != nil { // a missing program is reported as a separate problem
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

	reason := fault.Of(err).Message
	return []problem.Problem{{
		Code: problem.PartFailed, Severity: problem.Warning, Target: programName, Args: []string{programName, reason},
		Summary: programName + " does not work: " + reason + "; " + effect + ", and keeps trying", Hint: "warren doctor",
	}}
}
