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
	// resolveInterval is how long a device's resolved addresses are used before they are looked up
	// again.
	resolveInterval = time.Minute
	// resolveTimeout bounds one look-up.
	resolveTimeout = 5 * time.Second
)

// device is one revision of a source whose traps or syslog the poller receives.
type device struct {
	source   kind.Source
	patterns []*regexp.Regexp // from the option "alert-on"
	// trapClient holds the credentials that traps must have. It is nil if the source accepts no
	// traps.
	trapClient *gosnmp.GoSNMP
	// tally is shared with the source's next revision. Receiver.mu guards it.
	tally *tally

	// Only the goroutine that runs maintainSockets uses these fields.
	routes     []route
	resolvedAt time.Time
}

func (d *device) matchesPattern(m message) bool {
	return slices.ContainsFunc(d.patterns, func(p *regexp.Regexp) bool { return p.MatchString(m.text) })
}

// updateDevices returns a device for each source, keyed by the source's ID. It reuses a device from
// previous if its source is unchanged. It also resolves the routes that are missing or older than
// resolveInterval.
func (r *Receiver) updateDevices(ctx context.Context, sources []kind.Source, previous map[string]*device) map[string]*device {
	devices := make(map[string]*device, len(sources))
	var resolvers errgroup.Group
	resolvers.SetLimit(32)

	for _, s := range sources {
		d := previous[s.GetId()]
		if d == nil || !proto.Equal(d.source.Source, s.Source) || !slices.Equal(d.source.Secret, s.Secret) {
			d = r.newDevice(s, d)
		}
		devices[s.GetId()] = d

		if len(d.routes) > 0 && time.Since(d.resolvedAt) < resolveInterval {
			continue
		}
		resolvers.Go(func() error {
			// While the name server is down, the device keeps its last addresses.
			if routes, err := resolveRoutes(ctx, s); err == nil {
				d.routes = routes
				d.resolvedAt = time.Now()
			}
			return nil
		})
	}
	_ = resolvers.Wait()

	return devices
}

// newDevice returns the device for s. It takes over the tally of the source's previous revision,
// which may be nil.
func (r *Receiver) newDevice(s kind.Source, previous *device) *device {
	d := &device{source: s, tally: &tally{deviceID: fleet.DeviceID(s.GetId(), "")}}
	if previous != nil {
		d.tally = previous.tally
	}

	for _, pattern := range s.List(alertOption) {
		if p, err := regexp.Compile(pattern); err == nil { // source.Check has validated it
			d.patterns = append(d.patterns, p)
		}
	}
	if s.Number(trapOption) != 0 {
		if client, err := r.cfg.Client(s); err == nil { // the poll reports any error
			d.trapClient = client
		}
	}

	return d
}

// resolveRoutes returns the routes by which a source's messages can arrive. It finds the local
// address for each sender by connecting a UDP socket, which sends nothing.
func resolveRoutes(ctx context.Context, s kind.Source) (routes []route, _ error) {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()

	senders, err := s.Dialer.Resolve(ctx)
	for _, sender := range senders {
		var conn *net.UDPConn
		// Port 9 is the discard port; any other would do.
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
