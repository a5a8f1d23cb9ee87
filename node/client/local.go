package client

import (
	"context"
	"net"
	"net/http"

	"connectrpc.com/connect/v2"

	"warren/api/warren/agentless/v1/agentlessv1connect"
	"warren/api/warren/automation/v1/automationv1connect"
	"warren/api/warren/browser/v1/browserv1connect"
	"warren/api/warren/continuity/v1/continuityv1connect"
	"warren/api/warren/crisis/v1/crisisv1connect"
	"warren/api/warren/customer/v1/customerv1connect"
	"warren/api/warren/desk/v1/deskv1connect"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/api/warren/gateway/v1/gatewayv1connect"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/api/warren/recording/v1/recordingv1connect"
	"warren/api/warren/register/v1/registerv1connect"
	"warren/api/warren/snapshot/v1/snapshotv1connect"
	"warren/api/warren/v1/warrenv1connect"
	"warren/internal/rpc"
	"warren/node/fault"
	"warren/node/peertls"
	"warren/node/platform"
)

// SocketHost is the only Host header that the local API accepts.
const SocketHost = "warren.sock"

// Local is the client with which CLI commands call this machine's running node, over the local
// socket of its state directory. It has a field for each service.
type Local struct {
	Audit       warrenv1connect.AuditServiceClient
	Care        warrenv1connect.CareServiceClient // diagnostics and command completion
	Console     warrenv1connect.ConsoleServiceClient
	Controllers warrenv1connect.ControllersServiceClient
	Forwards    warrenv1connect.ForwardServiceClient
	Invites     warrenv1connect.InviteServiceClient
	Keys        warrenv1connect.KeyServiceClient
	Meaning     warrenv1connect.MeaningServiceClient // explains policies
	Node        warrenv1connect.NodeServiceClient
	Oversight   warrenv1connect.OversightServiceClient // who is on which machine now
	Policy      warrenv1connect.PolicyServiceClient
	Records     warrenv1connect.RecordServiceClient // edits machines' records
	Rescue      warrenv1connect.RescueServiceClient // finds a neighbour of an offline machine
	Sessions    warrenv1connect.SessionServiceClient
	Terminals   warrenv1connect.TerminalServiceClient
	Users       warrenv1connect.UserServiceClient

	// Monitoring and inventory.
	Acceptances fleetv1connect.AcceptanceServiceClient // accepted vulnerabilities
	Feeds       fleetv1connect.FeedServiceClient       // feeds of security advisories
	Documents   fleetv1connect.DocumentServiceClient
	Live        fleetv1connect.LiveServiceClient    // what a machine is doing now
	Posture     fleetv1connect.PostureServiceClient // how well machines are secured
	Receivers   fleetv1connect.ReceiverServiceClient
	Reports     fleetv1connect.ReportServiceClient
	Search      fleetv1connect.SearchServiceClient
	Sharing     fleetv1connect.SharingServiceClient
	Silences    fleetv1connect.SilenceServiceClient
	Thresholds  fleetv1connect.ThresholdServiceClient

	// Gateways, with their LANs and stock WireGuard clients.
	Clients gatewayv1connect.ClientServiceClient
	Hosts   gatewayv1connect.HostServiceClient
	Names   gatewayv1connect.NameServiceClient
	Routing gatewayv1connect.RoutingServiceClient
	Sites   gatewayv1connect.SiteServiceClient

	// Jobs and updates.
	Jobs      jobv1connect.JobServiceClient
	Packages  jobv1connect.PackageServiceClient
	Releases  jobv1connect.ReleaseServiceClient
	Patches   jobv1connect.PatchServiceClient
	Proposals jobv1connect.ProposalServiceClient
	Runs      jobv1connect.RunServiceClient
	Scripts   jobv1connect.ScriptServiceClient
	Wake      jobv1connect.WakeServiceClient

	// Devices that are polled, because they do not run warren.
	Discovery agentlessv1connect.DiscoveryServiceClient
	Sources   agentlessv1connect.SourceServiceClient

	// The register, which is the inventory of a firm's hardware, software and services.
	AccessReports registerv1connect.AccessReportServiceClient
	Assess        registerv1connect.AssessServiceClient
	Due           registerv1connect.DueServiceClient
	Export        registerv1connect.ExportServiceClient
	Impact        registerv1connect.ImpactServiceClient
	Import        registerv1connect.ImportServiceClient
	Loans         registerv1connect.LoanServiceClient
	Register      registerv1connect.RegisterServiceClient
	Savings       registerv1connect.SavingsServiceClient

	Continuity  continuityv1connect.ContinuityServiceClient
	Crises      crisisv1connect.CrisisServiceClient
	Customers   customerv1connect.CustomerServiceClient
	Desk        deskv1connect.DeskServiceClient // the help desk
	Offboarding customerv1connect.OffboardingServiceClient
	Publish     browserv1connect.PublishServiceClient // this node's public DNS name
	Assist      browserv1connect.AssistServiceClient  // support for a guest with only a browser
	Passkeys    browserv1connect.PasskeyServiceClient
	Recordings  recordingv1connect.RecordingServiceClient
	Requests    deskv1connect.RequestServiceClient // a local user's own tickets
	Secrets     continuityv1connect.SecretServiceClient
	Snapshots   snapshotv1connect.SnapshotServiceClient // backups of machines

	Tokens automationv1connect.TokenServiceClient // of a service account's HTTP API
	// AnyService calls a procedure by its name.
	AnyService *connect.Client

	// Checker has the services for alerts, notifications and metric queries.
	Checker

	// Unlock, if set, is called when a call fails because the technician's signing key is locked by
	// a passphrase. The call is then retried.
	Unlock func(context.Context) error

	transport *http.Transport
}

