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
	// lastSweepTimeout limits the wait for a poller's saved sweep.
	lastSweepTimeout = 10 * time.Second
)

// survey holds the subnets that one request concerns, and the results of their sweeps. A sweep is a
// poller's scan of a subnet for hosts.
type survey struct {
	*Discovery
	log     *trust.Log
	sources []sources.Listed
	subnets []*subnet
}

// subnet is a network to sweep: a signed route of a site, the target of a subnet source, or both.
type subnet struct {
	prefix  netip.Prefix
	isRoute bool
	// source is the stored subnet source. If revision is 0, it is a draft that has not been saved.
	source   *agentlessv1.Source
	revision uint64

	// poller is the name of the machine that made lastSweep.
	poller    string
	lastSweep *agentlessv1.KeptSweep
	// unsweepableErr says why the subnet can never be swept. sweepErr says why it was not swept
	// this time.
	unsweepableErr, sweepErr error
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
	siteLabel := trust.SiteLabel(site)
	siteExists := site == "" || len(s.log.Gateways(siteLabel)) > 0
	for _, listed := range all {
		inSite := site == "" || trust.SiteLabel(listed.Signed.GetSite()) == siteLabel
		prefix, err := netip.ParsePrefix(listed.Signed.GetTarget())
		siteExists = siteExists || inSite
		if inSite && err == nil && listed.Signed.GetKind() == subnetKind {
			s.subnets = append(s.subnets, &subnet{prefix: prefix.Masked(), source: listed.Signed.Source, revision: listed.GetRevision()})
		}
	}

	// Add the signed routes of the sites. addRoute leaves out a route that a source above replaces.
	for _, knownSite := range s.log.Sites() {
		if site == "" || knownSite.Label == siteLabel {
			siteExists = true
			for _, route := range knownSite.Routes {
				s.addRoute(knownSite, route.Prefix)
			}
		}
	}

	if !siteExists {
		return nil, fault.New(fault.NotFound, "there is no site %.80q with a gateway or a source", site).Try("warren gateway sites").Says(fault.NoGateway, site)
	}

	slices.SortStableFunc(s.subnets, func(a, b *subnet) int {
		return cmp.Or(cmp.Compare(a.source.GetSite(), b.source.GetSite()), a.prefix.Addr().Compare(b.prefix.Addr()))
	})
	return s, nil
}

// addRoute adds a site's signed route as a subnet. It adds nothing if the site has a subnet source
// for the same prefix. Nor does it if the route cannot be swept as a whole and a subnet source
// covers part of it.
func (s *survey) addRoute(site trust.Site, prefix netip.Prefix) {
	lan := &subnet{prefix: prefix, isRoute: true, source: &agentlessv1.Source{Kind: subnetKind, Target: prefix.String(), Site: site.Name}}
	if !prefix.Addr().Is4() {
		lan.unsweepableErr = fault.New(fault.Invalid, "the route %s is IPv6, which is not swept", prefix).Try("warren sources add, for each of its devices").
			Says(fault.RouteNotSwept, prefix.String())
	} else if minBits := 32 - source.MaxSweepBits; prefix.Bits() < minBits {
		lan.unsweepableErr = fault.New(fault.Invalid, "the route %s is wider than the /%d that can be swept", prefix, minBits).
			Try("warren sources add subnet NAME %s --site %s, for each part that is in use", netip.PrefixFrom(prefix.Addr(), 24), site.Label).
			Says(fault.RouteNotSwept, prefix.String())
	}

	for _, other := range s.subnets {
		replacesRoute := other.prefix == prefix || lan.unsweepableErr != nil && other.prefix.Overlaps(prefix)
		if replacesRoute && trust.SiteLabel(other.source.GetSite()) == site.Label {
			other.isRoute = other.prefix == prefix
			return
		}
	}
	s.subnets = append(s.subnets, lan)
}

// Discover implements DiscoveryService.
func (svc service) Discover(ctx context.Context, req *agentlessv1.DiscoverRequest) (*agentlessv1.DiscoverResponse, error) {
	s, err := svc.surveyForAdmin(ctx, req.GetSite())
	if err != nil {
		return nil, err
	}

	if req.GetLast() {
		s.forEachSweepable(func(lan *subnet) { s.fetchLastSweep(ctx, lan) })
	} else {
		s.forEachSweepable(func(lan *subnet) { s.sweepNow(ctx, lan, req.GetCommunity()) })
		if err := s.errIfNoneUsable(); err != nil {
			return nil, err
		}
	}

	hosts, err := s.foundHosts(ctx)
	out := &agentlessv1.DiscoverResponse{Sweeps: s.sweepSummaries()}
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
	for _, lan := range s.subnets {
		if lan.unsweepableErr == nil {
			work.Go(func() error {
				do(lan)
				return nil
			})
		}
	}
	_ = work.Wait()
}

// errIfNoneUsable returns nil if at least one subnet has no error. Otherwise it returns the first
// sweepErr, or else the first unsweepableErr.
func (s *survey) errIfNoneUsable() error {
	var sweepErr, unsweepableErr error
	for _, lan := range s.subnets {
		if lan.unsweepableErr == nil && lan.sweepErr == nil {
			return nil
		}
		sweepErr = cmp.Or(sweepErr, lan.sweepErr)
		unsweepableErr = cmp.Or(unsweepableErr, lan.unsweepableErr)
	}

	if err := cmp.Or(sweepErr, unsweepableErr); err != nil {
		return err
	}
	return fault.New(fault.Invalid, "there is no signed route or subnet to sweep").
		Try("warren gateway routes add SUBNET, or warren sources add subnet NAME SUBNET --poller NODE").Says(fault.NothingToSweep)
}

