package sessions

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/directory"
	"warren/node/fault"
	"warren/session/shell"
)

const (
	// maxNeighboursAsked bounds how many members are asked whether they hear a device.
	maxNeighboursAsked = 8
	// neighbourWait is how long those members have to answer.
	neighbourWait = 3 * time.Second
)

// rescueService helps local callers to reach a device that is cut off from the mesh, by way of a
// neighbour: another member in the device's LAN.
type rescueService struct{ sessions *Sessions }

// FindNeighbour implements RescueService.
func (s rescueService) FindNeighbour(ctx context.Context, req *warrenv1.FindNeighbourRequest) (*warrenv1.FindNeighbourResponse, error) {
	if _, err := s.sessions.caller.Who(ctx); err != nil {
		return nil, err
	}
	device, err := s.sessions.devices.Live(req.GetDevice())
	if err != nil {
		return nil, err
	}
	return &warrenv1.FindNeighbourResponse{Neighbour: s.sessions.findNeighbour(ctx, device)}, nil
}

// withRescueHint returns err with a hint on how to reach the device through a neighbour. The hint
// is added only if a shell has failed because its device does not answer.
func (ss *Sessions) withRescueHint(ctx context.Context, err error, to destination, req client.SessionRequest) error {
	f := fault.Of(err)
	isSilent := f.Said.Code == fault.DeviceOffline || f.Said.Code == fault.DeviceSilent
	if !isSilent || to.host != nil || req.Verb != shell.Verb {
		return err
	}
	if req.Via != "" {
		return f.Try("another neighbour than %s, or again in a minute if %s has a firewall and was only just cut off", req.Via, to.name())
	}

	neighbour := ss.findNeighbour(ctx, to.device)
	if neighbour == "" {
		return err
	}
	return client.WithNeighbour(f, to.name(), neighbour, req.User)
}

// findNeighbour returns the name of the first member that gets an answer from the device and is
// willing to relay this technician's tunnel to it. It returns "" if there is none.
func (ss *Sessions) findNeighbour(ctx context.Context, device trust.Device) (name string) {
	ctx, cancel := context.WithTimeout(ctx, neighbourWait)
	defer cancel()

	var queries sync.WaitGroup
	var first sync.Once
	for _, neighbour := range ss.likelyNeighbours(device) {
		queries.Go(func() {
			if heard, _ := ss.locateDevice(ctx, device, neighbour); heard {
				first.Do(func() { name = neighbour.Name })
				cancel()
			}
		})
	}
	queries.Wait()
	return name
}

// likelyNeighbours returns the online members that most probably share a LAN with a device.
func (ss *Sessions) likelyNeighbours(device trust.Device) (neighbours []trust.Device) {
	peers := ss.peers.Sight()
	facts := ss.machine.View.Facts()
	deviceEndpoints, _ := facts.Endpoints(device.ID)

	scores := map[identity.NodeID]int{}
	for d := range ss.machine.Shown().Devices() {
		// A neighbour must be another machine that is a peer of this one and is online.
		isUsable := d.ID != ss.machine.ID && peers.Meets(d.ID) && peers.Online(d)
		if !isUsable || directory.CheckNeighbours(device, d) != nil {
			continue
		}

		endpoints, _ := facts.Endpoints(d.ID)
		score := sharedLANScore(deviceEndpoints.Addresses, endpoints.Addresses)
		if d.Site != "" && d.Site == device.Site {
			score += sameSite
		}
		if score > 0 {
			scores[d.ID] = score
			neighbours = append(neighbours, d)
		}
	}

	slices.SortStableFunc(neighbours, func(a, b trust.Device) int { return cmp.Compare(scores[b.ID], scores[a.ID]) })
	return neighbours[:min(len(neighbours), maxNeighboursAsked)]
}

// These flags are the signs that two machines share a LAN, the weakest first. None is proof,
// because endpoints have no netmask and many offices use the same private addresses.
const (
	// sameWideSubnet means the same IPv4 /16.
	sameWideSubnet = 1 << iota
	sameSite
	samePublicAddress
	// sameUsualSubnet means the same IPv4 /24 or IPv6 /64.
	sameUsualSubnet
)

// sharedLANScore compares the endpoints of two machines, and returns the sum of the signs that it
// finds.
func sharedLANScore(endpointsA, endpointsB []netip.AddrPort) (signs int) {
	for _, endpointA := range endpointsA {
		a := endpointA.Addr()
		usual, wide := netip.PrefixFrom(a, 24), netip.PrefixFrom(a, 16)
		if a.Is6() {
			usual, wide = netip.PrefixFrom(a, 64), netip.Prefix{}
		}

		for _, endpointB := range endpointsB {
			switch b := endpointB.Addr(); {
			case a.IsLoopback(), a == b && a.IsPrivate():
				// No sign: an identical private address is typically a container bridge on each
				// machine.
			case a == b:
				signs |= samePublicAddress
			case usual.Contains(b):
				signs |= sameUsualSubnet
			case wide.Contains(b):
				signs |= sameWideSubnet
			}
		}
	}
	return signs
}
