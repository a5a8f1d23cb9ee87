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

const startIngressHint = "warren up --public HOST --listen-tls 443 --ingress DOMAIN on a controller or gateway"

// Ask returns the domain, port and public addresses of an ingress. The ingress may be this machine.
func (r *Router) Ask(ctx context.Context, ingress trust.Device) (*browserv1.DescribeResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*connectTimeout)
	defer cancel()

	if ingress.ID == r.Host.Machine.ID {
		return r.describeSelf(ctx)
	}
	if !plan.MayRelay(ingress.Roles) {
		return nil, wrongRoleError(ingress.Name)
	}
	if _, err := r.Host.Peers.ReachOnline(ctx, ingress); err != nil {
		return nil, err
	}

	service, closeClient := r.ingressClient(ingress)
	defer closeClient()
	answer, err := service.Describe(ctx, &browserv1.DescribeRequest{})
	switch {
	case err != nil:
		return nil, err
	case !isWellFormed(answer):
		return nil, fault.New(fault.Conflict, "%s names a domain, port or address that is not valid", ingress.Name).Try("warren doctor there")
	}
	return answer, nil
}

func (r *Router) ingressClient(ingress trust.Device) (_ browserv1connect.IngressServiceClient, closeClient func()) {
	dial := func(ctx context.Context) (net.Conn, error) { return r.Host.Peers.Dial(ctx, ingress) }
	return client.PeerService(dial, browserv1connect.NewIngressServiceClient)
}

// isWellFormed reports whether an ingress's answer has a valid domain, addresses and port. The
// check matters because people copy these values into their DNS zone.
func isWellFormed(answer *browserv1.DescribeResponse) bool {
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
	if _, err := r.authorizeCaller(ctx); err != nil {
		return nil, err
	}
	return r.describeSelf(ctx)
}

// authorizeCaller returns the ID of the calling machine. It returns an error unless that machine's
// technician may use this machine as an ingress.
func (r *Router) authorizeCaller(ctx context.Context) (identity.NodeID, error) {
	from, err := caller.Peer(ctx)
	if err != nil {
		return from.ID, err
	}

	if technician, ok := r.Host.Machine.Trust().TechnicianOfNode(from.ID); !ok || technician.Revoked || technician.Ended(time.Now()) {
		return from.ID, fault.New(fault.Denied, "the ingress knows no technician who works from this machine").Try("again in a moment, then warren status")
	}

	// An ingress is a relay, so all machines can call it, even those from which the policy hides
	// the ingress's customer.
	if _, visible := r.Host.Machine.View.Shown(from.ID).Device(r.Host.Machine.ID); !visible {
		return from.ID, fault.New(fault.Denied, "the policy hides that machine from you").Try("another ingress")
	}
	return from.ID, r.checkIsIngress()
}

func (r *Router) describeSelf(ctx context.Context) (*browserv1.DescribeResponse, error) {
	if err := r.checkIsIngress(); err != nil {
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

// checkIsIngress returns an error that says why this machine is not an ingress, or nil if it is
// one. An ingress must be a relay, because only a relay has a tunnel to every technician.
func (r *Router) checkIsIngress() error {
	self := &r.Host.Machine
	if self.Options.Ingress == "" {
		return fault.New(fault.Conflict, "%s is not an ingress", self.Name()).Try(startIngressHint)
	}
	if device, _ := self.Trust().Device(self.ID); !plan.MayRelay(device.Roles) {
		return wrongRoleError(device.Name)
	}
	return nil
}

func wrongRoleError(name string) error {
	return fault.New(fault.Conflict, "%s is neither a controller nor a gateway, so it cannot be an ingress", name).Try(startIngressHint)
}

// publicAddresses returns the sorted IP addresses of the hosts in the option --public.
func (r *Router) publicAddresses(ctx context.Context) ([]string, error) {
	self := &r.Host.Machine
	if self.Options.Loopback {
		return []string{"127.0.0.1"}, nil
	}

	var all []string
	for _, public := range self.Options.Public {
		name, _, _ := net.SplitHostPort(public)
		// An error is ignored, because another of the hosts may still resolve.
		addresses, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
		for _, address := range addresses {
			// Keep an address that was given literally or is public. The hosts file or a LAN's DNS
			// server may resolve a name to a local address.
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
