package sessions

import (
	"context"

	"warren/consensus/trust"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/names"
	"warren/session/files"
)

// destination is where a session goes: to a device, or through it to an adopted host.
type destination struct {
	device trust.Device
	host   *directory.Host
}

func (t destination) name() string {
	if t.host != nil {
		return t.host.String()
	}
	return t.device.Name
}

// destination finds the device that word names, or the host and a gateway for it.
func (ss *Sessions) destination(ctx context.Context, word, verb string) (destination, error) {
	h, _ := ss.devices.Host(word) // Live gives the same error
	switch {
	case h == nil:
		d, err := ss.devices.Live(word)
		return destination{device: d}, err
	case verb == files.Verb:
		return destination{}, directory.NotForHosts(h).Try("warren ssh-config --install, then scp or sftp with %s", names.OfHost(ss.machine.Trust(), h.Site, h.Name))
	}
	gateway, err := ss.gateways.GatewayFor(ctx, h)
	return destination{gateway, h}, err
}

// hostFault words an error of opening a session for the host rather than its gateway.
func hostFault(t destination, err error) error {
	switch f := fault.Of(err); f.Said.Code {
	case fault.NotMet:
		return fault.New(fault.Denied, "the policy grants you nothing on %s", t.host).Because("refused").Says(fault.NoGrant)
	case fault.OfferRefused:
		return f.Try("the log of the gateway %s, which gives the reason", t.device.Name)
	default:
		return t.host.Unreachable([]error{err})
	}
}
