package ingress

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"

	browserv1 "warren/api/warren/browser/v1"
	"warren/feature/browsers/turnserver"
	"warren/node/host"
	"warren/node/peertls"
	"warren/node/rawconn"
	"warren/session"
)

// PassPath is the route on a technician's peer port to which the ingress passes a browser's
// connection.
const PassPath = "/browsers/pass"

const (
	maxConns          = 512
	maxConnsPerSource = 128

	// connectTimeout bounds the wait for a technician's node.
	connectTimeout = 5 * time.Second
	// idleTimeout is how long a connection may last without any bytes from the node reaching the
	// browser.
	idleTimeout = 2 * time.Minute
)

var errNoTechnician = errors.New("no technician in force has that name")

// Router is the ingress on one member. It routes each browser's connection to a technician's node
// or to the TURN server.
type Router struct {
	Host *host.Host
	// DeliverHere hands a connection to this machine's own technician. It is the handler of
	// PassPath, called without going through the network.
	DeliverHere func(context.Context, *browserv1.PassRequest, rawconn.Take) error
	TURN        turnserver.Server

	mu            sync.Mutex
	openConns     int
	connsBySource map[netip.Addr]int
}

// Run forwards browsers' connections until ctx ends. It returns at once if this machine is not an
// ingress.
func (r *Router) Run(ctx context.Context) error {
	if r.Host.Machine.Options.Ingress == "" {
		return nil
	}
	if err := r.checkIsIngress(); err != nil {
		return err
	}

	var forwarding sync.WaitGroup
	defer forwarding.Wait()
	for {
		select {
		case <-ctx.Done():
			return nil
		// Passed delivers the connections that the node's TLS port has received for the ingress.
		case browser := <-r.Host.Passed:
			if !r.acquireSlot(browser.Source) {
				_ = browser.Close()
				continue
			}
			forwarding.Go(func() {
				defer r.releaseSlot(browser.Source)
				if err := r.forwardConn(ctx, browser); err != nil {
					r.Host.Machine.Log.Debug("browser not passed on", "from", browser.RemoteAddr(), "err", err)
				}
			})
		}
	}
}

// acquireSlot counts a new connection from source. It returns false, and counts nothing, if a limit
// on connections has been reached.
func (r *Router) acquireSlot(source netip.Addr) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.openConns >= maxConns || r.connsBySource[source] >= maxConnsPerSource {
		return false
	}

	if r.connsBySource == nil {
		r.connsBySource = map[netip.Addr]int{}
	}
	r.openConns++
	r.connsBySource[source]++
	return true
}

func (r *Router) releaseSlot(source netip.Addr) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.openConns--
	r.connsBySource[source]--
	if r.connsBySource[source] == 0 {
		delete(r.connsBySource, source)
	}
}

// forwardConn connects a browser to its technician's node or to the TURN server. It returns when
// either side closes or ctx ends.
func (r *Router) forwardConn(ctx context.Context, browser peertls.Passed) error {
	if browser.TURN {
		return r.TURN.ServeTCP(ctx, browser)
	}

	defer browser.Close()
	node, err := r.dialTechnician(ctx, &browserv1.PassRequest{Name: browser.ServerName, Source: browser.RemoteAddr().String()})
	if err != nil {
		return err
	}

	stop := context.AfterFunc(ctx, func() {
		_ = browser.Close()
		_ = node.Close()
	})
	defer stop()
	joinConns(browser, node)
	return nil
}

// dialTechnician returns a connection to the node of the technician whom the request names, once
// that node has accepted it.
func (r *Router) dialTechnician(ctx context.Context, request *browserv1.PassRequest) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()

	self := &r.Host.Machine
	technician, ok := self.Trust().TechnicianByName(strings.TrimSuffix(request.GetName(), "."+self.Options.Ingress))
	if !ok || technician.Revoked || technician.Ended(time.Now()) {
		return nil, errNoTechnician
	}
	if technician.Node == self.ID {
		return r.dialSelf(ctx, request)
	}

	device, ok := self.Trust().Device(technician.Node)
	if !ok || device.Revoked {
		return nil, errNoTechnician
	}
	conn, err := r.Host.Peers.Dial(ctx, device)
	if err != nil {
		return nil, err
	}
	return rawconn.Dial(ctx, conn, "peer", PassPath, request)
}

// dialSelf is like dialTechnician, for the technician who works from this machine.
func (r *Router) dialSelf(ctx context.Context, request *browserv1.PassRequest) (net.Conn, error) {
	ingressEnd, nodeEnd, err := session.ConnPair(ctx)
	if err != nil {
		return nil, err
	}

	fromSelf := peertls.WithPeer(ctx, peertls.Peer{ID: r.Host.Machine.ID})
	if err := r.DeliverHere(fromSelf, request, func() (session.Conn, error) { return nodeEnd, nil }); err != nil {
		_ = ingressEnd.Close()
		_ = nodeEnd.Close()
		return nil, err
	}
	return ingressEnd, nil
}
