package sites

import (
	"cmp"
	"context"
	"maps"
	"net"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/gateway/reach"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/names"
	"warren/node/plan"
	"warren/node/presence"
	"warren/node/records"
)

// States of a gateway that answers; those of one that does not are in package presence.
const (
	stateReady = "ready"
	stateNoLAN = "no-lan"
)

const (
	// gatewayWait is how long one gateway has to answer, and sitesWait how long after
	// the start of a list gateways are still asked.
	gatewayWait = 2 * time.Second
	sitesWait   = 4 * time.Second
)

type siteService struct{ sites *Sites }

// List implements SiteService. Every member holds the records; it asks only the
// gateways that the policy lets it meet.
func (s siteService) List(ctx context.Context, req *gatewayv1.ListSitesRequest) (*gatewayv1.ListSitesResponse, error) {
	st := s.sites
	log := st.machine.Shown()
	index := newSiteIndex(log, st.machine.View.Now().Policy, st.machine.ID)
	labels := slices.Sorted(maps.Keys(index.names))
	if word, err := records.FindSite(log, req.GetSite()); err != nil {
		return nil, err
	} else if word != "" {
		if labels = []string{trust.SiteLabel(word)}; index.names[labels[0]] == "" {
			return nil, fault.New(fault.NotFound, "there is no site called %q", word).Try("warren gateway sites")
		}
	}
	out := &gatewayv1.ListSitesResponse{}
	for _, label := range labels {
		out.Sites = append(out.Sites, index.site(label))
	}
	if !req.GetRecordsOnly() {
		st.askGateways(ctx, log, out.Sites)
	}
	return out, nil
}

// siteRecord is a site as log has it, without the states of its gateways.
func (st *Sites) siteRecord(log trust.Shown, label string) *gatewayv1.Site {
	return newSiteIndex(log, st.machine.View.Now().Policy, st.machine.ID).site(label)
}

// siteIndex holds what the descriptions of all sites share.
type siteIndex struct {
	log        trust.Shown
	sites      []trust.Site
	lans       plan.LANs
	policy     *policy.Compiled
	technician string // who works from this machine
	// hasBoundaries is set if the policy separates customers.
	hasBoundaries bool
	// By label:
	names   map[string]string
	members map[string]uint32
}

func newSiteIndex(log trust.Shown, p *policy.Policy, self identity.NodeID) siteIndex {
	dir, _ := policy.Members(log, time.Now())
	x := siteIndex{log: log, sites: log.Sites(), policy: policy.Compile(p, dir), names: map[string]string{}, members: map[string]uint32{}}
	x.lans = plan.NewLANs(x.sites)
	x.hasBoundaries = p.HasBoundaries()
	if t, ok := log.TechnicianOfNode(self); ok && !t.Revoked {
		x.technician = t.Name
	}
	for _, s := range x.sites {
		x.names[s.Label] = s.Name
	}
	for _, d := range dir.Devices {
		if label := trust.SiteLabel(d.Site); label != "" {
			x.names[label] = cmp.Or(x.names[label], d.Site)
			x.members[label]++
		}
	}
	for d := range log.DevicesByID() {
		if d.IsGateway() && d.Expired(time.Now()) {
			label := trust.SiteLabel(d.Site)
			x.names[label] = cmp.Or(x.names[label], d.Site)
		}
	}
	return x
}

func (x siteIndex) site(label string) *gatewayv1.Site {
	s, _ := x.log.Site(label)
	out := &gatewayv1.Site{Name: cmp.Or(x.names[label], label), Label: label, Domain: label + "." + names.Domain(x.log), Members: x.members[label]}
	for _, d := range x.log.Gateways(label) {
		out.Gateways = append(out.Gateways, &gatewayv1.Gateway{Id: d.ID.String(), Name: d.Name, State: presence.StateUnknown})
		if code := identity.CustomerCode(d.Customer); x.hasBoundaries && code != "" && !slices.Contains(out.GetCustomers(), code) {
			out.Customers = append(out.Customers, code)
		}
	}
	for _, r := range s.Routes {
		out.Routes = append(out.Routes, x.route(s, r))
	}
	for _, h := range s.Hosts {
		out.Hosts = append(out.Hosts, x.host(s, h))
	}
	if s.Exit != nil {
		out.Exit = &gatewayv1.Exit{Name: s.Exit.Name, Tags: s.Exit.Tags}
	}
	return out
}

