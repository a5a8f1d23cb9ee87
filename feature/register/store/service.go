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

// pageBytes is the size at which a page of batches counts as full. The last batch may exceed it.
const pageBytes = 512 << 10

// copyService implements CopyService on a controller. Technicians' machines call it to keep their
// copies of the register current.
type copyService struct{ host *host.Host }

// Fetch implements CopyService. It returns the next page of the batches that the calling machine
// may hold.
func (s copyService) Fetch(ctx context.Context, req *registerv1.FetchRequest) (*registerv1.FetchResponse, error) {
	signed, isCurrent := replicaRows(ctx, s.host)
	epoch := s.host.Controller.State().Snapshot().Documents().Epoch()
	member, _ := identity.ParseNodeID(rpc.RequestHeader(ctx).Get(fleet.CallerHeader))
	owners, _ := allowedOwners(s.host, member)

	answer := buildPage(signed, owners, req.GetAfter())
	answer.Current = isCurrent
	answer.Restored = epoch.Began().UnixMilli()
	answer.AwaitsMembers = s.host.Restore != nil && s.host.Restore.AwaitsMembers()
	return answer, nil
}

// allowedOwners returns the customers whose rows a machine may hold, and whether the machine may
// keep the rows on disk. A technician whose access has an end date may not.
func allowedOwners(h *host.Host, member identity.NodeID) (_ policy.Owners, mayUseDisk bool) {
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
func replicaRows(ctx context.Context, h *host.Host) (_ rows.Set, isCurrent bool) {
	isCurrent = h.Controller.Confirmed(ctx)
	return h.Controller.State().Snapshot().Rows(), isCurrent
}

// buildPage returns about pageBytes of the owners' batches that follow the sequence number after.
func buildPage(signed rows.Set, owners policy.Owners, after uint64) *registerv1.FetchResponse {
	answer := &registerv1.FetchResponse{Sequence: signed.Sequence(), Scope: scopeOf(owners)}
	size := 0
	for batch := range signed.After(after, func(b *rows.Batch) bool { return owners.Has(b.Customer) }) {
		if size >= pageBytes {
			answer.Sequence = batch.GetSequence() - 1
			answer.More = true
			break
		}
		answer.Batches = append(answer.Batches, batch)
		size += proto.Size(batch)
	}
	return answer
}

// scopeOf returns a string that identifies the set of owners. A copy compares it to notice that its
// rights have changed.
func scopeOf(owners policy.Owners) string {
	if owners.All {
		return "all"
	}
	return fmt.Sprintf("%q", owners.Codes)
}
