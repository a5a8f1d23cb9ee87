package jobs

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/feature/jobs/direct"
	"warren/fleet/job"
	"warren/fleet/job/dispatch"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/fault"
)

// maxHeldRuns and maxHeldBytes limit how much ListHeld reads of a machine's list of jobs.
const maxHeldRuns, maxHeldBytes = 100_000, 16 << 20

// machineClient implements dispatch.Machines. It opens a new connection for each call.
type machineClient struct{ jobs *Jobs }

// callRunner connects to the runner of a machine and calls do with it. It turns the errors that a
// retry cannot mend into a dispatch.RefusedError.
func (m machineClient) callRunner(ctx context.Context, node identity.NodeID, do func(jobv1connect.RunnerServiceClient) error) error {
	runner, err := m.jobs.linkRunner(ctx, node, &direct.Links{})
	if err != nil {
		return fmt.Errorf("%w: %w", dispatch.ErrUnreached, err)
	}
	defer runner.Close()

	switch err = do(runner); {
	case connect.CodeOf(err) == connect.CodeUnimplemented:
		return &dispatch.RefusedError{Reason: "it does not serve the call for this job", Hint: "upgrade warren on that machine"}
	// The call has succeeded, or has failed without an answer from the machine.
	case !rpc.IsRemote(err):
		return err
	case fault.KindOf(err) == fault.Denied, fault.KindOf(err) == fault.Invalid:
		return &dispatch.RefusedError{Reason: fault.Of(err).Message, Hint: fault.Of(err).Hint}
	}
	return err
}

// Submit implements dispatch.Machines.
func (m machineClient) Submit(ctx context.Context, node identity.NodeID, req *jobv1.SubmitRequest) (result *jobv1.Result, err error) {
	err = m.callRunner(ctx, node, func(c jobv1connect.RunnerServiceClient) error {
		updates, err := rpc.Open(c.Submit(ctx, req))
		if err != nil {
			return err
		}
		defer updates.Close()

		if !updates.Receive() {
			return cmp.Or(updates.Err(), io.ErrUnexpectedEOF)
		}
		result = updates.Msg().GetResult()
		return nil
	})
	return result, err
}

// SubmitMany implements dispatch.Machines.
func (m machineClient) SubmitMany(ctx context.Context, node identity.NodeID, req *jobv1.SubmitManyRequest) (results []*jobv1.Result, err error) {
	err = m.callRunner(ctx, node, func(c jobv1connect.RunnerServiceClient) error {
		answer, err := c.SubmitMany(ctx, req)
		results = answer.GetResults()
		return err
	})
	return results, err
}

// Cancel implements dispatch.Machines.
func (m machineClient) Cancel(ctx context.Context, node identity.NodeID, cancellation *warrenv1.Statement) error {
	return m.callRunner(ctx, node, func(c jobv1connect.RunnerServiceClient) error {
		_, err := c.Cancel(ctx, &jobv1.CancelRunsRequest{Cancellation: cancellation})
		return err
	})
}

// Withdraw implements dispatch.Machines.
func (m machineClient) Withdraw(ctx context.Context, node identity.NodeID, ids ...job.ID) error {
	req := &jobv1.WithdrawRequest{Id: ids[0][:]}
	for _, id := range ids[1:] {
		req.More = append(req.More, id[:])
	}
	return m.callRunner(ctx, node, func(c jobv1connect.RunnerServiceClient) error {
		_, err := c.Withdraw(ctx, req)
		return err
	})
}

// ListHeld implements dispatch.Machines.
func (m machineClient) ListHeld(ctx context.Context, node identity.NodeID) (*jobv1.HeldJobs, error) {
	held := &jobv1.HeldJobs{}
	err := m.callRunner(ctx, node, func(c jobv1connect.RunnerServiceClient) error {
		parts, err := rpc.Open(c.ListHeld(ctx, &jobv1.ListHeldRequest{}))
		if err != nil {
			return err
		}
		defer parts.Close()

		// The runs are counted too, because an empty run takes only two bytes on the wire, but as
		// much memory as any other.
		for size := 0; size < maxHeldBytes && len(held.GetRuns())+len(held.GetEnded()) < maxHeldRuns && parts.Receive(); {
			size += proto.Size(parts.Msg())
			proto.Merge(held, parts.Msg())
		}
		return parts.Err()
	})

	return held, err
}
