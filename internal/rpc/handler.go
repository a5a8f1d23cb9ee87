package rpc

import (
	"context"
	"maps"
	"net/http"
	"path"
	"reflect"
	"strings"
	"sync"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"
)

// Definition is a service of the schemas, whose implementations have the interface H.
type Definition[H any] struct{ register func(*connect.Server, H) }

// Service takes a service's generated Register function. It is a step of its own because Go
// cannot infer H from that function and an implementation together.
func Service[H any](register func(*connect.Server, H)) Definition[H] { return Definition[H]{register} }

// Handler serves an implementation. The pattern is the service's path for an http.ServeMux.
//
// The procedures of a generated service are set up at its first request. Most nodes are never
// asked for most services, whose handlers and parsed schemas would take 2.5 MB.
func (d Definition[H]) Handler(implementation H, options ...Option) (pattern string, _ http.Handler) {
	s := settingsOf(options)
	mounted := sync.OnceValue(func() *handler {
		server := connect.NewServer(s.serve)
		d.register(server, implementation)
		h := &handler{procedures: map[string]http.Handler{}}
		connecthttp.Mount(h, server, s.http...)
		return h
	})
	pattern, isGenerated := generatedPath(reflect.TypeFor[H]())
	if !isGenerated {
		pattern = mounted().path
	}
	return pattern, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { mounted().ServeHTTP(w, r) })
}

// generatedPath returns a service's path by the name of its generated interface, such as
// "/warren.job.v1.JobService/" for JobServiceHandler in warren/api/warren/job/v1/jobv1connect.
// buf's linter ensures that a schema's folder spells its package.
func generatedPath(handlerInterface reflect.Type) (_ string, isGenerated bool) {
	folder, isGenerated := strings.CutPrefix(path.Dir(handlerInterface.PkgPath()), "warren/api/")
	service := strings.TrimSuffix(handlerInterface.Name(), "Handler")
	return "/" + strings.ReplaceAll(folder, "/", ".") + "." + service + "/", isGenerated
}

// handler answers the procedures of one service.
type handler struct {
	path       string
	procedures map[string]http.Handler
}

// Handle implements connecthttp.ServeMux.
func (h *handler) Handle(pattern string, procedure http.Handler) {
	if strings.HasSuffix(pattern, "/") {
		h.path = pattern
		return
	}
	h.procedures[pattern] = procedure
}

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	procedure, ok := h.procedures[r.URL.Path]
	if !ok {
		http.NotFound(w, r)
		return
	}
	procedure.ServeHTTP(w, r)
}

// serve runs the interceptors around a procedure, and prepares its error for the caller.
func (s settings) serve(next connect.ServerFunc) connect.ServerFunc {
	return func(ctx context.Context, spec connect.Spec, stream connect.ServerStream) error {
		request := &unaryRequest{ServerStream: stream}
		if spec.StreamType == connect.StreamTypeUnary {
			stream = request
		}
		err := intercept(ctx, s.handlers, spec.Procedure, func(ctx context.Context) error {
			err := next(ctx, spec, stream)
			if request.unreadable != nil {
				return nil
			}
			return err
		})
		if request.unreadable != nil {
			return request.unreadable
		}
		if err == nil {
			return nil
		}
		sendHint(ctx, spec, err)
		return public(err)
	}
}

// unaryRequest notes why a request could not be read. Senders act on that error's code.
type unaryRequest struct {
	connect.ServerStream
	unreadable error
}

func (r *unaryRequest) Receive(message any) error {
	r.unreadable = r.ServerStream.Receive(message)
	return r.unreadable
}

// RequestHeader returns a copy of the header of the request that a handler answers. It is empty
// for any other context.
func RequestHeader(ctx context.Context) http.Header {
	call, ok := connect.CallInfoForServerContext(ctx)
	if !ok {
		return http.Header{}
	}
	return maps.Collect(call.RequestHeader().All())
}

// WriteError refuses a request before any handler, in the protocol that the request uses.
func WriteError(w http.ResponseWriter, r *http.Request, err error) {
	if advice := ownHint(err); advice != "" {
		w.Header().Set(HintHeader, advice)
	}
	_ = connecthttp.NewErrorWriter().Write(w, r, err) // a caller who has gone reads nothing
}
