package controller

import (
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httputil"
	"path"
	"slices"
	"strings"

	"connectrpc.com/connect/v2"

	"warren/internal/rpc"
	"warren/node/fault"
)

// URL is the base of requests whose transport knows where they go.
const URL = "http://controller"

// RoundTripper is a function as an http.RoundTripper.
type RoundTripper func(*http.Request) (*http.Response, error)

// RoundTrip implements http.RoundTripper.
func (f RoundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// Proxy passes requests on as they are. Refusals come back as faults.
func Proxy(send func(*http.Request) (*http.Response, error)) http.Handler {
	return &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme = "http"
			r.Out.URL.Host = r.In.Host
			// A page's bearer is for this machine alone.
			r.Out.Header.Del("Authorization")
			r.Out.Header.Del("Cookie")
		},
		Transport:      RoundTripper(send),
		ModifyResponse: screen,
		ErrorHandler:   Refuse,
		ErrorLog:       slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug), // of callers that have gone
	}
}

// screen passes on an answer's content alone. It may reach a browser as the console's
// own, where no controller is to set cookies or send anybody elsewhere.
func screen(res *http.Response) error {
	if res.Header.Get(rpc.HintHeader) != "" {
		return refusalIn(res)
	}
	maps.DeleteFunc(res.Header, func(name string, _ []string) bool {
		return !slices.Contains([]string{"Content-Type", "Content-Length", "Content-Encoding", "Connect-Content-Encoding", "Retry-After"}, name)
	})
	return nil
}

// refusalIn reads an error that rpc.Refuse or Refuse made.
func refusalIn(res *http.Response) error {
	const longest = 1 << 20
	said := struct {
		Code           connect.Code
		Message, Error string
	}{Code: connect.CodeUnavailable}
	if err := json.NewDecoder(io.LimitReader(res.Body, longest)).Decode(&said); err != nil {
		return errors.New(res.Status)
	}
	return rpc.Refuse(said.Code, res.Header.Get(rpc.HintHeader), "%s", said.Message+said.Error)
}

// Refuse answers with err in the form that the caller reads: Connect's, or that of
// the Prometheus API.
func Refuse(w http.ResponseWriter, r *http.Request, err error) {
	f := fault.Of(err)
	if f.Reason == NotReady {
		w.Header().Set(notReadyHeader, "1")
	}
	// A Connect path ends with a service and a procedure, and may have a prefix such as /peer/notify.
	if service := path.Base(path.Dir(r.URL.Path)); strings.HasPrefix(service, "warren.") {
		rpc.WriteError(w, r, fault.Wire(f))
		return
	}
	status := http.StatusServiceUnavailable
	kind := "unavailable"
	switch f.Kind {
	case fault.Denied:
		status = http.StatusForbidden
		kind = "forbidden"
	case fault.Invalid:
		status = http.StatusBadRequest
		kind = "bad_data"
	default:
	}
	text := f.Message
	if f.Hint != "" {
		text += "; try: " + f.Hint
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{"status": "error", "errorType": kind, "error": text})
}
