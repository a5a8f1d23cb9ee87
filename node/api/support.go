package api

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/invite"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/names"
	"warren/node/records"
	"warren/node/view"
)

// This file handles invites for privately owned machines, such as an employee's own laptop. Such an
// invite can name services (NAME:PORT) that the machine may reach. Each service becomes a tag on
// the invite, and a grant in the access policy that lets machines with that tag reach the port. In
// a policy a host's name selects the hosts of that name in all sites, so for HOST.SITE:PORT the host
// gets a tag too, and the grant names that.

// supportOf validates and returns the support level of an invite for a private machine: inventory,
// screen or services. Only the last lets the machine reach services in the mesh. The default is
// screen, or services if the invite names one.
func supportOf(req *warrenv1.CreateInviteRequest) (warrenv1.Support, error) {
	level, ok := invite.ParseSupport(req.GetSupport())
	switch {
	case !ok:
		return 0, fault.New(fault.Invalid, "there is no level of support %.40q", req.GetSupport()).Try("--support inventory, screen or services")
	case !req.GetOwnerDevice() && (req.GetSupport() != "" || len(req.GetServices()) > 0):
		return 0, fault.New(fault.Invalid, "levels of support and services are for private machines").Try("again with --owner-device")
	case !req.GetOwnerDevice():
		return level, nil
	case len(req.GetServices()) == 0:
		return cmp.Or(level, warrenv1.Support_SUPPORT_SCREEN), nil
	case req.GetSupport() != "" && level != warrenv1.Support_SUPPORT_SERVICES:
		return 0, fault.New(fault.Invalid, "a machine with the level %s reaches no services", req.GetSupport()).Try("--support services")
	case len(req.GetServices()) > invite.MaxServices:
		return 0, fault.New(fault.Invalid, "an invite can name at most %d services", invite.MaxServices).Try("--tag, and a grant for that tag").
			Says(fault.TooMany, strconv.Itoa(invite.MaxServices))
	}
	return warrenv1.Support_SUPPORT_SERVICES, nil
}

// serviceDraft is what has to be signed for the services of an invite.
type serviceDraft struct {
	services []invite.Service
	// grants are those that the policy lacks, and policy adds them. It is nil if none is missing.
	grants []string
	policy *warrenv1.ApplyPolicyRequest
}

// addServices adds services to an invite, with a tag for each.
func addServices(snapshot view.Now, inv *warrenv1.Invite, specs []string) (draft serviceDraft, err error) {
	text := snapshot.PolicyText
	for _, spec := range specs {
		s, err := findService(snapshot, spec, inv.GetCustomer())
		if err != nil {
			return draft, err
		}
		if slices.Contains(draft.services, s) {
			continue
		}

		draft.services = append(draft.services, s)
		s.AddTo(inv)
		if hasGrant(snapshot, serviceGrant(s)) {
			continue
		}
		if text, err = addServiceGrant(text, s); err != nil {
			return draft, fault.New(fault.Invalid, "the policy in force takes no more: %w", err).Try("warren policy show").Says(fault.PolicyMistake, err.Error())
		}
		draft.grants = append(draft.grants, serviceGrant(s))
	}

	if draft.grants != nil {
		_, revision := snapshot.Log.Policy()
		draft.policy = &warrenv1.ApplyPolicyRequest{Policy: text, IfRevision: revision}
	}
	return draft, checkReachable(snapshot.Log, text, inv, draft.services)
}

func serviceGrant(s invite.Service) string {
	dst := s.Name
	if s.Site != "" {
		dst = "tag:" + s.Label()
	}
	return fmt.Sprintf(`{"src": ["tag:%s"], "dst": ["%s"], "ip": ["tcp:%d"]}`, s.Tag(), dst, s.Port)
}

func addServiceGrant(text []byte, s invite.Service) ([]byte, error) {
	text, err := policy.DeclareTag(text, s.Tag())
	if err == nil && s.Site != "" {
		text, err = policy.DeclareTag(text, s.Label())
	}
	if err != nil {
		return nil, err
	}
	return policy.AddGrant(text, serviceGrant(s))
}

