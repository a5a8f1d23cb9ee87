package catalog

import (
	"context"
	"slices"
	"time"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/internal/rpc"
)

// maxAge limits how far into the past a sender can date an entry.
const maxAge = 366 * 24 * time.Hour

// Deliver implements DeliveryService. It stores a member's batch, and returns a receipt with the
// last stored sequence number. From a batch of samples it keeps only the newest reading, and the
// receipt is empty.
func (c *Catalog) Deliver(_ context.Context, b *fleetv1.Batch) (*fleetv1.Receipt, error) {
	m, row := c.findMachine(b.GetNode())
	// Only members deliver batches. Polled is set in the row of a device without an agent.
	if m == nil || row.GetPolled() != nil {
		return nil, rpc.Refuse(connect.CodeUnavailable, "again in a moment", "this controller does not know the machine yet")
	}

	now := time.Now().UnixMilli()
	lane := fleet.Lane(b.GetLane())
	switch {
	case lane != fleet.Samples && !slices.Contains(storedLanes(), lane):
		return nil, rpc.Refuse(connect.CodeUnimplemented, "upgrade this controller", "there is no lane %.40q", lane)
	case lane != fleet.Inventory && row.GetPrivate():
		return nil, rpc.Refuse(connect.CodePermissionDenied, "warren sharing", "a private machine sends no %s", lane)
	case lane == fleet.Samples:
		c.recordSeen(m, now, latestReadings(b.GetEntries(), now), 0)
		return &fleetv1.Receipt{}, nil
	}
	c.recordSeen(m, now, nil, 0)

	m.fileMu.Lock()
	defer m.fileMu.Unlock()
	// Skip the entries that are stored already. A package list that an older controller stored
	// without its sources does not count as stored.
	mark := &fleetv1.CatalogMark{Stream: b.GetStream(), KeepsSources: lane == fleet.Packages}
	if stored := c.laneMark(m, lane); stored.GetStream() == b.GetStream() && stored.GetKeepsSources() == mark.GetKeepsSources() {
		mark.Sequence = stored.GetSequence()
	}
	var newEntries []*fleetv1.Entry
	for _, e := range b.GetEntries() {
		if e.GetSequence() > mark.GetSequence() {
			newEntries = append(newEntries, e)
			mark.Sequence = e.GetSequence()
			mark.Time = entryTime(e, now)
		}
	}
	if len(newEntries) == 0 {
		return &fleetv1.Receipt{Sequence: mark.GetSequence()}, nil
	}

	var err error
	if lane == fleet.Events {
		err = c.addEvents(m, row.GetId(), mark, &fleetv1.CatalogLane{Events: decodeEvents(b.GetStream(), newEntries, now)})
	} else {
		err = c.replaceInventory(m, row, lane, mark, newEntries[len(newEntries)-1].GetBody())
	}
	if err != nil {
		return nil, rpc.Refuse(connect.CodeUnavailable, "make room on the controller's disk", "the controller cannot store the %s: %w", lane, err)
	}
	return &fleetv1.Receipt{Sequence: mark.GetSequence()}, nil
}

// entryTime returns when an entry was made, by this controller's clock. Times are in Unix
// milliseconds.
func entryTime(e *fleetv1.Entry, now int64) int64 {
	return now - int64(min(e.GetAgeMs(), uint64(maxAge.Milliseconds())))
}

// replaceInventory stores an entry of the lane fleet.Inventory or fleet.Packages. If the entry
// cannot be decoded, it keeps the previous inventory, and adds a note that the newest report was
// dropped.
func (c *Catalog) replaceInventory(m *machine, row *fleetv1.Machine, lane fleet.Lane, mark *fleetv1.CatalogMark, body []byte) error {
	inv, decodeErr := decodeInventory(lane, body)
	if decodeErr != nil {
		stored, err := c.readLane(row.GetId(), lane)
		if err != nil {
			return err
		}
		if inv = stored.GetInventory(); inv != nil {
			mark.Time = stored.GetMark().GetTime()
			inv.Unread = append(
				slices.DeleteFunc(inv.GetUnread(), func(u *fleetv1.UnreadSection) bool { return u.GetSection() == string(lane) }),
				&fleetv1.UnreadSection{Section: string(lane), Cause: "failed", Reason: "the machine's newest report was dropped: " + decodeErr.Error()})
		}
	}

	return c.storeLane(m, row.GetId(), lane, &fleetv1.CatalogLane{Mark: mark, Inventory: restrictToShared(inv, row.GetPrivate())})
}
