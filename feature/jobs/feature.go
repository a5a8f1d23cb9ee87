package jobs

import (
	"context"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/feature/internal/embedded"
	"warren/feature/jobs/direct"
	"warren/fleet"
	"warren/fleet/job"
	"warren/fleet/job/dispatch"
	"warren/fleet/job/results"
	"warren/fleet/job/runner"
	"warren/fleet/outbox"
	"warren/fleet/update"
	"warren/internal/rpc"
	"warren/node/caller"
	"warren/node/controller"
	"warren/node/directory"
	"warren/node/documents"
	"warren/node/host"
	"warren/node/peertls"
	"warren/node/plan"
	"warren/node/presence"
	"warren/node/view"
)

// Jobs is the state of the jobs feature on one member. Feature may be called on the zero value.
type Jobs struct {
	// Agentless may be nil.
	Agentless Agentless
	// Monitoring and Images are needed on controllers.
	Monitoring Monitoring
	Images     embedded.Images

	machine     *host.Machine
	caller      caller.Keys
	devices     *directory.Devices
	peers       *presence.Tracker
	firewall    host.Firewall
	documents   *documents.Client
	controllers *controller.Links
	activity    host.Activity
	actions     func() []job.Action

	runner *runner.Runner
	// runnerPipe connects this node to its own runner.
	runnerPipe *peertls.Pipe
	// direct holds the jobs that this node hands to machines itself, without a controller.
	direct *direct.Table

	// The following fields are set only on controllers.
	dispatcher *dispatch.Dispatcher
	results    *results.Store
	packages   *update.Store
	// packageMissed wakes copyPublishedPackages when a download asks for a package that is not
	// here.
	packageMissed chan struct{}
}

// Feature returns the parts, routes and hooks that jobs add to a node.
func (js *Jobs) Feature() host.Feature {
	return host.Feature{
		Open: js.open, Parts: js.parts, Local: js.localRoutes, Controller: js.controllerRoutes,
		Peer: func() []host.Route { return []host.Route{js.runnerRoute(), js.callBackRoute()} },
		Lanes: []controller.Lane{{
			// Controllers also get results from each other, so an idle machine seldom has to ask.
			Lane: outbox.Lane{Name: fleet.Results, MaxEntries: 20_000, MaxBytes: 16 << 20, IdleRecheck: 6 * time.Hour},
			Receive: func(ctx context.Context, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
				js.dispatcher.NoticeRestart(batch)
				return js.results.Deliver(ctx, batch)
			},
		}, {
			Lane: outbox.Lane{Name: fleet.PolledResults, MaxEntries: 20_000, MaxBytes: 32 << 20, BatchSize: 512 << 10, IdleRecheck: 6 * time.Hour},
			Receive: func(ctx context.Context, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
				return js.results.DeliverPolled(ctx, batch)
			},
		}},
		Actions:  builtinActions,
		Helper:   runHelper,
		Download: js.openPublished,

		Offboarding: host.Offboarding{Replaced: js.jobsToMove, Stage: host.AfterPolicy, Left: js.listProposalsOf},
		Renaming:    js.jobsBrokenByRename, RenamingUnfiltered: js.allJobsBrokenByRename,
	}
}

func (js *Jobs) open(h host.Host) {
	js.machine = &h.Machine
	js.caller = h.Caller
	js.devices = h.Devices
	js.peers = h.Peers
	js.firewall = h.Firewall
	js.documents = h.Documents
	js.controllers = h.Controllers
	js.activity = h.Activity
	js.actions = h.Features.Actions

	js.runner = js.openRunner(h.Outbox)
	js.runnerPipe = peertls.NewPipe()
	js.direct = direct.NewTable(h.Machine.Files.Dir().Fleet("direct-jobs"), h.Machine.Log)
	if h.Controller != nil {
		js.openDispatch(h.Controller)
	}
}

func (js *Jobs) parts() ([]host.Part, error) {
	return []host.Part{
		{Name: "direct jobs", Run: js.direct.Run},
		{Name: "jobs", Run: js.runner.Run, BeforeStop: js.announceScriptReboot, Apply: func(view.Now, plan.Plan) error {
			js.runner.Recheck()
			return nil
		}, Optional: true},
		{Name: "own jobs", Run: js.serveOwnRunner},
		{Name: "job results", On: host.OnController, Run: js.results.Run, Optional: true},
		{Name: "published packages", On: host.OnController, Run: js.copyPublishedPackages, Optional: true},
		{Name: "dispatch", On: host.OnLeader, Run: func(ctx context.Context) error {
			js.dispatcher.Lead(ctx)
			return nil
		}, Optional: true},
	}, nil
}

func (js *Jobs) localRoutes(l host.Local) []host.Route {
	// The starter scripts can be read before this machine has joined a mesh.
	scriptOptions := l.Options(jobv1connect.ScriptServiceListProcedure, jobv1connect.ScriptServiceGetProcedure, jobv1connect.ScriptServiceHistoryProcedure)
	return []host.Route{
		host.Service(rpc.Service(jobv1connect.RegisterRunServiceHandler).Handler(runService{js}, l.Options())),
		host.Service(rpc.Service(jobv1connect.RegisterJobServiceHandler).Handler(jobService{js}, l.Options())),
		host.Service(rpc.Service(jobv1connect.RegisterProposalServiceHandler).Handler(proposalService{js}, l.Options())),
		host.Service(rpc.Service(jobv1connect.RegisterPackageServiceHandler).Handler(packageService{js}, l.Options())),
		host.Service(rpc.Service(jobv1connect.RegisterReleaseServiceHandler).Handler(releaseService{js}, l.Options())),
		host.Service(rpc.Service(jobv1connect.RegisterScriptServiceHandler).Handler(scriptService{js, l.Joined}, scriptOptions)),
		host.Service(rpc.Service(jobv1connect.RegisterPatchServiceHandler).Handler(patchService{js}, l.Options())),
		host.Service(rpc.Service(jobv1connect.RegisterWakeServiceHandler).Handler(wakeService{js}, l.Options())),
	}
}

// runHelper runs this process as a helper of the runner or of an update, and returns its exit code.
// isHelper is false if args ask for neither.
func runHelper(args []string, actions func() []job.Action) (code int, isHelper bool) {
	if code, isHelper := runner.RunHelper(args, actions); isHelper {
		return code, true
	}
	return update.RunHelper(args, nodeToUpdate)
}
