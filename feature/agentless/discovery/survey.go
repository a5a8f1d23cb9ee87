package discovery

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	"warren/consensus/trust"
	"warren/feature/agentless/sources"
	"warren/fleet/source"
	"warren/node/controller"
	"warren/node/fault"
	"warren/node/records"
)

const (
	subnetKind = "subnet"
	// lastSweepTimeout is how long a poller has to send its last sweep.
	lastSweepTimeout = 10 * time.Second
)

// survey is the subnets of one request, and what is known of them.
type survey struct {
	*Discovery
	log     *trust.Log
	sources []sources.Listed
	subnets []*subnet
}

// subnet is a signed route, the target of a subnet source, or both.
type subnet struct {
	prefix  netip.Prefix
	isRoute bool
	// source is the stored subnet source, or a draft if revision is 0.
	source   *agentlessv1.Source
	revision uint64

	// poller is the name of the machine from which lastSweep is.
	poller    string
	lastSweep *agentlessv1.KeptSweep
	// refusal is why the subnet cannot be swept at all, and failure why it was not swept this time.
	refusal, failure error
}

// newSurvey finds the subnets of a site, or of all sites if site is empty.
func (d *Discovery) newSurvey(ctx context.Context, site string) (*survey, error) {
	all, err := d.Sources.List(ctx, "")
	if err != nil {
		return nil, err
	}
	if site, err = records.FindSite(d.machine.Shown(), site); err != nil {
		return nil, err
	}
	s := &survey{Discovery: d, log: d.machine.Trust(), sources: all}
	label := trust.SiteLabel(site)
	siteExists := site == "" || len(s.log.Gateways(label)) > 0
	for _, l := range all {
		inSite := site == "" || trust.SiteLabel(l.Signed.GetSite()) == label
		prefix, err := netip.ParsePrefix(l.Signed.GetTarget())
		siteExists = siteExists || inSite
		if inSite && err == nil && l.Signed.GetKind() == subnetKind {
			s.subnets = append(s.subnets, &subnet{prefix: prefix.Masked(), source: l.Signed.Source, revision: l.GetRevision()})
		}
	}
	for _, knownSite := range s.log.Sites() {
		if site == "" || knownSite.Label == label {
			siteExists = true
			for _, route := range knownSite.Routes {
				s.addRoute(knownSite, route.Prefix)
			}
		}
	}
	if !siteExists {
		return nil, fault.New(fault.NotFound, "there is no site %.80q with a gateway or a source", site).Try("warren gateway sites")
	}
	slices.SortStableFunc(s.subnets, func(a, b *subnet) int {
		return cmp.Or(cmp.Compare(a.source.GetSite(), b.source.GetSite()), a.prefix.Addr().Compare(b.prefix.Addr()))
	})
	return s, nil
}

// addRoute adds a signed route as a subnet, unless a subnet source of the site is for the same
// prefix, or for part of a route that cannot be swept as a whole.
func (s *survey) addRoute(site trust.Site, prefix netip.Prefix) {
	n := &subnet{prefix: prefix, isRoute: true, source: &agentlessv1.Source{Kind: subnetKind, Target: prefix.String(), Site: site.Name}}
	if !prefix.Addr().Is4() {
		n.refusal = fault.New(fault.Invalid, "the route %s is IPv6, which is not swept", prefix).Try("warren sources add, for each of its devices")
	} else if minBits := 32 - source.MaxSweepBits; prefix.Bits() < minBits {
		n.refusal = fault.New(fault.Invalid, "the route %s is wider than the /%d that can be swept", prefix, minBits).
			Try("warren sources add subnet NAME %s --site %s, for each part that is in use", netip.PrefixFrom(prefix.Addr(), 24), site.Label)
	}
	for _, other := range s.subnets {
		replacesRoute := other.prefix == prefix || n.refusal != nil && other.prefix.Overlaps(prefix)
		if replacesRoute && trust.SiteLabel(other.source.GetSite()) == site.Label {
			other.isRoute = other.prefix == prefix
			return
		}
	}
	s.subnets = append(s.subnets, n)
}

// Discover implements DiscoveryService.
func (x service) Discover(ctx context.Context, req *agentlessv1.DiscoverRequest) (*agentlessv1.DiscoverResponse, error) {
	s, err := x.surveyForAdmin(ctx, req.GetSite())
	if err != nil {
		return nil, err
	}
	if req.GetLast() {
		s.forEachSweepable(func(n *subnet) { s.fetchLastSweep(ctx, n) })
	} else {
		s.forEachSweepable(func(n *subnet) { s.sweep(ctx, n, req.GetCommunity()) })
		if err := s.errIfNoneUsable(); err != nil {
			return nil, err
		}
	}
	hosts, err := s.hosts(ctx)
	out := &agentlessv1.DiscoverResponse{Sweeps: s.sweeps()}
	for _, h := range hosts {
		out.Hosts = append(out.Hosts, h.DiscoveredHost)
	}
	return out, err
}

// forEachSweepable calls do for the subnets that can be swept, four at a time, and waits for all
// calls.
func (s *survey) forEachSweepable(do func(*subnet)) {
	var work errgroup.Group
	work.SetLimit(4)
	for _, n := range s.subnets {
		if n.refusal == nil {
			work.Go(func() error {
				do(n)
				return nil
			})
		}
	}
	_ = work.Wait()
}

// errIfNoneUsable returns nil if any subnet has neither a refusal nor a failure. Otherwise it
// returns the first failure, or else the first refusal.
func (s *survey) errIfNoneUsable() error {
	var failure, refusal error
	for _, n := range s.subnets {
		if n.refusal == nil && n.failure == nil {
			return nil
		}
		failure = cmp.Or(failure, n.failure)
		refusal = cmp.Or(refusal, n.refusal)
	}
	if err := cmp.Or(failure, refusal); err != nil {
		return err
	}
	return fault.New(fault.Invalid, "there is no signed route or subnet to sweep").
		Try("warren gateway routes add SUBNET, or warren sources add subnet NAME SUBNET --poller NODE")
}

