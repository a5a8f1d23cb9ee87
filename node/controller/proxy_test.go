package controller

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/internal/rpc"
	"warren/node/fault"
)

func answeredBy(h http.HandlerFunc) RoundTripper {
	return func(r *http.Request) (*http.Response, error) {
		w := httptest.NewRecorder()
		h(w, r)
		return w.Result(), nil
	}
}

func TestControllersDoNotSteerBrowsers(t *testing.T) {
	w := httptest.NewRecorder()
	r := httptest.NewRequest(http.MethodPost, "/warren.fleet.v1.QueryService/Any", nil)
	r.Header.Set("Authorization", "Bearer of the page")
	Proxy(answeredBy(func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Authorization"); got != "" {
			t.Errorf("the controller is shown %q", got)
		}
		w.Header().Set("Set-Cookie", "a=b")
		http.Redirect(w, r, "/elsewhere", http.StatusTemporaryRedirect)
	})).ServeHTTP(w, r)
	if len(w.Header()) > 0 {
		t.Errorf("the browser gets %v", w.Header())
	}
}

func TestRefusalsKeepTheirHint(t *testing.T) {
	proxy := Proxy(answeredBy(func(w http.ResponseWriter, r *http.Request) {
		rpc.WriteError(w, r, rpc.Refuse(connect.CodeNotFound, "another", "no such thing"))
	}))
	client := fleetv1connect.NewDeliveryServiceClient(rpc.Client(&http.Client{Transport: answeredBy(proxy.ServeHTTP)}, URL))
	_, err := client.Deliver(t.Context(), &fleetv1.Batch{})
	if f := fault.Of(err); f == nil || f.Kind != fault.NotFound || f.Message != "no such thing" || f.Hint != "another" {
		t.Errorf("%#v", f)
	}
}
