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

// Prober finds out, for one member, whether a controller of its mesh answers at an address.
type Prober struct {
	Key identity.NodeKey
	// Proxy may be nil.
	Proxy *webproxy.Proxy
	Log   *trust.Log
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

	verdicts := map[identity.NodeID]error{}
	for i, node := range nodes {
		if node.IsZero() {
			continue
		}
		if _, asked := verdicts[node]; !asked {
			verdicts[node] = p.verifyController(ctx, node, addresses[i])
		}
		if why := verdicts[node]; why != nil {
			strangers = append(strangers, Stranger{addresses[i], why})
		} else {
			found = append(found, statedir.Controller{Node: node.String(), Address: addresses[i]})
		}
	}
	return found, strangers
}

// identifyNode returns the other node that proves its key at an address, or zero. The first
// handshake expects this machine's own key, and its failure tells which key to expect in the
// second.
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

	log := p.Log
	position := view.Now{Log: log}.Request()
	stream, err := rpc.Open(c.Follow(ctx, &warrenv1.FollowRequest{
		Mesh: position.GetMesh(), Format: view.Format, Entries: position.GetEntries(), Head: position.GetHead(), Changes: position.GetChanges(), LastChange: position.GetLastChange(),
	}))
	if err != nil {
		return nil, err
	}
	defer stream.Close()

	for stream.Receive() {
		v := stream.Msg()
		if !v.GetMore() || len(v.GetEntries()) == 0 {
			log, _, err = log.Extend(v.GetEntries(), v.GetRevocations())
			return log, err
		}
		if log, err = log.ExtendPart(v.GetEntries(), v.GetRevocations()); err != nil {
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

	if e, ok := cache.Facts().Endpoints(id); ok {
		for _, a := range e.Addresses {
			add(a.String())
		}
		for _, public := range e.Public {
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
