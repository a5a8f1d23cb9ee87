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

// URL is the placeholder base URL for requests whose transport chooses the controller.
const URL = "http://controller"

// RoundTripper adapts a function to http.RoundTripper.
type RoundTripper func(*http.Request) (*http.Response, error)

// RoundTrip implements http.RoundTripper.
func (f RoundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// Proxy returns a handler that forwards requests to a controller through send. A refusal, which is
// an error response with a hint for the user, is decoded and sent on in the requester's format.
func Proxy(send func(*http.Request) (*http.Response, error)) http.Handler {
	return &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme = "http"
			r.Out.URL.Host = r.In.Host
			// The browser's credentials are meant for this machine only.
			r.Out.Header.Del("Authorization")
			r.Out.Header.Del("Cookie")
		},
		Transport:      RoundTripper(send),
		ModifyResponse: sanitiseResponse,
		ErrorHandler:   Refuse,
		ErrorLog:       slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug), // it would log callers that have disconnected
	}
}

// sanitiseResponse turns a refusal into an error, and strips other responses down to their content.
// A browser may receive the response from the console's origin, where a controller must not set
// cookies or redirect.
func sanitiseResponse(res *http.Response) error {
	if res.Header.Get(rpc.HintHeader) != "" {
		return decodeRefusal(res)
	}

	maps.DeleteFunc(res.Header, func(name string, _ []string) bool {
		return !slices.Contains([]string{"Content-Type", "Content-Length", "Content-Encoding", "Connect-Content-Encoding", "Retry-After"}, name)
	})
	return nil
}

// decodeRefusal decodes an error response that rpc.Refuse or Refuse made.
func decodeRefusal(res *http.Response) error {
	const maxBody = 1 << 20
	body := struct {
		Code           connect.Code
		Message, Error string // Connect sets Message, and the Prometheus API sets Error
	}{Code: connect.CodeUnavailable}
	if err := json.NewDecoder(io.LimitReader(res.Body, maxBody)).Decode(&body); err != nil {
		return errors.New(res.Status)
	}
	return rpc.Refuse(body.Code, res.Header.Get(rpc.HintHeader), "%s", body.Message+body.Error)
}

// Refuse responds with err in the format that the caller expects: Connect's, or the Prometheus
// API's.
func Refuse(w http.ResponseWriter, r *http.Request, err error) {
	f := fault.Of(err)
	if f.Reason == NotReady { // the client should try another controller
		w.Header().Set(notReadyHeader, "1")
	}

	// A Connect path ends with a service and a procedure, and may have a prefix such as
	// /peer/notify.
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
	default: // all other kinds count as unavailable
	}

	text := f.Message
	if f.Hint != "" {
		text += "; try: " + f.Hint
	}

	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{"status": "error", "errorType": kind, "error": text})
}
