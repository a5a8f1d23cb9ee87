package client

import (
	"context"
	"errors"
	"net"
	"net/http"

	"warren/api/warren/v1/warrenv1connect"
	"warren/internal/rpc"
	"warren/internal/webproxy"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/peertls"
)

// These clients call a controller's TLS port directly, outside the tunnels. In every constructor,
// key authenticates this machine, id is the controller that must answer at one of the addresses,
// and via is a web proxy or nil.

// Unreached is the error reason for a connection that could not be established, which means that
// the request had no effect.
const Unreached = "unreached"

// Controller is a member's client of one controller.
type Controller struct {
	warrenv1connect.ControllerServiceClient
	// Council is the service for Raft's cluster, which other controllers and admins' nodes call.
	Council   warrenv1connect.CouncilServiceClient
	transport *http.Transport
}

// NewController returns a client of the controller id at the addresses.
func NewController(via *webproxy.Proxy, key identity.NodeKey, id identity.NodeID, addresses []string) *Controller {
	hc, t := newHTTPClient(via, key, id, peertls.Node, addresses)
	return &Controller{
		ControllerServiceClient: warrenv1connect.NewControllerServiceClient(rpc.Client(hc, "http://controller", Options()...)),
		Council:                 warrenv1connect.NewCouncilServiceClient(rpc.Client(hc, "http://controller", Options()...)),
		transport:               t,
	}
}

// Close drops the connection.
func (c *Controller) Close() { c.transport.CloseIdleConnections() }

// Witness is a member's client for querying one controller about its audit log.
type Witness struct {
	warrenv1connect.WitnessServiceClient
	transport *http.Transport
}

// NewWitness returns a client of the controller id at the addresses.
func NewWitness(via *webproxy.Proxy, key identity.NodeKey, id identity.NodeID, addresses []string) *Witness {
	hc, t := newHTTPClient(via, key, id, peertls.Node, addresses)
	return &Witness{
		WitnessServiceClient: warrenv1connect.NewWitnessServiceClient(rpc.Client(hc, "http://controller", Options()...)),
		transport:            t,
	}
}

// Close drops the connection.
func (w *Witness) Close() { w.transport.CloseIdleConnections() }

// NewCatchUp returns a client for sending a restored controller the records that it has lost, and a
// function that closes its connection. A machine that the controller does not know has to use the
// protocol peertls.Enrol.
func NewCatchUp(via *webproxy.Proxy, key identity.NodeKey, id identity.NodeID, protocol string, addresses []string) (warrenv1connect.CatchUpServiceClient, func()) {
	hc, t := newHTTPClient(via, key, id, protocol, addresses)
	return warrenv1connect.NewCatchUpServiceClient(rpc.Client(hc, "http://controller", Options()...)), t.CloseIdleConnections
}

// Enrol is the client with which a joining machine calls one controller.
type Enrol struct {
	warrenv1connect.EnrolServiceClient
	transport *http.Transport
}

// NewEnrol returns a joining machine's client of the controller id.
func NewEnrol(via *webproxy.Proxy, key identity.NodeKey, id identity.NodeID, addresses []string) *Enrol {
	hc, t := newHTTPClient(via, key, id, peertls.Enrol, addresses)
	return &Enrol{
		EnrolServiceClient: warrenv1connect.NewEnrolServiceClient(rpc.Client(hc, "http://controller", Uncompressed()...)),
		transport:          t,
	}
}

// Close drops the connection.
func (e *Enrol) Close() { e.transport.CloseIdleConnections() }

func newHTTPClient(via *webproxy.Proxy, key identity.NodeKey, id identity.NodeID, protocol string, addresses []string) (*http.Client, *http.Transport) {
	t := Transport(via, key, id, protocol, func() []string { return addresses })
	return &http.Client{Transport: t}, t
}

// Transport returns an HTTP transport to the controller id. It calls addresses at each dial, so the
// controller may move. via may be nil.
func Transport(via *webproxy.Proxy, key identity.NodeKey, id identity.NodeID, protocol string, addresses func() []string) *http.Transport {
	return peertls.Transport(func(ctx context.Context) (net.Conn, error) {
		c, err := peertls.DialVia(ctx, via, key, id, protocol, addresses())
		if err != nil {
			hint := "warren up there; this machine must be able to reach its address"
			if proxy := (*webproxy.Error)(nil); errors.As(err, &proxy) {
				hint = proxy.Hint
			}
			return nil, fault.New(fault.Unavailable, "controller %s does not answer: %w", id.Short(), err).Because(Unreached).Try("%s", hint)
		}
		return c, nil
	})
}

// Unanswered returns the error to show when no controller responded. last is the error from the
// last controller that was tried.
func Unanswered(last error) error {
	code := fault.NoController
	if last == nil {
		last = errors.New("none is known")
	} else if fault.Of(last).Reason != Unreached {
		code = fault.InDoubt
	}

	var f *fault.Error
	for cause := last; errors.As(cause, &f); cause = f.Err {
		if f.Reason == Unreached && errors.Unwrap(f.Err) != nil {
			last = errors.Unwrap(f.Err) // drop the controller's ID, which does not help the user
		}
	}
	return fault.New(fault.Unavailable, "no controller answers: %w", last).Try("warren status").Because("no-controller").Says(code)
}

// maxMessage bounds one message of a controller or a peer. It fits the whole state of a large mesh.
const maxMessage = 64 << 20

// Options returns the options for every client of another machine.
func Options() []rpc.Option {
	return []rpc.Option{
		fault.Conversion(),
		rpc.ReadLimit(maxMessage),
	}
}

// Uncompressed returns the Options for responses that a controller sends to thousands of machines.
// Compressing the trust log for each of them would take most of its time.
func Uncompressed() []rpc.Option {
	return append(Options(), rpc.Uncompressed())
}
