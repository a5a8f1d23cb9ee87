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

// Console is what serves pages on this machine.
type Console interface {
	// Enter gives an address that lets a browser in once, as the local user uid.
	Enter(uid int) (url string, expires time.Time, err error)
	// Problems are what a person should know of it.
	Problems() []problem.Problem
}

type consoleService struct{ local *Local }

// Enter implements ConsoleService.
func (s consoleService) Enter(ctx context.Context, _ *warrenv1.EnterRequest) (*warrenv1.EnterResponse, error) {
	if s.local.Console == nil {
		return nil, fault.New(fault.Unavailable, "this node serves no console").Try("warren up --console localhost:7780")
	}
	if err := s.local.stillTrusted(); err != nil {
		return nil, err
	}
	url, expires, err := s.local.Console.Enter(caller.UID(ctx))
	if err != nil {
		return nil, err
	}
	return &warrenv1.EnterResponse{Url: url, Expires: expires.Unix()}, nil
}

// Whoami implements ConsoleService.
func (s consoleService) Whoami(ctx context.Context, _ *warrenv1.WhoamiRequest) (*warrenv1.WhoamiResponse, error) {
	own := s.local.Membership()
	out := &warrenv1.WhoamiResponse{
		Mesh: own.MeshName, Name: own.Name, Role: own.Role, Version: s.local.Version, Founded: !s.local.Founding(),
	}
	if s.local.Founding() {
		out.Suggested = s.local.Suggested
	}
	m := s.local.Joined.Load()
	if m == nil {
		return out, nil
	}
	out.Node = m.Self.String()
	if log := m.View.Now().Log; log != nil {
		if d, ok := log.Device(m.Self); ok {
			out.Name, out.Role = d.Name, d.Role()
			if d.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD {
				out.Ownership = "owner"
			}
		}
		if t, err := m.Caller.Who(ctx); err == nil {
			out.Technician = t.Name
			out.Admin = t.Admin
			out.Mandates = mandatesOf(t)
		}
	}
	return out, nil
}

// Founding tells that this machine is in no mesh and may found one.
func (l *Local) Founding() bool { return l.Found != nil && l.Membership().Mesh == "" }

// Admit tells whether a page of the local user uid is answered. It is so for
// whom the node answers to on its socket, as long as the technician of this
// machine is one.
func (l *Local) Admit(uid int) error {
	if l.Founding() {
		return nil // who came in was let in by the one who runs the node
	}
	if err := l.knows(uid); err != nil {
		return err
	}
	return l.stillTrusted()
}

// stillTrusted refuses where the technician who joined from here was revoked.
func (l *Local) stillTrusted() error {
	m := l.Joined.Load()
	if m == nil || m.View.Now().Log == nil {
		return nil
	}
	kept, err := l.Files.Technician()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if t, ok := m.log().Technician(kept.Public()); ok && t.Revoked {
		return fault.New(fault.Denied, "technician %q was revoked", t.Name).Because("revoked").Try("ask an admin for a new invite").Says(fault.TechnicianRevoked, t.Name)
	}
	return nil
}

// Sessions opens sessions for pages, once this machine is a member.
func (l *Local) Sessions() (host.Opener, error) {
	if _, err := l.joined(); err != nil {
		return nil, err
	}
	if opener := l.Features.Opener(); opener != nil {
		return opener, nil
	}
	return nil, fault.New(fault.Unavailable, "this node was built without sessions")
}

// IsHost reports whether word names an adopted host.
func (l *Local) IsHost(word string) bool {
	m, err := l.joined()
	if err != nil {
		return false
	}
	h, _ := m.Devices.Host(word)
	return h != nil
}

// Procedures are the paths of what a page may call: all that the local socket
// has but what lets pages in, and what browsers cannot speak.
func (l *Local) Procedures() []string {
	var out []string
	for _, r := range l.routes() {
		out = append(out, methods(r.Path)...)
	}
	return slices.DeleteFunc(out, func(p string) bool { return p == warrenv1connect.ConsoleServiceEnterProcedure })
}

// methods are the procedures of the service at path without client streams.
func methods(path string) (out []string) {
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

// Beginning answers pages while this machine is in no mesh: it founds one.
func (l *Local) Beginning() (procedures []string, h http.Handler) {
	mux := http.NewServeMux()
	opts := l.optionsWithoutMesh()
	path, found := rpc.Service(warrenv1connect.RegisterFoundServiceHandler).Handler(foundService{l}, opts)
	mux.Handle(path, found)
	mux.Handle(rpc.Service(warrenv1connect.RegisterConsoleServiceHandler).Handler(consoleService{l}, opts))
	return append(methods(path), warrenv1connect.ConsoleServiceWhoamiProcedure), mux
}

type foundService struct{ local *Local }

// Found implements FoundService.
func (s foundService) Found(ctx context.Context, req *warrenv1.FoundRequest) (*warrenv1.FoundResponse, error) {
	if !s.local.Founding() {
		return nil, fault.New(fault.NotFound, "this machine is already in a mesh")
	}
	name := req.GetNode()
	if name == "" {
		name = s.local.Suggested
	}
	return s.local.Found(caller.UID(ctx), req.GetMesh(), name)
}
