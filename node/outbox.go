package node

import (
	"context"
	"fmt"
	"net/http"

	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet/outbox"
	"warren/internal/disk"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/host"
	"warren/node/problem"
)

// openOutbox opens the queue of this machine's reports to the controllers. Each feature adds its
// own lanes, which are the separate queues inside the outbox.
func (m *member) openOutbox() *outbox.Outbox {
	cfg := outbox.Config{Dir: m.cfg.Dir.Fleet("outbox"), Log: m.log}
	for _, l := range m.cfg.Features.Lanes() {
		cfg.Lanes = append(cfg.Lanes, l.Lane)
	}
	return outbox.Open(cfg)
}

// outboxPart returns the part that delivers the outbox to every controller.
func (m *member) outboxPart() host.Part {
	send := func(ctx context.Context, id identity.NodeID) {
		to := &http.Client{Transport: m.host.Controllers.To(id)}
		defer to.CloseIdleConnections()
		_ = m.outbox.Send(ctx, fleetv1connect.NewDeliveryServiceClient(rpc.Client(to, controller.URL))) // returns only when ctx ends
	}

	return host.Part{
		Name: "outbox", Run: func(ctx context.Context) error {
			m.runForEachNode(ctx, send, m.nearestControllers)
			return nil
		},
		Problems: func() []problem.Problem {
			err := m.outbox.Err()
			if err == nil || disk.Unwritable(err) { // an unwritable disk is reported separately
				return nil
			}
			return []problem.Problem{{
				Code: problem.ReadingsUnsaved, Severity: problem.Warning, Target: problem.Here,
				Summary: fmt.Sprintf("this machine's readings cannot be saved (%v); a restart loses those that no controller has yet", err), Hint: "check the disk",
			}}
		},
	}
}
