package engine

import (
	"context"
	"io"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"tailscale.com/tailcfg"

	"warren/internal/retry"
	"warren/internal/webproxy"
)

const (
	// bridgeTimeout is how long a proxy may take to connect to a relay.
	bridgeTimeout = 10 * time.Second
	// maxBridged bounds the connections of one bridge, to which every local user can connect.
	maxBridged = 16
)

// proxyBridges connect Tailscale's tunnel library to relays through a web proxy. Each bridge
// listens on loopback and forwards bytes to one relay address; TLS still runs from the library to
// the relay. The library's own proxy support is one setting for the whole process, and never tries
// a direct connection.
type proxyBridges struct {
	proxy *webproxy.Proxy
	log   *slog.Logger

	mu      sync.Mutex
	open    map[string]bridge // keyed by the relay's address; nil after close
	running sync.WaitGroup
}

type bridge struct {
	port int
	stop context.CancelFunc
}

// addProxyNodes adds the bridges to m, the library's list of relays. In m each relay is a region,
// whose nodes are the addresses to try in turn; the bridges come last. ownRegion is this machine's
// own relay, which needs no proxy. Bridges that m no longer needs are stopped.
func (b *proxyBridges) addProxyNodes(m *tailcfg.DERPMap, ownRegion int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.proxy == nil || b.open == nil || m == nil {
		return
	}

	used := map[string]bool{}
	for number, region := range m.Regions {
		if number&^twinRegionBit == ownRegion { // a relay's second region differs only in this bit
			continue
		}

		added := map[string]bool{}
		for _, n := range region.Nodes {
			address := net.JoinHostPort(strings.Trim(n.HostName, "[]"), strconv.Itoa(n.DERPPort))
			// If the proxy settings forbid a direct connection, the original node serves only STUN.
			mayUseProxy, mayDialDirectly := b.proxy.RoutesTo(address)
			n.STUNOnly = !mayDialDirectly
			if !mayUseProxy || added[address] {
				continue
			}

			port, err := b.ensureBridge(address)
			if err != nil {
				b.log.Warn("opened no way to a relay through the proxy", "err", err)
				continue
			}
			used[address] = true
			added[address] = true
			region.Nodes = append(region.Nodes, &tailcfg.DERPNode{
				Name: n.Name + "-proxy", RegionID: number, HostName: n.HostName, CertName: n.CertName,
				IPv4: "127.0.0.1", IPv6: "none", DERPPort: port, STUNPort: -1,
			})
		}
	}

	for address, unused := range b.open {
		if !used[address] {
			unused.stop()
			delete(b.open, address)
		}
	}
}

// ensureBridge returns the loopback port of the bridge to address, and opens the bridge if needed.
func (b *proxyBridges) ensureBridge(address string) (int, error) {
	if known, ok := b.open[address]; ok {
		return known.port, nil
	}

	l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return 0, err
	}

	at, _ := l.Addr().(*net.TCPAddr)
	ctx, stop := context.WithCancel(context.Background())
	b.open[address] = bridge{at.Port, stop}
	b.running.Go(func() { b.acceptConns(ctx, l, address) })
	return at.Port, nil
}

func (b *proxyBridges) acceptConns(ctx context.Context, l net.Listener, address string) {
	context.AfterFunc(ctx, func() { _ = l.Close() })
	slots := make(chan struct{}, maxBridged)
	for ctx.Err() == nil {
		local, err := l.Accept()
		if err != nil { // closed, or out of descriptors
			retry.Pause(ctx, time.Second)
			continue
		}

		select {
		case slots <- struct{}{}:
			b.running.Go(func() {
				b.forwardConn(ctx, local, address)
				<-slots
			})
		default:
			_ = local.Close()
		}
	}
}

// forwardConn forwards one connection through the proxy, until either side closes or ctx ends.
func (b *proxyBridges) forwardConn(ctx context.Context, local net.Conn, address string) {
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp()
	context.AfterFunc(ctx, func() { _ = local.Close() })

	dialling, cancel := context.WithTimeout(ctx, bridgeTimeout)
	defer cancel()
	upstream, err := b.proxy.Dial(dialling, address)
	if err != nil {
		b.log.Debug("reached no relay through the proxy", "err", err)
		return
	}
	context.AfterFunc(ctx, func() { _ = upstream.Close() })

	b.running.Go(func() {
		_, _ = io.Copy(upstream, local)
		hangUp()
	})
	_, _ = io.Copy(local, upstream)
}

func (b *proxyBridges) close() {
	b.mu.Lock()
	for _, open := range b.open {
		open.stop()
	}
	b.open = nil
	b.mu.Unlock()
	b.running.Wait()
}
