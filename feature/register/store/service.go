package store

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	registerv1 "warren/api/warren/register/v1"
	"warren/consensus/policy"
	"warren/consensus/rows"
	"warren/fleet"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/host"
)

// pageSize is the size in bytes at which an answer to Fetch takes no further batch.
const pageSize = 512 << 10

// copyService implements CopyService on a controller.
type copyService struct{ host *host.Host }

func (s copyService) Fetch(ctx context.Context, req *registerv1.FetchRequest) (*registerv1.FetchResponse, error) {
	signed, current := replicaRows(ctx, s.host)
	epoch := s.host.Controller.State().Snapshot().Documents().Epoch()
	member, _ := identity.ParseNodeID(rpc.RequestHeader(ctx).Get(fleet.CallerHeader))
	owners, _ := allowedOwners(s.host, member)
	answer := page(signed, owners, req.GetAfter())
	answer.Current = current
	answer.Restored = epoch.Began().UnixMilli()
	answer.AwaitsMembers = s.host.Restore != nil && s.host.Restore.AwaitsMembers()
	return answer, nil
}

// allowedOwners returns the customers whose rows a machine may hold, and whether it may keep them
// on disk.
func allowedOwners(h *host.Host, member identity.NodeID) (_ policy.Owners, onDisk bool) {
	log := h.Machine.Trust()
	if log.IsController(member) {
		return policy.Owners{All: true}, true
	}
	technician, ok := log.TechnicianOfNode(member)
	if !ok {
		return policy.Owners{}, false
	}
	return h.Machine.View.RegisterRights(technician).Read, technician.NotAfter.IsZero()
}

// replicaRows returns the rows of this controller's replica, and whether the leader has confirmed
// that they are the newest.
func replicaRows(ctx context.Context, h *host.Host) (_ rows.Set, current bool) {
	current = h.Controller.Confirmed(ctx)
	return h.Controller.State().Snapshot().Rows(), current
}

// page returns the owners' batches after a sequence number, up to about pageSize bytes.
func page(signed rows.Set, owners policy.Owners, after uint64) *registerv1.FetchResponse {
	answer := &registerv1.FetchResponse{Sequence: signed.Sequence(), Scope: scopeOf(owners)}
	size := 0
	for batch := range signed.After(after, func(b *rows.Batch) bool { return owners.Has(b.Customer) }) {
		if size >= pageSize {
			answer.Sequence = batch.GetSequence() - 1
			answer.More = true
			break
		}
		answer.Batches = append(answer.Batches, batch)
		size += proto.Size(batch)
	}
	return answer
}

// scopeOf returns a text that changes whenever the set of owners does.
func scopeOf(owners policy.Owners) string {
	if owners.All {
		return "all"
	}
	return fmt.Sprintf("%q", owners.Codes)
}
