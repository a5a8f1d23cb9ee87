package client

import (
	"context"
	"net"
	"net/http"

	"connectrpc.com/connect/v2"

	"warren/api/warren/agentless/v1/agentlessv1connect"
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

// SocketHost is the only Host the local API answers to.
const SocketHost = "warren.sock"

// Local speaks to the node of one state folder. It has a field for each service.
type Local struct {
	Audit       warrenv1connect.AuditServiceClient
	Care        warrenv1connect.CareServiceClient
	Console     warrenv1connect.ConsoleServiceClient
	Controllers warrenv1connect.ControllersServiceClient
	Forwards    warrenv1connect.ForwardServiceClient
	Invites     warrenv1connect.InviteServiceClient
	Keys        warrenv1connect.KeyServiceClient
	Meaning     warrenv1connect.MeaningServiceClient
	Node        warrenv1connect.NodeServiceClient
	Oversight   warrenv1connect.OversightServiceClient
	Policy      warrenv1connect.PolicyServiceClient
	Records     warrenv1connect.RecordServiceClient
	Sessions    warrenv1connect.SessionServiceClient
	Terminals   warrenv1connect.TerminalServiceClient
	Users       warrenv1connect.UserServiceClient

	Documents  fleetv1connect.DocumentServiceClient
	Live       fleetv1connect.LiveServiceClient
	Posture    fleetv1connect.PostureServiceClient
	Receivers  fleetv1connect.ReceiverServiceClient
	Reports    fleetv1connect.ReportServiceClient
	Search     fleetv1connect.SearchServiceClient
	Sharing    fleetv1connect.SharingServiceClient
	Silences   fleetv1connect.SilenceServiceClient
	Thresholds fleetv1connect.ThresholdServiceClient

	Clients gatewayv1connect.ClientServiceClient
	Hosts   gatewayv1connect.HostServiceClient
	Names   gatewayv1connect.NameServiceClient
	Routing gatewayv1connect.RoutingServiceClient
	Sites   gatewayv1connect.SiteServiceClient

	Jobs     jobv1connect.JobServiceClient
	Packages jobv1connect.PackageServiceClient
	Releases jobv1connect.ReleaseServiceClient
	Patches  jobv1connect.PatchServiceClient
	Runs     jobv1connect.RunServiceClient
	Scripts  jobv1connect.ScriptServiceClient
	Wake     jobv1connect.WakeServiceClient

	Discovery agentlessv1connect.DiscoveryServiceClient
	Sources   agentlessv1connect.SourceServiceClient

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
	Desk        deskv1connect.DeskServiceClient
	Offboarding customerv1connect.OffboardingServiceClient
	Publish     browserv1connect.PublishServiceClient
	Assist      browserv1connect.AssistServiceClient
	Passkeys    browserv1connect.PasskeyServiceClient
	Recordings  recordingv1connect.RecordingServiceClient
	Requests    deskv1connect.RequestServiceClient
	Secrets     continuityv1connect.SecretServiceClient
	Snapshots   snapshotv1connect.SnapshotServiceClient

	Checker

	// Unlock, if set, is called where a call has met a locked key. The call is then repeated.
	Unlock func(context.Context) error

	transport *http.Transport
}

// NewLocal prepares a client of the node in folder d; nothing is dialled yet.
func NewLocal(d platform.Dir) *Local {
	dial := func(ctx context.Context) (net.Conn, error) { return platform.DialSocket(ctx, d) }
	t := peertls.Transport(dial)
	hc := &http.Client{Transport: t}
	l := &Local{}
	with := func(option rpc.Option) *connect.Client {
		return rpc.Client(hc, "http://"+SocketHost, rpc.InterceptCalls(l.unlocking), option, fault.Conversion())
	}
	plain := with(rpc.Options())
	audit := with(rpc.ReadLimit(maxMessage))
	// A new service uses recent, because a node lacks it until it is restarted after an upgrade.
	recent := with(rpc.InterceptCalls(func(ctx context.Context, _ string, next func(context.Context) error) error {
		return ExplainOlder(next(ctx))
	}))
	*l = Local{
		Audit:       warrenv1connect.NewAuditServiceClient(audit),
		Care:        warrenv1connect.NewCareServiceClient(plain),
		Console:     warrenv1connect.NewConsoleServiceClient(plain),
		Controllers: warrenv1connect.NewControllersServiceClient(plain),
		Forwards:    warrenv1connect.NewForwardServiceClient(recent),
		Invites:     warrenv1connect.NewInviteServiceClient(plain),
		Keys:        warrenv1connect.NewKeyServiceClient(recent),
		Meaning:     warrenv1connect.NewMeaningServiceClient(plain),
		Node:        warrenv1connect.NewNodeServiceClient(plain),
		Oversight:   warrenv1connect.NewOversightServiceClient(recent),
		Policy:      warrenv1connect.NewPolicyServiceClient(plain),
		Records:     warrenv1connect.NewRecordServiceClient(plain),
		Sessions:    warrenv1connect.NewSessionServiceClient(plain),
		Terminals:   warrenv1connect.NewTerminalServiceClient(recent),
		Users:       warrenv1connect.NewUserServiceClient(recent),

		Documents:  fleetv1connect.NewDocumentServiceClient(plain),
		Live:       fleetv1connect.NewLiveServiceClient(plain),
		Posture:    fleetv1connect.NewPostureServiceClient(recent),
		Receivers:  fleetv1connect.NewReceiverServiceClient(recent),
		Reports:    fleetv1connect.NewReportServiceClient(plain),
		Search:     newSearchClient(plain),
		Sharing:    fleetv1connect.NewSharingServiceClient(plain),
		Silences:   fleetv1connect.NewSilenceServiceClient(plain),
		Thresholds: fleetv1connect.NewThresholdServiceClient(recent),

		Clients: gatewayv1connect.NewClientServiceClient(recent),
		Hosts:   gatewayv1connect.NewHostServiceClient(recent),
		Names:   gatewayv1connect.NewNameServiceClient(recent),
		Routing: gatewayv1connect.NewRoutingServiceClient(recent),
		Sites:   gatewayv1connect.NewSiteServiceClient(recent),

		Jobs:     jobv1connect.NewJobServiceClient(recent),
		Packages: jobv1connect.NewPackageServiceClient(recent),
		Releases: jobv1connect.NewReleaseServiceClient(recent),
		Patches:  jobv1connect.NewPatchServiceClient(recent),
		Runs:     jobv1connect.NewRunServiceClient(recent),
		Scripts:  jobv1connect.NewScriptServiceClient(recent),
		Wake:     jobv1connect.NewWakeServiceClient(recent),

		Discovery: agentlessv1connect.NewDiscoveryServiceClient(recent),
		Sources:   agentlessv1connect.NewSourceServiceClient(recent),

		AccessReports: registerv1connect.NewAccessReportServiceClient(recent),
		Assess:        registerv1connect.NewAssessServiceClient(recent),
		Due:           registerv1connect.NewDueServiceClient(recent),
		Export:        registerv1connect.NewExportServiceClient(recent),
		Impact:        registerv1connect.NewImpactServiceClient(recent),
		Import:        registerv1connect.NewImportServiceClient(recent),
		Loans:         registerv1connect.NewLoanServiceClient(recent),
		Register:      registerv1connect.NewRegisterServiceClient(recent),
		Savings:       registerv1connect.NewSavingsServiceClient(recent),

		Continuity:  continuityv1connect.NewContinuityServiceClient(recent),
		Crises:      crisisv1connect.NewCrisisServiceClient(recent),
		Customers:   customerv1connect.NewCustomerServiceClient(recent),
		Desk:        deskv1connect.NewDeskServiceClient(recent),
		Offboarding: customerv1connect.NewOffboardingServiceClient(recent),
		Publish:     browserv1connect.NewPublishServiceClient(recent),
		Assist:      browserv1connect.NewAssistServiceClient(recent),
		Passkeys:    browserv1connect.NewPasskeyServiceClient(recent),
		Recordings:  recordingv1connect.NewRecordingServiceClient(recent),
		Requests:    deskv1connect.NewRequestServiceClient(recent),
		Secrets:     continuityv1connect.NewSecretServiceClient(recent),
		Snapshots:   snapshotv1connect.NewSnapshotServiceClient(recent),

		Checker: NewChecker(plain),

		transport: t,
	}
	return l
}

// ExplainOlder says to restart the node where it does not know a call.
func ExplainOlder(err error) error {
	if connect.CodeOf(err) == connect.CodeUnimplemented {
		return restartNeeded()
	}
	return err
}

// Close drops the connection.
func (l *Local) Close() { l.transport.CloseIdleConnections() }
