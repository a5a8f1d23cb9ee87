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

// Controllers copy from each other every few seconds. This file covers the time in between. A
// controller passes a new event to the others before it acknowledges the event, and asks the others
// before it reports that a ticket does not exist.

// briefWait is how long to wait for the other controllers if all of them have failed lately, or
// once one of them has answered.
const briefWait = 500 * time.Millisecond

func (s *server) otherControllers() []identity.NodeID {
	return slices.DeleteFunc(slices.Clone(s.host.Machine.Trust().Controllers()), func(id identity.NodeID) bool { return id == s.host.Machine.ID })
}

func (s *server) clientOf(id identity.NodeID) deskv1connect.TicketStoreServiceClient {
	return controller.Client(&http.Client{Transport: s.host.Controllers.To(id)}, deskv1connect.NewTicketStoreServiceClient)
}

// callOthers calls all other controllers at once, and reports whether every call succeeded. It
// waits up to indexTimeout, but only briefWait if copying from all of them has just failed. The
// first success also cuts the remaining wait to briefWait.
func (s *server) callOthers(ctx context.Context, call func(context.Context, deskv1connect.TicketStoreServiceClient) error) (allSucceeded bool) {
	others := s.otherControllers()
	wait := briefWait
	if len(*s.failedPeers.Load()) < len(others) {
		wait = indexTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	shortenWait := sync.OnceFunc(func() { time.AfterFunc(briefWait, cancel) })

	var calls sync.WaitGroup
	var failed atomic.Bool
	for _, id := range others {
		calls.Go(func() {
			if err := call(ctx, s.clientOf(id)); err != nil {
				failed.Store(true)
			} else {
				shortenWait()
			}
		})
	}
	calls.Wait()
	return !failed.Load()
}

// shareRecords passes stored records to the other controllers. It ignores failures, so that a
// single controller is enough to write tickets. A controller that is out of reach copies the
// records later.
func (s *server) shareRecords(ctx context.Context, records ...ticket.Record) {
	if len(records) == 0 {
		return
	}
	s.callOthers(ctx, func(ctx context.Context, other deskv1connect.TicketStoreServiceClient) error {
		_, err := other.Copy(ctx, &deskv1.TicketRecords{Records: recordsToProto(records)})
		return err
	})
}

// Copy implements TicketStoreService. It stores the valid records that another controller shares.
func (s *server) Copy(_ context.Context, req *deskv1.TicketRecords) (*deskv1.CopyTicketsResponse, error) {
	store, err := s.openStore()
	if err != nil {
		return nil, err
	}

	records, verifyErr := s.verifier.FilterValid(req.GetRecords(), s.host.Machine.Trust())
	if err := store.Add(records...); err != nil {
		return nil, err
	}
	s.wakeNotifyLoop()
	return &deskv1.CopyTicketsResponse{}, verifyErr
}

// findAnywhere is like findByPrefix, but copies a ticket that is missing here from another
// controller.
func (s *server) findAnywhere(ctx context.Context, store *ticket.Store, typed string, v viewer) (string, error) {
	id, err := findByPrefix(store, typed, v.canRead)
	if err == nil || fault.KindOf(err) != fault.NotFound {
		return id, err
	}

	allAnswered := s.callOthers(ctx, func(ctx context.Context, other deskv1connect.TicketStoreServiceClient) error {
		response, err := other.Fetch(ctx, requestForIDs([]string{ticket.NormalizeID(typed)}))
		if len(response.GetRecords()) > 0 {
			_, err = s.Copy(ctx, response)
		}
		return err
	})

	id, err = findByPrefix(store, typed, v.canRead)
	if err != nil && fault.KindOf(err) == fault.NotFound && !allAnswered {
		return "", fault.New(fault.NotFound, "there is no ticket %.40q here, but another controller does not answer and may have it", typed).Try("warren status, and again when it is back")
	}
	return id, err
}
