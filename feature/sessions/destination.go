package sessions

import (
	"context"

	"warren/consensus/trust"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/names"
	"warren/session/files"
)

// destination is where a session goes: to a device, or through a gateway to an adopted host.
type destination struct {
	// device is the gateway if host is set.
	device trust.Device
	// host is nil for a session on the device itself.
	host *directory.Host
}

func (d destination) name() string {
	if d.host != nil {
		return d.host.String()
	}
	return d.device.Name
}

// resolveDestination looks up the device or adopted host with the given name. For a host, it also
// chooses a gateway.
func (ss *Sessions) resolveDestination(ctx context.Context, name, verb string) (destination, error) {
	h, _ := ss.devices.Host(name) // devices.Live below returns the same error
	switch {
	case h == nil:
		d, err := ss.devices.Live(name)
		return destination{device: d}, err
	case verb == files.Verb:
		return destination{}, directory.NotForHosts(h).Try("warren ssh-config --install, then scp or sftp with %s", names.OfHost(ss.machine.Trust(), h.Site, h.Name))
	}

	gateway, err := ss.gateways.GatewayFor(ctx, h)
	return destination{gateway, h}, err
}

// explainHostError rewords an error from opening a session, so that it speaks of the adopted host
// and not of its gateway.
func explainHostError(to destination, err error) error {
	// NotMet means that the policy gives this machine no tunnel to the gateway.
	switch f := fault.Of(err); f.Said.Code {
	case fault.NotMet:
		return fault.New(fault.Denied, "the policy grants you nothing on %s", to.host).Because("refused").Says(fault.NoGrant)
	case fault.OfferRefused:
		return f.Try("the log of the gateway %s, which gives the reason", to.device.Name)
	default:
		return to.host.Unreachable([]error{err})
	}
}
