package api

import (
	"context"
	"net"
	"net/http"
	"net/url"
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

// maxLocal bounds one message of a local program.
const maxLocal = 4 << 20

// optionsWithoutMesh are those of a local service that also works before the machine is a member.
// Nothing is compressed on the way to a program of this machine.
func (l *Local) optionsWithoutMesh() rpc.Option {
	return rpc.Options(fault.Conversion(), rpc.InterceptHandlers(l.Errors.tellCaller), rpc.ReadLimit(maxLocal), rpc.Uncompressed())
}

// options implements host.Local's Options. Handlers of the other procedures may call memberOf.
func (l *Local) options(withoutMesh ...string) rpc.Option {
	requireMember := func(ctx context.Context, procedure string, next func(context.Context) error) error {
		if slices.Contains(withoutMesh, procedure) {
			return next(ctx)
		}
		m, err := l.joined()
		if err != nil {
			return err
		}
		return next(withMember(ctx, m))
	}
	return rpc.Options(l.optionsWithoutMesh(), rpc.InterceptHandlers(requireMember))
}

type memberKey struct{}

// withMember keeps m for the whole of a request, during which the node may stop.
func withMember(ctx context.Context, m *Member) context.Context {
	return context.WithValue(ctx, memberKey{}, m)
}

// memberOf returns the member for which a request was let in.
func memberOf(ctx context.Context) *Member {
	m, _ := ctx.Value(memberKey{}).(*Member)
	return m
}

// routes are those of the kernel and of all features.
func (l *Local) routes() []host.Route {
	node := l.options(warrenv1connect.NodeServiceStatusProcedure, warrenv1connect.NodeServiceDownProcedure)
	search := l.options(fleetv1connect.SearchServiceFieldsProcedure)
	routes := []host.Route{
		host.Service(rpc.Service(warrenv1connect.RegisterNodeServiceHandler).Handler(nodeService{l}, node)),
		host.Service(rpc.Service(warrenv1connect.RegisterConsoleServiceHandler).Handler(consoleService{l}, l.optionsWithoutMesh())),
		host.Service(rpc.Service(warrenv1connect.RegisterCareServiceHandler).Handler(diagnosticsService{l}, l.optionsWithoutMesh())),
		host.Service(rpc.Service(warrenv1connect.RegisterInviteServiceHandler).Handler(inviteService{}, l.options())),
		host.Service(rpc.Service(warrenv1connect.RegisterPolicyServiceHandler).Handler(policyService{}, l.options())),
		host.Service(rpc.Service(warrenv1connect.RegisterMeaningServiceHandler).Handler(meaningService{}, l.options())),
		host.Service(rpc.Service(warrenv1connect.RegisterAuditServiceHandler).Handler(auditService{}, l.options())),
		host.Service(rpc.Service(warrenv1connect.RegisterControllersServiceHandler).Handler(controllersService{}, l.options())),
		host.Service(rpc.Service(fleetv1connect.RegisterDocumentServiceHandler).Handler(documentService{l.Features}, l.options())),
		host.Service(rpc.Service(warrenv1connect.RegisterRecordServiceHandler).Handler(records.Service{Machines: machinesOf}, l.options())),
		host.Service(rpc.Service(fleetv1connect.RegisterSearchServiceHandler).Handler(directory.Service{Devices: devicesOf}, search)),
	}
	local := host.Local{Options: l.options, Joined: func() error {
		_, err := l.joined()
		return err
	}, Guard: l.guard}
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
	return &records.Machines{Editor: m.Records, Caller: m.Caller, Devices: m.Devices, MayBe: m.mayBe}
}

// Services answers the local API for the caller of the request's context (see
// caller.As). Every local user may ask for the status, and use the routes for anybody.
// All else is for root, the user the node runs as, the technician who joined from here, and
// who joined a machine of their own. From then on the handler also answers the features' own calls.
func (l *Local) Services() http.Handler {
	mux := http.NewServeMux()
	open := http.NewServeMux()
	open.Handle("/", l.known(mux))
	for _, r := range l.routes() {
		switch {
		case r.Anybody:
			open.Handle(r.Path, r.Handler)
		case !r.Raw:
			mux.Handle(r.Path, r.Handler)
		}
	}
	l.Features.ConnectLocalAPI(open)
	return open
}

// guard implements host.Local's Guard.
func (l *Local) guard(ctx context.Context, path string, serve func() error) error {
	if err := l.knows(caller.UID(ctx)); err != nil {
		return l.Errors.Tell(ctx, path, false, err)
	}
	return l.Errors.Tell(ctx, path, true, serve())
}

// LocalServer serves the local socket.
func LocalServer(l *Local) *http.Server {
	mux := http.NewServeMux()
	mux.Handle("/", l.Services())
	for _, r := range l.routes() {
		if r.Raw {
			mux.Handle(r.Path, r.Handler)
		}
	}
	return peertls.Server(fromHere(mux), func(ctx context.Context, c net.Conn) context.Context {
		uid, _, _, err := platform.PeerUID(c)
		if err != nil {
			uid = caller.Nobody
		}
		return caller.As(ctx, uid)
	})
}

// fromHere turns away what a browser could be made to send: the socket is for
// programs.
func fromHere(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !addressed(r) || r.Header.Get("Origin") != "" || r.Header.Get("Referer") != "" {
			http.Error(w, "this socket is for programs of this machine", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// addressed tells that a request names the socket as its host. Prometheus' tools
// name what they like: for them any host will do that is no name in the DNS.
func addressed(r *http.Request) bool {
	if r.Host == client.SocketHost {
		return true
	}
	host := (&url.URL{Host: r.Host}).Hostname()
	return !strings.HasPrefix(r.URL.Path, "/warren.") && (!strings.Contains(host, ".") || net.ParseIP(host).IsLoopback())
}

// known lets strangers among the local users ask for the status only.
func (l *Local) known(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := l.knows(caller.UID(r.Context()))
		if err == nil || r.URL.Path == warrenv1connect.NodeServiceStatusProcedure {
			next.ServeHTTP(w, r)
			return
		}
		rpc.WriteError(w, r, fault.Wire(l.Errors.Tell(r.Context(), r.URL.Path, false, err)))
	})
}

// knows tells whether the node answers to a local user at all.
func (l *Local) knows(uid int) error {
	if uid >= 0 && (uid == 0 || uid == platform.OwnUID() || uid == l.technicianUID() || uid == l.Membership().OwnerUID) {
		return nil
	}
	return fault.New(fault.Denied, "this node does not answer to user %s", platform.UserLabel(uid)).Try("again as " + platform.Admin + ", or as the user who joined")
}

// Knows tells whether the node answers to the local user uid at all.
func (l *Local) Knows(uid int) bool { return l.knows(uid) == nil }

// technicianUID is the local user who may use the technician's key.
func (l *Local) technicianUID() int {
	t, err := l.Files.Technician()
	if err != nil {
		return caller.Nobody
	}
	return t.UID
}
