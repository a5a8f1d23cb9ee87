package api

import (
	"cmp"
	"context"
	"errors"
	"net"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/consensus/trust"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/hosts"
	dns "warren/node/names"
	"warren/session"
)

// hostService finds and wakes adopted hosts.
type hostService struct{ *Local }

// host gives the adopted host that word names, or nil.
func (m *Member) host(word string) (*hosts.Host, error) { return hosts.Find(m.log(), word) }

// IsHost reports whether word names an adopted host.
func (l *Local) IsHost(word string) bool {
	m, err := l.joined()
	if err != nil {
		return false
	}
	h, _ := m.host(word)
	return h != nil
}

// notForHosts refuses what only a machine that runs warren can do.
func notForHosts(h *hosts.Host) *fault.Error {
	return fault.New(fault.Invalid, "%s is an adopted host, which does not run warren", h).
		Try("shell, desktop, forward or ping with it, or see warren gateway --help")
}

// Find implements HostService.
func (s hostService) Find(_ context.Context, req *gatewayv1.FindHostRequest) (*gatewayv1.FindHostResponse, error) {
	m, err := s.joined()
	if err != nil {
		return nil, err
	}
	h, err := m.host(req.GetHost())
	if h == nil {
		return &gatewayv1.FindHostResponse{}, err
	}
	return &gatewayv1.FindHostResponse{Host: h.String(), DnsName: dns.OfHost(m.log(), h.Site, h.Name), WebPort: uint32(h.Web)}, nil
}

// Names implements HostService.
func (s hostService) Names(context.Context, *gatewayv1.HostNamesRequest) (*gatewayv1.HostNamesResponse, error) {
	m, err := s.joined()
	if err != nil {
		return nil, err
	}
	out := &gatewayv1.HostNamesResponse{}
	for _, site := range m.log().Sites() {
		for _, h := range site.Hosts {
			out.Hosts = append(out.Hosts, h.Name+"."+site.Label)
		}
	}
	return out, nil
}

// prepare checks that the caller is the technician, and looks up the host.
func (s hostService) prepare(ctx context.Context, word string) (*Member, *hosts.Host, error) {
	m, err := s.joined()
	if err != nil {
		return nil, nil, err
	}
	h, err := m.host(word)
	if h == nil {
		return nil, nil, cmp.Or(err, client.NoHost(word))
	}
	_, _, err = m.person(ctx)
	return m, h, err
}

// ForgetKey implements HostService.
func (s hostService) ForgetKey(ctx context.Context, req *gatewayv1.ForgetHostKeyRequest) (*gatewayv1.ForgetHostKeyResponse, error) {
	m, h, err := s.prepare(ctx, req.GetHost())
	if err != nil {
		return nil, err
	}
	fingerprint, err := m.HostKeys.Forget(h.String())
	return &gatewayv1.ForgetHostKeyResponse{Host: h.String(), Fingerprint: fingerprint}, err
}

// Wake implements HostService. Every gateway sends: a host that is off cannot show
// which of them reaches it.
func (s hostService) Wake(ctx context.Context, req *gatewayv1.WakeRequest) (*gatewayv1.WakeResponse, error) {
	m, h, err := s.prepare(ctx, req.GetHost())
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, openTime)
	defer cancel()
	macs, errs := make([]net.HardwareAddr, len(h.Gateways)), make([]error, len(h.Gateways))
	hosts.Poll(ctx, len(h.Gateways), func(ctx context.Context, i int) (answered, enough bool) {
		macs[i], errs[i] = m.wakeThrough(ctx, h.Gateways[i], h, req.GetReason())
		return errs[i] == nil, false
	})
	out := &gatewayv1.WakeResponse{Host: h.String()}
	for i, mac := range macs {
		if mac != nil {
			out.Mac, out.Gateways = mac.String(), append(out.Gateways, h.Gateways[i].Name)
		}
	}
	if out.Gateways == nil {
		return nil, gatewaysFailed(h, errs)
	}
	return out, nil
}

func (m *Member) wakeThrough(ctx context.Context, gateway trust.Device, h *hosts.Host, reason string) (net.HardwareAddr, error) {
	ctx, own, err := m.begin(ctx, destination{gateway, h}, client.SessionRequest{Verb: session.Wake, Reason: reason})
	if err != nil {
		return nil, err
	}
	defer own.close()
	mac, err := own.Stream().Receive(ctx)
	var end *session.EndError
	switch {
	case errors.As(err, &end):
		return nil, fault.New(fault.Unavailable, "%s cannot wake %s: %s", gateway.Name, h, end.Reason).Try("warren doctor on %s", gateway.Name)
	case err != nil || len(mac) != 6:
		return nil, client.Lost(gateway.Name)
	case [6]byte(mac) == [6]byte{}:
		return nil, fault.New(fault.NotFound, "the MAC address of %s is not known: none was given, and %s has not seen the host", h, gateway.Name).
			Try("warren gateway adopt %s %s --site %s --mac MAC", h.Name, h.Address, h.Site)
	}
	return mac, nil
}
