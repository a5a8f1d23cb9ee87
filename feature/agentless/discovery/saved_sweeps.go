package discovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/source"
	"warren/internal/disk"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/client"
	"warren/node/fault"
)

const (
	// A poller remembers a host for hostRetention, and at most maxHosts hosts of one subnet.
	hostRetention = 90 * 24 * time.Hour
	maxHosts      = 2 << source.MaxSweepBits
	// maxNewHostEvents limits the events of one sweep. One more event counts the remaining new
	// hosts.
	maxNewHostEvents = 50
)

// RecordSweep saves the hosts that this machine has found in a sweep (a scan of a subnet), and
// reports each new host as an event.
func (d *Discovery) RecordSweep(s *agentlessv1.Source, poll *agentlessv1.Poll) {
	subnet, err := netip.ParsePrefix(s.GetTarget())
	if err != nil {
		return
	}

	d.fileMu.Lock()
	defer d.fileMu.Unlock()
	before, err := d.readSweep(subnet)
	if err != nil {
		d.machine.Log.Warn("the last sweep could not be read, so this one counts as the first", "subnet", subnet, "err", err)
	}

	after, newHosts := mergeSweep(before, poll, s.GetSecret() != nil, time.Now())
	for _, e := range newHostEvents(newHosts, subnet) {
		if entry, err := proto.Marshal(e); err == nil {
			_ = d.outbox.Put(fleet.Events, entry) // the outbox reports its own failures
		}
	}

	file, err := proto.Marshal(after)
	if err == nil {
		err = disk.Save(d.sweepPath(subnet), file)
	}
	if err != nil && !disk.Unwritable(err) {
		d.machine.Log.Warn("a sweep could not be saved", "subnet", subnet, "err", err)
	}
}

func (d *Discovery) sweepPath(subnet netip.Prefix) string {
	return filepath.Join(d.machine.Files.Dir().Fleet("sweeps"), fmt.Sprintf("%x-%d", subnet.Masked().Addr().AsSlice(), subnet.Bits()))
}

