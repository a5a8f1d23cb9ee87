package jobs

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/consensus/trust"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/peertls"
)

const (
	// callBackWait bounds a call and its call back.
	callBackWait = 4 * time.Second
	// moreWitnesses is how many further members a controller asks.
	moreWitnesses = 4
)

// reachable has members connect to this machine, since a firewall may let it call out and
// nobody in.
func (js *Jobs) reachable(ctx context.Context, ask ...identity.NodeID) bool {
	return js.anyWitness(ctx, ask, func(ctx context.Context, d trust.Device) bool {
		witness, hangUp := client.PeerService(func(context.Context) (net.Conn, error) { return js.peers.Dial(ctx, d) }, jobv1connect.NewProbationServiceClient)
		defer hangUp()
		_, err := witness.CallBack(ctx, &jobv1.CallBackRequest{})
		return err == nil
	})
}

// firewallOpen reports whether the host's firewall lets connections with a witness pass.
func (js *Jobs) firewallOpen(ctx context.Context, ask ...identity.NodeID) bool {
	return js.anyWitness(ctx, ask, func(ctx context.Context, d trust.Device) bool {
		return js.firewall.OpenTo(ctx, js.machine.Mesh.Address(d.ID))
	})
}

// firewallLetsOut reports whether the host's firewall lets this machine connect to a witness.
func (js *Jobs) firewallLetsOut(ctx context.Context, ask ...identity.NodeID) bool {
	return js.anyWitness(ctx, ask, func(ctx context.Context, d trust.Device) bool {
		return js.firewall.LetsOutTo(ctx, js.machine.Mesh.Address(d.ID))
	})
}

// anyWitness reports whether confirms is true for a controller or one of the members in ask.
// Neighbours do not count: they still reach a machine that has lost its default route. Only a
// controller asks others too, as it may be the only one.
func (js *Jobs) anyWitness(ctx context.Context, ask []identity.NodeID, confirms func(context.Context, trust.Device) bool) bool {
	log := js.machine.Trust()
	ask = append(ask, log.Controllers()...)
	if log.IsController(js.machine.ID) {
		var online, others []identity.NodeID
		heard := js.peers.Heard()
		for _, p := range js.machine.Plan().Mesh.Peers {
			if heard[p.ID].Online {
				online = append(online, p.ID)
			} else {
				others = append(others, p.ID)
			}
		}
		ask = append(ask, append(online, others...)[:min(len(online)+len(others), moreWitnesses)]...)
	}
	ctx, stop := context.WithTimeout(ctx, callBackWait)
	defer stop()
	var asking sync.WaitGroup
	var reached atomic.Bool
	for i, id := range ask {
		d, member := log.Device(id)
		if !member || id == js.machine.ID || slices.Index(ask, id) < i {
			continue
		}
		asking.Go(func() {
			if confirms(ctx, d) {
				reached.Store(true)
				stop()
			}
		})
	}
	asking.Wait()
	return reached.Load()
}

type callBackService struct{ jobs *Jobs }

func (js *Jobs) callBackRoute() host.Route {
	return host.Service(rpc.Service(jobv1connect.RegisterProbationServiceHandler).Handler(callBackService{js}, host.PeerOptions(1<<10)...))
}

// CallBack implements ProbationService.
func (s callBackService) CallBack(ctx context.Context, _ *jobv1.CallBackRequest) (*jobv1.CallBackResponse, error) {
	peer, _ := peertls.PeerFrom(ctx) // no device has the zero ID
	d, member := s.jobs.machine.Trust().Device(peer.ID)
	if !member {
		return nil, fault.New(fault.Denied, "only members are called back").Try("warren status")
	}
	ctx, stop := context.WithTimeout(ctx, callBackWait)
	defer stop()
	conn, err := s.jobs.peers.Dial(ctx, d)
	if err != nil {
		return nil, client.Lost(d.Name)
	}
	return &jobv1.CallBackResponse{}, conn.Close()
}
