package sites

import (
	"context"
	"net"
	"net/netip"

	gatewayv1 "warren/api/warren/gateway/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/gateway/reach"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/view"
)

// maxTroubles limits the troubles that are shown for one gateway.
const maxTroubles = 16

// stateService reports this gateway's signed state to its peers.
type stateService struct {
	Key  identity.NodeKey
	View *view.Cache
	// State returns a new message on each call, and does not block.
	State func(details bool) *gatewayv1.State
}

// Get implements StateService.
func (s stateService) Get(ctx context.Context, req *gatewayv1.GetStateRequest) (*warrenv1.Statement, error) {
	peer, err := caller.Peer(ctx)
	if err != nil {
		return nil, err
	}

	log := s.View.Now().Log
	state := &gatewayv1.State{}
	if self, _ := log.Device(s.Key.ID()); self.IsGateway() {
		state = s.State(req.GetDetails())
	}
	// Only technicians' machines and controllers see the troubles.
	if t, ok := log.TechnicianOfNode(peer.ID); (!ok || t.Revoked) && !log.IsController(peer.ID) {
		state.Troubles = nil
	}

	signed, err := reach.Sign(s.Key, req, state)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err)
	}
	return signed, nil
}

// fetchGatewayState asks a gateway, which may be this machine, for its detailed state.
func (st *Sites) fetchGatewayState(ctx context.Context, d trust.Device) (*gatewayv1.State, error) {
	if d.ID == st.machine.ID {
		return st.ownState(true), nil
	}

	c, done := client.NewGatewayState(func(ctx context.Context) (net.Conn, error) { return st.peers.Dial(ctx, d) })
	defer done()
	state, err := reach.Ask(ctx, c, d.ID, true)
	if err != nil {
		return nil, err
	}

	// Drop invalid or excessive values from the other machine's answer.
	if a, err := netip.ParseAddr(state.GetPublicAddress()); err != nil || a.Zone() != "" {
		state.PublicAddress = ""
	}
	if state.GetMode() != "kernel" && state.GetMode() != "userspace" {
		state.Mode = ""
	}
	state.Troubles = state.Troubles[:min(len(state.Troubles), maxTroubles)]
	return state, nil
}
