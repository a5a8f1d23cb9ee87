//go:build linux || darwin

package cli

import (
	"context"
	"net/http"

	"github.com/rogpeppe/go-internal/testscript"

	"warren/node/peertls"
	"warren/node/platform"
)

// fakeOlderNode answers at the state folder's socket, and knows none of the services.
func fakeOlderNode(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) == 0, "oldernode")
	dir := platform.Dir(ts.Getenv("WARREN_STATE"))
	ts.Check(dir.Create())
	socket, err := platform.Listen(context.Background(), dir)
	ts.Check(err)
	server := peertls.Server(http.NotFoundHandler(), nil)
	ts.Defer(func() { server.Close() })
	go func() { _ = server.Serve(socket) }()
}
