package manage

import (
	"context"

	"connectrpc.com/connect/v2"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/member"
	"warren/node/fault"
)

// Accept implements SnapshotService. It asks the store to accept the size of a shrunk backup as
// normal.
func (s Service) Accept(ctx context.Context, req *snapshotv1.AcceptRequest) (*snapshotv1.AcceptResponse, error) {
	_, key, err := s.Host.Caller.Person(ctx)
	if err != nil {
		return nil, err
	}

	list, err := s.List(ctx, &snapshotv1.ListRequest{Selector: []string{req.GetNode()}, Plan: req.GetPlan()})
	if err != nil {
		return nil, err
	}
	rows := list.GetRows()
	if len(rows) != 1 || rows[0].GetShrunkFrom() == 0 {
		return nil, fault.New(fault.Conflict, "that backup is not marked as shrunk, so there is nothing to accept").Try("warren snapshots").Says(fault.NotShrunk)
	}

	row := rows[0]
	permit, err := s.signPermit(key, row, &snapshotv1.Permit{Work: snapshotv1.Work_WORK_ACCEPT, At: req.GetLastBackup(), Bytes: req.GetBytes()})
	if err != nil {
		return nil, err
	}
	store, err := s.storeClient(ctx, row.GetStoreNode())
	if err != nil {
		return nil, err
	}

	_, err = store.Accept(ctx, permit)
	if connect.CodeOf(err) == connect.CodeUnimplemented {
		name := row.GetStoreDevice()
		return nil, fault.New(fault.Conflict, "%s runs a version of warren that cannot accept a size", name).Try("warren update %s", name).Says(fault.StoreOutdated, name)
	}
	return &snapshotv1.AcceptResponse{}, err
}

// warnIfShrunk adds a warning to the outcome of a successful backup or verification, if the backup
// is much smaller than earlierSize.
func warnIfShrunk(outcome *snapshotv1.Progress, row *snapshotv1.Row, earlierSize int64) {
	if outcome.GetState() == member.OK && outcome.GetReason() == "" && member.HasShrunk(outcome.GetBytes(), earlierSize) {
		outcome.Reason = member.ErrorText(fault.New(fault.Conflict, "the backup has less than half its earlier size").Try("warren snapshots %s", row.GetDevice()))
	}
}
