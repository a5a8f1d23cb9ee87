package sites

import (
	"cmp"
	"context"
	"errors"
	"net"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/consensus/trust"
	"warren/feature/sites/hosts"
	"warren/node/client"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/names"
	"warren/session"
)

// hostService finds and wakes adopted hosts.
type hostService struct{ sites *Sites }

// Find implements HostService.
func (s hostService) Find(_ context.Context, req *gatewayv1.FindHostRequest) (*gatewayv1.FindHostResponse, error) {
	h, err := s.sites.devices.Host(req.GetHost())
	if h == nil {
		return &gatewayv1.FindHostResponse{}, err
	}
	return &gatewayv1.FindHostResponse{Host: h.String(), DnsName: names.OfHost(s.sites.machine.Trust(), h.Site, h.Name), WebPort: uint32(h.Web)}, nil
}

// Names implements HostService.
func (s hostService) Names(context.Context, *gatewayv1.HostNamesRequest) (*gatewayv1.HostNamesResponse, error) {
	out := &gatewayv1.HostNamesResponse{}
	for _, site := range s.sites.machine.Shown().Sites() {
		for _, h := range site.Hosts {
			out.Hosts = append(out.Hosts, h.Name+"."+site.Label)
		}
	}
	return out, nil
}

// findHostForCaller looks up a host, and checks that the caller is this machine's technician.
func (s hostService) findHostForCaller(ctx context.Context, name string) (*Sites, *directory.Host, error) {
	h, err := s.sites.devices.Host(name)
	if h == nil {
		return nil, nil, cmp.Or(err, client.NoHost(name))
	}
	_, err = s.sites.caller.Who(ctx)
	return s.sites, h, err
}

// ForgetKey implements HostService.
func (s hostService) ForgetKey(ctx context.Context, req *gatewayv1.ForgetHostKeyRequest) (*gatewayv1.ForgetHostKeyResponse, error) {
	st, h, err := s.findHostForCaller(ctx, req.GetHost())
	if err != nil {
		return nil, err
	}
	fingerprint, err := st.sessions.ForgetHostKey(h.String())
	return &gatewayv1.ForgetHostKeyResponse{Host: h.String(), Fingerprint: fingerprint}, err
}

// Wake implements HostService. Every gateway of the host sends the packet, because a host that is
// off cannot show which gateway reaches it.
func (s hostService) Wake(ctx context.Context, req *gatewayv1.WakeRequest) (*gatewayv1.WakeResponse, error) {
	st, h, err := s.findHostForCaller(ctx, req.GetHost())
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, hostRequestTimeout)
	defer cancel()
	macs := make([]net.HardwareAddr, len(h.Gateways))
	errs := make([]error, len(h.Gateways))
	hosts.Poll(ctx, len(h.Gateways), func(ctx context.Context, i int) (answered, enough bool) {
		macs[i], errs[i] = st.wakeThrough(ctx, h.Gateways[i], h, req.GetReason())
		return errs[i] == nil, false
	})

	out := &gatewayv1.WakeResponse{Host: h.String()}
	for i, mac := range macs {
		if mac != nil {
			out.Mac = mac.String()
			out.Gateways = append(out.Gateways, h.Gateways[i].Name)
		}
	}
	if out.Gateways == nil {
		return nil, h.Unreachable(errs)
	}
	return out, nil
}

// wakeThrough has one gateway send a Wake-on-LAN packet to h, and returns the MAC address that the
// gateway used.
func (st *Sites) wakeThrough(ctx context.Context, gateway trust.Device, h *directory.Host, reason string) (net.HardwareAddr, error) {
	ctx, stream, end, err := st.sessions.OpenOnHost(ctx, gateway, h, client.SessionRequest{Verb: session.Wake, Reason: reason})
	if err != nil {
		return nil, err
	}
	defer end()

	mac, err := stream.Receive(ctx)
	var ended *session.EndError
	switch {
	case errors.As(err, &ended):
		return nil, fault.New(fault.Unavailable, "%s cannot wake %s: %s", gateway.Name, h, ended.Reason).Try("warren doctor on %s", gateway.Name).
			Says(fault.WakeFailed, gateway.Name, ended.Reason)
	case err != nil || len(mac) != 6:
		return nil, client.Lost(gateway.Name)
	case [6]byte(mac) == [6]byte{}:
		return nil, fault.New(fault.NotFound, "the MAC address of %s is not known: none was given, and %s has not seen the host", h, gateway.Name).
			Try("warren gateway adopt %s %s --site %s --mac MAC", h.Name, h.Address, h.Site).Says(fault.MACUnknown, h.Name)
	}
	return mac, nil
}
