package forward

import (
	"context"
	"fmt"
	"net/netip"
	"strings"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
)

// ForHosts returns the session kind with which a gateway forwards ports to its adopted hosts: the
// machines in its LAN that technicians reach by name. meshAddressOf returns the address that stands
// for a LAN address inside the mesh, or the zero Addr.
func ForHosts(network Network, meshAddressOf func(netip.Addr) netip.Addr) *Kind {
	return &Kind{network: network, meshAddressOf: meshAddressOf}
}

// resolveOnHost returns h's LAN address for a destination that refers to h, and the failure
// HostOnly for any other. It makes no DNS lookup.
func (k *Kind) resolveOnHost(h *session.Host, to Address) (Address, error) {
	name := strings.TrimSuffix(strings.ToLower(to.Host), ".")
	if !k.refersToHost(h, name) {
		return to, HostOnly
	}
	return Address{h.Address.String(), to.Port}, nil
}

// refersToHost reports whether name is loopback, or one of h's names or addresses.
func (k *Kind) refersToHost(h *session.Host, name string) bool {
	if ip, err := netip.ParseAddr(name); err == nil {
		isLoopback := name == "127.0.0.1" || name == "::1"
		return isLoopback || ip == h.Address || ip == k.meshAddressOf(h.Address)
	}

	isShortName := name == Localhost || name == h.Name || name == h.String()
	isFullName := strings.HasPrefix(name, h.String()+".") && strings.HasSuffix(name, ".internal")
	return isShortName || isFullName
}

// SSH serves the verb "shell" on an adopted host. It connects to the host's SSH port, replies as a
// forward does, and joins that connection to the session's first side connection.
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

	return session.Work{Take: rejectMessages, Run: func(ctx context.Context) error {
		const udp = false
		host, err := k.Network.Dial(ctx, udp, Address{r.Host.Address.String(), r.Host.SSH})
		if err != nil {
			if r.Summary != nil { // for the audit log
				r.Summary(err.Error())
			}
			return sendVersioned(ctx, stream, &warrenv1.ForwardReply{Failure: uint32(FailureOf(err))})
		}
		defer host.Close()

		if err := sendVersioned(ctx, stream, &warrenv1.ForwardReply{}); err != nil {
			return err
		}

		if side, _, err := r.Accept(ctx); err == nil {
			defer context.AfterFunc(ctx, func() { session.Reset(side) })()
			_ = session.Join(host, side) // SSH notices any failure itself
		}
		<-ctx.Done() // the technician's side ends the session when it has read everything
		return nil
	}}.Serve(ctx, stream)
}
