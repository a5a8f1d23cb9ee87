package ingress

import (
	"context"
	"math"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	browserv1 "warren/api/warren/browser/v1"
	"warren/api/warren/browser/v1/browserv1connect"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/plan"
)

const howToStart = "warren up --public HOST --listen-tls 443 --ingress DOMAIN on a controller or gateway"

// Ask returns what an ingress says about itself. It may be this machine.
func (r *Router) Ask(ctx context.Context, ingress trust.Device) (*browserv1.DescribeResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*connectTimeout)
	defer cancel()
	if ingress.ID == r.Host.Machine.ID {
		return r.description(ctx)
	}
	if !plan.MayRelay(ingress.Roles) {
		return nil, wrongRole(ingress.Name)
	}
	if _, err := r.Host.Peers.ReachOnline(ctx, ingress); err != nil {
		return nil, err
	}
	service, done := r.serviceOf(ingress)
	defer done()
	answer, err := service.Describe(ctx, &browserv1.DescribeRequest{})
	switch {
	case err != nil:
		return nil, err
	case !wellFormed(answer):
		return nil, fault.New(fault.Conflict, "%s names a domain, port or address that is not valid", ingress.Name).Try("warren doctor there")
	}
	return answer, nil
}

func (r *Router) serviceOf(ingress trust.Device) (_ browserv1connect.IngressServiceClient, done func()) {
	dial := func(ctx context.Context) (net.Conn, error) { return r.Host.Peers.Dial(ctx, ingress) }
	return client.PeerService(dial, browserv1connect.NewIngressServiceClient)
}

// wellFormed checks an answer, since people copy it into their DNS zone.
func wellFormed(answer *browserv1.DescribeResponse) bool {
	for label := range strings.SplitSeq(answer.GetDomain(), ".") {
		if !identity.ValidName(label) {
			return false
		}
	}
	for _, text := range answer.GetAddresses() {
		if address, err := netip.ParseAddr(text); err != nil || address.Zone() != "" {
			return false
		}
	}
	return answer.GetPort() > 0 && answer.GetPort() <= math.MaxUint16
}

// Describe implements IngressService.
func (r *Router) Describe(ctx context.Context, _ *browserv1.DescribeRequest) (*browserv1.DescribeResponse, error) {
	if _, err := r.callingTechnician(ctx); err != nil {
		return nil, err
	}
	return r.description(ctx)
}

// callingTechnician returns the machine that calls, if its technician may use this ingress.
func (r *Router) callingTechnician(ctx context.Context) (identity.NodeID, error) {
	from, err := caller.Peer(ctx)
	if err != nil {
		return from.ID, err
	}
	if technician, ok := r.Host.Machine.Trust().TechnicianOfNode(from.ID); !ok || technician.Revoked || technician.Ended(time.Now()) {
		return from.ID, fault.New(fault.Denied, "the ingress knows no technician who works from this machine").Try("again in a moment, then warren status")
	}
	// A relay meets all machines, also those from which its customer is hidden.
	if _, shown := r.Host.Machine.View.Shown(from.ID).Device(r.Host.Machine.ID); !shown {
		return from.ID, fault.New(fault.Denied, "the policy hides that machine from you").Try("another ingress")
	}
	return from.ID, r.usable()
}

func (r *Router) description(ctx context.Context) (*browserv1.DescribeResponse, error) {
	if err := r.usable(); err != nil {
		return nil, err
	}
	addresses, err := r.publicAddresses(ctx)
	if err != nil {
		return nil, err
	}
	options := r.Host.Machine.Options
	port := uint32(options.ListenTLS)
	return &browserv1.DescribeResponse{Domain: options.Ingress, Port: port, Addresses: addresses}, nil
}

// usable says why this machine is no ingress. Only a relay has a tunnel to every technician.
func (r *Router) usable() error {
	self := &r.Host.Machine
	if self.Options.Ingress == "" {
		return fault.New(fault.Conflict, "%s is not an ingress", self.Name()).Try(howToStart)
	}
	if device, _ := self.Trust().Device(self.ID); !plan.MayRelay(device.Roles) {
		return wrongRole(device.Name)
	}
	return nil
}

func wrongRole(name string) error {
	return fault.New(fault.Conflict, "%s is neither a controller nor a gateway, so it cannot be an ingress", name).Try(howToStart)
}

// publicAddresses resolves the hosts of --public.
func (r *Router) publicAddresses(ctx context.Context) ([]string, error) {
	self := &r.Host.Machine
	if self.Options.Loopback {
		return []string{"127.0.0.1"}, nil
	}
	var all []string
	for _, public := range self.Options.Public {
		name, _, _ := net.SplitHostPort(public)
		addresses, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", name) // another host may resolve
		for _, address := range addresses {
			// The hosts file or a LAN's DNS server may give the name a local address.
			text := address.Unmap().String()
			if text == name || address.IsGlobalUnicast() && !address.IsPrivate() {
				all = append(all, text)
			}
		}
	}
	if len(all) == 0 {
		return nil, fault.New(fault.Unavailable, "%s finds no public address for %s", self.Name(), strings.Join(self.Options.Public, " or ")).
			Try("add its public IP address to --public there")
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}
