package api

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"connectrpc.com/connect/v2"

	"warren/api/warren/v1/warrenv1connect"
	"warren/internal/rpc"
)

// This tests internal/rpc, which may not import a generated service.
func TestGeneratedServiceIsSetUpAtItsFirstRequest(t *testing.T) {
	registrations := 0
	service := rpc.Service(func(server *connect.Server, h warrenv1connect.NodeServiceHandler) {
		registrations++
		warrenv1connect.RegisterNodeServiceHandler(server, h)
	})
	pattern, handler := service.Handler(warrenv1connect.UnimplementedNodeServiceHandler{})
	if pattern != "/"+warrenv1connect.NodeServiceName+"/" || registrations != 0 {
		t.Fatalf("the pattern is %q, after %d registrations", pattern, registrations)
	}
	for range 2 {
		request := httptest.NewRequestWithContext(t.Context(), http.MethodPost, warrenv1connect.NodeServiceStatusProcedure, strings.NewReader("{}"))
		request.Header.Set("Content-Type", "application/json")
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, request)
		if response.Code != http.StatusNotImplemented || registrations != 1 {
			t.Fatalf("the status is %d, after %d registrations", response.Code, registrations)
		}
	}
}