// sweep has a poller sweep a subnet now, and stores the outcome in n. The community of the subnet's
// source is used unless another is given.
func (s *survey) sweep(ctx context.Context, n *subnet, community []byte) {
	var res *agentlessv1.TryResponse
	if n.revision != 0 && len(community) == 0 {
		res, n.failure = s.Sources.PollStored(ctx, n.source.GetName())
	} else {
		res, n.failure = s.Sources.PollOnce(ctx, n.source, community)
	}
	if poll := res.GetPoll(); n.failure == nil && poll.GetState() == agentlessv1.PollState_POLL_STATE_UNKNOWN && len(poll.GetHosts()) == 0 {
		n.failure = fault.New(fault.Unavailable, "%s cannot sweep %s: %s", res.GetPoller(), n.prefix, poll.GetReason())
	}
	if n.failure != nil {
		return
	}
	var before *agentlessv1.KeptSweep
	for _, d := range records.Pollers(n.source, s.log) {
		if d.Name == res.GetPoller() && len(res.GetPoll().GetHosts()) > 0 {
			before, _ = s.lastSweepOf(ctx, d, n) // without it, only the times of first sight are missing
		}
	}
	n.poller = res.GetPoller()
	n.lastSweep, _ = mergeSweep(before, res.GetPoll(), len(community) > 0 || n.source.GetSecret() != nil, time.Now())
}

// fetchLastSweep stores in n the newest sweep that any poller of the subnet has kept. A poller that
// does not answer is a failure only if no other has a sweep.
func (s *survey) fetchLastSweep(ctx context.Context, n *subnet) {
	for _, d := range records.Pollers(n.source, s.log) {
		kept, err := s.lastSweepOf(ctx, d, n)
		n.failure = cmp.Or(n.failure, err)
		if err == nil && (n.lastSweep == nil || kept.GetTime() > n.lastSweep.GetTime()) {
			n.poller = d.Name
			n.lastSweep = kept
		}
	}
	if n.lastSweep.GetTime() != 0 {
		n.failure = nil
	}
}

func (s *survey) lastSweepOf(ctx context.Context, poller trust.Device, n *subnet) (*agentlessv1.KeptSweep, error) {
	ctx, cancel := context.WithTimeout(ctx, lastSweepTimeout)
	defer cancel()
	return controller.Client(s.controllers, agentlessv1connect.NewSweepServiceClient).Kept(ctx, &agentlessv1.KeptRequest{Poller: poller.ID.String(), Subnet: n.prefix.String()})
}

func (s *survey) sweeps() (out []*agentlessv1.Sweep) {
	for _, n := range s.subnets {
		out = append(out, &agentlessv1.Sweep{
			Site: n.source.GetSite(), Subnet: n.prefix.String(), Poller: n.poller, Time: n.lastSweep.GetTime(), EveryMs: n.source.GetEveryMs(),
			Problem: cmp.Or(errorText(n.refusal), errorText(n.failure), n.lastSweep.GetProblem()),
		})
	}
	return out
}

// errorText returns an error's message with its hint, or "" for nil.
func errorText(err error) string {
	if err == nil {
		return ""
	}
	f := fault.Of(err)
	return strings.TrimSuffix(f.Message+"; try: "+f.Hint, "; try: ")
}

// Schedule implements DiscoveryService. An interval of 0 ends the schedule, which removes only the
// subnet sources that are for a whole route.
func (x service) Schedule(ctx context.Context, req *agentlessv1.ScheduleRequest) (*agentlessv1.ScheduleResponse, error) {
	s, err := x.surveyForAdmin(ctx, req.GetSite())
	if err != nil {
		return nil, err
	}
	taken, err := s.Sources.Taken(ctx)
	if req.GetEveryMs() != 0 {
		err = cmp.Or(err, s.errIfNoneUsable())
	}
	if err != nil {
		return nil, err
	}
	allocator := nameAllocator{taken: taken, given: map[string]bool{}}
	for _, n := range s.subnets {
		next := n.draftSource(subnetKind, n.source.GetTarget())
		next.Name = n.source.GetName()
		next.Tags = n.source.GetTags()
		next.Options = n.source.GetOptions()
		next.EveryMs = req.GetEveryMs()
		switch {
		case req.GetEveryMs() == 0 && n.isRoute && n.revision != 0:
			_, err = s.Sources.Remove(ctx, n.source.GetName(), false)
		case req.GetEveryMs() == 0 || n.refusal != nil:
			continue
		default:
			if n.revision == 0 {
				next.Name = allocator.allocate("lan-"+trust.SiteLabel(n.source.GetSite()), n.prefix.Addr().String())
			}
			save := &agentlessv1.SaveRequest{Source: next, Revision: n.revision}
			if len(req.GetCommunity()) > 0 {
				save.Secret = req.GetCommunity()
			}
			_, err = s.Sources.Save(ctx, save)
		}
		n.source = next
		if err != nil {
			return nil, err
		}
	}
	return &agentlessv1.ScheduleResponse{Sweeps: s.sweeps()}, nil
}

// draftSource returns a new source with the pollers, the site and the customer of the subnet.
func (n *subnet) draftSource(kind, target string) *agentlessv1.Source {
	return &agentlessv1.Source{Kind: kind, Target: target, Pollers: n.source.GetPollers(), Site: n.source.GetSite(), Customer: n.source.GetCustomer()}
}
