package controller

import (
	"context"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/outbox"
	"warren/internal/rpc"
	"warren/node/fault"
	"warren/node/peertls"
)

// Lane is one kind of what machines report: how much of it waits on a machine, and who
// takes it on a controller.
type Lane struct {
	outbox.Lane
	// Private lanes are taken from private machines too.
	Private bool
	// Receive is called on controllers. The batch names the proven sender.
	Receive func(context.Context, *fleetv1.Batch) (*fleetv1.Receipt, error)
}

// delivery takes each lane to where it is kept.
type delivery struct{ controller *Controller }

// Deliver implements DeliveryService.
func (d delivery) Deliver(ctx context.Context, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
	c := d.controller
	peer, _ := peertls.PeerFrom(ctx)
	batch.Node = peer.ID.String()
	var lane Lane
	for _, l := range c.cfg.Lanes {
		if string(l.Name) == batch.GetLane() {
			lane = l
		}
	}
	machine := c.Roster().Machine(batch.GetNode())
	switch private := machine.GetPrivate(); {
	case private && !lane.Private:
		return nil, fault.New(fault.Denied, "a private machine reports its inventory and nothing else")
	case lane.Receive == nil:
		return nil, rpc.Refuse(connect.CodeUnimplemented, "upgrade this controller", "there is no lane %.40q", batch.GetLane())
	case !private && peer.Address.IsValid():
		if address := peer.Address.Addr().Unmap().String(); address != machine.GetAddress() {
			c.moved.Store(peer.ID, address)
		}
	}
	return lane.Receive(ctx, batch)
}