func (x siteIndex) route(s trust.Site, r trust.Route) *gatewayv1.Route {
	out := &gatewayv1.Route{
		Prefix: r.Prefix.String(), Virtual: r.Virtual.String(), Name: r.Name, Tags: r.Tags, Granted: x.policy.Granted(s.Label, r.Name),
	}
	for _, a := range r.Probes {
		out.Probes = append(out.Probes, a.String())
	}
	if slices.Contains(x.lans.Routed(r), r.Prefix) {
		return out
	}
	for _, other := range x.sites {
		if other.Label != s.Label && slices.ContainsFunc(other.Routes, func(o trust.Route) bool { return o.Prefix.Overlaps(r.Prefix) }) {
			out.SharedWith = append(out.SharedWith, other.Name)
		}
	}
	return out
}

func (x siteIndex) host(s trust.Site, h trust.Host) *gatewayv1.Host {
	out := &gatewayv1.Host{
		Name: h.Name, Address: h.Address.String(), DnsName: names.OfHost(x.log, s.Label, h.Name), Tags: h.Tags,
		SshPort: uint32(h.SSH), WebPort: uint32(h.Web), VncPort: uint32(h.VNC),
	}
	if a := names.Virtual(s, h); a.IsValid() {
		out.Virtual = a.String()
	}
	if h.MAC != [6]byte{} {
		out.Mac = net.HardwareAddr(h.MAC[:]).String()
	}
	for _, v := range x.policy.HostVerbs(x.technician, s.Label, h.Name) {
		out.Verbs = append(out.Verbs, string(v))
	}
	return out
}

// askGateways fills in how the gateways of sites fare, and which serves each route.
func (st *Sites) askGateways(ctx context.Context, log trust.Shown, sites []*gatewayv1.Site) {
	seen := st.peers.Sight()
	began := time.Now()
	stated := make([][]map[string]gatewayv1.Reach, len(sites))
	var g errgroup.Group
	g.SetLimit(presence.LookAtOnce)
	for i, site := range sites {
		stated[i] = make([]map[string]gatewayv1.Reach, len(site.Gateways))
		for j, d := range log.Gateways(site.Label) {
			g.Go(func() error {
				if time.Since(began) < sitesWait {
					stated[i][j] = st.askGateway(ctx, seen, d, site.Gateways[j])
				}
				return nil
			})
		}
	}
	_ = g.Wait()
	for i, site := range sites {
		assignRoutes(site, stated[i])
	}
}

// askGateway fills in out, and gives what the gateway states of its networks.
func (st *Sites) askGateway(ctx context.Context, seen presence.Sight, d trust.Device, out *gatewayv1.Gateway) map[string]gatewayv1.Reach {
	if d.Expired(time.Now()) {
		out.State = presence.StateExpired
		return nil
	}
	if !seen.Meets(d.ID) {
		out.State = presence.StateNoAccess
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, gatewayWait)
	defer cancel()
	state, err := st.gatewayState(ctx, d)
	switch {
	case err == nil:
		out.State = stateReady
		out.Mode = state.GetMode()
		out.PublicAddress = state.GetPublicAddress()
		out.Troubles = state.GetTroubles()
	case seen.Alone():
		return nil
	default:
		out.State = presence.StateOffline
		return nil
	}
	if d.ID != st.machine.ID {
		if pong, err := st.router.Ping(ctx, d.ID); err == nil {
			out.Path, out.RttMs = string(pong.Kind), presence.Milliseconds(pong.RTT)
		}
	}
	return reach.Networks(state)
}

// assignRoutes gives each route to the first gateway that reaches it best, and marks
// the gateways that miss one. stated is by gateway.
func assignRoutes(site *gatewayv1.Site, stated []map[string]gatewayv1.Reach) {
	for _, r := range site.Routes {
		best := gatewayv1.Reach_REACH_LOST
		for i, g := range site.Gateways {
			if stated[i][r.Virtual] > best {
				best = stated[i][r.Virtual]
				r.ServedBy = g.Name
			}
		}
		for i, g := range site.Gateways {
			if g.State == stateReady && stated[i][r.Virtual] <= gatewayv1.Reach_REACH_LOST {
				g.State = stateNoLAN
			}
		}
	}
}
