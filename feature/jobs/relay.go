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

// connectPoller reaches the runner of a poller. A grant on a source opens no path to its
// pollers, so where there is none a controller passes the calls on.
func (js *Jobs) connectPoller(ctx context.Context, poller identity.NodeID) (jobv1connect.RunnerServiceClient, func(), error) {
	if poller == js.machine.ID || js.peers.Sight().Meets(poller) {
		return js.connectRunner(ctx, poller)
	}
	runner := controller.Client(relayed{js.controllers, poller}, jobv1connect.NewRunnerServiceClient)
	_, err := runner.Describe(ctx, &jobv1.DescribeRunnerRequest{}) // or one that is off would seem to have the job
	return runner, func() {}, err
}

type relayed struct {
	controllers rpc.HTTPClient
	poller      identity.NodeID
}

func (r relayed) Do(req *http.Request) (*http.Response, error) {
	req.Header.Set(pollerHeader, r.poller.String())
	return r.controllers.Do(req)
}

// relay is a controller's side. It does not pass on Withdraw, which nobody signs.
type relay struct {
	jobv1connect.UnimplementedRunnerServiceHandler
	jobs *Jobs
}

func (r relay) link(ctx context.Context) (*direct.Link, error) {
	poller, _ := identity.ParseNodeID(rpc.RequestHeader(ctx).Get(pollerHeader)) // no device has the zero ID
	return r.jobs.linkRunner(ctx, poller, &direct.Links{})
}

// Submit implements RunnerService, for the author of a direct job on a device without an agent.
func (r relay) Submit(ctx context.Context, req *jobv1.SubmitRequest, out jobv1connect.RunnerServiceSubmitServerStream) error {
	j, err := job.Reopen(req.GetAssignment())
	if err != nil {
		return jobFault(err)
	}
	author, _ := r.jobs.machine.Trust().Technician(j.GetAuthor())
	if j.Polled == nil || !j.GetDirect() || author.Node.String() != rpc.RequestHeader(ctx).Get(fleet.CallerHeader) {
		return fault.New(fault.Denied, "a controller passes on only your own jobs for devices without an agent").Try("warren job create")
	}
	runner, err := r.link(ctx)
	if err != nil {
		return err
	}
	defer runner.Close()
	updates, err := rpc.Open(runner.Submit(ctx, req))
	for err == nil && updates.Receive() {
		err = out.Send(updates.Msg())
	}
	if err == nil && rpc.IsRemote(updates.Err()) { // else the stream just ends, and the author asks again
		return updates.Err()
	}
	return nil
}

// Cancel implements RunnerService.
func (r relay) Cancel(ctx context.Context, req *jobv1.CancelRunsRequest) (*jobv1.CancelRunsResponse, error) {
	runner, err := r.link(ctx)
	if err != nil {
		return nil, err
	}
	defer runner.Close()
	return runner.Cancel(ctx, req)
}

// Describe implements RunnerService. Only 069cf475 asks for it.
func (r relay) Describe(ctx context.Context, req *jobv1.DescribeRunnerRequest) (*jobv1.DescribeRunnerResponse, error) {
	runner, err := r.link(ctx)
	if err != nil {
		return nil, err
	}
	defer runner.Close()
	return runner.Describe(ctx, req)
}
