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

// Unreached is the reason of an error where no connection came about, so that
// nothing was begun.
const Unreached = "unreached"

// Controller speaks to one controller as a member.
type Controller struct {
	warrenv1connect.ControllerServiceClient
	// Council is for other controllers, and for admins' nodes.
	Council   warrenv1connect.CouncilServiceClient
	transport *http.Transport
}

// NewController prepares a client of the controller id at the addresses.
func NewController(via *webproxy.Proxy, key identity.NodeKey, id identity.NodeID, addresses []string) *Controller {
	hc, t := over(via, key, id, peertls.Node, addresses)
	return &Controller{
		ControllerServiceClient: warrenv1connect.NewControllerServiceClient(rpc.Client(hc, "http://controller", Options()...)),
		Council:                 warrenv1connect.NewCouncilServiceClient(rpc.Client(hc, "http://controller", Options()...)),
		transport:               t,
	}
}

// Close drops the connection.
func (c *Controller) Close() { c.transport.CloseIdleConnections() }

// Witness asks one controller about its audit log, as a member.
type Witness struct {
	warrenv1connect.WitnessServiceClient
	transport *http.Transport
}

// NewWitness prepares a client of the controller id at the addresses.
func NewWitness(via *webproxy.Proxy, key identity.NodeKey, id identity.NodeID, addresses []string) *Witness {
	hc, t := over(via, key, id, peertls.Node, addresses)
	return &Witness{
		WitnessServiceClient: warrenv1connect.NewWitnessServiceClient(rpc.Client(hc, "http://controller", Options()...)),
		transport:            t,
	}
}

// Close drops the connection.
func (w *Witness) Close() { w.transport.CloseIdleConnections() }

// NewCatchUp prepares a client of the controller id, and gives the function that drops its
// connection. A machine that the controller does not know has to use the protocol peertls.Enrol.
func NewCatchUp(via *webproxy.Proxy, key identity.NodeKey, id identity.NodeID, protocol string, addresses []string) (warrenv1connect.CatchUpServiceClient, func()) {
	hc, t := over(via, key, id, protocol, addresses)
	return warrenv1connect.NewCatchUpServiceClient(rpc.Client(hc, "http://controller", Options()...)), t.CloseIdleConnections
}

// Enrol speaks to one controller as a newcomer.
type Enrol struct {
	warrenv1connect.EnrolServiceClient
	transport *http.Transport
}

// NewEnrol prepares a newcomer's client of the controller id.
func NewEnrol(via *webproxy.Proxy, key identity.NodeKey, id identity.NodeID, addresses []string) *Enrol {
	hc, t := over(via, key, id, peertls.Enrol, addresses)
	return &Enrol{
		EnrolServiceClient: warrenv1connect.NewEnrolServiceClient(rpc.Client(hc, "http://controller", Uncompressed()...)),
		transport:          t,
	}
}

// Close drops the connection.
func (e *Enrol) Close() { e.transport.CloseIdleConnections() }

func over(via *webproxy.Proxy, key identity.NodeKey, id identity.NodeID, protocol string, addresses []string) (*http.Client, *http.Transport) {
	t := Transport(via, key, id, protocol, func() []string { return addresses })
	return &http.Client{Transport: t}, t
}

// Transport is the way to the controller id, wherever it is when it is dialled. via may be nil.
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

// Unanswered is for people, where none of the controllers answered; last is
// what the last one said.
func Unanswered(last error) error {
	if last == nil {
		last = errors.New("none is known")
	}
	var f *fault.Error
	for at := last; errors.As(at, &f); at = f.Err {
		if f.Reason == Unreached && errors.Unwrap(f.Err) != nil {
			last = errors.Unwrap(f.Err) // which of them it was helps nobody
		}
	}
	return fault.New(fault.Unavailable, "no controller answers: %w", last).Try("warren status").Because("no-controller")
}

// maxMessage bounds one message of a controller or a peer: a whole View of a
// large mesh.
const maxMessage = 64 << 20

// Options are those of every client of another machine.
func Options() []rpc.Option {
	return []rpc.Option{
		fault.Conversion(),
		rpc.ReadLimit(maxMessage),
	}
}

// Uncompressed are the Options for answers that a controller sends to thousands of machines.
// Compressing the trust log for each of them would take most of its time.
func Uncompressed() []rpc.Option {
	return append(Options(), rpc.Uncompressed())
}
