package web

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"warren/fleet/poller/kind/kindtest"
)

func TestConformance(t *testing.T) {
	for _, start := range []func(http.Handler) *httptest.Server{httptest.NewServer, httptest.NewTLSServer} {
		server := start(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		defer server.Close()
		kindtest.Run(t, Kind(), kindtest.Device{Target: server.URL, Secret: "open-sesame", Options: map[string]string{"insecure": "true"}})
	}
}
