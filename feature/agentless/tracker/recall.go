package tracker

import (
	"context"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet"
	"warren/internal/rpc"
	"warren/node/fault"
)

// recallService tells the pollers of a source what the catalogue knows of its device set.
type recallService struct{ *Tracker }

// Recall implements RecallService.
func (s recallService) Recall(ctx context.Context, req *agentlessv1.RecallRequest) (*agentlessv1.RecallResponse, error) {
	poller := rpc.RequestHeader(ctx).Get(fleet.CallerHeader)
	id := fleet.DeviceID(req.GetSource(), "")
	roster := s.controller.Roster()
	if !isPoller(roster, id, poller) {
		roster = s.controller.Refresh()
	}
	if row := roster.Machine(id); row.GetPolled().GetIsSource() && isPoller(roster, id, poller) {
		return s.storage.Catalog().Recall(row, req.GetCursor())
	}
	return nil, fault.New(fault.Denied, "this controller does not know that the machine polls such a source").Try("again in a moment")
}