// tagHosts returns the changes that tag the hosts which services name with their site.
func tagHosts(log *trust.Log, services []invite.Service) (change records.Amendment) {
	done := map[string]bool{}
	for _, s := range services {
		site, _ := log.Site(s.Site)
		h, ok := site.Host(s.Name)
		if !ok || done[s.Target()] || slices.Contains(h.Tags, s.Label()) {
			continue
		}
		done[s.Target()] = true

		record := &warrenv1.HostRecord{
			Name: h.Name, Address: h.Address.String(), Tags: slices.Concat(h.Tags, []string{s.Label()}),
			SshPort: uint32(h.SSH), WebPort: uint32(h.Web), VncPort: uint32(h.VNC),
		}
		slices.Sort(record.GetTags())
		if h.MAC != [6]byte{} {
			record.Mac = h.MAC[:]
		}

		i := slices.IndexFunc(change.Sites, func(c *warrenv1.SiteChange) bool { return c.GetSite() == site.Name })
		if i < 0 {
			i = len(change.Sites)
			change.Sites = append(change.Sites, &warrenv1.SiteChange{Site: site.Name})
		}
		change.Sites[i].Hosts = append(change.Sites[i].Hosts, record)
	}
	return change
}

// findService parses NAME:PORT, where NAME may be any name that `warren names` prints. If the policy
// separates customers, NAME refers to the customer's own machine of that name.
func findService(snapshot view.Now, spec, customer string) (invite.Service, error) {
	target, port, _ := strings.Cut(spec, ":")
	target, _ = names.Short(snapshot.Log, target)
	s, ok := invite.ParseService(target + ":" + port)
	if !ok {
		return s, fault.New(fault.Invalid, "service %.80q is not a name in the mesh with a TCP port", spec).Try("--service intranet:443, or printer.paris:80 for one site's host").
			Says(fault.BadService, spec)
	}

	// If another customer had the name first, this customer's machine is called NAME-CUSTOMER. A
	// machine without a customer is the provider's own, and may serve any customer.
	separatesCustomers := snapshot.Policy.HasBoundaries()
	if d, ok := snapshot.Log.DeviceByName(s.Target()); ok && separatesCustomers && !identity.SameCustomer(d.Customer, customer) {
		if namesake, ok := snapshot.Log.DeviceByName(identity.Suffixed(s.Name, "-"+customer)); ok && identity.SameCustomer(namesake.Customer, customer) {
			s.Name = namesake.Name
		} else if d.Customer != "" {
			return s, fault.New(fault.Conflict, "%s belongs to the customer %s, and the invite does not", s.Name, identity.CustomerCode(d.Customer)).
				Try("--customer %s, or another service", identity.CustomerCode(d.Customer)).Says(fault.OtherCustomer, s.Name)
		}
	}

	if !identity.ValidName(s.Tag()) {
		return s, fault.New(fault.Invalid, "the name %s is too long for the tag of a service", s.Target()).Try("--tag, and a grant for that tag")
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
func checkReachable(log *trust.Log, text []byte, inv *warrenv1.Invite, wanted []invite.Service) error {
	if len(wanted) == 0 {
		return nil
	}
	p, err := policy.Parse(text)
	if err != nil {
		return fault.New(fault.Invalid, "the policy in force takes no more: %w", err).Try("warren policy show").Says(fault.PolicyMistake, err.Error())
	}
	if change := tagHosts(log, wanted); change.Sites != nil {
		if log, err = change.Preview(log); err != nil {
			return err
		}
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
		if !isReached(reached, s) {
			return fault.New(fault.NotFound, "there is no machine or host %q that the invited machine could reach", s.Target()).
				Try("a name from warren names, of the invite's customer").Says(fault.BadService, s.Target())
		}
		if err := checkHostTag(members, s); err != nil {
			return err
		}
	}
	return nil
}

// isReached reports whether the port of s is reached on something that s names.
func isReached(reached map[receiver][]policy.Ports, s invite.Service) bool {
	hasPort := func(p policy.Ports) bool {
		inRange := p.First <= s.Port && s.Port <= p.Last
		return p.Protocol == policy.Any || (p.Protocol == policy.TCP && inRange)
	}
	for to, ports := range reached {
		isNamed := to.name == s.Target() || to.fullName == s.Target()
		if isNamed && slices.ContainsFunc(ports, hasPort) {
			return true
		}
	}
	return false
}

// checkHostTag fails if the grant for one site's host would open something else too.
func checkHostTag(members policy.Directory, s invite.Service) error {
	onDevice := slices.ContainsFunc(members.Devices, func(d policy.Device) bool { return slices.Contains(d.Tags, s.Label()) })
	onOtherResource := slices.ContainsFunc(members.Resources, func(r policy.Resource) bool {
		return slices.Contains(r.Tags, s.Label()) && r.String() != s.Target()
	})
	if s.Site != "" && (onDevice || onOtherResource) {
		return fault.New(fault.Conflict, "the tag %s is meant for %s alone, but something else has it", s.Label(), s.Target()).
			Try("again after removing that tag there; warren devices and warren gateway hosts show tags")
	}
	return nil
}

// receiver is a machine, route or host. Only the full name tells hosts of one name apart.
type receiver struct{ name, fullName string }

// reachedBy returns the ports that a machine may send to, by receiver. It leaves out ICMP.
func reachedBy(c *policy.Compiled, machine identity.NodeID) map[receiver][]policy.Ports {
	out := map[receiver][]policy.Ports{}
	addPorts := func(to receiver, g policy.PacketGrant) {
		for _, ports := range g.IP {
			if ports.Protocol != policy.ICMP && !slices.Contains(out[to], ports) {
				out[to] = append(out[to], ports)
			}
		}
	}
	isForOthers := func(g policy.PacketGrant) bool {
		return !slices.ContainsFunc(g.From.Devices, func(d *policy.Device) bool { return d.ID == machine })
	}

	for peer := range c.Peers(machine) {
		for _, g := range slices.DeleteFunc(slices.Clone(c.Packets(peer.ID)), isForOthers) {
			addPorts(receiver{peer.Name, peer.Name}, g)
		}
		// If the peer is a gateway, add the destinations behind it.
		for _, g := range slices.DeleteFunc(slices.Clone(c.Forwarded(peer.ID)), isForOthers) {
			for _, d := range g.To.Devices {
				addPorts(receiver{d.Name, d.Name}, g)
			}
			for _, r := range g.To.Resources {
				addPorts(receiver{r.Name, r.String()}, g)
			}
		}
	}
	return out
}

// ownServices lists the services that the policy lets this machine reach, such as "intranet
// tcp:443". A host whose name other sites have too is given with its site.
func ownServices(snapshot view.Now, self identity.NodeID) (out []string) {
	if snapshot.Policy == nil {
		return nil
	}

	members, _ := policy.Members(snapshot.Log, time.Now())
	hostsNamed := map[string]int{}
	for _, r := range members.Resources {
		if r.Kind == policy.Host {
			hostsNamed[r.Name]++
		}
	}

	for to, list := range reachedBy(policy.Compile(snapshot.Policy, members), self) {
		name := to.name
		if hostsNamed[name] > 1 {
			name = to.fullName
		}
		for _, ports := range list {
			out = append(out, name+" "+ports.String())
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// grantServices has the caller sign the policy and the hosts' tags that addServices has drafted.
func (s inviteService) grantServices(ctx context.Context, key ed25519.PrivateKey, draft serviceDraft, dryRun bool) error {
	if draft.policy != nil {
		draft.policy.DryRun = dryRun
		if _, err := policyService(s).Apply(ctx, draft.policy); err != nil {
			return err
		}
	}
	if dryRun {
		return nil
	}

	_, err := memberOf(ctx).Records.Amend(ctx, key, func(now view.Now) (records.Amendment, error) {
		return tagHosts(now.Log, draft.services), nil
	})
	return err
}
