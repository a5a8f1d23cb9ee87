package tracker

import (
	"cmp"
	"context"
	"slices"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/trust"
	"warren/fleet/catalog"
	"warren/node/controller"
)

// mapService runs on a controller, and says how the devices of a site are connected.
type mapService struct{ *Tracker }

// Map implements MapService. It includes a link only if the caller may read the devices at both
// ends.
func (s mapService) Map(ctx context.Context, req *agentlessv1.MapRequest) (*agentlessv1.SiteMap, error) {
	roster := s.controller.Roster()
	siteLabel := trust.SiteLabel(req.GetSite())
	scope := scopeOf(ctx, roster)

	siteMap := &agentlessv1.SiteMap{}
	added := map[string]bool{}
	addNode := func(n *agentlessv1.MapNode) {
		if !added[n.GetId()] {
			siteMap.Nodes = append(siteMap.Nodes, n)
			added[n.GetId()] = true
		}
	}

	// Start with the site's polled devices that the caller may read. The source of a device set (a
	// broker or account) is left out.
	atSite := map[string]bool{}
	for _, m := range roster.Agentless.SourceList().GetDevices() {
		if !m.GetPolled().GetIsSource() && scope.Has(m.GetId()) && trust.SiteLabel(m.GetSite()) == siteLabel {
			atSite[m.GetId()] = true
			addNode(mapNodeOf(m))
		}
	}

	// Add the links that start at those devices, and the devices at their other ends.
	for _, l := range cmp.Or(s.latestTopology.Load(), &topology{}).links {
		switch to := roster.Machine(l.to); {
		case !atSite[l.from]:
			continue
		case l.unmonitoredName != "":
			addNode(&agentlessv1.MapNode{Id: l.to, Name: l.unmonitoredName, State: "unknown"})
		case to != nil && scope.Has(l.to):
			addNode(mapNodeOf(to))
		default:
			continue
		}
		siteMap.Links = append(siteMap.Links, &agentlessv1.MapLink{From: l.from, FromPort: l.fromPort, To: l.to, ToPort: l.toPort, FoundBy: l.foundBy})
	}

	slices.SortStableFunc(siteMap.Nodes, func(a, b *agentlessv1.MapNode) int { return cmp.Compare(a.GetName(), b.GetName()) })
	return siteMap, nil
}

func mapNodeOf(m *fleetv1.Machine) *agentlessv1.MapNode {
	return &agentlessv1.MapNode{Id: m.GetId(), Name: m.GetName(), Role: m.GetRole(), Class: m.GetPolled().GetRecord().GetClass(), State: catalog.FormatPresence(m.GetPresence())}
}

// localMapService serves MapService in the local API of any node.
type localMapService struct{ tracker *Tracker }

// Map implements MapService by asking a controller.
func (s localMapService) Map(ctx context.Context, req *agentlessv1.MapRequest) (*agentlessv1.SiteMap, error) {
	c, err := controller.ClientFor(ctx, s.tracker.caller, s.tracker.controllers, agentlessv1connect.NewMapServiceClient)
	if err != nil {
		return nil, err
	}
	return c.Map(ctx, req)
}
