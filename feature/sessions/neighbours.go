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
	// neighbourWait is how long they have to answer.
	neighbourWait = 3 * time.Second
)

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

// withRescueHint adds to the error of a device that does not answer how it can still be reached.
func (ss *Sessions) withRescueHint(ctx context.Context, err error, to destination, ask client.SessionRequest) error {
	f := fault.Of(err)
	isSilent := f.Said.Code == fault.DeviceOffline || f.Said.Code == fault.DeviceSilent
	if !isSilent || to.host != nil || ask.Verb != shell.Verb {
		return err
	}
	if ask.Via != "" {
		return f.Try("another neighbour than %s, or again in a minute if %s has a firewall and was only just cut off", ask.Via, to.name())
	}

	neighbour := ss.findNeighbour(ctx, to.device)
	if neighbour == "" {
		return err
	}
	return client.WithNeighbour(f, to.name(), neighbour, ask.User)
}

// findNeighbour returns the name of the first member that hears a device and would pass this
// technician's tunnel on to it, or "".
func (ss *Sessions) findNeighbour(ctx context.Context, device trust.Device) (name string) {
	ctx, cancel := context.WithTimeout(ctx, neighbourWait)
	defer cancel()

	var asked sync.WaitGroup
	var first sync.Once
	for _, neighbour := range ss.likelyNeighbours(device) {
		asked.Go(func() {
			if heard, _ := ss.locateDevice(ctx, device, neighbour); heard {
				first.Do(func() { name = neighbour.Name })
				cancel()
			}
		})
	}
	asked.Wait()
	return name
}

// likelyNeighbours returns the online members that most probably share a LAN with a device.
func (ss *Sessions) likelyNeighbours(device trust.Device) (out []trust.Device) {
	sight := ss.peers.Sight()
	facts := ss.machine.View.Facts()
	ofDevice, _ := facts.Endpoints(device.ID)

	scores := map[identity.NodeID]int{}
	for d := range ss.machine.Shown().Devices() {
		isUsable := d.ID != ss.machine.ID && sight.Meets(d.ID) && sight.Online(d)
		if !isUsable || directory.CheckNeighbours(device, d) != nil {
			continue
		}

		stated, _ := facts.Endpoints(d.ID)
		score := sharedLANScore(ofDevice.Addresses, stated.Addresses)
		if d.Site != "" && d.Site == device.Site {
			score += sameSite
		}
		if score > 0 {
			scores[d.ID] = score
			out = append(out, d)
		}
	}

	slices.SortStableFunc(out, func(a, b trust.Device) int { return cmp.Compare(scores[b.ID], scores[a.ID]) })
	return out[:min(len(out), maxNeighboursAsked)]
}

// These are the signs that two machines share a LAN, the weakest first. Endpoints have no netmask,
// and many offices use the same private addresses.
const (
	sameWideSubnet = 1 << iota
	sameSite
	samePublicAddress
	sameUsualSubnet
)

// sharedLANScore returns the sum of the signs that two machines' endpoints show.
func sharedLANScore(these, those []netip.AddrPort) (signs int) {
	for _, this := range these {
		a := this.Addr()
		usual, wide := netip.PrefixFrom(a, 24), netip.PrefixFrom(a, 16)
		if a.Is6() {
			usual, wide = netip.PrefixFrom(a, 64), netip.Prefix{}
		}

		for _, that := range those {
			switch b := that.Addr(); {
			case a.IsLoopback(), a == b && a.IsPrivate(): // such as a container bridge, which is no shared LAN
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
