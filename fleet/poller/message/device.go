package message

import (
	"context"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"time"

	"github.com/gosnmp/gosnmp"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"warren/fleet"
	"warren/fleet/poller/kind"
)

// resolveEvery is how long the addresses of a device count.
const resolveEvery, resolveWait = time.Minute, 5 * time.Second

// device is one revision of a source that listens.
type device struct {
	source   kind.Source
	patterns []*regexp.Regexp
	// client is nil where it takes no traps.
	client *gosnmp.GoSNMP
	// tally outlasts the revision. Receiver.mu guards it.
	tally *tally

	// These belong to the goroutine that opens the ports.
	routes   []route
	resolved time.Time
}

func (d *device) matches(m message) bool {
	return slices.ContainsFunc(d.patterns, func(p *regexp.Regexp) bool { return p.MatchString(m.text) })
}

// devicesOf makes the devices of some sources, by their IDs. It keeps those that are unchanged.
func (r *Receiver) devicesOf(ctx context.Context, sources []kind.Source, before map[string]*device) map[string]*device {
	out := make(map[string]*device, len(sources))
	var resolvers errgroup.Group
	resolvers.SetLimit(32)
	for _, s := range sources {
		d := before[s.GetId()]
		if d == nil || !proto.Equal(d.source.Source, s.Source) || !slices.Equal(d.source.Secret, s.Secret) {
			d = r.newDevice(s, d)
		}
		out[s.GetId()] = d
		if len(d.routes) > 0 && time.Since(d.resolved) < resolveEvery {
			continue
		}
		resolvers.Go(func() error {
			// While the name server is down, the device is where it was.
			if routes, err := routesOf(ctx, s); err == nil {
				d.routes, d.resolved = routes, time.Now()
			}
			return nil
		})
	}
	_ = resolvers.Wait()
	return out
}

func (r *Receiver) newDevice(s kind.Source, before *device) *device {
	d := &device{source: s, tally: &tally{device: fleet.DeviceID(s.GetId(), "")}}
	if before != nil {
		d.tally = before.tally
	}
	for _, pattern := range s.List(alertOption) {
		if p, err := regexp.Compile(pattern); err == nil { // source.Check has compiled it
			d.patterns = append(d.patterns, p)
		}
	}
	if s.Number(trapOption) != 0 {
		if client, err := r.cfg.Client(s); err == nil { // else its poll says why
			d.client = client
		}
	}
	return d
}

// routesOf gives the ways by which the messages of a source can come. It sends nothing.
func routesOf(ctx context.Context, s kind.Source) (out []route, _ error) {
	ctx, cancel := context.WithTimeout(ctx, resolveWait)
	defer cancel()
	senders, err := s.Dialer.Resolve(ctx)
	for _, sender := range senders {
		var conn *net.UDPConn
		if conn, err = net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(sender, 9))); err != nil {
			continue
		}
		for _, e := range endpointsOf(s, kind.AddressOf(conn.LocalAddr())) {
			out = append(out, route{e, sender})
		}
		conn.Close()
	}
	if len(out) > 0 {
		return out, nil
	}
	return nil, err
}
