package api

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/api/warren/v1/warrenv1connect"
	"warren/internal/rpc"
	"warren/node/caller"
	"warren/node/client"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/peertls"
	"warren/node/platform"
	"warren/node/records"
)

// This file assembles the local API, which the command line reaches over a socket and the web
// console reaches in process. Callers are identified by their OS user ID.

// maxLocalMessage limits one message from a local program, in bytes.
const maxLocalMessage = 4 << 20

// optionsWithoutMesh returns the options for a local service that also works before the machine is
// a member. Responses to local programs are not compressed.
func (l *Local) optionsWithoutMesh() rpc.Option {
	return rpc.Options(
		fault.Conversion(), rpc.InterceptHandlers(l.Errors.interceptErrors), rpc.ReadLimit(maxLocalMessage), rpc.Uncompressed(), rpc.StrictJSON(mayChange),
	)
}

// mayChange reports whether a procedure may change something, going by its name. A misspelt key of such a call
// is refused, since without "schedule" a job would run at once. Calls that only read have always ignored one.
func mayChange(procedure string) bool {
	const reading = "Browse Calendar Compare Contracts Count Describe Device Devices Events Explain Export Fields History Kinds " +
		"Log Map Matrix Mine Names Peers Pending PlanFix Posture Preview Profiles Query Render Rights SavedSearches Savings Search " +
		"Settings Status Stock Tables Technicians Vulnerabilities WhatIf"
	method := path.Base(procedure)
	return !strings.HasPrefix(method, "List") && !strings.HasPrefix(method, "Get") && !slices.Contains(strings.Fields(reading), method)
}

// memberOptions returns the options for a local service whose procedures fail until the machine is
// a member, so that their handlers may call memberOf. The procedures in withoutMesh are exempt.
func (l *Local) memberOptions(withoutMesh ...string) rpc.Option {
	requireMember := func(ctx context.Context, procedure string, next func(context.Context) error) error {
		if slices.Contains(withoutMesh, procedure) {
			return next(ctx)
		}
		m, err := l.joinedMember()
		if err != nil {
			return err
		}
		return next(withMember(ctx, m))
	}

	return rpc.Options(l.optionsWithoutMesh(), rpc.InterceptHandlers(requireMember))
}

type memberKey struct{}

// withMember stores m in ctx, so that a request keeps it even if the node stops meanwhile.
func withMember(ctx context.Context, m *Member) context.Context {
	return context.WithValue(ctx, memberKey{}, m)
}

// memberOf returns the Member that memberOptions stored for the request.
func memberOf(ctx context.Context) *Member {
	m, _ := ctx.Value(memberKey{}).(*Member)
	return m
}

// listRoutes returns the local API's routes, from the core and from all features.
func (l *Local) listRoutes() []host.Route {
	node := l.memberOptions(warrenv1connect.NodeServiceStatusProcedure, warrenv1connect.NodeServiceDownProcedure)
	search := l.memberOptions(fleetv1connect.SearchServiceFieldsProcedure)
	routes := []host.Route{
		host.Service(rpc.Service(warrenv1connect.RegisterNodeServiceHandler).Handler(nodeService{l}, node)),
		host.Service(rpc.Service(warrenv1connect.RegisterConsoleServiceHandler).Handler(consoleService{l}, l.optionsWithoutMesh())),
		host.Service(rpc.Service(warrenv1connect.RegisterCareServiceHandler).Handler(diagnosticsService{l}, l.optionsWithoutMesh())),
		host.Service(rpc.Service(warrenv1connect.RegisterInviteServiceHandler).Handler(inviteService{}, l.memberOptions())),
		host.Service(rpc.Service(warrenv1connect.RegisterPolicyServiceHandler).Handler(policyService{}, l.memberOptions())),
		host.Service(rpc.Service(warrenv1connect.RegisterMeaningServiceHandler).Handler(meaningService{}, l.memberOptions())),
		host.Service(rpc.Service(warrenv1connect.RegisterAuditServiceHandler).Handler(auditService{}, l.memberOptions())),
		host.Service(rpc.Service(warrenv1connect.RegisterControllersServiceHandler).Handler(controllersService{}, l.memberOptions())),
		host.Service(rpc.Service(fleetv1connect.RegisterDocumentServiceHandler).Handler(documentService{l.Features}, l.memberOptions())),
		host.Service(rpc.Service(warrenv1connect.RegisterRecordServiceHandler).Handler(records.Service{Machines: machinesOf}, l.memberOptions())),
		host.Service(rpc.Service(fleetv1connect.RegisterSearchServiceHandler).Handler(directory.Service{Devices: devicesOf}, search)),
	}

	// Features get the same checks for their own routes.
	local := host.Local{Options: l.memberOptions, Joined: func() error {
		_, err := l.joinedMember()
		return err
	}, Guard: l.guardCall}
	for _, f := range l.Features {
		if f.Local != nil {
			routes = append(routes, f.Local(local)...)
		}
	}
	return routes
}

