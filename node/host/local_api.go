package host

import (
	"bytes"
	"io"
	"net/http"
	"sync/atomic"

	"connectrpc.com/connect/v2"

	"warren/internal/rpc"
	"warren/node/fault"
)

// LocalAPI calls the node's local services without leaving the process, for features that do what
// a person could do command by command. A call is answered as if the local caller of its context
// had made it on the socket, with the same access checks and errors.
//
// Only feature/all.go makes one, and gives each feature the clients that it declares. The zero
// value is ready.
type LocalAPI struct{ services atomic.Pointer[http.Handler] }

// Feature returns a Feature that must be among the node's features, so that the core connects a to
// its services.
func (a *LocalAPI) Feature() Feature { return Feature{localAPI: a} }

// Client returns the Connect client from which generated service clients are built. It may be
// called before a is connected. The messages of a stream arrive only when the stream has ended.
func (a *LocalAPI) Client() *connect.Client {
	return rpc.Client(inProcess{a}, "http://localhost", fault.Conversion())
}

// ConnectLocalAPI makes services answer the calls of the features' LocalAPI, if they have one. The
// core calls it before any part runs.
func (all Features) ConnectLocalAPI(services http.Handler) {
	for _, f := range all {
		if f.localAPI != nil {
			f.localAPI.services.Store(&services)
		}
	}
}

// inProcess hands requests directly to the handler of the local services.
type inProcess struct{ api *LocalAPI }

// Do implements rpc.HTTPClient.
func (p inProcess) Do(req *http.Request) (*http.Response, error) {
	services := p.api.services.Load()
	if services == nil {
		return nil, fault.New(fault.Unavailable, "this node does not serve its local API yet").Try("again in a moment")
	}
	if req.Body == nil {
		req.Body = http.NoBody
	}

	w := &responseBuffer{header: http.Header{}, status: http.StatusOK}
	(*services).ServeHTTP(w, req)
	return &http.Response{StatusCode: w.status, Header: w.header, Body: io.NopCloser(&w.Buffer)}, nil
}

// responseBuffer is an http.ResponseWriter in memory.
type responseBuffer struct {
	bytes.Buffer
	header http.Header
	status int
}

func (w *responseBuffer) Header() http.Header { return w.header }

func (w *responseBuffer) WriteHeader(status int) { w.status = status }

func (*responseBuffer) Flush() {}
