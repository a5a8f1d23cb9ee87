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
	copyEvery = 3 * time.Second
	// A controller that is down delays a round by indexTimeout.
	indexTimeout = 5 * time.Second
	fetchTimeout = time.Minute
	// indexTickets is the size of a page of the index.
	indexTickets = 500
	// answerBytes is the size after which an answer takes no further ticket.
	answerBytes = 2 << 20
)

// copyFromOthers takes what the other controllers have and this one lacks. Each does the same, so
// nobody has to remember who has what, and a file that was lost or damaged comes back.
func (k *keeper) copyFromOthers(ctx context.Context) error {
	peers := map[identity.NodeID]*peer{}
	for {
		store, err := k.open() // which also erases, on a controller that nobody asks
		if err != nil {
			return err
		}
		var failed []string
		log := k.host.Machine.Trust()
		for _, id := range k.others() {
			if peers[id] == nil {
				peers[id] = &peer{client: k.clientOf(id)}
			}
			before := store.Version()
			if err := peers[id].copyTo(ctx, store, log); err != nil {
				k.host.Machine.Log.Debug("tickets not copied", "part", "desk", "peer", id.Short(), "err", err)
				failed = append(failed, id.String())
			}
			if store.Version() != before {
				k.wake()
			}
		}
		k.uncopied.Store(&failed)
		if !retry.Pause(ctx, retry.Jitter(copyEvery)) {
			return nil
		}
	}
}

// source is what one controller asks of another.
type source interface {
	Index(context.Context, *deskv1.TicketIndexRequest) (*deskv1.TicketIndex, error)
	Fetch(context.Context, *deskv1.TicketDigests) (*deskv1.TicketRecords, error)
}

// peer is another controller, and how much has been copied from it.
type peer struct {
	client source
	cursor *changefeed.Cursor
	// losses is what the store's Losses were when the cursor was last at the beginning.
	losses   uint64
	verifier ticket.Verifier
}

// copyTo copies the tickets that have changed. An event that cannot be verified yet is no error:
// the cursor stays before it, so it is tried again with a newer trust log.
func (p *peer) copyTo(ctx context.Context, store *ticket.Store, log *trust.Log) (err error) {
	if losses := store.Losses(); losses != p.losses { // what is lost here has not changed there
		p.losses = losses
		p.cursor = nil
	}
	p.cursor, err = changefeed.Follow(p.cursor, func(after *changefeed.Cursor) (changefeed.Page, error) {
		call, cancel := context.WithTimeout(ctx, indexTimeout)
		defer cancel()
		page, err := p.client.Index(call, &deskv1.TicketIndexRequest{After: after})
		if err != nil {
			return nil, err
		}
		var differing []string
		for id, digest := range page.GetTickets() {
			if store.Summary(id).Digest != digest {
				differing = append(differing, id)
			}
		}
		return page, p.fetch(ctx, differing, store, log)
	})
	if errors.Is(err, changefeed.ErrIncomplete) {
		return nil
	}
	return err
}

// fetch stores the valid records of some tickets. It returns changefeed.ErrIncomplete if there
// were others.
func (p *peer) fetch(ctx context.Context, ids []string, store *ticket.Store, log *trust.Log) error {
	var incomplete error
	for len(ids) > 0 {
		call, cancel := context.WithTimeout(ctx, fetchTimeout)
		got, err := p.client.Fetch(call, naming(ids))
		cancel()
		if err != nil {
			return err
		}
		records, invalid := p.verifier.Valid(got.GetRecords(), log)
		if invalid != nil {
			incomplete = changefeed.ErrIncomplete
		}
		if err := store.Add(records...); err != nil {
			return err
		}
		if len(got.GetLeftOut()) >= len(ids) {
			return errors.New("the controller has left out every ticket")
		}
		ids = got.GetLeftOut()
	}
	return incomplete
}

func naming(ids []string) *deskv1.TicketDigests {
	out := &deskv1.TicketDigests{Tickets: map[string]uint64{}}
	for _, id := range ids {
		out.Tickets[id] = 0
	}
	return out
}

// Index implements TicketStoreService.
func (k *keeper) Index(_ context.Context, req *deskv1.TicketIndexRequest) (*deskv1.TicketIndex, error) {
	store, err := k.open()
	if err != nil {
		return nil, err
	}
	return store.Changes(req.GetAfter(), indexTickets), nil
}

// Fetch implements TicketStoreService.
func (k *keeper) Fetch(_ context.Context, req *deskv1.TicketDigests) (*deskv1.TicketRecords, error) {
	store, err := k.open()
	if err != nil {
		return nil, err
	}
	out := &deskv1.TicketRecords{}
	size := 0
	for _, id := range slices.Sorted(maps.Keys(req.GetTickets())) {
		if size >= answerBytes {
			out.LeftOut = append(out.LeftOut, id)
			continue
		}
		if !ticket.ValidID(id) {
			id, _ = find(store, id, func(*deskv1.TicketEvent) bool { return true }) // no ticket has the empty id
		}
		records, _ := store.Records(id) // one damaged file must not hold up the others
		for _, m := range messages(records) {
			out.Records = append(out.Records, m)
			size += proto.Size(m)
		}
	}
	return out, nil
}
