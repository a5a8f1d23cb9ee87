package store

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	registerv1 "warren/api/warren/register/v1"
	"warren/consensus/policy"
	"warren/consensus/rows"
	"warren/fleet"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/host"
)

// pageSize is the size in bytes from which an answer takes no further batch.
const pageSize = 512 << 10

// copyService implements CopyService on a controller.
type copyService struct{ host *host.Host }

func (s copyService) Fetch(ctx context.Context, req *registerv1.FetchRequest) (*registerv1.FetchResponse, error) {
	signed, current := replica(ctx, s.host)
	node, _ := identity.ParseNodeID(rpc.RequestHeader(ctx).Get(fleet.CallerHeader))
	owners, _ := holdings(s.host, node)
	answer := page(signed, owners, req.GetAfter())
	answer.Current = current
	return answer, nil
}

// holdings says whose rows a machine may hold, and whether it may keep them on disk.
func holdings(h *host.Host, node identity.NodeID) (_ policy.Owners, onDisk bool) {
	log := h.Machine.Trust()
	if log.IsController(node) {
		return policy.Owners{All: true}, true
	}
	t, ok := log.TechnicianOfNode(node)
	if !ok {
		return policy.Owners{}, false
	}
	return h.Machine.View.RegisterRights(t).Read, t.NotAfter.IsZero()
}

// replica gives this controller's rows, and whether the leader has confirmed that they are the newest.
func replica(ctx context.Context, h *host.Host) (_ rows.Set, current bool) {
	if cluster, ok := h.Records.Proposer.(interface{ Confirmed(context.Context) bool }); ok {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		current = cluster.Confirmed(ctx)
	}
	return h.Controller.State().Snapshot().Rows(), current
}

// page gives the next batches of some customers.
func page(signed rows.Set, owners policy.Owners, after uint64) *registerv1.FetchResponse {
	out, size := &registerv1.FetchResponse{Sequence: signed.Sequence(), Scope: scopeOf(owners)}, 0
	for batch := range signed.After(after, func(b *rows.Batch) bool { return owners.Has(b.Customer) }) {
		if size >= pageSize {
			out.Sequence, out.More = batch.GetSequence()-1, true
			break
		}
		out.Batches = append(out.Batches, batch)
		size += proto.Size(batch)
	}
	return out
}

func scopeOf(owners policy.Owners) string {
	if owners.All {
		return "all"
	}
	return fmt.Sprintf("%q", owners.Codes)
}
