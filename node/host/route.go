package host

import (
	"context"
	"net/http"

	"warren/internal/rpc"
	"warren/node/fault"
)

// Route is an HTTP handler that a feature serves on the local socket, for this machine's users, or
// on the peer port, for other members inside the overlay.
type Route struct {
	// Path is a pattern of http.ServeMux.
	Path    string
	Handler http.Handler
	// Raw marks a local route that takes over the connection. Web pages cannot reach it, and its
	// handler has to call Local.Guard.
	Raw bool
	// Anybody marks a local route that serves every local user, not only the users that the node
	// authorises.
	Anybody bool
	// Limited marks a route of the peer port that also serves limited peers. They have a tunnel to
	// this machine but no grant in the policy, and may use no other routes.
	Limited bool
}

// Service returns the route for a path and a handler from package rpc.
func Service(path string, h http.Handler) Route { return Route{Path: path, Handler: h} }

// compressFrom is the size from which a message to another machine is compressed, in bytes.
// Compressing the echo of a keystroke takes longer than sending it.
const compressFrom = 4 << 10

// MaxPeerMessage is the usual bound for PeerOptions, in bytes.
const MaxPeerMessage = 128 << 10

// PeerOptions returns the options for a service that other machines call, with messages of at most
// limit bytes.
func PeerOptions(limit int) []rpc.Option {
	return []rpc.Option{
		fault.Conversion(), rpc.ReadLimit(limit),
		rpc.CompressFrom(compressFrom),
	}
}

// Local holds what a feature needs to build its local routes. Only the users that the node
// authorises reach those routes, unless Route.Anybody is set. Each handler makes any further access
// checks with package caller.
type Local struct {
	// Options returns the options for a local service. While Joined returns an error, they refuse
	// every call with that error, except calls of the procedures in withoutMesh.
	Options func(withoutMesh ...string) rpc.Option
	// Joined returns nil while the features are running, and otherwise the reason why they are not.
	Joined func() error
	// Guard calls serve if the node authorises the caller, and logs the error.
	Guard func(ctx context.Context, path string, serve func() error) error
}