func devicesOf(ctx context.Context) *directory.Devices { return memberOf(ctx).Devices }

func machinesOf(ctx context.Context) *records.Machines {
	m := memberOf(ctx)
	return &records.Machines{Editor: m.Records, Caller: m.Caller, Devices: m.Devices, MayBe: m.checkOSAllowsRole}
}

// Services returns the handler of the local API, which takes the caller from the request's context
// (see caller.As). Every local user may request the status and use the routes that are marked
// Anybody. All other routes are for root, the user that the node runs as, the technician who joined
// from this machine, and the owner of a private machine. Services also connects the features' own
// clients to the handler.
func (l *Local) Services() http.Handler {
	restricted := http.NewServeMux()
	unrestricted := http.NewServeMux()
	unrestricted.Handle("/", l.requireKnownUser(restricted))
	for _, r := range l.listRoutes() {
		switch {
		case r.Anybody:
			unrestricted.Handle(r.Path, r.Handler)
		case !r.Raw: // raw routes are for the socket only; see LocalServer
			restricted.Handle(r.Path, r.Handler)
		}
	}

	l.Features.ConnectLocalAPI(unrestricted)
	return unrestricted
}

// guardCall calls serve if the caller is a known user, and logs any error. It implements
// host.Local's Guard.
func (l *Local) guardCall(ctx context.Context, path string, serve func() error) error {
	if err := l.checkKnownUser(caller.UID(ctx)); err != nil {
		return l.Errors.Tell(ctx, path, unknownCaller, err)
	}
	return l.Errors.Tell(ctx, path, knownCaller, serve())
}

// LocalServer serves the local socket: all of Services, and the raw routes, which take over the
// connection and check the caller themselves through guardCall.
func LocalServer(l *Local) *http.Server {
	mux := http.NewServeMux()
	mux.Handle("/", l.Services())
	for _, r := range l.listRoutes() {
		if r.Raw {
			mux.Handle(r.Path, r.Handler)
		}
	}

	return peertls.Server(rejectBrowsers(mux), func(ctx context.Context, c net.Conn) context.Context {
		uid, _, _, err := platform.PeerUID(c)
		if err != nil {
			uid = caller.Nobody
		}
		return caller.As(ctx, uid)
	})
}

// rejectBrowsers rejects requests that a browser could be tricked into sending. The socket is for
// programs.
func rejectBrowsers(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !isHostAllowed(r) || r.Header.Get("Origin") != "" || r.Header.Get("Referer") != "" {
			http.Error(w, "this socket is for programs of this machine", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// isHostAllowed reports whether a request's Host names the socket. Prometheus' tools send arbitrary
// hosts, so paths outside warren's own services also accept a host without a dot, or a loopback
// address.
func isHostAllowed(r *http.Request) bool {
	if r.Host == client.SocketHost {
		return true
	}

	host := (&url.URL{Host: r.Host}).Hostname()
	return !strings.HasPrefix(r.URL.Path, "/warren.") && (!strings.Contains(host, ".") || net.ParseIP(host).IsLoopback())
}

// requireKnownUser lets unknown local users request only the status.
func (l *Local) requireKnownUser(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := l.checkKnownUser(caller.UID(r.Context()))
		if err == nil || r.URL.Path == warrenv1connect.NodeServiceStatusProcedure {
			next.ServeHTTP(w, r)
			return
		}
		logged := l.Errors.Tell(r.Context(), r.URL.Path, unknownCaller, err)
		rpc.WriteError(w, r, fault.Wire(logged))
	})
}

// checkKnownUser returns an error unless the local user uid may use this node.
func (l *Local) checkKnownUser(uid int) error {
	if uid >= 0 {
		isRootOrSelf := uid == 0 || uid == platform.OwnUID()
		if isRootOrSelf || uid == l.technicianUID() || uid == l.Membership().OwnerUID {
			return nil
		}
	}
	return fault.New(fault.Denied, "this node does not answer to user %s", platform.UserLabel(uid)).Try("again as " + platform.Admin + ", or as the user who joined")
}

// Knows reports whether the local user uid may use this node.
func (l *Local) Knows(uid int) bool { return l.checkKnownUser(uid) == nil }

// technicianUID returns the local user who may use the technician's key.
func (l *Local) technicianUID() int {
	t, err := l.Files.Technician()
	if err != nil {
		return caller.Nobody
	}
	return t.UID
}
