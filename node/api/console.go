package api

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"slices"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/internal/rpc"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/problem"
)

// Console is the server of this machine's web console.
type Console interface {
	// Enter returns a one-time URL that signs a browser in as the local user uid.
	Enter(uid int) (url string, expires time.Time, err error)
	// Problems returns the console's problems for `warren status`.
	Problems() []problem.Problem
}

type consoleService struct{ local *Local }

// Enter returns a one-time sign-in URL for the calling local user. It implements ConsoleService.
func (s consoleService) Enter(ctx context.Context, _ *warrenv1.EnterRequest) (*warrenv1.EnterResponse, error) {
	if s.local.Console == nil {
		return nil, fault.New(fault.Unavailable, "this node serves no console").Try("warren up --console localhost:7780")
	}
	if err := s.local.checkTechnicianNotRevoked(); err != nil {
		return nil, err
	}

	url, expires, err := s.local.Console.Enter(caller.UID(ctx))
	if err != nil {
		return nil, err
	}
	return &warrenv1.EnterResponse{Url: url, Expires: expires.Unix()}, nil
}

// Whoami tells a page about this machine, and about the caller if they are its technician. It
// implements ConsoleService.
func (s consoleService) Whoami(ctx context.Context, _ *warrenv1.WhoamiRequest) (*warrenv1.WhoamiResponse, error) {
	membership := s.local.Membership()
	out := &warrenv1.WhoamiResponse{
		Mesh: membership.MeshName, Name: membership.Name, Role: membership.Role, Version: s.local.Version, Founded: !s.local.Founding(),
	}
	if s.local.Founding() {
		out.Suggested = s.local.Suggested // the default name for this machine
	}
	out.RecoveryUnsaved = s.local.isFounder(ctx) && fileExists(s.local.Files.Dir().Recovery())

	m := s.local.Joined.Load()
	if m == nil { // not running as a member yet
		return out, nil
	}

	out.Node = m.Self.String()
	if log := m.View.Now().Log; log != nil {
		if d, ok := log.Device(m.Self); ok {
			out.Name = d.Name
			out.Role = d.Role()
			if d.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD {
				out.Ownership = "owner"
			}
		}
		if t, err := m.Caller.Who(ctx); err == nil {
			out.Technician = t.Name
			out.Admin = t.Admin
			out.Mandates = mandatesOf(t) // the customers that they manage
		}
	}
	return out, nil
}

// Founding reports whether this machine is in no mesh and may create one.
func (l *Local) Founding() bool { return l.Found != nil && l.Membership().Mesh == "" }

// Admit checks that the local user uid may use the web console. That is true for the users who may
// use the local socket, unless this machine's technician has been revoked.
func (l *Local) Admit(uid int) error {
	if l.Founding() {
		return nil // the user who runs the node has handed out the sign-in URL
	}
	if err := l.checkKnownUser(uid); err != nil {
		return err
	}
	return l.checkTechnicianNotRevoked()
}

// checkTechnicianNotRevoked fails if the technician who joined from this machine has been revoked,
// or their access has ended.
func (l *Local) checkTechnicianNotRevoked() error {
	m := l.Joined.Load()
	if m == nil || m.View.Now().Log == nil {
		return nil
	}

	stored, err := l.Files.Technician()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	t, _ := m.View.Now().Log.Technician(stored.Public())
	return m.Caller.CheckNotRemoved(t)
}

// Sessions returns the opener of the web console's sessions. It fails until this machine is a
// member.
func (l *Local) Sessions() (host.Opener, error) {
	if _, err := l.joinedMember(); err != nil {
		return nil, err
	}
	if opener := l.Features.Opener(); opener != nil {
		return opener, nil
	}
	return nil, fault.New(fault.Unavailable, "this node was built without sessions")
}

// IsHost reports whether name is an adopted host, a named LAN address behind a gateway.
func (l *Local) IsHost(name string) bool {
	m, err := l.joinedMember()
	if err != nil {
		return false
	}
	h, _ := m.Devices.Host(name)
	return h != nil
}

// Procedures returns the paths of the procedures that a page may call. These are all procedures of
// the local socket, except Enter, which signs pages in, and client streams, which browsers do not
// support.
func (l *Local) Procedures() []string {
	var out []string
	for _, r := range l.listRoutes() {
		out = append(out, browserProcedures(r.Path)...)
	}
	return slices.DeleteFunc(out, func(p string) bool { return p == warrenv1connect.ConsoleServiceEnterProcedure })
}

// browserProcedures returns the procedures of the service at path that have no client stream.
func browserProcedures(path string) (out []string) {
	name := protoreflect.FullName(path[1 : len(path)-1])
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(name)
	if err != nil {
		return nil
	}
	service, ok := found.(protoreflect.ServiceDescriptor)
	if !ok {
		return nil
	}

	for i := range service.Methods().Len() {
		if m := service.Methods().Get(i); !m.IsStreamingClient() {
			out = append(out, path+string(m.Name()))
		}
	}
	return out
}

// Beginning returns the API that the web console offers while this machine is in no mesh. Its
// purpose is to create one.
func (l *Local) Beginning() (procedures []string, h http.Handler) {
	mux := http.NewServeMux()
	opts := l.optionsWithoutMesh()
	path, handler := rpc.Service(warrenv1connect.RegisterFoundServiceHandler).Handler(foundService{l}, opts)
	mux.Handle(path, handler)
	mux.Handle(rpc.Service(warrenv1connect.RegisterConsoleServiceHandler).Handler(consoleService{l}, opts))
	return append(browserProcedures(path), warrenv1connect.ConsoleServiceWhoamiProcedure), mux
}
