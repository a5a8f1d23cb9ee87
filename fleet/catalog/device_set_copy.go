package catalog

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/changefeed"
)

// pageBytes is the size at which a page of a device set ends.
const pageBytes = 1 << 20

// readPage returns the next page of the records that were stored after a cursor. It fills in when
// each device was last seen.
func (s *deviceSet) readPage(after *fleetv1.CatalogCursor) (*fleetv1.CatalogDevices, error) {
	out := &fleetv1.CatalogDevices{Cursor: changefeed.Resume(after, s.catalog.epoch)}
	s.fileMu.RLock()
	defer s.fileMu.RUnlock()
	s.mu.Lock()
	entries := s.journal.Since(out.GetCursor().GetVersion(), pageSize+1)
	s.mu.Unlock()

	var size int64
	reader := s.file.newReader()
	defer reader.close()
	for i, e := range entries {
		out.More = i == pageSize || size >= pageBytes
		if out.GetMore() {
			break
		}
		record, err := reader.readRecord(e.Key)
		if err != nil {
			return nil, err
		}

		out.Cursor.Version = e.Version
		if record.GetId() == "" { // the record is missing or damaged
			continue
		}
		s.mu.Lock()
		record.LastSeen = e.Key.summary.GetLastSeen()
		s.mu.Unlock()
		out.Devices = append(out.Devices, record)
		size += e.Key.span.size
	}
	return out, nil
}

// Recall tells a poller which devices of a set have changed since the poller's cursor, one page for
// each call. source is the roster row of the source. The caller must have authorised the poller.
func (c *Catalog) Recall(source *fleetv1.Machine, cursor []byte) (*agentlessv1.RecallResponse, error) {
	after := &fleetv1.CatalogCursor{}
	if proto.Unmarshal(cursor, after) != nil {
		after = nil
	}

	set := c.ensureSet(setKeyOf(source))
	out := &agentlessv1.RecallResponse{More: true}
	for out.GetMore() && len(out.GetDevices()) == 0 { // a page may hold only events
		page, err := set.readPage(after)
		if err != nil {
			return nil, err
		}

		millisAgo := func(t int64) uint64 { return uint64(max(time.Now().UnixMilli()-t, 0)) }
		for _, d := range page.GetDevices() {
			known := &agentlessv1.KnownDevice{Inventory: d.GetInventory(), KnownMs: millisAgo(d.GetFirst())}
			if d.GetLastSeen() != 0 {
				known.QuietMs = new(millisAgo(d.GetLastSeen()))
			}
			switch {
			case d.GetInventory() != nil:
				out.Devices = append(out.Devices, known)
			// The device has been removed, so the poller is told that it is gone. Left means that
			// the device left its source and may return, so the poller also gets its desired
			// settings.
			case d.GetRemoved() != nil && d.GetKey() != "":
				inv := &fleetv1.Inventory{Origin: &fleetv1.Origin{Key: d.GetKey()}}
				if d.GetLeft() {
					inv.Sensor = &fleetv1.Sensor{Settings: d.GetDesired().GetSensor().GetSettings()}
				}
				out.Devices = append(out.Devices, &agentlessv1.KnownDevice{Gone: true, Inventory: inv})
			}
		}

		after = page.GetCursor()
		out.More = page.GetMore()
	}

	set.mu.Lock()
	// Lacking asks the poller to send all inventories again.
	out.Lacking = set.awaited > 0 && time.Since(set.lastOverdue) < resendRequestPeriod
	set.mu.Unlock()

	var err error
	out.Cursor, err = proto.Marshal(after)
	return out, err
}

// Devices implements CatalogPeerService. It returns a page of a device set's changed records.
func (s peerService) Devices(_ context.Context, req *fleetv1.CatalogDevicesRequest) (*fleetv1.CatalogDevices, error) {
	source := s.currentRoster().Machine(req.GetSource())
	if !source.GetPolled().GetIsSource() || setKeyOf(source).kind != req.GetKind() {
		return nil, errUnknownMachine
	}
	return s.ensureSet(setKeyOf(source)).readPage(req.GetAfter())
}

// copyDeviceSet copies the changes of a source's device set from the peer, if the peer's index
// entry for the source shows any.
func (p *peer) copyDeviceSet(ctx context.Context, source *fleetv1.Machine, entry *fleetv1.CatalogIndexEntry) error {
	peerMark := entry.GetLanes()[string(setKeyOf(source).laneName())]
	if peerMark == nil || !source.GetPolled().GetIsSource() {
		return nil
	}
	set := p.ensureSet(setKeyOf(source))
	// The mark of a device set holds the peer's epoch as its stream, and the set's version as its
	// sequence number; see publishVersion. There is nothing to copy if the cursor has reached that
	// version.
	if cursor := set.copyCursors[p.id]; cursor.GetEpoch() == peerMark.GetStream() && cursor.GetVersion() >= peerMark.GetSequence() {
		return nil
	}

	cursor, err := changefeed.Follow(set.copyCursors[p.id], func(after *changefeed.Cursor) (changefeed.Page, error) {
		callCtx, cancel := context.WithTimeout(ctx, laneTimeout)
		defer cancel()
		page, err := p.client.Devices(callCtx, &fleetv1.CatalogDevicesRequest{Source: set.source, Kind: set.kind, After: after})
		if err != nil {
			return nil, err
		}
		return page, p.mergePage(set, page.GetDevices())
	})
	set.copyCursors[p.id] = cursor
	return err
}

// mergePage stores a page of the peer's records, and converts their times to this controller's
// clock. It does not convert the fields First and Named: each controller keeps the earliest value,
// which would creep backwards if it were converted again and again.
func (p *peer) mergePage(set *deviceSet, records []*fleetv1.CatalogDevice) error {
	// Ignore records that do not belong to this set.
	records = slices.DeleteFunc(records, func(d *fleetv1.CatalogDevice) bool {
		return d.GetId() == set.source || fleet.SourceOf(d.GetId()) != fleet.SourceOf(set.source)
	})

	lastSeen := map[string]int64{}
	for _, d := range records {
		lastSeen[d.GetId()] = p.toLocalTime(d.GetLastSeen())
		for _, mark := range []*fleetv1.CatalogMark{d.GetMark(), d.GetRemoved()} {
			if mark != nil {
				mark.Time = p.toLocalTime(mark.GetTime())
			}
		}
		for _, e := range d.GetEvents() {
			e.Time = p.toLocalTime(e.GetTime())
		}
	}

	if err := set.storeRecords(records, maxSetDevices); err != nil {
		return err
	}

	set.mu.Lock()
	defer set.mu.Unlock()
	for id, at := range lastSeen {
		if d := set.devices[id]; d != nil && d.hasInventory() && at > d.summary.GetLastSeen()+peerMargin.Milliseconds() {
			d.editSummary().LastSeen = at
			set.unsavedReadings = true
			set.updateSearchIndex(d)
		}
	}
	return nil
}
