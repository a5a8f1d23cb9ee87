package tracker

import (
	"context"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet"
	"warren/internal/rpc"
	"warren/node/fault"
)

// recallService tells the pollers of a source which of its sensors or virtual machines this
// controller knows. A poller asks after it has restarted or taken the source over.
type recallService struct{ *Tracker }

// Recall implements RecallService.
func (s recallService) Recall(ctx context.Context, req *agentlessv1.RecallRequest) (*agentlessv1.RecallResponse, error) {
	poller := rpc.RequestHeader(ctx).Get(fleet.CallerHeader)
	sourceDeviceID := fleet.DeviceID(req.GetSource(), "")

	roster := s.controller.Roster()
	// The roster may be out of date, so refresh it before refusing the caller.
	if !isPoller(roster, sourceDeviceID, poller) {
		roster = s.controller.Refresh()
	}

	if row := roster.Machine(sourceDeviceID); row.GetPolled().GetIsSource() && isPoller(roster, sourceDeviceID, poller) {
		return s.storage.Catalog().Recall(row, req.GetCursor())
	}
	return nil, fault.New(fault.Denied, "this controller does not know that the machine polls such a source").Try("again in a moment")
}
