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
	// A poller remembers a host for this long, and at most this many hosts of one subnet.
	keepHostsFor = 90 * 24 * time.Hour
	maxHosts     = 2 << source.MaxSweepBits
	// maxArrivals bounds the events of one sweep. One more event counts the remaining new hosts.
	maxArrivals = 50
)

// Swept saves the hosts that this machine has found in a subnet, and reports each new host as an
// event.
func (d *Discovery) Swept(s *agentlessv1.Source, poll *agentlessv1.Poll) {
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
	after, arrivals := mergeSweep(before, poll, s.GetSecret() != nil, time.Now())
	for _, e := range eventsOf(arrivals, subnet) {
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

// readSweep returns what this machine remembers of a subnet, which is empty if it has no file.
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

// mergeSweep adds a sweep to the remembered hosts, which may be nil, and also returns the hosts
// that are new. A host is recognised by its MAC address, or by its IP address if the MAC address
// does not decide. secret tells that the sweep used an SNMP community. A sweep without hosts keeps
// the hosts of the sweep before.
func mergeSweep(before *agentlessv1.KeptSweep, poll *agentlessv1.Poll, secret bool, now time.Time) (after *agentlessv1.KeptSweep, arrivals []*agentlessv1.Host) {
	after = &agentlessv1.KeptSweep{
		Time: max(now.UnixMilli(), before.GetTime()+1), Problem: poll.GetReason(), Secret: secret,
		Complete: before.GetComplete() || poll.GetState() == agentlessv1.PollState_POLL_STATE_ONLINE,
	}
	if len(poll.GetHosts()) == 0 {
		after.Time = before.GetTime()
		after.Secret = before.GetSecret()
		after.Hosts = before.GetHosts()
		return after, nil
	}
	known := map[string]*agentlessv1.KeptHost{}
	for _, k := range slices.Backward(before.GetHosts()) { // the most recent is first
		for _, key := range append(addressesOf(k.GetHost()), k.GetHost().GetMac()) {
			known[key] = k
		}
	}
	delete(known, "")
	seen := map[*agentlessv1.KeptHost]bool{}
	for _, h := range poll.GetHosts() {
		earlier := known[h.GetAddress()]
		if other := earlier.GetHost(); h.GetMac() != "" && other.GetMac() != h.GetMac() {
			if other.GetMac() != "" && len(other.GetAddresses()) == 0 {
				earlier = nil // the address has gone to another device
			}
			earlier = cmp.Or(known[h.GetMac()], earlier)
		}
		seen[earlier] = true
		if earlier == nil && before.GetComplete() {
			arrivals = append(arrivals, h)
		}
		after.Hosts = append(after.Hosts, &agentlessv1.KeptHost{Host: h, FirstSeen: cmp.Or(earlier.GetFirstSeen(), after.GetTime()), LastSeen: after.GetTime()})
	}
	for _, k := range before.GetHosts() {
		if !seen[k] && now.Sub(time.UnixMilli(k.GetLastSeen())) < keepHostsFor && len(after.GetHosts()) < maxHosts {
			after.Hosts = append(after.Hosts, k)
		}
	}
	return after, arrivals
}

func eventsOf(arrivals []*agentlessv1.Host, subnet netip.Prefix) (out []*fleetv1.Event) {
	for _, h := range arrivals[:min(len(arrivals), maxArrivals)] {
		words := slices.DeleteFunc([]string{h.GetAddress(), h.GetMac(), h.GetName(), h.GetMaker()}, func(w string) bool { return w == "" })
		out = append(out, &fleetv1.Event{Kind: "host.added", Subject: h.GetAddress(), After: h.GetMac(), Summary: "new host on the LAN: " + strings.Join(words, ", ")})
	}
	if more := len(arrivals) - maxArrivals; more > 0 {
		out = append(out, &fleetv1.Event{Kind: "host.added", Subject: subnet.String(), Summary: fmt.Sprintf("further new hosts in %s: %d", subnet, more)})
	}
	return out
}

// lastSweep returns the hosts that this machine's last sweep of a subnet has found.
func (d *Discovery) lastSweep(text string) (*agentlessv1.KeptSweep, error) {
	subnet, err := netip.ParsePrefix(text)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%.50q is not a subnet", text)
	}
	kept, err := d.readSweep(subnet)
	if err != nil {
		return nil, fault.New(fault.Unavailable, "%s cannot read its last sweep: %w", d.machine.Name(), err).Try("warren discover")
	}
	kept.Hosts = slices.DeleteFunc(kept.Hosts, func(k *agentlessv1.KeptHost) bool { return k.GetLastSeen() != kept.GetTime() })
	return kept, nil
}

// pollerSweepService implements SweepService on the peer port.
type pollerSweepService struct{ *Discovery }

func (k pollerSweepService) Kept(ctx context.Context, req *agentlessv1.KeptRequest) (*agentlessv1.KeptSweep, error) {
	peer, err := caller.Peer(ctx)
	if err != nil {
		return nil, err
	}
	if !k.machine.Trust().IsController(peer.ID) {
		return nil, fault.New(fault.Denied, "only a controller may ask a poller for its sweeps")
	}
	return k.lastSweep(req.GetSubnet())
}

// controllerSweepService implements SweepService on a controller, by asking the poller.
type controllerSweepService struct{ *Discovery }

func (r controllerSweepService) Kept(ctx context.Context, req *agentlessv1.KeptRequest) (*agentlessv1.KeptSweep, error) {
	id, _ := identity.ParseNodeID(req.GetPoller()) // no device has the zero ID
	poller, ok := r.machine.Trust().Device(id)
	if !ok {
		return nil, fault.New(fault.NotFound, "the poller is not a member").Try("warren devices")
	} else if id == r.machine.ID {
		return r.lastSweep(req.GetSubnet())
	}
	if _, err := r.peers.ReachOnline(ctx, poller); err != nil {
		return nil, err
	}
	remote, hangUp := client.PeerService(func(ctx context.Context) (net.Conn, error) { return r.peers.Dial(ctx, poller) }, agentlessv1connect.NewSweepServiceClient)
	defer hangUp()
	return remote.Kept(ctx, req)
}
