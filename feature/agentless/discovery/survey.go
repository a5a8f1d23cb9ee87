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
	// keptWait is how long a poller has to give its last sweep.
	keptWait = 10 * time.Second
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
	prefix netip.Prefix
	route  bool
	// source is a draft, unless it has a revision.
	source   *agentlessv1.Source
	revision uint64

	poller string
	kept   *agentlessv1.KeptSweep
	// refusal is why it cannot be swept at all, and failure why it was not this time.
	refusal, failure error
}

// survey finds the subnets of a site, or of all.
func (d *Discovery) survey(ctx context.Context, site string) (*survey, error) {
	all, err := d.Sources.List(ctx, "")
	if err != nil {
		return nil, err
	}
	if site, err = records.FindSite(d.machine.Shown(), site); err != nil {
		return nil, err
	}
	s := &survey{Discovery: d, log: d.machine.Trust(), sources: all}
	label := trust.SiteLabel(site)
	known := site == "" || len(s.log.Gateways(label)) > 0
	for _, l := range all {
		here := site == "" || trust.SiteLabel(l.Signed.GetSite()) == label
		prefix, err := netip.ParsePrefix(l.Signed.GetTarget())
		known = known || here
		if here && err == nil && l.Signed.GetKind() == subnetKind {
			s.subnets = append(s.subnets, &subnet{prefix: prefix.Masked(), source: l.Signed.Source, revision: l.GetRevision()})
		}
	}
	for _, place := range s.log.Sites() {
		if site == "" || place.Label == label {
			known = true
			for _, route := range place.Routes {
				s.addRoute(place, route.Prefix)
			}
		}
	}
	if !known {
		return nil, fault.New(fault.NotFound, "there is no site %.80q with a gateway or a source", site).Try("warren gateway sites")
	}
	slices.SortStableFunc(s.subnets, func(a, b *subnet) int {
		return cmp.Or(cmp.Compare(a.source.GetSite(), b.source.GetSite()), a.prefix.Addr().Compare(b.prefix.Addr()))
	})
	return s, nil
}

func (s *survey) addRoute(place trust.Site, prefix netip.Prefix) {
	n := &subnet{prefix: prefix, route: true, source: &agentlessv1.Source{Kind: subnetKind, Target: prefix.String(), Site: place.Name}}
	if !prefix.Addr().Is4() {
		n.refusal = fault.New(fault.Invalid, "the route %s is IPv6, which is not swept", prefix).Try("warren sources add, for each of its devices")
	} else if least := 32 - source.MaxSweepBits; prefix.Bits() < least {
		n.refusal = fault.New(fault.Invalid, "the route %s is wider than the /%d that can be swept", prefix, least).
			Try("warren sources add subnet NAME %s --site %s, for each part that is in use", netip.PrefixFrom(prefix.Addr(), 24), place.Label)
	}
	for _, other := range s.subnets {
		if trust.SiteLabel(other.source.GetSite()) == place.Label && (other.prefix == prefix || n.refusal != nil && other.prefix.Overlaps(prefix)) {
			other.route = other.prefix == prefix
			return
		}
	}
	s.subnets = append(s.subnets, n)
}

// Discover implements DiscoveryService.
func (x service) Discover(ctx context.Context, req *agentlessv1.DiscoverRequest) (*agentlessv1.DiscoverResponse, error) {
	s, err := x.survey(ctx, req.GetSite())
	if err != nil {
		return nil, err
	}
	if req.GetLast() {
		s.each(func(n *subnet) { s.recall(ctx, n) })
	} else {
		s.each(func(n *subnet) { s.sweep(ctx, n, req.GetCommunity()) })
		if s.failed() != nil {
			return nil, s.failed()
		}
	}
	hosts, err := s.hosts(ctx)
	out := &agentlessv1.DiscoverResponse{Sweeps: s.sweeps()}
	for _, h := range hosts {
		out.Hosts = append(out.Hosts, h.DiscoveredHost)
	}
	return out, err
}

