package desk

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	deskv1 "warren/api/warren/desk/v1"
	"warren/consensus/trust"
	"warren/feature/desk/ticket"
	"warren/fleet/changefeed"
	"warren/internal/retry"
	"warren/mesh/identity"
)

const (
	copyInterval = 3 * time.Second
	// indexTimeout bounds a call of Index. A controller that is down delays each round of copying
	// by this long.
	indexTimeout = 5 * time.Second
	fetchTimeout = time.Minute
	// indexPageSize is the number of tickets in one page of the index.
	indexPageSize = 500
	// maxResponseBytes is the size at which no further ticket is added to a response.
	maxResponseBytes = 2 << 20
)

// copyFromOthers regularly copies the events that other controllers have and this one lacks, until
// ctx ends. Every controller does the same, so none has to remember what it has sent to whom, and a
// lost or damaged file is restored.
func (s *server) copyFromOthers(ctx context.Context) error {
	peers := map[identity.NodeID]*peer{}
	for {
		// Opening the store also applies erasures, which a controller that gets no requests would
		// otherwise not do.
		store, err := s.openStore()
		if err != nil {
			return err
		}

		var failed []string
		log := s.host.Machine.Trust()
		for _, id := range s.otherControllers() {
			if peers[id] == nil {
				peers[id] = &peer{client: s.clientOf(id)}
			}
			oldVersion := store.Version()
			if err := peers[id].copyChanges(ctx, store, log); err != nil {
				s.host.Machine.Log.Debug("tickets not copied", "part", "desk", "peer", id.Short(), "err", err)
				failed = append(failed, id.String())
			}
			if store.Version() != oldVersion {
				s.wakeNotifyLoop()
			}
		}

		s.failedPeers.Store(&failed)
		if !retry.Pause(ctx, retry.Jitter(copyInterval)) {
			return nil
		}
	}
}

// ticketSource is the part of TicketStoreService that a controller calls to copy from another.
type ticketSource interface {
	Index(context.Context, *deskv1.TicketIndexRequest) (*deskv1.TicketIndex, error)
	Fetch(context.Context, *deskv1.TicketDigests) (*deskv1.TicketRecords, error)
}

// peer is another controller, together with the progress of copying from it.
type peer struct {
	client ticketSource
	cursor *changefeed.Cursor
	// lossesAtReset is the value of the local store's Losses when cursor was last reset.
	lossesAtReset uint64
	verifier      ticket.Verifier
}

// copyChanges copies the tickets that have changed on p into store. An event that cannot be
// verified yet is not an error. The cursor stays before that event, so it is tried again later with
// a newer trust log.
func (p *peer) copyChanges(ctx context.Context, store *ticket.Store, log *trust.Log) (err error) {
	// If the local store has lost records, start from the beginning, because the peer does not list
	// those tickets as changed. Losses is a counter that grows with each such loss.
	if losses := store.Losses(); losses != p.lossesAtReset {
		p.lossesAtReset = losses
		p.cursor = nil
	}

	p.cursor, err = changefeed.Follow(p.cursor, func(after *changefeed.Cursor) (changefeed.Page, error) {
		callCtx, cancel := context.WithTimeout(ctx, indexTimeout)
		defer cancel()
		page, err := p.client.Index(callCtx, &deskv1.TicketIndexRequest{After: after})
		if err != nil {
			return nil, err
		}

		// The page has a digest for each changed ticket. Only tickets whose digest differs here
		// need to be fetched.
		var differing []string
		for id, digest := range page.GetTickets() {
			if store.Summary(id).Digest != digest {
				differing = append(differing, id)
			}
		}
		return page, p.fetchTickets(ctx, differing, store, log)
	})
	if errors.Is(err, changefeed.ErrIncomplete) {
		return nil
	}
	return err
}

// fetchTickets fetches the tickets with the given IDs, and stores their valid records. It returns
// changefeed.ErrIncomplete if any record was not valid.
func (p *peer) fetchTickets(ctx context.Context, ids []string, store *ticket.Store, log *trust.Log) error {
	var incomplete error
	for len(ids) > 0 {
		callCtx, cancel := context.WithTimeout(ctx, fetchTimeout)
		response, err := p.client.Fetch(callCtx, requestForIDs(ids))
		cancel()
		if err != nil {
			return err
		}

		records, verifyErr := p.verifier.FilterValid(response.GetRecords(), log)
		if verifyErr != nil {
			incomplete = changefeed.ErrIncomplete
		}
		if err := store.Add(records...); err != nil {
			return err
		}

		// Ask again for the tickets that did not fit into the response. A response that leaves out
		// all of them would make this loop endless.
		if len(response.GetLeftOut()) >= len(ids) {
			return errors.New("the controller has left out every ticket")
		}
		ids = response.GetLeftOut()
	}
	return incomplete
}

// requestForIDs returns a request for Fetch or Own. Those read only the IDs, so the digests are 0.
func requestForIDs(ids []string) *deskv1.TicketDigests {
	out := &deskv1.TicketDigests{Tickets: map[string]uint64{}}
	for _, id := range ids {
		out.Tickets[id] = 0
	}
	return out
}

// Index implements TicketStoreService. It returns the digests of the tickets that have changed
// after a cursor.
func (s *server) Index(_ context.Context, req *deskv1.TicketIndexRequest) (*deskv1.TicketIndex, error) {
	store, err := s.openStore()
	if err != nil {
		return nil, err
	}
	return store.Changes(req.GetAfter(), indexPageSize), nil
}

// Fetch implements TicketStoreService. It returns the records of as many of the requested tickets
// as fit into one response, and lists the others as left out.
func (s *server) Fetch(_ context.Context, req *deskv1.TicketDigests) (*deskv1.TicketRecords, error) {
	store, err := s.openStore()
	if err != nil {
		return nil, err
	}

	out := &deskv1.TicketRecords{}
	size := 0
	for _, id := range slices.Sorted(maps.Keys(req.GetTickets())) {
		if size >= maxResponseBytes {
			out.LeftOut = append(out.LeftOut, id)
			continue
		}
		// The request may hold only the beginning of an ID. If that matches no single ticket, id
		// becomes empty, which selects nothing.
		if !ticket.ValidID(id) {
			id, _ = findByPrefix(store, id, func(*deskv1.TicketEvent) bool { return true })
		}
		records, _ := store.Records(id) // one damaged file must not hold up the others
		for _, m := range recordsToProto(records) {
			out.Records = append(out.Records, m)
			size += proto.Size(m)
		}
	}
	return out, nil
}
