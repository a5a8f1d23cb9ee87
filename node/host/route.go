package host

import (
	"context"
	"net/http"

	"warren/internal/rpc"
	"warren/node/fault"
)

// Route is a handler and where it answers.
type Route struct {
	// Path is a pattern of http.ServeMux.
	Path    string
	Handler http.Handler
	// Raw is a local route that takes over the connection. Pages do not get it, and its
	// handler has to call Local.Guard.
	Raw bool
	// Anybody is a local route that answers every local user, and not only those whom the node knows.
	Anybody bool
	// Limited is a route of the peer port that also answers limited peers: see plan.Self.
	Limited bool
}

// Service is the route for a path and a handler from package rpc.
func Service(path string, h http.Handler) Route { return Route{Path: path, Handler: h} }

// compressFrom is the size from which a message to another machine is
// compressed, in bytes. Compressing a key's echo took longer than the way.
const compressFrom = 4 << 10

// MaxPeerMessage is the usual bound for PeerOptions, in bytes.
const MaxPeerMessage = 128 << 10

// PeerOptions are for a service that answers other machines, with messages of at most
// limit bytes.
func PeerOptions(limit int) []rpc.Option {
	return []rpc.Option{
		fault.Conversion(), rpc.ReadLimit(limit),
		rpc.CompressFrom(compressFrom),
	}
}

// Local is what local routes are made with. Only users whom the node answers to reach
// them, but for Route.Anybody; what more they may do is for the handler to decide, by package caller.
type Local struct {
	// Options gives the options of a local service. While Joined has an error, they refuse every
	// call with it, except those of the procedures that work without a mesh.
	Options func(withoutMesh ...string) rpc.Option
	// Joined is nil while the features run, and else says why they do not.
	Joined func() error
	// Guard calls serve if the node answers to the caller, and logs the error.
	Guard func(ctx context.Context, path string, serve func() error) error
}
