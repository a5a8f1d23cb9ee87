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

// These are the states of a gateway that answers. The states of a gateway that does not answer are
// in package presence.
const (
	stateReady = "ready"
	stateNoLAN = "no-lan"
)

const (
	// gatewayStateTimeout is how long one gateway has to answer. Once a listing has taken
	// listTimeLimit, no further gateways are asked.
	gatewayStateTimeout = 2 * time.Second
	listTimeLimit       = 4 * time.Second
)

// siteService lists and edits sites.
type siteService struct{ sites *Sites }

// List implements SiteService. Every member holds the sites' records. For the gateways' states, a
// member asks only the gateways that the policy lets it connect to.
func (s siteService) List(ctx context.Context, req *gatewayv1.ListSitesRequest) (*gatewayv1.ListSitesResponse, error) {
	st := s.sites
	log := st.machine.Shown()
	index := newSiteIndex(log, st.machine.View.Now().Policy, st.machine.ID)

	labels := slices.Sorted(maps.Keys(index.nameByLabel))
	if name, err := records.FindSite(log, req.GetSite()); err != nil {
		return nil, err
	} else if name != "" {
		if labels = []string{trust.SiteLabel(name)}; index.nameByLabel[labels[0]] == "" {
			return nil, fault.New(fault.NotFound, "there is no site called %q", name).Try("warren gateway sites").Says(fault.NoSuchName, name)
		}
	}

	out := &gatewayv1.ListSitesResponse{}
	for _, label := range labels {
		out.Sites = append(out.Sites, index.describeSite(label))
	}
	if !req.GetRecordsOnly() {
		st.fillGatewayStates(ctx, log, out.Sites)
	}
	return out, nil
}

// describeSiteRecord describes a site as it is recorded in log, without the states of its gateways.
func (st *Sites) describeSiteRecord(log trust.Shown, label string) *gatewayv1.Site {
	return newSiteIndex(log, st.machine.View.Now().Policy, st.machine.ID).describeSite(label)
}

// siteIndex holds the data that is computed once to describe all sites.
type siteIndex struct {
	log        trust.Shown
	sites      []trust.Site
	lans       plan.LANs
	policy     *policy.Compiled
	technician string // the technician who works from this machine, if any
	// hasBoundaries is set if the policy separates customers.
	hasBoundaries bool
	// Both maps are keyed by a site's label.
	nameByLabel  map[string]string
	memberCounts map[string]uint32
}

func newSiteIndex(log trust.Shown, p *policy.Policy, self identity.NodeID) siteIndex {
	dir, _ := policy.Members(log, time.Now())
	x := siteIndex{log: log, sites: log.Sites(), policy: policy.Compile(p, dir), nameByLabel: map[string]string{}, memberCounts: map[string]uint32{}}
	x.lans = plan.NewLANs(x.sites)
	x.hasBoundaries = p.HasBoundaries()
	if t, ok := log.TechnicianOfNode(self); ok && !t.Revoked {
		x.technician = t.Name
	}

	// A site is known from its record, from its members, or from an expired gateway.
	for _, s := range x.sites {
		x.nameByLabel[s.Label] = s.Name
	}
	for _, d := range dir.Devices {
		if label := trust.SiteLabel(d.Site); label != "" {
			x.nameByLabel[label] = cmp.Or(x.nameByLabel[label], d.Site)
			x.memberCounts[label]++
		}
	}
	for d := range log.DevicesByID() {
		if d.IsGateway() && d.Expired(time.Now()) {
			label := trust.SiteLabel(d.Site)
			x.nameByLabel[label] = cmp.Or(x.nameByLabel[label], d.Site)
		}
	}
	return x
}

