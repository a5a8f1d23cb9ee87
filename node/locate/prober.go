package locate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/internal/rpc"
	"warren/internal/webproxy"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/peertls"
	"warren/node/statedir"
	"warren/node/view"
)

// fetchTimeout bounds the download of the entries that a machine has missed.
const fetchTimeout = 2 * time.Minute

// Prober finds out whether a controller of this machine's mesh answers at an address. A member
// needs that if its controllers have moved or were replaced while it was away. A new controller
// proves its role by sending the signed entries of the trust log that have appointed it.
type Prober struct {
	Key identity.NodeKey
	// Proxy may be nil.
	Proxy *webproxy.Proxy
	// Log is this machine's trust log. It is immutable, so probing never changes it.
	Log *trust.Log
}

// Stranger is a node that has answered at an address, but has not proved that it is a controller.
type Stranger struct {
	Address string
	Why     error
}

// Probe returns the verified controllers and the strangers at the addresses. Silent addresses are
// left out.
func (p Prober) Probe(ctx context.Context, addresses []string) (found []statedir.Controller, strangers []Stranger) {
	nodes := make([]identity.NodeID, len(addresses))
	var dialling sync.WaitGroup
	for i, address := range addresses {
		dialling.Go(func() { nodes[i] = p.identifyNode(ctx, address) })
	}
	dialling.Wait()

	// Verify each node once, even if it answers at several addresses.
	verdicts := map[identity.NodeID]error{}
	for i, node := range nodes {
		if node.IsZero() {
			continue
		}
		if _, asked := verdicts[node]; !asked {
			verdicts[node] = p.verifyController(ctx, node, addresses[i])
		}
		if err := verdicts[node]; err != nil {
			strangers = append(strangers, Stranger{addresses[i], err})
		} else {
			found = append(found, statedir.Controller{Node: node.String(), Address: addresses[i]})
		}
	}
	return found, strangers
}

// identifyNode returns the other node that proves its key at an address, or zero. A dial has to
// name the node that it expects. So the first handshake deliberately expects this machine itself,
// its error names the node that is really there, and the second handshake verifies that node.
func (p Prober) identifyNode(ctx context.Context, address string) identity.NodeID {
	handshake := func(expected identity.NodeID) error {
		conn, err := peertls.DialVia(ctx, p.Proxy, p.Key, expected, peertls.Node, []string{address})
		if err == nil {
			_ = conn.Close() // nothing was sent
		}
		return err
	}

	other, answered := errors.AsType[*identity.WrongNodeError](handshake(p.Key.ID()))
	if !answered || handshake(other.Node) != nil {
		return identity.NodeID{}
	}
	return other.Node
}

// verifyController returns an error unless the trust log, extended by the node's newer entries if
// necessary, lists the node as a controller.
func (p Prober) verifyController(ctx context.Context, node identity.NodeID, address string) error {
	if p.Log.IsController(node) {
		return nil
	}

	log, err := p.fetchLog(ctx, node, address)
	if err != nil {
		return fmt.Errorf("node %s has not shown a log that continues this machine's: %w", node.Short(), err)
	}
	if !log.IsController(node) {
		return fmt.Errorf("no admin has made node %s a controller, or it was removed", node.Short())
	}
	return nil
}

// fetchLog returns this machine's trust log, extended by the verified entries that the node sends.
func (p Prober) fetchLog(ctx context.Context, node identity.NodeID, address string) (*trust.Log, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	c := client.NewController(p.Proxy, p.Key, node, []string{address})
	defer c.Close()

	// Subscribe to the node's updates, beginning at the end of this machine's log.
	log := p.Log
	position := view.Now{Log: log}.Request()
	stream, err := rpc.Open(c.Follow(ctx, &warrenv1.FollowRequest{
		Mesh: position.GetMesh(), Format: view.Format, Entries: position.GetEntries(), Head: position.GetHead(), Changes: position.GetChanges(), LastChange: position.GetLastChange(),
	}))
	if err != nil {
		return nil, err
	}
	defer stream.Close()

	// A long log arrives in several parts. Stop after the last one.
	for stream.Receive() {
		part := stream.Msg()
		if !part.GetMore() || len(part.GetEntries()) == 0 {
			log, _, err = log.Extend(part.GetEntries(), part.GetRevocations())
			return log, err
		}
		if log, err = log.ExtendPart(part.GetEntries(), part.GetRevocations()); err != nil {
			return nil, err
		}
	}
	return nil, cmp.Or(stream.Err(), errors.New("it sent nothing"))
}

// AddressesOf returns a controller's underlay addresses: first the addresses that it has announced,
// then the stored addresses.
func AddressesOf(id identity.NodeID, cache *view.Cache, stored []statedir.Controller) []string {
	var out []string
	add := func(address string) {
		if !slices.Contains(out, address) {
			out = append(out, address)
		}
	}

	if announced, ok := cache.Facts().Endpoints(id); ok {
		for _, a := range announced.Addresses {
			add(a.String())
		}
		for _, public := range announced.Public {
			add(public)
		}
	}
	for _, c := range stored {
		if c.Node == id.String() {
			add(c.Address)
		}
	}
	return out
}
