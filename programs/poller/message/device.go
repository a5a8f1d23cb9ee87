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
	"warren/programs/poller/kind"
)

const (
	// resolveEvery is how long the resolved addresses of a device are used.
	resolveEvery = time.Minute
	// resolveTimeout bounds one look-up.
	resolveTimeout = 5 * time.Second
)

// device is one revision of a source that takes messages.
type device struct {
	source   kind.Source
	patterns []*regexp.Regexp // from the option "alert-on"
	// client holds the credentials for traps. It is nil if the source takes none.
	client *gosnmp.GoSNMP
	// tally is passed on to the source's next revision. Receiver.mu guards it.
	tally *tally

	// These belong to the goroutine that opens the ports.
	routes     []route
	resolvedAt time.Time
}

func (d *device) matches(m message) bool {
	return slices.ContainsFunc(d.patterns, func(p *regexp.Regexp) bool { return p.MatchString(m.text) })
}

// updateDevices returns a device for each source, by the source's ID. It reuses the devices in
// before whose source is unchanged, and resolves the addresses that are due.
func (r *Receiver) updateDevices(ctx context.Context, sources []kind.Source, before map[string]*device) map[string]*device {
	devices := make(map[string]*device, len(sources))
	var resolvers errgroup.Group
	resolvers.SetLimit(32)
	for _, s := range sources {
		d := before[s.GetId()]
		if d == nil || !proto.Equal(d.source.Source, s.Source) || !slices.Equal(d.source.Secret, s.Secret) {
			d = r.newDevice(s, d)
		}
		devices[s.GetId()] = d
		if len(d.routes) > 0 && time.Since(d.resolvedAt) < resolveEvery {
			continue
		}
		resolvers.Go(func() error {
			// While the name server is down, the device keeps its last addresses.
			if routes, err := routesOf(ctx, s); err == nil {
				d.routes = routes
				d.resolvedAt = time.Now()
			}
			return nil
		})
	}
	_ = resolvers.Wait()
	return devices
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
		if client, err := r.cfg.Client(s); err == nil { // after an error, the source's poll says why
			d.client = client
		}
	}
	return d
}

// routesOf returns the routes by which the messages of a source can come. It learns the local
// address for each sender by connecting a UDP socket, which sends nothing.
func routesOf(ctx context.Context, s kind.Source) (routes []route, _ error) {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	senders, err := s.Dialer.Resolve(ctx)
	for _, sender := range senders {
		var conn *net.UDPConn
		if conn, err = net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(sender, 9))); err != nil {
			continue
		}
		for _, e := range endpointsOf(s, kind.AddressOf(conn.LocalAddr())) {
			routes = append(routes, route{e, sender})
		}
		conn.Close()
	}
	if len(routes) > 0 {
		return routes, nil
	}
	return nil, err
}
