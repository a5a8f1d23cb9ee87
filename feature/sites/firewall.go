package sites

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	warrenv1 "warren/api/warren/v1"
	"warren/fleet/inventory"
	"warren/gateway/subnet"
	"warren/internal/retry"
	"warren/mesh"
	"warren/mesh/filter"
)

// maxPortProbes limits the probes of one check, so that the check ends within three seconds.
const maxPortProbes = 1024

// portProbe is a test flow to a port of this machine that the policy grants.
type portProbe struct {
	protocol filter.Protocol
	from     netip.Addr
	to       netip.AddrPort
	// listening is true if a program listens on the port. explicit is true if the grant names
	// certain ports, rather than all.
	listening, explicit bool
}

// examineFirewall is the check in "warren doctor" for ports that the policy grants but this
// machine's firewall blocks.
func (st *Sites) examineFirewall(ctx context.Context) []*warrenv1.Finding {
	if !st.router.InKernel() {
		return nil
	}

	finding := &warrenv1.Finding{Check: "firewall"}
	blocked, err := st.findBlockedPorts(ctx)
	switch {
	case err != nil:
		finding.Detail = "it is unknown whether the firewall blocks a granted port: " + err.Error()
		finding.Hint = "connect to those ports from another member"
	case len(blocked) == 0:
		finding.Ok = true
		finding.Detail = "no granted port was found blocked, and warren's own ports inside the tunnel need no rule"
	default:
		// A grant of all ports does not imply that every service is meant to be reachable.
		finding.Ok = !slices.ContainsFunc(blocked, func(p portProbe) bool { return p.explicit })
		finding.Detail, finding.Hint = describeBlocked(ctx, st.router.Device(), blocked)
	}
	return []*warrenv1.Finding{finding}
}

func (st *Sites) findBlockedPorts(ctx context.Context) ([]portProbe, error) {
	listeners, err := inventory.ListeningSockets()
	if err != nil {
		return nil, err
	}
	probes := planProbes(st.machine.Plan().Mesh, listeners, st.tunnel.Routed)
	if len(probes) > maxPortProbes {
		return nil, fmt.Errorf("the grants need %d probes, and the limit is %d", len(probes), maxPortProbes)
	}

	results := make([]mesh.ProbeResult, len(probes))
	var probing errgroup.Group
	for i, p := range probes {
		retry.Pause(ctx, time.Millisecond) // a burst of answers would overflow the device's queue
		probing.Go(func() (err error) {
			results[i], err = st.firewall.Probe(ctx, p.protocol, p.from, p.to)
			return err
		})
	}
	if err := probing.Wait(); err != nil {
		return nil, err
	}

	var blocked []portProbe
	for i, p := range probes {
		// A refusal points to the firewall only if a program listens on the port, because a closed
		// port refuses too.
		if results[i] == mesh.ProbeDropped || results[i] == mesh.ProbeRefused && p.listening {
			blocked = append(blocked, p)
		}
	}
	return blocked, nil
}

// planProbes returns the probes for each grant and each overlay address of this machine. A probe
// comes from the grant's first source that is routed into the tunnel, because the answer to any
// other source would not come back through the tunnel. listeners holds the machine's sockets by
// protocol.
func planProbes(cfg mesh.Config, listeners map[string][]netip.AddrPort, isRouted func(netip.Addr) bool) []portProbe {
	if cfg.Filter == nil {
		return nil
	}

	probes := map[portProbe]bool{} // grants often overlap
	for _, rule := range cfg.Filter.List {
		for _, own := range cfg.Addresses {
			source := slices.IndexFunc(rule.Srcs, func(p netip.Prefix) bool { return p != own && p.Addr().Is4() == own.Addr().Is4() && isRouted(p.Addr()) })
			if source >= 0 && slices.Contains(rule.Dsts, own) {
				for _, p := range probesForRule(rule, rule.Srcs[source].Addr(), own.Addr(), listeners) {
					probes[p] = true
				}
			}
		}
	}
	return slices.Collect(maps.Keys(probes))
}

// probesForRule returns the probes for one rule. A single port is always probed. Of a range, only
// the ports on which a program listens are probed. A grant of all ports is probed only for TCP,
// because many UDP sockets belong to clients.
func probesForRule(rule filter.Rule, from, own netip.Addr, listeners map[string][]netip.AddrPort) []portProbe {
	explicit := rule.Ports.First > 1 || rule.Ports.Last < filter.AllPorts().Last
	protocol := rule.Protocol
	if protocol == filter.Any {
		protocol = filter.TCP
	}
	if protocol == filter.ICMP || protocol == filter.UDP && !explicit {
		return nil
	}

	// listening has an entry for each port to probe, which is true if a program certainly listens
	// there.
	listening := map[uint16]bool{}
	if rule.Ports.First == rule.Ports.Last {
		listening[rule.Ports.First] = false
	}
	for _, socket := range listeners[protocol.String()] {
		reachable := socket.Addr() == own || socket.Addr().IsUnspecified()
		if reachable && rule.Ports.Contains(socket.Port()) {
			// A socket on [::] may or may not accept IPv4, so a reset of an IPv4 probe proves
			// nothing.
			listening[socket.Port()] = listening[socket.Port()] || socket.Addr().Is4() == own.Is4()
		}
	}

	var probes []portProbe
	for port, listens := range listening {
		if !mesh.BypassesFirewall(port) {
			probes = append(probes, portProbe{protocol: protocol, from: from, to: netip.AddrPortFrom(own, port), listening: listens, explicit: explicit})
		}
	}
	return probes
}

func describeBlocked(ctx context.Context, tunnel string, blocked []portProbe) (detail, hint string) {
	slices.SortFunc(blocked, func(a, b portProbe) int {
		return cmp.Or(cmp.Compare(a.to.Port(), b.to.Port()), cmp.Compare(a.protocol, b.protocol))
	})
	var ports []subnet.Port
	var names []string
	for _, p := range blocked {
		port := subnet.Port{Protocol: p.protocol.String(), Number: p.to.Port()}
		if !slices.Contains(ports, port) {
			ports = append(ports, port)
			names = append(names, port.String())
		}
	}

	detail = "this machine's firewall blocks " + strings.Join(names, ", ") + ", which the policy grants to other machines"
	commands := subnet.CommandsToOpen(ctx, tunnel, ports)
	if len(commands) == 0 {
		return detail, "allow those ports on the interface " + tunnel + " in the firewall"
	}
	return detail, "sudo " + strings.Join(commands, " && sudo ")
}
