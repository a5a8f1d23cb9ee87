package catalog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/fleet/changefeed"
	"warren/internal/rpc"
)

const (
	peerPrefix = "/peer/catalog"
	// How long a peer may take for a page of its index, and for a file.
	indexWait, laneWait = 5 * time.Second, 30 * time.Second
	// peerMargin is how much newer another controller's reading must be to count as
	// another one. It is more than the error in the difference of two clocks, or a
	// time would creep forward as controllers copy it from each other.
	peerMargin = 2 * indexWait
)

var errStranger = errors.New("it has a machine that is not known here")

// peerService answers other controllers.
type peerService struct{ *Catalog }

// Index implements CatalogPeerService.
func (s peerService) Index(_ context.Context, req *fleetv1.CatalogIndexRequest) (*fleetv1.CatalogIndex, error) {
	out := &fleetv1.CatalogIndex{}
	out.Cursor, out.More = s.changed(fleet.Scope{All: true}.Has, req.GetAfter(), func(m *machine) {
		out.Machines = append(out.Machines, &fleetv1.CatalogIndexEntry{
			Node: m.summary.GetNode(), LastSeen: m.summary.GetLastSeen(), Readings: m.summary.GetReadings(), Lanes: m.marks,
		})
	})
	out.Now = time.Now().UnixMilli()
	return out, nil
}

// Lane implements CatalogPeerService.
func (s peerService) Lane(_ context.Context, req *fleetv1.CatalogLaneRequest) (*fleetv1.CatalogLane, error) {
	lane := fleet.Lane(req.GetLane())
	if m, _ := s.member(req.GetNode()); m == nil || !slices.Contains(storedLanes(), lane) {
		return &fleetv1.CatalogLane{}, nil
	}
	return s.read(req.GetNode(), lane)
}

// fill copies from each other controller what has changed there since its cursor.
// A cursor moves only once everything up to it is here.
func (c *Catalog) fill(ctx context.Context, cursors map[string]*fleetv1.CatalogCursor) {
	roster := c.currentRoster()
	for _, id := range roster.GetControllers() {
		if id == roster.GetSelf() {
			continue
		}
		p := &peer{Catalog: c, id: id, client: fleetv1connect.NewCatalogPeerServiceClient(rpc.Client(c.peers, "http://"+id+peerPrefix, rpc.ReadLimit(maxMessage)))}
		if cursor, err := p.copyAll(ctx, cursors[id]); err != nil {
			c.log.Debug("could not copy from a controller", "peer", id, "err", err)
		} else {
			cursors[id] = cursor
		}
	}
}

// peer copies from one other controller.
type peer struct {
	*Catalog
	id     string
	client fleetv1connect.CatalogPeerServiceClient
	behind int64 // its clock, in milliseconds
}

func (p *peer) copyAll(ctx context.Context, cursor *fleetv1.CatalogCursor) (*fleetv1.CatalogCursor, error) {
	return changefeed.Follow(cursor, func(after *changefeed.Cursor) (changefeed.Page, error) {
		page, err := p.page(ctx, after)
		if err != nil {
			return nil, err
		}
		var incomplete error
		for _, entry := range page.GetMachines() {
			if m, listed := p.member(entry.GetNode()); m == nil {
				incomplete = fmt.Errorf("%w: %w", changefeed.ErrIncomplete, errStranger)
			} else if err := p.copyMachine(ctx, m, listed, entry); err != nil {
				return nil, err
			}
		}
		return page, incomplete
	})
}

// page asks for a page of the index, and compares clocks.
func (p *peer) page(ctx context.Context, after *fleetv1.CatalogCursor) (*fleetv1.CatalogIndex, error) {
	ctx, cancel := context.WithTimeout(ctx, indexWait)
	defer cancel()
	sent := time.Now().UnixMilli()
	page, err := p.client.Index(ctx, &fleetv1.CatalogIndexRequest{After: after})
	p.behind = min(max(page.GetNow(), sent), time.Now().UnixMilli()) - page.GetNow()
	return page, err
}

// local is one of the peer's times on this controller's clock.
func (p *peer) local(t int64) int64 {
	if t == 0 {
		return 0
	}
	return min(t+p.behind, time.Now().UnixMilli())
}

// ahead reports whether the peer's lane has come further than the one here.
func (p *peer) ahead(theirs, ours *fleetv1.CatalogMark) bool {
	if theirs.GetStream() == ours.GetStream() {
		isFuller := theirs.GetSequence() == ours.GetSequence() && theirs.GetKeepsSources() && !ours.GetKeepsSources()
		return theirs.GetSequence() > ours.GetSequence() || isFuller
	}
	return p.local(theirs.GetTime()) > ours.GetTime()
}

func (p *peer) copyMachine(ctx context.Context, m *machine, listed *fleetv1.Machine, entry *fleetv1.CatalogIndexEntry) error {
	readings := entry.GetReadings()
	lanes := storedLanes()
	if listed.GetPrivate() {
		readings = nil
		lanes = []fleet.Lane{fleet.Inventory}
	}
	if readings != nil {
		readings.Time = p.local(readings.GetTime())
	}
	p.observe(m, p.local(entry.GetLastSeen()), readings, peerMargin)
	for _, lane := range lanes {
		theirs, ours := entry.GetLanes()[string(lane)], p.mark(m, lane)
		if theirs != nil && (p.ahead(theirs, ours) || theirs.GetDigest() != ours.GetDigest()) {
			if err := p.copyLane(ctx, m, listed, lane); err != nil {
				return err
			}
		}
	}
	return p.copyDevices(ctx, listed, entry)
}

func (p *peer) copyLane(ctx context.Context, m *machine, listed *fleetv1.Machine, lane fleet.Lane) error {
	ctx, cancel := context.WithTimeout(ctx, laneWait)
	defer cancel()
	theirs, err := p.client.Lane(ctx, &fleetv1.CatalogLaneRequest{Node: listed.GetId(), Lane: string(lane)})
	if err != nil {
		return err
	}
	sanitise(theirs.GetInventory().ProtoReflect())
	for _, e := range theirs.GetEvents() {
		sanitise(e.GetEvent().ProtoReflect())
		e.Time = p.local(e.GetTime())
	}
	for class, time := range theirs.GetDroppedUntil() {
		theirs.DroppedUntil[class] = p.local(time)
	}

	m.files.Lock()
	defer m.files.Unlock()
	mark := proto.CloneOf(p.mark(m, lane))
	ahead := p.ahead(theirs.GetMark(), mark)
	if ahead {
		mark = theirs.GetMark()
		mark.Time = p.local(mark.GetTime())
	}
	switch {
	case lane == fleet.Events && mark != nil:
		return p.addEvents(m, listed.GetId(), mark, theirs)
	case ahead:
		return p.store(m, listed.GetId(), lane, &fleetv1.CatalogLane{Mark: mark, Inventory: permitted(theirs.GetInventory(), listed.GetPrivate())})
	}
	return nil
}
