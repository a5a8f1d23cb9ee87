//go:build unix

package main

import (
	"context"
	"net/http"
	"strings"
	"testing"

	customerv1 "warren/api/warren/customer/v1"
	"warren/api/warren/customer/v1/customerv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/internal/rpc"
	"warren/node/peertls"
	"warren/node/platform"
)

// fakeSlowNode is a node whose controllers answer only once the revocation has been made.
type fakeSlowNode struct {
	warrenv1connect.UnimplementedNodeServiceHandler
	revoked chan struct{}
}

func (n fakeSlowNode) Revoke(_ context.Context, req *warrenv1.RevokeRequest) (*warrenv1.RevokeResponse, error) {
	if !req.GetDryRun() {
		close(n.revoked)
	}
	return &warrenv1.RevokeResponse{Kind: "technician", Name: "ben"}, nil
}

// fakeSlowHandOver answers only after the revocation.
type fakeSlowHandOver struct {
	customerv1connect.UnimplementedOffboardingServiceHandler
	revoked chan struct{}
}

func (n fakeSlowHandOver) HandOver(ctx context.Context, _ *customerv1.HandOverRequest) (*customerv1.Offboarding, error) {
	select {
	case <-n.revoked:
		return &customerv1.Offboarding{Items: []*endedItem{{Kind: "job", Name: "nightly"}}}, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func TestADecidedRevocationDoesNotWaitForTheControllers(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	l, err := platform.Listen(t.Context(), platform.Dir(dir))
	if err != nil {
		t.Fatal(err)
	}
	node, mux := fakeSlowNode{revoked: make(chan struct{})}, http.NewServeMux()
	mux.Handle(rpc.Service(warrenv1connect.RegisterNodeServiceHandler).Handler(node))
	mux.Handle(rpc.Service(customerv1connect.RegisterOffboardingServiceHandler).Handler(fakeSlowHandOver{revoked: node.revoked}))
	server := peertls.Server(mux, nil)
	go func() { _ = server.Serve(l) }()
	defer server.Close()

	var said strings.Builder
	code := run([]string{"--state", dir, "revoke", "ben", "--reason", "stolen", "--yes"}, streams{out: &said, err: &said})
	if code != 0 || !strings.Contains(said.String(), "nightly") || !strings.Contains(said.String(), "Revoked technician ben") {
		t.Errorf("exit code %d, and it said:\n%s", code, &said)
	}
}
