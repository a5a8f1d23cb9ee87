package engine

import (
	"context"

	"tailscale.com/disco"
	"tailscale.com/net/udprelay/endpoint"
	"tailscale.com/types/key"
	"tailscale.com/util/eventbus"
	"tailscale.com/wgengine/magicsock"
)

// Allocate reserves an endpoint on a packet relay for two machines, identified by their disco (path
// discovery) keys. from is the WireGuard key of the requesting peer. It must not block.
type Allocate func(from [32]byte, a, b key.DiscoPublic) (endpoint.ServerEndpoint, error)

// ServeRelay answers peers' requests for an endpoint on this machine's packet relay, until ctx
// ends. Peers send them only if the applied configuration lists this machine as a packet relay.
func (e *Engine) ServeRelay(ctx context.Context, allocate Allocate) error {
	client := e.bus.Client("warren/relay")
	defer client.Close()
	responses := eventbus.Publish[magicsock.UDPRelayAllocResp](client)
	requests := eventbus.Subscribe[magicsock.UDPRelayAllocReq](client)

	for {
		select {
		case <-ctx.Done():
			return nil
		case <-e.wg.Done():
			return nil
		case r := <-requests.Events():
			allocation, err := allocate(r.RxFromNodeKey.Raw32(), r.Message.ClientDisco[0], r.Message.ClientDisco[1]) //nolint:staticcheck // the only accessor for raw bytes
			if err != nil {
				e.opts.Log.Debug("gave no way through the packet relay", "err", err)
				continue
			}

			responses.Publish(magicsock.UDPRelayAllocResp{
				ReqRxFromNodeKey: r.RxFromNodeKey, ReqRxFromDiscoKey: r.RxFromDiscoKey,
				Message: &disco.AllocateUDPRelayEndpointResponse{
					Generation: r.Message.Generation,
					UDPRelayEndpoint: disco.UDPRelayEndpoint{
						ServerDisco: allocation.ServerDisco, ClientDisco: allocation.ClientDisco,
						LamportID: allocation.LamportID, VNI: allocation.VNI, BindLifetime: allocation.BindLifetime.Duration,
						SteadyStateLifetime: allocation.SteadyStateLifetime.Duration, AddrPorts: allocation.AddrPorts,
					},
				},
			})
		}
	}
}
