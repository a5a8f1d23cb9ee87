package host

import (
	"bytes"
	"io"
	"net/http"
	"sync"

	"connectrpc.com/connect/v2"

	"warren/internal/rpc"
	"warren/node/fault"
)

// Client gives a client of another feature's local service. Each call is answered as for the
// local caller of its context, and a stream's messages arrive when it has ended. It may be made
// while the routes are.
func Client[C any](l Local, newClient func(*connect.Client) C) C {
	services := sync.OnceValue(func() http.Handler { return l.Services() })
	return newClient(rpc.Client(localAPI(services), "http://localhost", fault.Conversion()))
}

// localAPI carries calls to this node's own handlers.
type localAPI func() http.Handler

// Do implements rpc.HTTPClient.
func (l localAPI) Do(req *http.Request) (*http.Response, error) {
	w := &answer{header: http.Header{}, status: http.StatusOK}
	if req.Body == nil {
		req.Body = http.NoBody
	}
	l().ServeHTTP(w, req)
	return &http.Response{StatusCode: w.status, Header: w.header, Body: io.NopCloser(&w.Buffer)}, nil
}

// answer is an http.ResponseWriter in memory.
type answer struct {
	bytes.Buffer
	header http.Header
	status int
}

func (w *answer) Header() http.Header { return w.header }

func (w *answer) WriteHeader(status int) { w.status = status }

func (*answer) Flush() {}