// sweepNow makes a poller sweep a subnet, and stores the outcome in lan. If community is empty, the
// SNMP community of the subnet's source is used.
func (s *survey) sweepNow(ctx context.Context, lan *subnet, community []byte) {
	var res *agentlessv1.TryResponse
	if lan.revision != 0 && len(community) == 0 {
		res, lan.sweepErr = s.Sources.PollStored(ctx, lan.source.GetName())
	} else {
		res, lan.sweepErr = s.Sources.PollOnce(ctx, lan.source, community)
	}

	// A sweep with the state unknown still counts if it has found some hosts.
	if poll := res.GetPoll(); lan.sweepErr == nil && poll.GetState() == agentlessv1.PollState_POLL_STATE_UNKNOWN && len(poll.GetHosts()) == 0 {
		lan.sweepErr = fault.New(fault.Unavailable, "%s cannot sweep %s: %s", res.GetPoller(), lan.prefix, poll.GetReason()).
			Says(fault.PollerFailed, res.GetPoller(), poll.GetReason())
	}
	if lan.sweepErr != nil {
		return
	}

	// Merge with the poller's saved sweep to learn when each host was first seen. If that sweep
	// cannot be fetched, only those times are missing.
	var before *agentlessv1.KeptSweep
	for _, d := range records.Pollers(lan.source, s.log) {
		if d.Name == res.GetPoller() && len(res.GetPoll().GetHosts()) > 0 {
			before, _ = s.lastSweepOf(ctx, d, lan)
		}
	}
	lan.poller = res.GetPoller()
	lan.lastSweep, _ = mergeSweep(before, res.GetPoll(), len(community) > 0 || lan.source.GetSecret() != nil, time.Now())
}

// fetchLastSweep stores in lan the newest sweep that any poller of the subnet has saved. A poller
// that does not answer causes an error only if no other poller has a sweep.
func (s *survey) fetchLastSweep(ctx context.Context, lan *subnet) {
	for _, d := range records.Pollers(lan.source, s.log) {
		kept, err := s.lastSweepOf(ctx, d, lan)
		lan.sweepErr = cmp.Or(lan.sweepErr, err)
		if err == nil && (lan.lastSweep == nil || kept.GetTime() > lan.lastSweep.GetTime()) {
			lan.poller = d.Name
			lan.lastSweep = kept
		}
	}
	if lan.lastSweep.GetTime() != 0 {
		lan.sweepErr = nil
	}
}

func (s *survey) lastSweepOf(ctx context.Context, poller trust.Device, lan *subnet) (*agentlessv1.KeptSweep, error) {
	ctx, cancel := context.WithTimeout(ctx, lastSweepTimeout)
	defer cancel()
	return controller.Client(s.controllers, agentlessv1connect.NewSweepServiceClient).Kept(ctx, &agentlessv1.KeptRequest{Poller: poller.ID.String(), Subnet: lan.prefix.String()})
}

func (s *survey) sweepSummaries() (out []*agentlessv1.Sweep) {
	for _, lan := range s.subnets {
		out = append(out, &agentlessv1.Sweep{
			Site: lan.source.GetSite(), Subnet: lan.prefix.String(), Poller: lan.poller, Time: lan.lastSweep.GetTime(), EveryMs: lan.source.GetEveryMs(),
			Problem: cmp.Or(errorText(lan.unsweepableErr), errorText(lan.sweepErr), lan.lastSweep.GetProblem()),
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

// Schedule implements DiscoveryService. It saves a subnet source with the requested interval for
// each subnet of the site. An interval of 0 ends the schedule: that removes the subnet sources that
// cover a whole route, and leaves the others.
func (svc service) Schedule(ctx context.Context, req *agentlessv1.ScheduleRequest) (*agentlessv1.ScheduleResponse, error) {
	s, err := svc.surveyForAdmin(ctx, req.GetSite())
	if err != nil {
		return nil, err
	}

	isTaken, err := s.Sources.Taken(ctx)
	if req.GetEveryMs() != 0 {
		err = cmp.Or(err, s.errIfNoneUsable())
	}
	if err != nil {
		return nil, err
	}

	allocator := nameAllocator{isTaken: isTaken, allocated: map[string]bool{}}
	for _, lan := range s.subnets {
		next := lan.draftSource(subnetKind, lan.source.GetTarget())
		next.Name = lan.source.GetName()
		next.Tags = lan.source.GetTags()
		next.Options = lan.source.GetOptions()
		next.EveryMs = req.GetEveryMs()

		switch {
		// The schedule ends, and this stored source covers a whole route.
		case req.GetEveryMs() == 0 && lan.isRoute && lan.revision != 0:
			_, err = s.Sources.Remove(ctx, lan.source.GetName(), false)
		// The schedule ends and there is no such source to remove, or the subnet cannot be swept.
		case req.GetEveryMs() == 0 || lan.unsweepableErr != nil:
			continue
		default:
			if lan.revision == 0 {
				next.Name = allocator.allocateName("lan-"+trust.SiteLabel(lan.source.GetSite()), lan.prefix.Addr().String())
			}
			save := &agentlessv1.SaveRequest{Source: next, Revision: lan.revision}
			if len(req.GetCommunity()) > 0 {
				save.Secret = req.GetCommunity()
			}
			_, err = s.Sources.Save(ctx, save)
		}

		lan.source = next
		if err != nil {
			return nil, err
		}
	}
	return &agentlessv1.ScheduleResponse{Sweeps: s.sweepSummaries()}, nil
}

// draftSource returns a new source with the pollers, the site and the customer of the subnet.
func (lan *subnet) draftSource(kind, target string) *agentlessv1.Source {
	return &agentlessv1.Source{Kind: kind, Target: target, Pollers: lan.source.GetPollers(), Site: lan.source.GetSite(), Customer: lan.source.GetCustomer()}
}