func (x siteIndex) describeSite(label string) *gatewayv1.Site {
	s, _ := x.log.Site(label)
	out := &gatewayv1.Site{Name: cmp.Or(x.nameByLabel[label], label), Label: label, Domain: label + "." + names.Domain(x.log), Members: x.memberCounts[label]}
	for _, d := range x.log.Gateways(label) {
		out.Gateways = append(out.Gateways, &gatewayv1.Gateway{Id: d.ID.String(), Name: d.Name, State: presence.StateUnknown})
		if code := identity.CustomerCode(d.Customer); x.hasBoundaries && code != "" && !slices.Contains(out.GetCustomers(), code) {
			out.Customers = append(out.Customers, code)
		}
	}

	for _, r := range s.Routes {
		out.Routes = append(out.Routes, x.describeRoute(s, r))
	}
	for _, h := range s.Hosts {
		out.Hosts = append(out.Hosts, x.describeHost(s, h))
	}
	if s.Exit != nil {
		out.Exit = &gatewayv1.Exit{Name: s.Exit.Name, Tags: s.Exit.Tags}
	}
	return out
}

func (x siteIndex) describeRoute(s trust.Site, r trust.Route) *gatewayv1.Route {
	out := &gatewayv1.Route{
		Prefix: r.Prefix.String(), Virtual: r.Virtual.String(), Name: r.Name, Tags: r.Tags, Granted: x.policy.Granted(s.Label, r.Name),
	}
	for _, a := range r.Probes {
		out.Probes = append(out.Probes, a.String())
	}

	// If members cannot use the LAN's real prefix, name the sites that overlap it.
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

func (x siteIndex) describeHost(s trust.Site, h trust.Host) *gatewayv1.Host {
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

// fillGatewayStates asks the gateways of the sites, and fills in each gateway's state and the
// gateway that serves each route.
func (st *Sites) fillGatewayStates(ctx context.Context, log trust.Shown, sites []*gatewayv1.Site) {
	sight := st.peers.Sight()
	started := time.Now()

	// reportedReach is indexed by site, then by gateway, then by network ID.
	reportedReach := make([][]map[string]gatewayv1.Reach, len(sites))
	var g errgroup.Group
	g.SetLimit(presence.LookAtOnce)
	for i, site := range sites {
		reportedReach[i] = make([]map[string]gatewayv1.Reach, len(site.Gateways))
		for j, d := range log.Gateways(site.Label) {
			g.Go(func() error {
				if time.Since(started) < listTimeLimit {
					reportedReach[i][j] = st.fillGatewayState(ctx, sight, d, site.Gateways[j])
				}
				return nil
			})
		}
	}
	_ = g.Wait()

	for i, site := range sites {
		assignRoutes(site, reportedReach[i])
	}
}

// fillGatewayState asks the gateway d and fills in out. It returns how well the gateway reaches
// each network, or nil if the gateway was not asked or did not answer.
func (st *Sites) fillGatewayState(ctx context.Context, sight presence.Sight, d trust.Device, out *gatewayv1.Gateway) map[string]gatewayv1.Reach {
	if d.Expired(time.Now()) {
		out.State = presence.StateExpired
		return nil
	}
	// The policy does not let this machine connect to the gateway.
	if !sight.Meets(d.ID) {
		out.State = presence.StateNoAccess
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, gatewayStateTimeout)
	defer cancel()
	state, err := st.fetchGatewayState(ctx, d)
	switch {
	case err == nil:
		out.State = stateReady
		out.Mode = state.GetMode()
		out.PublicAddress = state.GetPublicAddress()
		out.Troubles = state.GetTroubles()
	case sight.Alone():
		// No peer appears online, so the gateway's silence proves nothing.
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

// assignRoutes assigns each route to the first gateway that reaches it best, and marks the gateways
// that fail to reach a route. reportedReach is in the order of site.Gateways.
func assignRoutes(site *gatewayv1.Site, reportedReach []map[string]gatewayv1.Reach) {
	for _, r := range site.Routes {
		// The values of Reach rise from unspecified through lost and quiet to good. A gateway that
		// has not reported on the route has the lowest value.
		best := gatewayv1.Reach_REACH_LOST
		for i, g := range site.Gateways {
			if reportedReach[i][r.Virtual] > best {
				best = reportedReach[i][r.Virtual]
				r.ServedBy = g.Name
			}
		}
		for i, g := range site.Gateways {
			if g.State == stateReady && reportedReach[i][r.Virtual] <= gatewayv1.Reach_REACH_LOST {
				g.State = stateNoLAN
			}
		}
	}
}
