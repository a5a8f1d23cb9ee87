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

// maxAge is how far back an entry can be dated.
const maxAge = 366 * 24 * time.Hour

// Deliver implements DeliveryService. Of samples it keeps only the newest reading,
// and its receipt for them means nothing.
func (c *Catalog) Deliver(_ context.Context, b *fleetv1.Batch) (*fleetv1.Receipt, error) {
	m, listed := c.member(b.GetNode())
	if m == nil || listed.GetPolled() != nil {
		return nil, rpc.Refuse(connect.CodeUnavailable, "again in a moment", "this controller does not know the machine yet")
	}
	now := time.Now().UnixMilli()
	lane := fleet.Lane(b.GetLane())
	switch {
	case lane != fleet.Samples && !slices.Contains(storedLanes(), lane):
		return nil, rpc.Refuse(connect.CodeUnimplemented, "upgrade this controller", "there is no lane %.40q", lane)
	case lane != fleet.Inventory && listed.GetPrivate():
		return nil, rpc.Refuse(connect.CodePermissionDenied, "warren sharing", "a private machine sends no %s", lane)
	case lane == fleet.Samples:
		c.observe(m, now, latestReadings(b.GetEntries(), now), 0)
		return &fleetv1.Receipt{}, nil
	}
	c.observe(m, now, nil, 0)

	m.files.Lock()
	defer m.files.Unlock()
	mark := &fleetv1.CatalogMark{Stream: b.GetStream(), KeepsSources: lane == fleet.Packages}
	if held := c.mark(m, lane); held.GetStream() == b.GetStream() && held.GetKeepsSources() == mark.GetKeepsSources() {
		mark.Sequence = held.GetSequence()
	}
	var fresh []*fleetv1.Entry
	for _, e := range b.GetEntries() {
		if e.GetSequence() > mark.GetSequence() {
			fresh = append(fresh, e)
			mark.Sequence = e.GetSequence()
			mark.Time = dated(e, now)
		}
	}
	if len(fresh) == 0 {
		return &fleetv1.Receipt{Sequence: mark.GetSequence()}, nil
	}
	var err error
	if lane == fleet.Events {
		err = c.addEvents(m, listed.GetId(), mark, &fleetv1.CatalogLane{Events: decodeEvents(b.GetStream(), fresh, now)})
	} else {
		err = c.replaceInventory(m, listed, lane, mark, fresh[len(fresh)-1].GetBody())
	}
	if err != nil {
		return nil, rpc.Refuse(connect.CodeUnavailable, "make room on the controller's disk", "the controller cannot store the %s: %w", lane, err)
	}
	return &fleetv1.Receipt{Sequence: mark.GetSequence()}, nil
}

func dated(e *fleetv1.Entry, now int64) int64 {
	return now - int64(min(e.GetAgeMs(), uint64(maxAge.Milliseconds())))
}

// replaceInventory stores an entry of the lane inventory or packages. In place of a
// bad one it keeps the last good one, and notes that for whoever looks.
func (c *Catalog) replaceInventory(m *machine, listed *fleetv1.Machine, lane fleet.Lane, mark *fleetv1.CatalogMark, body []byte) error {
	inv, bad := decodeInventory(lane, body)
	if bad != nil {
		held, err := c.read(listed.GetId(), lane)
		if err != nil {
			return err
		}
		if inv = held.GetInventory(); inv != nil {
			mark.Time = held.GetMark().GetTime()
			inv.Unread = append(
				slices.DeleteFunc(inv.GetUnread(), func(u *fleetv1.UnreadSection) bool { return u.GetSection() == string(lane) }),
				&fleetv1.UnreadSection{Section: string(lane), Cause: "failed", Reason: "the machine's newest report was dropped: " + bad.Error()})
		}
	}
	return c.store(m, listed.GetId(), lane, &fleetv1.CatalogLane{Mark: mark, Inventory: permitted(inv, listed.GetPrivate())})
}
