package jobs

import (
	"context"
	"net/http"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/feature/jobs/direct"
	"warren/fleet"
	"warren/fleet/job"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/fault"
)

// pollerHeader has the NodeID of the poller that a relayed call is for.
const pollerHeader = "Warren-Poller"

// connectPoller connects to the runner of a poller. A grant on a source does not let this machine
// connect to the source's pollers. If no other grant does, a controller relays the calls.
func (js *Jobs) connectPoller(ctx context.Context, poller identity.NodeID) (jobv1connect.RunnerServiceClient, func(), error) {
	// Meets reports whether the policy lets this machine connect to the poller.
	if poller == js.machine.ID || js.peers.Sight().Meets(poller) {
		return js.connectRunner(ctx, poller)
	}

	runner := controller.Client(relayClient{js.controllers, poller}, jobv1connect.NewRunnerServiceClient)
	// Ask the poller something now, or a poller that is switched off would seem to have received
	// the job.
	_, err := runner.Describe(ctx, &jobv1.DescribeRunnerRequest{})
	return runner, func() {}, err
}

// relayClient is an HTTP client whose requests a controller passes on to one poller.
type relayClient struct {
	controllers rpc.HTTPClient
	poller      identity.NodeID
}

func (r relayClient) Do(req *http.Request) (*http.Response, error) {
	req.Header.Set(pollerHeader, r.poller.String())
	return r.controllers.Do(req)
}

// relayService runs on a controller, and passes RunnerService calls on to a poller. It does not
// pass on Withdraw, because that request is not signed.
type relayService struct {
	jobv1connect.UnimplementedRunnerServiceHandler
	jobs *Jobs
}

// linkToPoller connects to the poller that the request's header names.
func (r relayService) linkToPoller(ctx context.Context) (*direct.Link, error) {
	// A bad header gives the zero ID, which no device has.
	poller, _ := identity.ParseNodeID(rpc.RequestHeader(ctx).Get(pollerHeader))
	return r.jobs.linkRunner(ctx, poller, &direct.Links{})
}

// Submit implements RunnerService. It relays only a direct job on a device without an agent, and
// only for the job's author.
func (r relayService) Submit(ctx context.Context, req *jobv1.SubmitRequest, out jobv1connect.RunnerServiceSubmitServerStream) error {
	j, err := job.Reopen(req.GetAssignment())
	if err != nil {
		return asJobFault(err)
	}
	author, _ := r.jobs.machine.Trust().Technician(j.GetAuthor())
	if j.Polled == nil || !j.GetDirect() || author.Node.String() != rpc.RequestHeader(ctx).Get(fleet.CallerHeader) {
		return fault.New(fault.Denied, "a controller passes on only your own jobs for devices without an agent").Try("warren job create")
	}

	runner, err := r.linkToPoller(ctx)
	if err != nil {
		return err
	}
	defer runner.Close()

	updates, err := rpc.Open(runner.Submit(ctx, req))
	for err == nil && updates.Receive() {
		err = out.Send(updates.Msg())
	}
	// Pass on only the poller's own errors. After any other error the stream just ends, and the
	// author's node tries again.
	if err == nil && rpc.IsRemote(updates.Err()) {
		return updates.Err()
	}
	return nil
}

// Cancel implements RunnerService.
func (r relayService) Cancel(ctx context.Context, req *jobv1.CancelRunsRequest) (*jobv1.CancelRunsResponse, error) {
	runner, err := r.linkToPoller(ctx)
	if err != nil {
		return nil, err
	}
	defer runner.Close()
	return runner.Cancel(ctx, req)
}

// Describe implements RunnerService. connectPoller calls it to see whether a poller answers. Only
// release 069cf475 reads the response.
func (r relayService) Describe(ctx context.Context, req *jobv1.DescribeRunnerRequest) (*jobv1.DescribeRunnerResponse, error) {
	runner, err := r.linkToPoller(ctx)
	if err != nil {
		return nil, err
	}
	defer runner.Close()
	return runner.Describe(ctx, req)
}
