package desk

import (
	"context"
	"net/http"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	deskv1 "warren/api/warren/desk/v1"
	"warren/api/warren/desk/v1/deskv1connect"
	"warren/consensus/trust"
	"warren/feature/desk/ticket"
	"warren/internal/retry"
	"warren/node/controller"
	"warren/node/fault"
)

const (
	copyEvery = 3 * time.Second
	// A controller that is down delays a round by compareTimeout.
	compareTimeout = 5 * time.Second
	fetchTimeout   = time.Minute
	// One Fetch asks for fetchTickets, and its answer ends with the ticket that passes fetchBytes.
	fetchTickets = 500
	fetchBytes   = 2 << 20
)

// copyFromOthers takes what the other controllers have and this one lacks. Each does the same, so
// nobody has to remember who has what, and a file that was lost or damaged comes back.
func (k *keeper) copyFromOthers(ctx context.Context) error {
	for {
		store, err := k.open() // which also erases, on a controller that nobody asks
		if err != nil {
			return err
		}
		var failed []string
		log := k.host.Machine.Trust()
		for _, id := range log.Controllers() {
			if id == k.host.Machine.ID {
				continue
			}
			other := controller.Client(&http.Client{Transport: k.host.Controllers.To(id)}, deskv1connect.NewTicketStoreServiceClient)
			before := store.Sums()
			if err := copyFrom(ctx, other, store, log); err != nil {
				k.host.Machine.Log.Debug("tickets not copied", "part", "desk", "peer", id.Short(), "err", err)
				failed = append(failed, id.String())
			}
			if !slices.Equal(before, store.Sums()) {
				k.wake()
			}
		}
		if k.uncopied.Store(&failed); !retry.Pause(ctx, retry.Jitter(copyEvery)) {
			return nil
		}
	}
}

// source is another controller.
type source interface {
	Compare(context.Context, *deskv1.TicketDigests) (*deskv1.TicketDigests, error)
	Fetch(context.Context, *deskv1.TicketDigests) (*deskv1.TicketRecords, error)
}

func copyFrom(ctx context.Context, other source, store *ticket.Store, log *trust.Log) error {
	comparing, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	theirs, err := other.Compare(comparing, &deskv1.TicketDigests{Buckets: store.Sums()})
	if err != nil {
		return err
	}
	var differing []string
	for id, digest := range theirs.GetTickets() {
		if store.Summary(id).Digest != digest {
			differing = append(differing, id)
		}
	}
	for ids := range slices.Chunk(differing, fetchTickets) {
		fetching, cancel := context.WithTimeout(ctx, fetchTimeout)
		got, err := other.Fetch(fetching, naming(ids))
		if cancel(); err != nil {
			return err
		}
		records, _ := verified(got.GetRecords(), log) // the others are tried again, with a newer trust log
		if err := store.Add(records...); err != nil {
			return err
		}
	}
	return nil
}

func naming(ids []string) *deskv1.TicketDigests {
	out := &deskv1.TicketDigests{Tickets: map[string]uint64{}}
	for _, id := range ids {
		out.Tickets[id] = 0
	}
	return out
}

// verified gives the records that are valid, and why the last of the others is not.
func verified(all []*deskv1.TicketRecord, log *trust.Log) (valid []ticket.Record, invalid error) {
	for _, m := range all {
		if r, err := ticket.Verify(m, log); err != nil {
			invalid = err
		} else {
			valid = append(valid, r)
		}
	}
	return valid, invalid
}

// Compare implements TicketStoreService.
func (k *keeper) Compare(_ context.Context, req *deskv1.TicketDigests) (*deskv1.TicketDigests, error) {
	store, err := k.open()
	if err != nil {
		return nil, err
	}
	theirs, own := req.GetBuckets(), store.Sums()
	if len(theirs) != ticket.Buckets {
		return nil, fault.New(fault.Invalid, "tickets are compared in %d buckets, not %d", ticket.Buckets, len(theirs)).Try("the same version of warren on all controllers")
	}
	out := &deskv1.TicketDigests{Tickets: map[string]uint64{}}
	if !slices.Equal(theirs, own) {
		store.Each(func(id string, t ticket.Summary) {
			if b := ticket.BucketOf(id); theirs[b] != own[b] {
				out.Tickets[id] = t.Digest
			}
		})
	}
	return out, nil
}

// Fetch implements TicketStoreService.
func (k *keeper) Fetch(_ context.Context, req *deskv1.TicketDigests) (*deskv1.TicketRecords, error) {
	store, err := k.open()
	if err != nil {
		return nil, err
	}
	out, room := &deskv1.TicketRecords{}, fetchBytes
	for id := range req.GetTickets() {
		records, _ := store.Records(id) // one damaged file must not hold up the others
		for _, m := range messages(records) {
			out.Records, room = append(out.Records, m), room-proto.Size(m)
		}
		if room < 0 {
			break
		}
	}
	return out, nil
}
