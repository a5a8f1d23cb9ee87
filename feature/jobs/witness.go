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
	// callBackWait limits the time for asking a witness and for its call back.
	callBackWait = 4 * time.Second
	// extraWitnesses is how many further members a controller asks to be witnesses.
	extraWitnesses = 4
)

// isReachable reports whether a witness (see anyWitness) can connect to this machine. Work with an
// undo script needs this check. The witness has to call back, since a firewall may let this machine
// connect out but let nobody in.
func (js *Jobs) isReachable(ctx context.Context, ask ...identity.NodeID) bool {
	return js.anyWitness(ctx, ask, func(ctx context.Context, d trust.Device) bool {
		witness, hangUp := client.PeerService(func(context.Context) (net.Conn, error) { return js.peers.Dial(ctx, d) }, jobv1connect.NewProbationServiceClient)
		defer hangUp()
		_, err := witness.CallBack(ctx, &jobv1.CallBackRequest{})
		return err == nil
	})
}

// isFirewallOpen reports whether the host's firewall lets connections with a witness pass.
func (js *Jobs) isFirewallOpen(ctx context.Context, ask ...identity.NodeID) bool {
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

// anyWitness reports whether confirms returns true for any witness. The witnesses are the
// controllers and the members in ask. Other neighbours do not count, because they can still reach a
// machine that has lost its default route. Only a controller also asks some of its peers, as it may
// be the only controller.
func (js *Jobs) anyWitness(ctx context.Context, ask []identity.NodeID, confirms func(context.Context, trust.Device) bool) bool {
	log := js.machine.Trust()
	ask = append(ask, log.Controllers()...)
	if log.IsController(js.machine.ID) {
		var online, others []identity.NodeID
		gossip := js.peers.Heard()
		for _, p := range js.machine.Plan().Mesh.Peers {
			if gossip[p.ID].Online {
				online = append(online, p.ID)
			} else {
				others = append(others, p.ID)
			}
		}
		ask = append(ask, append(online, others...)[:min(len(online)+len(others), extraWitnesses)]...)
	}

	ctx, stop := context.WithTimeout(ctx, callBackWait)
	defer stop()
	var wg sync.WaitGroup
	var confirmed atomic.Bool
	for i, id := range ask {
		d, isMember := log.Device(id)
		// Skip unknown machines, this machine itself, and a witness that is listed twice.
		if !isMember || id == js.machine.ID || slices.Index(ask, id) < i {
			continue
		}
		wg.Go(func() {
			if confirms(ctx, d) {
				confirmed.Store(true)
				stop()
			}
		})
	}

	wg.Wait()
	return confirmed.Load()
}

// callBackService makes this machine a witness: it connects back to a member that wants to know
// whether it is reachable.
type callBackService struct{ jobs *Jobs }

func (js *Jobs) callBackRoute() host.Route {
	return host.Service(rpc.Service(jobv1connect.RegisterProbationServiceHandler).Handler(callBackService{js}, host.PeerOptions(1<<10)...))
}

// CallBack implements ProbationService.
func (s callBackService) CallBack(ctx context.Context, _ *jobv1.CallBackRequest) (*jobv1.CallBackResponse, error) {
	peer, _ := peertls.PeerFrom(ctx) // an unknown peer has the zero ID, which no device has
	d, isMember := s.jobs.machine.Trust().Device(peer.ID)
	if !isMember {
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
