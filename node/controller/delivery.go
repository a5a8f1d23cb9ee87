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

// Lane is one kind of report that machines send. It sets how much is queued on a machine, and which
// function receives the reports on a controller.
type Lane struct {
	outbox.Lane
	// Private makes the lane accept reports from privately owned machines too.
	Private bool
	// Receive is called on controllers. The batch's Node is the authenticated sender.
	Receive func(context.Context, *fleetv1.Batch) (*fleetv1.Receipt, error)
}

// deliveryService passes each batch of reports to the receiver of its lane.
type deliveryService struct{ controller *Controller }

// Deliver implements DeliveryService.
func (d deliveryService) Deliver(ctx context.Context, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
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
		// Note a managed machine's new source address for the next roster (list of machines).
		if address := peer.Address.Addr().Unmap().String(); address != machine.GetAddress() {
			c.newAddresses.Store(peer.ID, address)
		}
	}

	receipt, err := lane.receiveInOrder(ctx, batch)
	if err != nil {
		return nil, err
	}
	return &fleetv1.Receipt{Sequence: receipt.GetSequence(), ChecksAfter: true}, nil // without it, 069cf475 asks before each batch
}

// receiveInOrder stores a batch, unless its sender is wrong about what the lane holds. The receipt
// then tells the sender where to go on.
func (l Lane) receiveInOrder(ctx context.Context, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
	if batch.After != nil {
		held, err := l.Receive(ctx, &fleetv1.Batch{Node: batch.GetNode(), Lane: batch.GetLane(), Stream: batch.GetStream()})
		if err != nil || held.GetSequence() != batch.GetAfter() {
			return held, err
		}
	}
	return l.Receive(ctx, batch)
}
