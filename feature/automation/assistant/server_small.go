//go:build small

package assistant

import (
	"context"
	"io"
	"net/http"

	"connectrpc.com/connect/v2"

	"warren/internal/rpc"
	"warren/node/fault"
)

func errNoMCPServer() error {
	return fault.New(fault.Unavailable, "the small package of warren has no MCP server").Try("the full package on this machine")
}

// Serve fails, since this build has no MCP server.
func Serve(context.Context, *connect.Client, string, io.Reader, io.Writer) error {
	return errNoMCPServer()
}

// Handler refuses every request, since this build has no MCP server.
func Handler(*connect.Client, string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { rpc.WriteError(w, r, fault.Wire(errNoMCPServer())) })
}
