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
	// How long a peer may take to send a page of its index, and to send a lane's file.
	indexTimeout, laneTimeout = 5 * time.Second, 30 * time.Second
	// peerMargin is how much newer another controller's reading must be to count as a new reading.
	// It has to exceed the error in the measured difference between two clocks. Otherwise a time
	// would creep forward as controllers copy it from each other.
	peerMargin = 2 * indexTimeout
)

var errUnknownMachine = errors.New("it has a machine that is not known here")

// peerService answers other controllers.
type peerService struct{ *Catalog }

// Index implements CatalogPeerService. It returns a page of the machines that have changed since
// the cursor, each with the marks of its lanes.
func (s peerService) Index(_ context.Context, req *fleetv1.CatalogIndexRequest) (*fleetv1.CatalogIndex, error) {
	out := &fleetv1.CatalogIndex{}
	out.Cursor, out.More = s.visitChanged(fleet.Scope{All: true}.Has, req.GetAfter(), func(m *machine) {
		out.Machines = append(out.Machines, &fleetv1.CatalogIndexEntry{
			Node: m.summary.GetNode(), LastSeen: m.summary.GetLastSeen(), Readings: m.summary.GetReadings(), Lanes: m.marks,
		})
	})
	out.Now = time.Now().UnixMilli()
	return out, nil
}

// Lane implements CatalogPeerService. It returns the file of one lane of one machine.
func (s peerService) Lane(_ context.Context, req *fleetv1.CatalogLaneRequest) (*fleetv1.CatalogLane, error) {
	lane := fleet.Lane(req.GetLane())
	if m, _ := s.findMachine(req.GetNode()); m == nil || !slices.Contains(storedLanes(), lane) {
		return &fleetv1.CatalogLane{}, nil
	}
	return s.readLane(req.GetNode(), lane)
}

// copyFromPeers copies the changes from each other controller. cursors holds the position reached
// at each controller, by NodeID. A cursor advances only once all changes up to it are stored here.
func (c *Catalog) copyFromPeers(ctx context.Context, cursors map[string]*fleetv1.CatalogCursor) {
	roster := c.currentRoster()
	for _, id := range roster.GetControllers() {
		if id == roster.GetSelf() {
			continue
		}
		p := &peer{Catalog: c, id: id, client: fleetv1connect.NewCatalogPeerServiceClient(rpc.Client(c.peers, "http://"+id+peerPrefix, rpc.ReadLimit(maxMessage)))}
		if cursor, err := p.copyChanges(ctx, cursors[id]); err != nil {
			c.log.Debug("could not copy from a controller", "peer", id, "err", err)
		} else {
			cursors[id] = cursor
		}
	}
}

// peer is another controller, from which this catalogue copies.
type peer struct {
	*Catalog
	id       string
	client   fleetv1connect.CatalogPeerServiceClient
	clockLag int64 // the peer's clock is this many milliseconds behind ours
}

// copyChanges copies all machines that have changed at the peer since cursor, and returns the new
// cursor. A machine that is not yet in this controller's roster is skipped, and makes the result
// changefeed.ErrIncomplete.
func (p *peer) copyChanges(ctx context.Context, cursor *fleetv1.CatalogCursor) (*fleetv1.CatalogCursor, error) {
	return changefeed.Follow(cursor, func(after *changefeed.Cursor) (changefeed.Page, error) {
		page, err := p.fetchIndexPage(ctx, after)
		if err != nil {
			return nil, err
		}

		var incomplete error
		for _, entry := range page.GetMachines() {
			if m, row := p.findMachine(entry.GetNode()); m == nil {
				incomplete = fmt.Errorf("%w: %w", changefeed.ErrIncomplete, errUnknownMachine)
			} else if err := p.copyMachine(ctx, m, row, entry); err != nil {
				return nil, err
			}
		}
		return page, incomplete
	})
}