// NewLocal returns a client of the node with the state directory d. It does not dial yet.
func NewLocal(d platform.Dir) *Local {
	dial := func(ctx context.Context) (net.Conn, error) { return platform.DialSocket(ctx, d) }
	t := peertls.Transport(dial)
	hc := &http.Client{Transport: t}

	l := &Local{}
	newClient := func(option rpc.Option) *connect.Client {
		return rpc.Client(hc, "http://"+SocketHost, rpc.InterceptCalls(l.unlockAndRetry), option, fault.Conversion())
	}
	plain := newClient(rpc.Options())
	audit := newClient(rpc.ReadLimit(maxMessage))
	// A new service uses withRestartHint, because an upgraded node lacks it until it is restarted.
	withRestartHint := newClient(rpc.InterceptCalls(func(ctx context.Context, _ string, next func(context.Context) error) error {
		return explainOlder(next(ctx))
	}))

	*l = Local{
		Audit:       warrenv1connect.NewAuditServiceClient(audit),
		Care:        warrenv1connect.NewCareServiceClient(plain),
		Console:     warrenv1connect.NewConsoleServiceClient(plain),
		Controllers: warrenv1connect.NewControllersServiceClient(plain),
		Forwards:    warrenv1connect.NewForwardServiceClient(withRestartHint),
		Invites:     warrenv1connect.NewInviteServiceClient(plain),
		Keys:        warrenv1connect.NewKeyServiceClient(withRestartHint),
		Meaning:     warrenv1connect.NewMeaningServiceClient(plain),
		Node:        warrenv1connect.NewNodeServiceClient(plain),
		Oversight:   warrenv1connect.NewOversightServiceClient(withRestartHint),
		Policy:      warrenv1connect.NewPolicyServiceClient(plain),
		Records:     warrenv1connect.NewRecordServiceClient(plain),
		Rescue:      warrenv1connect.NewRescueServiceClient(plain),
		Sessions:    warrenv1connect.NewSessionServiceClient(plain),
		Terminals:   warrenv1connect.NewTerminalServiceClient(withRestartHint),
		Users:       warrenv1connect.NewUserServiceClient(withRestartHint),

		Acceptances: fleetv1connect.NewAcceptanceServiceClient(withRestartHint),
		Feeds:       fleetv1connect.NewFeedServiceClient(withRestartHint),
		Documents:   fleetv1connect.NewDocumentServiceClient(plain),
		Live:        fleetv1connect.NewLiveServiceClient(plain),
		Posture:     fleetv1connect.NewPostureServiceClient(withRestartHint),
		Receivers:   fleetv1connect.NewReceiverServiceClient(withRestartHint),
		Reports:     fleetv1connect.NewReportServiceClient(plain),
		Search:      fleetv1connect.NewSearchServiceClient(withRestartHint),
		Sharing:     fleetv1connect.NewSharingServiceClient(plain),
		Silences:    fleetv1connect.NewSilenceServiceClient(plain),
		Thresholds:  fleetv1connect.NewThresholdServiceClient(withRestartHint),

		Clients: gatewayv1connect.NewClientServiceClient(withRestartHint),
		Hosts:   gatewayv1connect.NewHostServiceClient(withRestartHint),
		Names:   gatewayv1connect.NewNameServiceClient(withRestartHint),
		Routing: gatewayv1connect.NewRoutingServiceClient(withRestartHint),
		Sites:   gatewayv1connect.NewSiteServiceClient(withRestartHint),

		Jobs:      jobv1connect.NewJobServiceClient(withRestartHint),
		Packages:  jobv1connect.NewPackageServiceClient(withRestartHint),
		Releases:  jobv1connect.NewReleaseServiceClient(withRestartHint),
		Patches:   jobv1connect.NewPatchServiceClient(withRestartHint),
		Proposals: jobv1connect.NewProposalServiceClient(withRestartHint),
		Runs:      jobv1connect.NewRunServiceClient(withRestartHint),
		Scripts:   jobv1connect.NewScriptServiceClient(withRestartHint),
		Wake:      jobv1connect.NewWakeServiceClient(withRestartHint),

		Discovery: agentlessv1connect.NewDiscoveryServiceClient(withRestartHint),
		Sources:   agentlessv1connect.NewSourceServiceClient(withRestartHint),

		AccessReports: registerv1connect.NewAccessReportServiceClient(withRestartHint),
		Assess:        registerv1connect.NewAssessServiceClient(withRestartHint),
		Due:           registerv1connect.NewDueServiceClient(withRestartHint),
		Export:        registerv1connect.NewExportServiceClient(withRestartHint),
		Impact:        registerv1connect.NewImpactServiceClient(withRestartHint),
		Import:        registerv1connect.NewImportServiceClient(withRestartHint),
		Loans:         registerv1connect.NewLoanServiceClient(withRestartHint),
		Register:      registerv1connect.NewRegisterServiceClient(withRestartHint),
		Savings:       registerv1connect.NewSavingsServiceClient(withRestartHint),

		Continuity:  continuityv1connect.NewContinuityServiceClient(withRestartHint),
		Crises:      crisisv1connect.NewCrisisServiceClient(withRestartHint),
		Customers:   customerv1connect.NewCustomerServiceClient(withRestartHint),
		Desk:        deskv1connect.NewDeskServiceClient(withRestartHint),
		Offboarding: customerv1connect.NewOffboardingServiceClient(withRestartHint),
		Publish:     browserv1connect.NewPublishServiceClient(withRestartHint),
		Assist:      browserv1connect.NewAssistServiceClient(withRestartHint),
		Passkeys:    browserv1connect.NewPasskeyServiceClient(withRestartHint),
		Recordings:  recordingv1connect.NewRecordingServiceClient(withRestartHint),
		Requests:    deskv1connect.NewRequestServiceClient(withRestartHint),
		Secrets:     continuityv1connect.NewSecretServiceClient(withRestartHint),
		Snapshots:   snapshotv1connect.NewSnapshotServiceClient(withRestartHint),

		Tokens:     automationv1connect.NewTokenServiceClient(withRestartHint),
		AnyService: withRestartHint,

		Checker: NewChecker(plain),

		transport: t,
	}
	return l
}

// explainOlder replaces an Unimplemented error, which comes from an older node, with an error that
// asks the user to restart the node.
func explainOlder(err error) error {
	if connect.CodeOf(err) == connect.CodeUnimplemented {
		return restartNeeded()
	}
	return err
}

// Close drops the connection.
func (l *Local) Close() { l.transport.CloseIdleConnections() }
