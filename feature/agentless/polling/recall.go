package polling

import (
	"context"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	"warren/node/controller"
)

// recallService lets the poller program ask which sensors or virtual machines of a source are
// already known. It forwards each request to a controller.
type recallService struct{ *Poller }

// Recall implements RecallService.
func (s recallService) Recall(ctx context.Context, req *agentlessv1.RecallRequest) (*agentlessv1.RecallResponse, error) {
	return controller.Client(s.controllers, agentlessv1connect.NewRecallServiceClient).Recall(ctx, req)
}
