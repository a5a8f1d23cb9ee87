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
	// bridgeTimeout bounds what a proxy may take to reach a relay.
	bridgeTimeout = 10 * time.Second
	// maxBridged bounds the connections of one bridge, to which every local user can connect.
	maxBridged = 16
)

// bridges lead the library to relays through a web proxy. Each listens on loopback and passes
// bytes on to one relay's address; TLS still runs from the library to the relay. The library's
// own support for proxies is one setting for the whole process, and never tries the direct way.
type bridges struct {
	proxy *webproxy.Proxy
	log   *slog.Logger

	mu      sync.Mutex
	open    map[string]bridge // by the relay's address; nil once they are closed
	running sync.WaitGroup
}

type bridge struct {
	port int
	stop context.CancelFunc
}

// add gives each region but own the nodes that lead through the proxy. They come after the direct
// ones, which serve only STUN where the proxy is the only way. Bridges that m has no use for end.
func (b *bridges) add(m *tailcfg.DERPMap, own int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.proxy == nil || b.open == nil || m == nil {
		return
	}
	used := map[string]bool{}
	for number, region := range m.Regions {
		if number&^twin == own {
			continue
		}
		added := map[string]bool{}
		for _, n := range region.Nodes {
			address := net.JoinHostPort(strings.Trim(n.HostName, "[]"), strconv.Itoa(n.DERPPort))
			proxied, direct := b.proxy.Ways(address)
			n.STUNOnly = !direct
			if !proxied || added[address] {
				continue
			}
			port, err := b.port(address)
			if err != nil {
				b.log.Warn("opened no way to a relay through the proxy", "err", err)
				continue
			}
			used[address], added[address] = true, true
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

// port is where the bridge to an address listens. It opens one where there is none.
func (b *bridges) port(address string) (int, error) {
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
	b.running.Go(func() { b.serve(ctx, l, address) })
	return at.Port, nil
}

func (b *bridges) serve(ctx context.Context, l net.Listener, address string) {
	context.AfterFunc(ctx, func() { _ = l.Close() })
	slots := make(chan struct{}, maxBridged)
	for ctx.Err() == nil {
		near, err := l.Accept()
		if err != nil { // closed, or out of descriptors
			retry.Pause(ctx, time.Second)
			continue
		}
		select {
		case slots <- struct{}{}:
			b.running.Go(func() {
				b.carry(ctx, near, address)
				<-slots
			})
		default:
			_ = near.Close()
		}
	}
}

// carry passes one connection on, until either side or ctx ends.
func (b *bridges) carry(ctx context.Context, near net.Conn, address string) {
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp()
	context.AfterFunc(ctx, func() { _ = near.Close() })
	dialling, cancel := context.WithTimeout(ctx, bridgeTimeout)
	defer cancel()
	far, err := b.proxy.Dial(dialling, address)
	if err != nil {
		b.log.Debug("reached no relay through the proxy", "err", err)
		return
	}
	context.AfterFunc(ctx, func() { _ = far.Close() })
	b.running.Go(func() {
		_, _ = io.Copy(far, near)
		hangUp()
	})
	_, _ = io.Copy(near, far)
}

func (b *bridges) close() {
	b.mu.Lock()
	for _, open := range b.open {
		open.stop()
	}
	b.open = nil
	b.mu.Unlock()
	b.running.Wait()
}