// each works on the subnets that can be swept, a few at a time.
func (s *survey) each(do func(*subnet)) {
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

// failed is nil if any subnet has been swept or can be, and otherwise the first reason why not.
func (s *survey) failed() error {
	var failure, refusal error
	for _, n := range s.subnets {
		if n.refusal == nil && n.failure == nil {
			return nil
		}
		failure, refusal = cmp.Or(failure, n.failure), cmp.Or(refusal, n.refusal)
	}
	return cmp.Or(failure, refusal, error(fault.New(fault.Invalid, "there is no signed route or subnet to sweep").
		Try("warren gateway routes add SUBNET, or warren sources add subnet NAME SUBNET --poller NODE")))
}

// sweep has a subnet swept now. Its source's own community counts unless another is given.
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
			before, _ = s.keptBy(ctx, d, n) // it tells only when the hosts were first seen
		}
	}
	n.poller = res.GetPoller()
	n.kept, _ = merge(before, res.GetPoll(), len(community) > 0 || n.source.GetSecret() != nil, time.Now())
}

// recall gets the newest sweep that any poller of a subnet has.
func (s *survey) recall(ctx context.Context, n *subnet) {
	for _, d := range records.Pollers(n.source, s.log) {
		kept, err := s.keptBy(ctx, d, n)
		n.failure = cmp.Or(n.failure, err)
		if err == nil && (n.kept == nil || kept.GetTime() > n.kept.GetTime()) {
			n.poller, n.kept = d.Name, kept
		}
	}
	if n.kept.GetTime() != 0 {
		n.failure = nil
	}
}

func (s *survey) keptBy(ctx context.Context, poller trust.Device, n *subnet) (*agentlessv1.KeptSweep, error) {
	ctx, cancel := context.WithTimeout(ctx, keptWait)
	defer cancel()
	return controller.Client(s.controllers, agentlessv1connect.NewSweepServiceClient).Kept(ctx, &agentlessv1.KeptRequest{Poller: poller.ID.String(), Subnet: n.prefix.String()})
}

func (s *survey) sweeps() (out []*agentlessv1.Sweep) {
	for _, n := range s.subnets {
		out = append(out, &agentlessv1.Sweep{
			Site: n.source.GetSite(), Subnet: n.prefix.String(), Poller: n.poller, Time: n.kept.GetTime(), EveryMs: n.source.GetEveryMs(),
			Problem: cmp.Or(sentence(cmp.Or(n.refusal, n.failure)), n.kept.GetProblem()),
		})
	}
	return out
}

// sentence says an error with its hint; nil is empty.
func sentence(err error) string {
	if err == nil {
		return ""
	}
	f := fault.Of(err)
	return strings.TrimSuffix(f.Message+"; try: "+f.Hint, "; try: ")
}

// Schedule implements DiscoveryService. Ending a schedule leaves the subnet sources that are not
// for a whole route.
func (x service) Schedule(ctx context.Context, req *agentlessv1.ScheduleRequest) (*agentlessv1.ScheduleResponse, error) {
	s, err := x.survey(ctx, req.GetSite())
	if err != nil {
		return nil, err
	}
	taken, err := s.Sources.Taken(ctx)
	if req.GetEveryMs() != 0 {
		err = cmp.Or(err, s.failed())
	}
	if err != nil {
		return nil, err
	}
	names := names{taken: taken, given: map[string]bool{}}
	for _, n := range s.subnets {
		next := n.like(subnetKind, n.source.GetTarget())
		next.Name = n.source.GetName()
		next.Tags = n.source.GetTags()
		next.Options = n.source.GetOptions()
		next.EveryMs = req.GetEveryMs()
		switch {
		case req.GetEveryMs() == 0 && n.route && n.revision != 0:
			_, err = s.Sources.Remove(ctx, n.source.GetName(), false)
		case req.GetEveryMs() == 0 || n.refusal != nil:
			continue
		default:
			if n.revision == 0 {
				next.Name = names.free("lan-"+trust.SiteLabel(n.source.GetSite()), n.prefix.Addr().String())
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

// like is a source with the pollers, the site and the customer of the subnet.
func (n *subnet) like(kind, target string) *agentlessv1.Source {
	return &agentlessv1.Source{Kind: kind, Target: target, Pollers: n.source.GetPollers(), Site: n.source.GetSite(), Customer: n.source.GetCustomer()}
}
