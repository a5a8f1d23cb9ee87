package sites

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"time"

	gatewayv1 "warren/api/warren/gateway/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh"
	"warren/node/fault"
	"warren/node/records"
)

// routingService lists the mesh's exits, and chooses the one that this machine uses.
type routingService struct{ sites *Sites }

// ListExits implements RoutingService.
func (s routingService) ListExits(context.Context, *gatewayv1.ListExitsRequest) (*gatewayv1.ListExitsResponse, error) {
	x := s.sites.newExitView()
	out := &gatewayv1.ListExitsResponse{}
	for _, site := range x.log.Sites() {
		if site.Exit != nil {
			out.Exits = append(out.Exits, x.describeExit(site))
		}
	}

	// The chosen exit is listed even if it no longer exists.
	if name := s.sites.exit.Chosen(); name != "" && !slices.ContainsFunc(out.Exits, (*gatewayv1.ExitChoice).GetUsed) {
		out.Exits = append(out.Exits, &gatewayv1.ExitChoice{Name: name, Used: true, Refusal: exitGoneReason})
	}
	return out, nil
}

// UseExit implements RoutingService. The request names a site or an exit, or is empty to turn the
// exit off.
func (s routingService) UseExit(ctx context.Context, req *gatewayv1.UseExitRequest) (*gatewayv1.UseExitResponse, error) {
	st := s.sites
	previous := st.exit.Chosen()
	if req.GetSite() == "" {
		return &gatewayv1.UseExitResponse{Changed: previous != ""}, st.exit.Choose(ctx, "")
	}

	x := st.newExitView()
	name, err := records.FindSite(x.log, req.GetSite())
	if err != nil {
		return nil, err
	}
	site, _ := x.log.Site(name)
	// The request names no site with an exit, so try it as the name of an exit.
	if site.Exit == nil {
		site = x.siteOfExit(req.GetSite())
	}
	if site.Exit == nil {
		return nil, fault.New(fault.NotFound, "there is no exit at %.80q", req.GetSite()).Try("warren gateway exit, to list the exits")
	}
	if err := x.checkUsable(site); err != nil {
		return nil, err
	}

	if err := st.exit.Choose(ctx, site.Exit.Name); err != nil {
		return nil, err
	}
	// If the kernel refuses the routes, go back to the previous choice.
	if _, refused := st.router.Unrouted(); refused != nil {
		return nil, cmp.Or[error](st.exit.Choose(ctx, previous),
			fault.New(fault.Unavailable, "the kernel refuses the exit's routes: %w", refused).Try("a kernel with policy routing for IPv4 and IPv6"))
	}
	return &gatewayv1.UseExitResponse{Exit: x.describeExit(site), Changed: previous != site.Exit.Name}, nil
}

const exitGoneReason = "it was disabled or renamed"

// checkExit returns the reason why the named exit, which this machine uses, carries no traffic. It
// returns nil if this machine knows of no such reason.
func (st *Sites) checkExit(name string) error {
	x := st.newExitView()
	site := x.siteOfExit(name)
	if site.Exit == nil {
		return fault.New(fault.NotFound, exitGoneReason)
	}
	if err := x.checkUsable(site); err != nil {
		return err
	}

	for _, n := range st.machine.Plan().Mesh.Networks {
		if n.ID == mesh.ExitNetwork && len(n.Gateways) == 0 {
			return fault.New(fault.Unavailable, "no gateway of %s is in service", site.Name)
		}
	}
	return nil
}

// exitView is a snapshot of the log and the policy, so that all exits are evaluated against the
// same state.
type exitView struct {
	sites  *Sites
	log    trust.Shown
	policy *policy.Compiled
}

func (st *Sites) newExitView() exitView {
	now := st.machine.View.Now()
	members, _ := policy.Members(now.Log, time.Now())
	return exitView{st, st.machine.Shown(), policy.Compile(now.Policy, members)}
}

// siteOfExit returns the site that has the named exit, or the zero Site.
func (x exitView) siteOfExit(name string) trust.Site {
	for _, site := range x.log.Sites() {
		if site.Exit != nil && site.Exit.Name == name {
			return site
		}
	}
	return trust.Site{}
}

func (x exitView) describeExit(site trust.Site) *gatewayv1.ExitChoice {
	out := &gatewayv1.ExitChoice{Site: site.Name, Name: site.Exit.Name, Tags: site.Exit.Tags, Used: x.sites.exit.Chosen() == site.Exit.Name}
	for _, g := range x.log.Gateways(site.Label) {
		out.Gateways = append(out.Gateways, g.Name)
	}
	if err := x.checkUsable(site); err != nil {
		out.Refusal = fault.Of(err).Message
	}
	return out
}

// checkUsable returns the reason why this machine cannot use a site's exit, or nil.
func (x exitView) checkUsable(site trust.Site) error {
	switch self, _ := x.log.Device(x.sites.machine.ID); {
	case self.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD:
		return fault.New(fault.Denied, "a private machine never sends its internet traffic through the mesh").Try("a managed machine")
	case self.IsGateway():
		return fault.New(fault.Conflict, "a gateway needs its own uplink and cannot use an exit").Try("a machine that is not a gateway")
	case len(x.log.Gateways(site.Label)) == 0:
		return fault.New(fault.Unavailable, "site %s has no gateway", site.Name).Try("warren device set NAME --gateway --site %s", site.Label)
	case !x.policy.MayExit(self.ID, site.Exit.Name):
		return fault.New(fault.Denied, "the policy does not let %s use %s", self.Name, site.Exit.Name).
			Try(`ask an admin for the grant {"src": [%q], "dst": [%q], "ip": ["*"]}`, self.Name, site.Exit.Name)
	case !x.sites.router.InKernel():
		hint := "run it as root, with --tun kernel"
		if runtime.GOOS != "linux" {
			hint = "warren socks GATEWAY; routing all traffic needs Linux"
		}
		return fault.New(fault.Conflict, "this node runs in userspace mode, so it cannot route the machine's traffic").Try("%s", hint)
	}
	return nil
}