// fetchIndexPage requests a page of the peer's index, and measures p.clockLag. The lag counts as
// zero if the peer's time lies between the request and the response.
func (p *peer) fetchIndexPage(ctx context.Context, after *fleetv1.CatalogCursor) (*fleetv1.CatalogIndex, error) {
	ctx, cancel := context.WithTimeout(ctx, indexTimeout)
	defer cancel()
	sent := time.Now().UnixMilli()
	page, err := p.client.Index(ctx, &fleetv1.CatalogIndexRequest{After: after})
	p.clockLag = min(max(page.GetNow(), sent), time.Now().UnixMilli()) - page.GetNow()
	return page, err
}

// toLocalTime converts a time in Unix milliseconds from the peer's clock to this controller's. The
// result is never in the future, and zero stays zero.
func (p *peer) toLocalTime(t int64) int64 {
	if t == 0 {
		return 0
	}
	return min(t+p.clockLag, time.Now().UnixMilli())
}

// isAhead reports whether the peer's mark of a lane is later than this controller's. Of two copies
// of the same package list, the one that includes the packages' sources counts as later.
func (p *peer) isAhead(theirs, ours *fleetv1.CatalogMark) bool {
	if theirs.GetStream() == ours.GetStream() {
		onlyTheirsHasSources := theirs.GetSequence() == ours.GetSequence() && theirs.GetKeepsSources() && !ours.GetKeepsSources()
		return theirs.GetSequence() > ours.GetSequence() || onlyTheirsHasSources
	}
	return p.toLocalTime(theirs.GetTime()) > ours.GetTime()
}

// copyMachine copies the readings, the lanes and the device set of one machine, as far as the
// peer's index entry shows that they differ.
func (p *peer) copyMachine(ctx context.Context, m *machine, row *fleetv1.Machine, entry *fleetv1.CatalogIndexEntry) error {
	readings := entry.GetReadings()
	lanes := storedLanes()
	// A private machine shares nothing but its inventory.
	if row.GetPrivate() {
		readings = nil
		lanes = []fleet.Lane{fleet.Inventory}
	}
	if readings != nil {
		readings.Time = p.toLocalTime(readings.GetTime())
	}
	p.recordSeen(m, p.toLocalTime(entry.GetLastSeen()), readings, peerMargin)

	for _, lane := range lanes {
		theirs, ours := entry.GetLanes()[string(lane)], p.laneMark(m, lane)
		// The digests differ if the two controllers hold different events, even when neither is
		// ahead.
		if theirs != nil && (p.isAhead(theirs, ours) || theirs.GetDigest() != ours.GetDigest()) {
			if err := p.copyLane(ctx, m, row, lane); err != nil {
				return err
			}
		}
	}
	return p.copyDeviceSet(ctx, row, entry)
}

// copyLane fetches one lane's file from the peer. It merges events with the stored events, and
// stores an inventory only if it is the later one.
func (p *peer) copyLane(ctx context.Context, m *machine, row *fleetv1.Machine, lane fleet.Lane) error {
	ctx, cancel := context.WithTimeout(ctx, laneTimeout)
	defer cancel()
	theirs, err := p.client.Lane(ctx, &fleetv1.CatalogLaneRequest{Node: row.GetId(), Lane: string(lane)})
	if err != nil {
		return err
	}

	sanitiseMessage(theirs.GetInventory().ProtoReflect())
	for _, e := range theirs.GetEvents() {
		sanitiseMessage(e.GetEvent().ProtoReflect())
		e.Time = p.toLocalTime(e.GetTime())
	}
	for class, time := range theirs.GetDroppedUntil() {
		theirs.DroppedUntil[class] = p.toLocalTime(time)
	}

	m.fileMu.Lock()
	defer m.fileMu.Unlock()
	mark := proto.CloneOf(p.laneMark(m, lane))
	isAhead := p.isAhead(theirs.GetMark(), mark)
	if isAhead {
		mark = theirs.GetMark()
		mark.Time = p.toLocalTime(mark.GetTime())
	}

	switch {
	case lane == fleet.Events && mark != nil:
		return p.addEvents(m, row.GetId(), mark, theirs)
	case isAhead:
		return p.storeLane(m, row.GetId(), lane, &fleetv1.CatalogLane{Mark: mark, Inventory: restrictToShared(theirs.GetInventory(), row.GetPrivate())})
	}
	return nil
}
