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

// Definition represents a service that the schemas define. H is the interface of its
// implementations.
type Definition[H any] struct{ register func(*connect.Server, H) }

// Service returns the Definition for a service's generated Register function. It is separate from
// Handler because Go cannot infer H from that function and an implementation together.
func Service[H any](register func(*connect.Server, H)) Definition[H] { return Definition[H]{register} }

// Handler returns an HTTP handler that serves implementation, and the service's path as a pattern
// for an http.ServeMux.
//
// The procedures of a generated service are set up at its first request. Most nodes never get a
// request for most services, whose handlers and parsed schemas would take 2.5 MB.
func (d Definition[H]) Handler(implementation H, options ...Option) (pattern string, _ http.Handler) {
	s := newSettings(options)
	mounted := sync.OnceValue(func() *procedureMux {
		server := connect.NewServer(s.wrapProcedure)
		d.register(server, implementation)
		h := &procedureMux{procedures: map[string]http.Handler{}}
		connecthttp.Mount(h, server, s.httpOptions...)
		return h
	})

	// The path of a service that is not generated cannot be derived from its name, so such a
	// service is set up at once.
	pattern, isGenerated := generatedPath(reflect.TypeFor[H]())
	if !isGenerated {
		pattern = mounted().path
	}
	return pattern, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { mounted().ServeHTTP(w, r) })
}

// generatedPath derives a service's path from the name of its generated interface, such as
// "/warren.job.v1.JobService/" for JobServiceHandler in warren/api/warren/job/v1/jobv1connect. This
// works because buf's linter ensures that a schema's folder matches its package.
func generatedPath(handlerInterface reflect.Type) (_ string, isGenerated bool) {
	folder, isGenerated := strings.CutPrefix(path.Dir(handlerInterface.PkgPath()), "warren/api/")
	service := strings.TrimSuffix(handlerInterface.Name(), "Handler")
	return "/" + strings.ReplaceAll(folder, "/", ".") + "." + service + "/", isGenerated
}

// procedureMux routes requests to the procedures of one service.
type procedureMux struct {
	path       string
	procedures map[string]http.Handler
}

// Handle implements connecthttp.ServeMux.
func (h *procedureMux) Handle(pattern string, procedure http.Handler) {
	// A pattern that ends in a slash is the path of the whole service, and not a procedure.
	if strings.HasSuffix(pattern, "/") {
		h.path = pattern
		return
	}
	h.procedures[pattern] = procedure
}

func (h *procedureMux) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	procedure, ok := h.procedures[r.URL.Path]
	if !ok {
		http.NotFound(w, r)
		return
	}
	procedure.ServeHTTP(w, r)
}

// wrapProcedure returns a function that runs the interceptors around a procedure, and prepares the
// procedure's error for the caller.
func (s settings) wrapProcedure(next connect.ServerFunc) connect.ServerFunc {
	return func(ctx context.Context, spec connect.Spec, stream connect.ServerStream) error {
		request := &unaryRequest{ServerStream: stream}
		if spec.StreamType == connect.StreamTypeUnary {
			stream = request
		}

		err := runIntercepted(ctx, s.handlerInterceptors, spec.Procedure, func(ctx context.Context) error {
			err := next(ctx, spec, stream)
			// Hide the error of an unreadable request from the interceptors. It is returned
			// unchanged below.
			if request.readErr != nil {
				return nil
			}
			return err
		})

		if request.readErr != nil {
			return request.readErr
		}
		if err == nil {
			return nil
		}
		sendHint(ctx, spec, err)
		return toWireError(err)
	}
}

// unaryRequest records the error if a unary request cannot be read. That error is returned
// unchanged, because senders act on its code.
type unaryRequest struct {
	connect.ServerStream
	readErr error
}

func (r *unaryRequest) Receive(message any) error {
	r.readErr = r.ServerStream.Receive(message)
	return r.readErr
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

// WriteError answers a request with err before it has reached a handler, in the protocol that the
// request uses.
func WriteError(w http.ResponseWriter, r *http.Request, err error) {
	if advice := localHint(err); advice != "" {
		w.Header().Set(HintHeader, advice)
	}
	_ = connecthttp.NewErrorWriter().Write(w, r, err) // fails only if the caller has gone
}
