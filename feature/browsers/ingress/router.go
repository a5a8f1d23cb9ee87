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

// PassPath is the route of the peer port that takes a browser's connection.
const PassPath = "/browsers/pass"

const (
	maxConns          = 512
	maxConnsPerSource = 128

	// connectTimeout bounds the wait for a technician's node.
	connectTimeout = 5 * time.Second
	// idleTimeout ends a connection on which the node has had nothing delivered for so long.
	idleTimeout = 2 * time.Minute
)

var errNoTechnician = errors.New("no technician in force has that name")

// Router is the ingress on one member.
type Router struct {
	Host *host.Host
	// DeliverHere serves PassPath for the technician who works from this machine.
	DeliverHere func(context.Context, *browserv1.PassRequest, rawconn.Take) error
	TURN        turnserver.Server

	mu       sync.Mutex
	open     int
	bySource map[netip.Addr]int
}

// Run passes connections on until ctx ends. It returns at once if this machine is no ingress.
func (r *Router) Run(ctx context.Context) error {
	if r.Host.Machine.Options.Ingress == "" {
		return nil
	}
	if err := r.usable(); err != nil {
		return err
	}
	var passing sync.WaitGroup
	defer passing.Wait()
	for {
		select {
		case <-ctx.Done():
			return nil
		case browser := <-r.Host.Passed:
			if !r.admit(browser.Source) {
				_ = browser.Close()
				continue
			}
			passing.Go(func() {
				defer r.release(browser.Source)
				if err := r.pass(ctx, browser); err != nil {
					r.Host.Machine.Log.Debug("browser not passed on", "from", browser.RemoteAddr(), "err", err)
				}
			})
		}
	}
}

func (r *Router) admit(source netip.Addr) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.open >= maxConns || r.bySource[source] >= maxConnsPerSource {
		return false
	}
	if r.bySource == nil {
		r.bySource = map[netip.Addr]int{}
	}
	r.open++
	r.bySource[source]++
	return true
}

func (r *Router) release(source netip.Addr) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.open--
	r.bySource[source]--
	if r.bySource[source] == 0 {
		delete(r.bySource, source)
	}
}

// pass copies between a browser and its technician's node, or the TURN server, until either ends.
func (r *Router) pass(ctx context.Context, browser peertls.Passed) error {
	if browser.TURN {
		return r.TURN.ServeTCP(ctx, browser)
	}
	defer browser.Close()
	node, err := r.connect(ctx, &browserv1.PassRequest{Name: browser.ServerName, Source: browser.RemoteAddr().String()})
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() {
		_ = browser.Close()
		_ = node.Close()
	})
	defer stop()
	join(browser, node)
	return nil
}

// connect returns a connection that the technician's node has accepted.
func (r *Router) connect(ctx context.Context, request *browserv1.PassRequest) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	self := &r.Host.Machine
	technician, ok := self.Trust().TechnicianByName(strings.TrimSuffix(request.GetName(), "."+self.Options.Ingress))
	if !ok || technician.Revoked || technician.Ended(time.Now()) {
		return nil, errNoTechnician
	}
	if technician.Node == self.ID {
		return r.connectHere(ctx, request)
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

func (r *Router) connectHere(ctx context.Context, request *browserv1.PassRequest) (net.Conn, error) {
	near, far, err := session.ConnPair(ctx)
	if err != nil {
		return nil, err
	}
	fromSelf := peertls.WithPeer(ctx, peertls.Peer{ID: r.Host.Machine.ID})
	if err := r.DeliverHere(fromSelf, request, func() (session.Conn, error) { return far, nil }); err != nil {
		_ = near.Close()
		_ = far.Close()
		return nil, err
	}
	return near, nil
}
