package api

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/invite"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/view"
)

// This file handles invites for privately owned machines, such as an employee's own laptop. Such an
// invite can name services (NAME:PORT) that the machine may reach. Each service becomes a tag on
// the invite, and a grant in the access policy that lets machines with that tag reach the port.

// supportOf validates and returns the support level of an invite for a private machine: inventory,
// screen or services. Only the last lets the machine reach services in the mesh.
func supportOf(req *warrenv1.CreateInviteRequest) (warrenv1.Support, error) {
	level, ok := invite.ParseSupport(req.GetSupport())
	switch {
	case !ok:
		return 0, fault.New(fault.Invalid, "there is no level of support %.40q", req.GetSupport()).Try("--support inventory, screen or services")
	case !req.GetOwnerDevice() && (req.GetSupport() != "" || len(req.GetServices()) > 0):
		return 0, fault.New(fault.Invalid, "levels of support and services are for private machines").Try("again with --owner-device")
	case len(req.GetServices()) == 0:
		return level, nil
	case req.GetSupport() != "" && level != warrenv1.Support_SUPPORT_SERVICES:
		return 0, fault.New(fault.Invalid, "a machine with the level %s reaches no services", req.GetSupport()).Try("--support services")
	case len(req.GetServices()) > invite.MaxServices:
		return 0, fault.New(fault.Invalid, "an invite can name at most %d services", invite.MaxServices).Try("--tag, and a grant for that tag")
	}
	return warrenv1.Support_SUPPORT_SERVICES, nil
}

// addServices adds services to an invite, with a tag for each. It returns the grants for those tags
// that the policy lacks, and the request that adds them, or nil if none is missing.
func addServices(snapshot view.Now, inv *warrenv1.Invite, services []string) (grants []string, apply *warrenv1.ApplyPolicyRequest, err error) {
	text := snapshot.PolicyText
	var wanted []service
	for _, spec := range services {
		s, err := findService(snapshot, spec, inv.GetCustomer())
		if err != nil {
			return nil, nil, err
		}
		if slices.Contains(wanted, s) {
			continue
		}

		wanted = append(wanted, s)
		inv.Services = append(inv.Services, fmt.Sprintf("%s:%d", s.name, s.port))
		if !slices.Contains(inv.GetTags(), s.tag()) {
			inv.Tags = append(inv.Tags, s.tag())
		}

		if hasGrant(snapshot, s.grantText()) {
			continue
		}
		if text, err = policy.DeclareTag(text, s.tag()); err == nil {
			text, err = policy.AddGrant(text, s.grantText())
		}
		if err != nil {
			return nil, nil, fault.New(fault.Invalid, "the policy in force takes no more: %w", err).Try("warren policy show")
		}
		grants = append(grants, s.grantText())
	}

	if err := checkReachable(snapshot.Log, text, inv, wanted); err != nil || len(grants) == 0 {
		return nil, nil, err
	}
	_, revision := snapshot.Log.Policy()
	return grants, &warrenv1.ApplyPolicyRequest{Policy: text, IfRevision: revision}, nil
}

// service is a TCP port of a machine, or of a named LAN host behind a gateway.
type service struct {
	name string
	port uint16
}

func (s service) tag() string { return "to-" + s.name + "-" + strconv.Itoa(int(s.port)) }

func (s service) grantText() string {
	return fmt.Sprintf(`{"src": ["tag:%s"], "dst": ["%s"], "ip": ["tcp:%d"]}`, s.tag(), s.name, s.port)
}

// findService parses NAME:PORT. If the policy separates customers, NAME refers to the customer's
// own machine of that name.
func findService(snapshot view.Now, spec, customer string) (service, error) {
	name, port, ok := invite.ParseService(spec)
	if !ok {
		return service{}, fault.New(fault.Invalid, "service %.80q is not a name in the mesh with a TCP port", spec).Try("--service intranet:443")
	}

	// If another customer had the name first, this customer's machine is called NAME-CUSTOMER. A
	// machine without a customer is the provider's own, and may serve any customer.
	separatesCustomers := snapshot.Policy.HasBoundaries()
	if d, ok := snapshot.Log.DeviceByName(name); ok && separatesCustomers && !identity.SameCustomer(d.Customer, customer) {
		if namesake, ok := snapshot.Log.DeviceByName(identity.Suffixed(name, "-"+customer)); ok && identity.SameCustomer(namesake.Customer, customer) {
			name = namesake.Name
		} else if d.Customer != "" {
			return service{}, fault.New(fault.Conflict, "%s belongs to the customer %s, and the invite does not", name, identity.CustomerCode(d.Customer)).
				Try("--customer %s, or another service", identity.CustomerCode(d.Customer))
		}
	}

	s := service{name, port}
	if !identity.ValidName(s.tag()) {
		return s, fault.New(fault.Invalid, "the name %s is too long for the tag of a service", name).Try("--tag, and a grant for that tag")
	}
	return s, nil
}