// readSweep returns the saved hosts of a subnet. The result is empty if the subnet has no file.
func (d *Discovery) readSweep(subnet netip.Prefix) (*agentlessv1.KeptSweep, error) {
	kept := &agentlessv1.KeptSweep{}
	file, err := os.ReadFile(d.sweepPath(subnet))
	if err == nil {
		err = proto.Unmarshal(file, kept)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return kept, nil
}

func addressesOf(h *agentlessv1.Host) []string {
	return append([]string{h.GetAddress()}, h.GetAddresses()...)
}

// mergeSweep merges the hosts in a poll with the remembered hosts in before, which may be nil. It
// also returns the hosts that are new. A host is recognised by its MAC address, or else by its IP
// address. usedCommunity says whether the sweep was given an SNMP community. A sweep that has found
// nothing leaves the remembered hosts as they are.
func mergeSweep(before *agentlessv1.KeptSweep, poll *agentlessv1.Poll, usedCommunity bool, now time.Time) (after *agentlessv1.KeptSweep, newHosts []*agentlessv1.Host) {
	after = &agentlessv1.KeptSweep{
		// Time always grows, because a host belongs to the last sweep if its LastSeen equals Time.
		Time: max(now.UnixMilli(), before.GetTime()+1), Problem: poll.GetReason(), Secret: usedCommunity,
		Complete: before.GetComplete() || poll.GetState() == agentlessv1.PollState_POLL_STATE_ONLINE,
	}
	if len(poll.GetHosts()) == 0 {
		after.Time = before.GetTime()
		after.Secret = before.GetSecret()
		after.Hosts = before.GetHosts()
		return after, nil
	}

	// Index the remembered hosts by IP and MAC address. The most recent host is first in the list,
	// so going backwards lets it win.
	byAddress := map[string]*agentlessv1.KeptHost{}
	for _, kept := range slices.Backward(before.GetHosts()) {
		for _, key := range append(addressesOf(kept.GetHost()), kept.GetHost().GetMac()) {
			byAddress[key] = kept
		}
	}
	delete(byAddress, "")

	foundAgain := map[*agentlessv1.KeptHost]bool{}
	for _, h := range poll.GetHosts() {
		earlier := byAddress[h.GetAddress()]
		// The remembered host at this IP address has another MAC address, or there is none. Prefer
		// the remembered host with this MAC address.
		if other := earlier.GetHost(); h.GetMac() != "" && other.GetMac() != h.GetMac() {
			if other.GetMac() != "" && len(other.GetAddresses()) == 0 {
				earlier = nil // the address has gone to another device
			}
			earlier = cmp.Or(byAddress[h.GetMac()], earlier)
		}

		foundAgain[earlier] = true
		// A host counts as new only after the first complete sweep.
		if earlier == nil && before.GetComplete() {
			newHosts = append(newHosts, h)
		}
		after.Hosts = append(after.Hosts, &agentlessv1.KeptHost{Host: h, FirstSeen: cmp.Or(earlier.GetFirstSeen(), after.GetTime()), LastSeen: after.GetTime()})
	}

	// Keep the hosts that this sweep has missed.
	for _, kept := range before.GetHosts() {
		if !foundAgain[kept] && now.Sub(time.UnixMilli(kept.GetLastSeen())) < hostRetention && len(after.GetHosts()) < maxHosts {
			after.Hosts = append(after.Hosts, kept)
		}
	}
	return after, newHosts
}

func newHostEvents(newHosts []*agentlessv1.Host, subnet netip.Prefix) (out []*fleetv1.Event) {
	for _, h := range newHosts[:min(len(newHosts), maxNewHostEvents)] {
		words := slices.DeleteFunc([]string{h.GetAddress(), h.GetMac(), h.GetName(), h.GetMaker()}, func(w string) bool { return w == "" })
		out = append(out, &fleetv1.Event{Kind: "host.added", Subject: h.GetAddress(), After: h.GetMac(), Summary: "new host on the LAN: " + strings.Join(words, ", ")})
	}

	if more := len(newHosts) - maxNewHostEvents; more > 0 {
		out = append(out, &fleetv1.Event{Kind: "host.added", Subject: subnet.String(), Summary: fmt.Sprintf("further new hosts in %s: %d", subnet, more)})
	}
	return out
}

// lastSweep returns the hosts that this machine's last sweep of a subnet has found.
func (d *Discovery) lastSweep(subnetText string) (*agentlessv1.KeptSweep, error) {
	subnet, err := netip.ParsePrefix(subnetText)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%.50q is not a subnet", subnetText)
	}

	kept, err := d.readSweep(subnet)
	if err != nil {
		return nil, fault.New(fault.Unavailable, "%s cannot read its last sweep: %w", d.machine.Name(), err).Try("warren discover")
	}

	kept.Hosts = slices.DeleteFunc(kept.Hosts, func(k *agentlessv1.KeptHost) bool { return k.GetLastSeen() != kept.GetTime() })
	return kept, nil
}

// pollerSweepService implements SweepService on a poller. Only controllers may call it.
type pollerSweepService struct{ *Discovery }

// Kept returns the result of this machine's last sweep of a subnet.
func (s pollerSweepService) Kept(ctx context.Context, req *agentlessv1.KeptRequest) (*agentlessv1.KeptSweep, error) {
	peer, err := caller.Peer(ctx)
	if err != nil {
		return nil, err
	}
	if !s.machine.Trust().IsController(peer.ID) {
		return nil, fault.New(fault.Denied, "only a controller may ask a poller for its sweeps")
	}
	return s.lastSweep(req.GetSubnet())
}

// controllerSweepService implements SweepService on a controller, by asking the poller.
type controllerSweepService struct{ *Discovery }

// Kept returns the result of a poller's last sweep of a subnet.
func (s controllerSweepService) Kept(ctx context.Context, req *agentlessv1.KeptRequest) (*agentlessv1.KeptSweep, error) {
	id, _ := identity.ParseNodeID(req.GetPoller()) // a malformed ID matches no device
	poller, ok := s.machine.Trust().Device(id)
	if !ok {
		return nil, fault.New(fault.NotFound, "the poller is not a member").Try("warren devices")
	} else if id == s.machine.ID {
		return s.lastSweep(req.GetSubnet())
	}

	if _, err := s.peers.ReachOnline(ctx, poller); err != nil {
		return nil, err
	}
	remote, hangUp := client.PeerService(func(ctx context.Context) (net.Conn, error) { return s.peers.Dial(ctx, poller) }, agentlessv1connect.NewSweepServiceClient)
	defer hangUp()
	return remote.Kept(ctx, req)
}
