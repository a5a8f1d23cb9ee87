package manage

import (
	"context"
	"crypto/ed25519"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/api/warren/snapshot/v1/snapshotv1connect"
	"warren/feature/snapshots/member"
	"warren/internal/rpc"
	"warren/node/fault"
)

// progressStream is the stream of any procedure that reports progress.
type progressStream interface {
	Send(*snapshotv1.Progress) error
}

// rowWork backs up or verifies one row. key is the caller's signing key. The function either sends
// its outcome, which is a Progress with State set, or returns an error.
type rowWork func(key ed25519.PrivateKey, row *snapshotv1.Row, send func(*snapshotv1.Progress)) error

// forEachRow calls work for the selected rows, for at most parallel rows at a time. The failure of one
// row is sent as that row's last progress, and does not stop the others.
func (s Service) forEachRow(ctx context.Context, req *snapshotv1.ListRequest, stream progressStream, parallel int, work rowWork) error {
	_, key, err := s.Host.Caller.Person(ctx)
	if err != nil {
		return err
	}
	if len(req.GetSelector()) == 0 {
		return fault.New(fault.Invalid, "the selector is empty").Try("a device, tag:T, or true for all machines")
	}

	list, err := s.List(ctx, &snapshotv1.ListRequest{Selector: req.GetSelector(), Plan: req.GetPlan()})
	if err != nil {
		return err
	}
	if len(list.GetRows()) == 0 {
		return fault.New(fault.NotFound, "no backup plan that you may see covers %.200s", strings.Join(req.GetSelector(), " ")).Try("warren snapshots, or warren snapshots plans add").
			Says(fault.NoMatch)
	}

	var workers errgroup.Group
	var sendMu sync.Mutex
	workers.SetLimit(parallel)
	for _, row := range list.GetRows() {
		send := func(progress *snapshotv1.Progress) {
			progress.Device = row.GetDevice()
			progress.Plan = row.GetPlan()
			// An outcome other than OK must not have the exit code 0.
			if progress.GetState() != "" && progress.GetState() != member.OK {
				progress.Code = max(progress.GetCode(), uint32(fault.Internal))
			}
			sendMu.Lock()
			defer sendMu.Unlock()
			_ = stream.Send(progress) // if the caller is gone, ctx ends too
		}

		workers.Go(func() error {
			send(&snapshotv1.Progress{}) // announces that work on the row has begun
			var err error
			if row.GetStore() == "" { // the store was removed, or belongs to another customer
				err = fault.New(fault.Conflict, "%s", row.GetReason())
			} else {
				err = work(key, row, send)
			}
			if err != nil {
				send(&snapshotv1.Progress{State: member.Failed, Reason: member.ErrorText(err), Code: uint32(fault.ExitCode(err))})
			}
			return nil
		})
	}

	return workers.Wait()
}

// forwardProgress passes a member's progress on, up to the message that has a state, and closes the
// stream. It fails if the stream ends before such a message.
func forwardProgress(stream *rpc.Stream[snapshotv1.Progress], machineName string, send func(*snapshotv1.Progress)) error {
	defer stream.Close()
	for stream.Receive() {
		send(stream.Msg())
		if stream.Msg().GetState() != "" {
			return nil
		}
	}
	if err := stream.Err(); err != nil {
		return err
	}
	return fault.New(fault.Unavailable, "%s has stopped without a result", machineName).Try("again")
}

// Take implements SnapshotService. It backs up the selected machines now, 32 rows at a time.
func (s Service) Take(ctx context.Context, req *snapshotv1.ListRequest, stream snapshotv1connect.SnapshotServiceTakeServerStream) error {
	return s.forEachRow(ctx, req, stream, 32, func(key ed25519.PrivateKey, row *snapshotv1.Row, send func(*snapshotv1.Progress)) error {
		machine, err := s.reachMachine(ctx, row.GetNode())
		if err != nil {
			return err
		}
		permit, err := s.signPermit(key, row, &snapshotv1.Permit{Work: snapshotv1.Work_WORK_TAKE, ForgetMounts: req.GetForgetMounts()})
		if err != nil {
			return err
		}

		agentStream, err := rpc.Open(s.AgentClient(machine.ID).Take(ctx, permit))
		if err != nil {
			return err
		}
		return forwardProgress(agentStream, machine.Name, func(progress *snapshotv1.Progress) {
			// restic does not upload data that the repository's index lists, even if that data is damaged.
			if progress.GetState() == member.OK && row.GetDamaged() {
				progress.Reason = member.ErrorText(fault.New(fault.Conflict, "the repository was found damaged, so this backup may not restore").Try("warren snapshots verify %s", machine.Name))
			}
			warnIfShrunk(progress, row, max(row.GetShrunkFrom(), row.GetBytes()))
			send(progress)
		})
	})
}

// Verify implements SnapshotService. It has the stores verify the selected backups, 4 rows at a
// time.
func (s Service) Verify(ctx context.Context, req *snapshotv1.ListRequest, stream snapshotv1connect.SnapshotServiceVerifyServerStream) error {
	return s.forEachRow(ctx, req, stream, 4, func(key ed25519.PrivateKey, row *snapshotv1.Row, send func(*snapshotv1.Progress)) error {
		store, err := s.storeClient(ctx, row.GetStoreNode())
		if err != nil {
			return err
		}
		permit, err := s.signPermit(key, row, &snapshotv1.Permit{Work: snapshotv1.Work_WORK_VERIFY})
		if err != nil {
			return err
		}

		result, err := store.Verify(ctx, permit)
		if err == nil {
			warnIfShrunk(result, row, row.GetShrunkFrom())
			send(result)
		}
		return err
	})
}