func hasGrant(snapshot view.Now, grant string) bool {
	for i := 0; snapshot.Policy != nil && i < len(snapshot.Policy.Grants); i++ {
		if policy.GrantText(snapshot.PolicyText, i) == grant {
			return true
		}
	}
	return false
}

// checkReachable refuses services that a machine joining with inv could not reach under the policy
// text.
func checkReachable(log *trust.Log, text []byte, inv *warrenv1.Invite, wanted []service) error {
	if len(wanted) == 0 {
		return nil
	}
	p, err := policy.Parse(text)
	if err != nil {
		return fault.New(fault.Invalid, "the policy in force takes no more: %w", err).Try("warren policy show")
	}

	// Evaluate the policy with a stand-in for the machine, which has a zero ID and a dummy address.
	members, _ := policy.Members(log, time.Now())
	newcomer := policy.Device{
		Name: "the invited machine", Roles: []string{inv.GetRole()}, Tags: inv.GetTags(), Site: inv.GetSite(), Customer: inv.GetCustomer(),
		Ownership: inv.GetOwnership(), Support: inv.GetSupport(), Addresses: []netip.Addr{log.Mesh().Prefix().Addr()},
	}
	members.Devices = append(members.Devices, newcomer)

	reached := reachedBy(policy.Compile(p, members), newcomer.ID)
	for _, s := range wanted {
		if !slices.ContainsFunc(reached[s.name], func(p policy.Ports) bool {
			inRange := p.First <= s.port && s.port <= p.Last
			return p.Protocol == policy.Any || (p.Protocol == policy.TCP && inRange)
		}) {
			return fault.New(fault.NotFound, "there is no machine or host %q that the invited machine could reach", s.name).
				Try("a name from warren devices or warren hosts, of the invite's customer")
		}
	}
	return nil
}

// reachedBy returns the ports that a machine may send to, by the receiver's name. It leaves out
// ICMP.
func reachedBy(c *policy.Compiled, machine identity.NodeID) map[string][]policy.Ports {
	out := map[string][]policy.Ports{}
	addPorts := func(name string, g policy.PacketGrant) {
		for _, ports := range g.IP {
			if ports.Protocol != policy.ICMP && !slices.Contains(out[name], ports) {
				out[name] = append(out[name], ports)
			}
		}
	}
	isForOthers := func(g policy.PacketGrant) bool {
		return !slices.ContainsFunc(g.From.Devices, func(d *policy.Device) bool { return d.ID == machine })
	}

	for peer := range c.Peers(machine) {
		for _, g := range slices.DeleteFunc(slices.Clone(c.Packets(peer.ID)), isForOthers) {
			addPorts(peer.Name, g)
		}
		// If the peer is a gateway, add the destinations behind it.
		for _, g := range slices.DeleteFunc(slices.Clone(c.Forwarded(peer.ID)), isForOthers) {
			for _, d := range g.To.Devices {
				addPorts(d.Name, g)
			}
			for _, r := range g.To.Resources {
				addPorts(r.Name, g)
			}
		}
	}
	return out
}

// ownServices lists the services that the policy lets this machine reach, such as "intranet
// tcp:443".
func ownServices(snapshot view.Now, self identity.NodeID) (out []string) {
	if snapshot.Policy == nil {
		return nil
	}

	members, _ := policy.Members(snapshot.Log, time.Now())
	for name, list := range reachedBy(policy.Compile(snapshot.Policy, members), self) {
		for _, ports := range list {
			out = append(out, name+" "+ports.String())
		}
	}
	slices.Sort(out)
	return out
}

// grantServices has the caller sign the policy that addServices has drafted.
func (s inviteService) grantServices(ctx context.Context, req *warrenv1.ApplyPolicyRequest, dryRun bool) error {
	if req == nil {
		return nil
	}
	req.DryRun = dryRun
	_, err := policyService(s).Apply(ctx, req)
	return err
}
