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

// pageBytes is where a page of many devices ends.
const pageBytes = 1 << 20

// page gives the records that were stored after a cursor, each with its last seen.
func (s *deviceSet) page(after *fleetv1.CatalogCursor) (*fleetv1.CatalogDevices, error) {
	out := &fleetv1.CatalogDevices{Cursor: changefeed.Resume(after, s.catalog.epoch)}
	s.files.RLock()
	defer s.files.RUnlock()
	s.mu.Lock()
	entries := s.journal.Since(out.GetCursor().GetVersion(), pageSize+1)
	s.mu.Unlock()
	reader, size := s.file.reader(), int64(0)
	defer reader.close()
	for i, e := range entries {
		out.More = i == pageSize || size >= pageBytes
		if out.GetMore() {
			break
		}
		record, err := reader.read(e.Key)
		if err != nil {
			return nil, err
		}
		out.Cursor.Version = e.Version
		if record.GetId() == "" {
			continue
		}
		s.mu.Lock()
		record.LastSeen = e.Key.summary.GetLastSeen()
		s.mu.Unlock()
		out.Devices = append(out.Devices, record)
		size += e.Key.place.size
	}
	return out, nil
}

// Recall gives a poller the devices of a source that have changed since its cursor. source is the
// row that stands for it. The caller has checked who asks.
func (c *Catalog) Recall(source *fleetv1.Machine, cursor []byte) (*agentlessv1.RecallResponse, error) {
	after := &fleetv1.CatalogCursor{}
	if proto.Unmarshal(cursor, after) != nil {
		after = nil
	}
	set, out := c.set(keyOf(source)), &agentlessv1.RecallResponse{}
	for out.More = true; out.GetMore() && len(out.GetDevices()) == 0; {
		page, err := set.page(after)
		if err != nil {
			return nil, err
		}
		ago := func(t int64) uint64 { return uint64(max(time.Now().UnixMilli()-t, 0)) }
		for _, d := range page.GetDevices() {
			known := &agentlessv1.KnownDevice{Inventory: d.GetInventory(), KnownMs: ago(d.GetFirst())}
			if d.GetLastSeen() != 0 {
				known.QuietMs = new(ago(d.GetLastSeen()))
			}
			switch {
			case d.GetInventory() != nil:
				out.Devices = append(out.Devices, known)
			case d.GetRemoved() != nil && d.GetKey() != "":
				inv := &fleetv1.Inventory{Origin: &fleetv1.Origin{Key: d.GetKey()}}
				if d.GetLeft() {
					inv.Sensor = &fleetv1.Sensor{Settings: d.GetDesired().GetSensor().GetSettings()}
				}
				out.Devices = append(out.Devices, &agentlessv1.KnownDevice{Gone: true, Inventory: inv})
			}
		}
		after, out.More = page.GetCursor(), page.GetMore()
	}
	set.mu.Lock()
	out.Lacking = set.awaited > 0 && time.Since(set.lacking) < lackingFor
	set.mu.Unlock()
	var err error
	out.Cursor, err = proto.Marshal(after)
	return out, err
}

// Devices implements CatalogPeerService.
func (s peerService) Devices(_ context.Context, req *fleetv1.CatalogDevicesRequest) (*fleetv1.CatalogDevices, error) {
	source := s.currentRoster().Machine(req.GetSource())
	if !source.GetPolled().GetIsSource() || keyOf(source).kind != req.GetKind() {
		return nil, errStranger
	}
	return s.set(keyOf(source)).page(req.GetAfter())
}

// copyDevices merges in the devices of a source, if the index shows that they have changed there.
func (p *peer) copyDevices(ctx context.Context, source *fleetv1.Machine, entry *fleetv1.CatalogIndexEntry) error {
	theirs := entry.GetLanes()[string(keyOf(source).lane())]
	if theirs == nil || !source.GetPolled().GetIsSource() {
		return nil
	}
	set := p.set(keyOf(source))
	if at := set.copied[p.id]; at.GetEpoch() == theirs.GetStream() && at.GetVersion() >= theirs.GetSequence() {
		return nil
	}
	cursor, err := changefeed.Follow(set.copied[p.id], func(after *changefeed.Cursor) (changefeed.Page, error) {
		call, cancel := context.WithTimeout(ctx, laneWait)
		defer cancel()
		page, err := p.client.Devices(call, &fleetv1.CatalogDevicesRequest{Source: set.source, Kind: set.kind, After: after})
		if err != nil {
			return nil, err
		}
		return page, p.mergePage(set, page.GetDevices())
	})
	set.copied[p.id] = cursor
	return err
}

// mergePage leaves the times first and named as they are. Each controller takes the earliest,
// which would creep backwards if it were corrected for the clocks again and again.
func (p *peer) mergePage(set *deviceSet, records []*fleetv1.CatalogDevice) error {
	records = slices.DeleteFunc(records, func(d *fleetv1.CatalogDevice) bool {
		return d.GetId() == set.source || fleet.SourceOf(d.GetId()) != fleet.SourceOf(set.source)
	})
	seen := map[string]int64{}
	for _, d := range records {
		seen[d.GetId()] = p.local(d.GetLastSeen())
		for _, mark := range []*fleetv1.CatalogMark{d.GetMark(), d.GetRemoved()} {
			if mark != nil {
				mark.Time = p.local(mark.GetTime())
			}
		}
		for _, e := range d.GetEvents() {
			e.Time = p.local(e.GetTime())
		}
	}
	if err := set.update(records, maxHeld); err != nil {
		return err
	}
	set.mu.Lock()
	defer set.mu.Unlock()
	for id, at := range seen {
		if d := set.devices[id]; d != nil && d.present() && at > d.summary.GetLastSeen()+peerMargin.Milliseconds() {
			d.revise().LastSeen, set.unsaved = at, true
			set.publish(d)
		}
	}
	return nil
}
