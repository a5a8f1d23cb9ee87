package desk

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	deskv1 "warren/api/warren/desk/v1"
	"warren/api/warren/desk/v1/deskv1connect"
	"warren/feature/desk/ticket"
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/fault"
)

// Controllers copy from each other every few seconds. This file covers the time in between: a controller
// hands a new event to the others before it acknowledges it, and asks them before it denies a ticket.

// briefWait is how long a controller is waited for that has failed lately, or that is not needed because
// another has answered.
const briefWait = 500 * time.Millisecond

func (k *keeper) others() []identity.NodeID {
	return slices.DeleteFunc(slices.Clone(k.host.Machine.Trust().Controllers()), func(id identity.NodeID) bool { return id == k.host.Machine.ID })
}

func (k *keeper) clientOf(id identity.NodeID) deskv1connect.TicketStoreServiceClient {
	return controller.Client(&http.Client{Transport: k.host.Controllers.To(id)}, deskv1connect.NewTicketStoreServiceClient)
}

// askOthers calls all other controllers at once, and reports whether each has answered.
func (k *keeper) askOthers(ctx context.Context, ask func(context.Context, deskv1connect.TicketStoreServiceClient) error) (all bool) {
	others := k.others()
	wait := briefWait
	if len(*k.uncopied.Load()) < len(others) {
		wait = indexTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	hurry := sync.OnceFunc(func() { time.AfterFunc(briefWait, cancel) })

	var calls sync.WaitGroup
	var failed atomic.Bool
	for _, id := range others {
		calls.Go(func() {
			if err := ask(ctx, k.clientOf(id)); err != nil {
				failed.Store(true)
			} else {
				hurry()
			}
		})
	}
	calls.Wait()
	return !failed.Load()
}

// share hands stored records to the other controllers. One that is out of reach copies them later, so
// that a single controller is enough to write tickets.
func (k *keeper) share(ctx context.Context, records ...ticket.Record) {
	if len(records) == 0 {
		return
	}
	k.askOthers(ctx, func(ctx context.Context, other deskv1connect.TicketStoreServiceClient) error {
		_, err := other.Copy(ctx, &deskv1.TicketRecords{Records: messages(records)})
		return err
	})
}

// Copy implements TicketStoreService.
func (k *keeper) Copy(_ context.Context, req *deskv1.TicketRecords) (*deskv1.CopyTicketsResponse, error) {
	store, err := k.open()
	if err != nil {
		return nil, err
	}
	records, invalid := k.verifier.Valid(req.GetRecords(), k.host.Machine.Trust())
	if err := store.Add(records...); err != nil {
		return nil, err
	}
	k.wake()
	return &deskv1.CopyTicketsResponse{}, invalid
}

// findAnywhere is find, but takes a ticket that is missing here from another controller.
func (k *keeper) findAnywhere(ctx context.Context, store *ticket.Store, word string, r reader) (string, error) {
	id, err := find(store, word, r.sees)
	if err == nil || fault.KindOf(err) != fault.NotFound {
		return id, err
	}

	isCertain := k.askOthers(ctx, func(ctx context.Context, other deskv1connect.TicketStoreServiceClient) error {
		got, err := other.Fetch(ctx, naming([]string{ticket.Typed(word)}))
		if len(got.GetRecords()) > 0 {
			_, err = k.Copy(ctx, got)
		}
		return err
	})
	id, err = find(store, word, r.sees)
	if err != nil && fault.KindOf(err) == fault.NotFound && !isCertain {
		return "", fault.New(fault.NotFound, "there is no ticket %.40q here, but another controller does not answer and may have it", word).Try("warren status, and again when it is back")
	}
	return id, err
}
