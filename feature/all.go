package feature

import (
	"slices"

	"warren/api/warren/agentless/v1/agentlessv1connect"
	"warren/api/warren/continuity/v1/continuityv1connect"
	"warren/api/warren/crisis/v1/crisisv1connect"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/api/warren/gateway/v1/gatewayv1connect"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/api/warren/register/v1/registerv1connect"
	"warren/api/warren/snapshot/v1/snapshotv1connect"
	"warren/api/warren/v1/warrenv1connect"
	"warren/feature/agentless"
	"warren/feature/agentless/polling"
	"warren/feature/automation"
	"warren/feature/browsers"
	"warren/feature/browsers/assist"
	"warren/feature/crisis"
	"warren/feature/customers"
	"warren/feature/customers/offboard"
	"warren/feature/desk"
	"warren/feature/internal/embedded"
	"warren/feature/jobs"
	"warren/feature/keys"
	"warren/feature/monitoring"
	"warren/feature/monitoring/program"
	"warren/feature/recordings"
	"warren/feature/register"
	"warren/feature/sessions"
	"warren/feature/sites"
	"warren/feature/snapshots"
	"warren/feature/vulnerabilities"
	"warren/node/host"
)

// All returns every feature for one node, wired to the other features that it depends on.
//
// Every warren command calls All at its start, so creating a feature must not touch the system. A
// feature waits with that until one of its functions is called.
func All() host.Features {
	// These features are declared first, because other features call their methods.
	var f struct {
		agentless  agentless.Agentless
		jobs       jobs.Jobs
		recordings recordings.Recordings
		sessions   sessions.Sessions
		sites      sites.Sites
		snapshots  snapshots.Snapshots
	}

	images := embedded.Images{Telemetry: program.NewImage(), Poller: polling.NewImage()}
	f.agentless.Poller.Image = images.Poller
	f.jobs.Images = images
	monitoringFeature, storage := monitoring.Feature(&f.jobs, &f.snapshots, images.Telemetry)
	f.jobs.Agentless = agentless.JobTargets{Poller: &f.agentless.Poller, Sources: &f.agentless.Sources}
	f.jobs.Monitoring = storage

	// The register, offboarding and quick support act on behalf of a person. So they call the same
	// local services as that person's commands would, with the same access checks.
	localAPI := new(host.LocalAPI)
	local := localAPI.Client()
	f.sites.Invites = warrenv1connect.NewInviteServiceClient(local)

	registerNeeds := register.Needs{
		Monitoring: storage,
		Jobs:       jobv1connect.NewJobServiceClient(local),           // served by jobs
		Runs:       jobv1connect.NewRunServiceClient(local),           // served by jobs
		Snapshots:  snapshotv1connect.NewSnapshotServiceClient(local), // served by snapshots
		Crises:     crisisv1connect.NewCrisisServiceClient(local),     // served by crisis
		// The register serves this service itself.
		Secrets: continuityv1connect.NewSecretServiceClient(local),
		// The core serves these.
		Invites: warrenv1connect.NewInviteServiceClient(local),
		Nodes:   warrenv1connect.NewNodeServiceClient(local),
		Records: warrenv1connect.NewRecordServiceClient(local),
	}

	offboardNeeds := offboard.Needs{
		Jobs:    jobv1connect.NewJobServiceClient(local),          // served by jobs
		Reports: fleetv1connect.NewReportServiceClient(local),     // served by monitoring
		Sites:   gatewayv1connect.NewSiteServiceClient(local),     // served by sites
		Sources: agentlessv1connect.NewSourceServiceClient(local), // served by agentless
		// The core serves these.
		Audit:   warrenv1connect.NewAuditServiceClient(local),
		Invites: warrenv1connect.NewInviteServiceClient(local),
		Nodes:   warrenv1connect.NewNodeServiceClient(local),
		Search:  fleetv1connect.NewSearchServiceClient(local),
		Records: warrenv1connect.NewRecordServiceClient(local),
	}

	browsersFeature, rooms := browsers.Feature(assist.Needs{
		Invites:  warrenv1connect.NewInviteServiceClient(local),
		Register: registerv1connect.NewRegisterServiceClient(local),
	})
	f.sessions.Rooms = rooms

	// A new plan reaches the features in this order, so that packets are routed before sessions
	// are ended or begun.
	return slices.Concat(
		host.Features{
			f.sites.Feature(&f.sessions),
			f.sessions.Feature(&f.sites, &f.recordings),
			f.recordings.Feature(),
			f.jobs.Feature(),
			images.Feature(f.jobs.Packages()),
			crisis.Feature(&f.jobs),
			monitoringFeature,
			vulnerabilities.Feature(storage),
			customers.Feature(),
			keys.Feature(),
			browsersFeature,
			desk.Feature(storage, storage),
			offboard.Feature(offboardNeeds),
			f.snapshots.Feature(),
			automation.Feature(local),
		},
		f.agentless.Features(storage),
		register.Features(registerNeeds),
		host.Features{localAPI.Feature()},
	)
}
