package forward

import (
	"context"
	"fmt"
	"net/netip"
	"strings"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
)

// ForHosts makes the kind with which a gateway forwards to its adopted hosts.
// virtual gives the address that the mesh has for one in the LAN, or the zero Addr.
func ForHosts(network Network, virtual func(netip.Addr) netip.Addr) *Kind {
	return &Kind{network: network, virtual: virtual}
}

// onHost gives the host's own address for a destination that means the host. No
// name is resolved.
func (k *Kind) onHost(h *session.Host, to Address) (Address, error) {
	name := strings.TrimSuffix(strings.ToLower(to.Host), ".")
	means := name == Localhost || name == h.Name || name == h.String() ||
		strings.HasPrefix(name, h.String()+".") && strings.HasSuffix(name, ".internal")
	if ip, err := netip.ParseAddr(name); err == nil {
		means = name == "127.0.0.1" || name == "::1" || ip == h.Address || ip == k.virtual(h.Address)
	}
	if !means {
		return to, HostOnly
	}
	return Address{h.Address.String(), to.Port}, nil
}

// SSH is the verb shell on an adopted host. It connects to the host's SSH port,
// answers as a forward does, and joins that connection to the first side connection.
type SSH struct{ Network Network }

// Verb implements session.Kind.
func (SSH) Verb() string { return "shell" }

// Admit implements session.Admitter.
func (SSH) Admit(r session.Request) error {
	if len(r.Payload) > 0 {
		return fmt.Errorf("%w: a host is reached by SSH, and its gateway runs no command", session.ErrInvalid)
	}
	return nil
}

// Serve implements session.Kind.
func (k SSH) Serve(ctx context.Context, stream session.Stream, r session.Request) error {
	if r.Accept == nil {
		return &session.EndError{Reason: "SSH needs a session over TCP"}
	}
	return session.Work{Take: takeNothing, Run: func(ctx context.Context) error {
		host, err := k.Network.Dial(ctx, false, Address{r.Host.Address.String(), r.Host.SSH})
		if err != nil {
			if r.Summary != nil {
				r.Summary(err.Error())
			}
			return send(ctx, stream, &warrenv1.ForwardReply{Failure: uint32(FailureOf(err))})
		}
		defer host.Close()
		if err := send(ctx, stream, &warrenv1.ForwardReply{}); err != nil {
			return err
		}
		if side, _, err := r.Accept(ctx); err == nil {
			defer context.AfterFunc(ctx, func() { session.Reset(side) })()
			_ = session.Join(host, side) // SSH sees how it went
		}
		<-ctx.Done() // the technician's side ends the session when it has read everything
		return nil
	}}.Serve(ctx, stream)
}
