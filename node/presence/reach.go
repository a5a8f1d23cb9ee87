package presence

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/internal/retry"
	"warren/mesh"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/peertls"
	"warren/node/problem"
)

// This file connects to one machine, and explains to the user why if that fails. It goes by the
// plan, this machine's configuration as derived from the policy. Of the machines that the policy
// allows, plan.Mesh.Peers have a tunnel, and plan.Silent have announced no tunnel keys yet. Errors
// carry a hint (Try) and a message code that the web console translates (Says, Said).

// PingLimit is the timeout of a ping to a machine that does not answer.
const PingLimit = 4500 * time.Millisecond

// Reach pings d until it answers or ctx ends. It retries, so that a machine that has just joined or
// started has time to announce its endpoints. No answer is not an error: the Path then says why.
func (t *Tracker) Reach(ctx context.Context, d trust.Device) (Path, error) {
	const retryPause = 50 * time.Millisecond
	t.markNeeded(d.ID)

	for {
		peer, err := t.Peer(ctx, d)
		if err != nil {
			return Path{}, err
		}
		path := t.Ask(ctx, peer) // sends one ping
		if path.Online {
			return path, nil
		}

		retry.Pause(ctx, retryPause)
		if ctx.Err() == nil {
			continue
		}

		// Time is up. Gossip may know a better reason than the unanswered ping.
		if t.isAsleep(d.ID) {
			path.Reason = "it is asleep"
			path.Said = fault.Said{Code: fault.Asleep}
		}
		return path, nil
	}
}

// NotMet returns the error for a machine that is not a peer of this machine, because the policy
// forbids it or the membership of either has expired.
func (t *Tracker) NotMet(d trust.Device) error {
	self, _ := t.cfg.View.Now().Log.Device(t.cfg.Self)
	if err := cmp.Or(checkUnexpired(self), checkUnexpired(d)); err != nil {
		return err
	}

	refusal := fault.New(fault.Denied, "the policy does not let this machine connect to %q", d.Name)
	return t.withOwnClock(refusal.Try("%s", t.explainCommand(d, policy.Ping)).Says(fault.NotMet, d.Name)) // notes a wrong local clock
}

func checkUnexpired(d trust.Device) error {
	if !d.Expired(time.Now()) {
		return nil
	}
	return fault.New(fault.Denied, "the membership of %s expired on %s", d.Name, d.NotAfter.UTC().Format(time.DateOnly)).Try("%s", problem.RenewHint(d.Name))
}

// explainCommand returns the command line that explains why the policy keeps this machine from d.
func (t *Tracker) explainCommand(d trust.Device, verb policy.Verb) string {
	if person, ok := t.cfg.View.Now().Log.TechnicianOfNode(t.cfg.Self); ok && !person.Revoked && d.Client == nil {
		return fmt.Sprintf("warren policy explain %s %s %s", person.Name, d.Name, verb)
	}

	// Without a technician here, or for a stock WireGuard client, only the packet rules apply.
	self, _ := t.cfg.View.Now().Log.Device(t.cfg.Self)
	return fmt.Sprintf("warren policy explain %s %s icmp", self.Name, d.Name)
}

// peerWait is how long a machine that has just joined has to announce its keys.
const peerWait = 3 * time.Second

// Peer returns the entry for d among this machine's planned peers. It waits briefly for a member
// that has announced no keys yet.
func (t *Tracker) Peer(ctx context.Context, d trust.Device) (mesh.Peer, error) {
	if isStockClient := d.Client != nil; isStockClient {
		return mesh.Peer{}, client.NoSessions(d.Name)
	}

	deadline := time.Now().Add(peerWait)
	for {
		currentPlan := t.cfg.Plan()
		for _, p := range currentPlan.Mesh.Peers {
			if p.ID == d.ID {
				return p, nil
			}
		}

		if !slices.Contains(currentPlan.Silent, d.ID) {
			return mesh.Peer{}, t.NotMet(d)
		}
		if time.Now().After(deadline) || ctx.Err() != nil {
			return mesh.Peer{}, fault.New(fault.Unavailable, "device %q is offline: %s", d.Name, NotUp).Try("warren up, on that machine").Says(fault.DeviceOffline, d.Name, string(fault.NotUp))
		}
		retry.Pause(ctx, 20*time.Millisecond)
	}
}

// reachWait is how long a machine has to answer before it counts as offline.
const reachWait = 5 * time.Second

// ReachOnline returns the path to another machine, or an error if that machine is offline.
func (t *Tracker) ReachOnline(ctx context.Context, d trust.Device) (Path, error) {
	reachCtx, cancel := context.WithTimeout(ctx, reachWait)
	defer cancel()
	path, err := t.Reach(reachCtx, d)
	if err != nil {
		return path, err
	}

	if !path.Online {
		hint := "check that it is on and connected, then run warren doctor there"
		if path.Said.Code == fault.Asleep {
			hint = "warren wake " + d.Name
		}
		offline := fault.New(fault.Unavailable, "device %q is offline: %s", d.Name, path.Reason).Try("%s", hint).
			Says(fault.DeviceOffline, append([]string{d.Name, string(path.Said.Code)}, path.Said.Args...)...)
		return path, t.WithStatedClock(d, offline) // adds a note if the device's clock seems wrong
	}
	return path, nil
}

// Dial connects through the tunnel to the port on which d serves other members.
func (t *Tracker) Dial(ctx context.Context, d trust.Device) (net.Conn, error) {
	return t.cfg.Engine.Dial(ctx, "tcp", netip.AddrPortFrom(t.cfg.View.Now().Log.Mesh().Address(d.ID), mesh.PeerPort))
}

// Identify stores in ctx the peer that a connection inside the overlay comes from. The tunnel has
// authenticated the source address, and the address identifies the node.
func (t *Tracker) Identify(ctx context.Context, c net.Conn) context.Context {
	from, err := netip.ParseAddrPort(c.RemoteAddr().String())
	if err != nil {
		return ctx
	}

	currentPlan := t.cfg.Plan()
	// Limited peers have a tunnel, but no rights from the policy.
	for _, peers := range [][]mesh.Peer{currentPlan.Mesh.Peers, currentPlan.Limited} {
		for _, p := range peers {
			if slices.Contains(p.Addresses, from.Addr().Unmap()) {
				return peertls.WithPeer(ctx, peertls.Peer{ID: p.ID, Address: from})
			}
		}
	}
	return ctx
}
