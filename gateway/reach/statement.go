package reach

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"

	"google.golang.org/protobuf/proto"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/api/warren/gateway/v1/gatewayv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

const nonceSize = 16

// Sign copies the nonce of req into state, and signs state.
func Sign(key identity.NodeKey, req *gatewayv1.GetStateRequest, state *gatewayv1.State) (*warrenv1.Statement, error) {
	if n := len(req.GetNonce()); n != nonceSize {
		return nil, fmt.Errorf("a nonce of %d bytes, not %d: %w", n, nonceSize, identity.ErrStatement)
	}
	state.Nonce = req.GetNonce()
	return identity.Sign(identity.TypeGatewayState, state, key.Signer())
}

// Ask requests the state of a gateway and verifies it. The error wraps identity.ErrStatement if the
// answer was not signed by that gateway for this request.
func Ask(ctx context.Context, c gatewayv1connect.StateServiceClient, gateway identity.NodeID, details bool) (*gatewayv1.State, error) {
	req := &gatewayv1.GetStateRequest{Nonce: make([]byte, nonceSize), Details: details}
	_, _ = rand.Read(req.Nonce)
	s, err := c.Get(ctx, req)
	if err != nil {
		return nil, err
	}

	signers, err := identity.Verify(s, identity.TypeGatewayState)
	if err != nil {
		return nil, err
	}
	state := &gatewayv1.State{}
	if identity.NodeIDOf(signers[0]) != gateway || proto.Unmarshal(s.GetPayload(), state) != nil || !bytes.Equal(state.GetNonce(), req.GetNonce()) {
		return nil, fmt.Errorf("not the answer of gateway %s to this request: %w", gateway.Short(), identity.ErrStatement)
	}
	return state, nil
}

// Networks returns how well a gateway reaches each network, by network ID. A value above REACH_GOOD
// counts as REACH_GOOD.
func Networks(state *gatewayv1.State) map[string]gatewayv1.Reach {
	out := map[string]gatewayv1.Reach{}
	for _, n := range state.GetNetworks() {
		out[n.GetId()] = min(max(n.GetReach(), gatewayv1.Reach_REACH_UNSPECIFIED), gatewayv1.Reach_REACH_GOOD)
	}
	return out
}
