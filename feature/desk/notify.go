package desk

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	deskv1 "warren/api/warren/desk/v1"
	"warren/api/warren/desk/v1/deskv1connect"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/feature/desk/ticket"
	"warren/fleet"
	"warren/fleet/receivers"
	"warren/internal/retry"
	"warren/internal/rpc"
	"warren/node/client"
	"warren/node/controller"
)

const (
	// maxLate must stay below the week for which the notifier remembers what it has sent.
	maxLate       = 6 * 24 * time.Hour
	notifyEvery   = 5 * time.Second
	notifyTimeout = 2 * time.Minute
	// undeliveredWait is how long a reader of tickets waits for the notifier.
	undeliveredWait = time.Second
)

// occasion is what the notifications of a ticket follow from.
type occasion struct {
	digest uint64
	// receivers is when a receivers file last changed, and missed is the deadline that has passed, or 0.
	receivers, missed int64
}

// progress is how far the notifications of one occasion have come.
type progress struct {
	occasion
	done    bool
	backoff retry.Backoff
	next    time.Time
}

func (k *keeper) wake() {
	select {
	case k.changed <- struct{}{}:
	default:
	}
}

// occasions lists the tickets that have changed or missed their deadline within maxLate.
func (k *keeper) occasions(store *ticket.Store, now time.Time) map[string]occasion {
	roster := k.host.Controller.Roster()
	if len(roster.OfKind(fleet.ReceiversDocument)) == 0 {
		return nil
	}

	from := now.Add(-maxLate).UnixMilli()
	receiversTime := roster.ReceiversTime()
	cache := termsCache{}
	out := map[string]occasion{}
	store.Each(func(id string, t ticket.Summary) {
		o := occasion{digest: t.Digest, receivers: receiversTime}
		if t.GetState() == ticket.StateOpen {
			if deadline := k.queued(t.Ticket, roster, cache).deadline; from <= deadline && deadline <= now.UnixMilli() {
				o.missed = deadline
			}
		}
		if t.GetUpdated() >= from || o.missed != 0 {
			out[id] = o
		}
	})
	return out
}

// notify shows the notifier the ticket of every occasion, until it says that nothing is left to
// send. Every controller does so, and their notifiers agree on which of them sends.
func (k *keeper) notify(ctx context.Context) error {
	store, err := k.open()
	if err != nil {
		return err
	}
	tickets := map[string]*progress{}
	for retry.PauseOrWake(ctx, notifyEvery, k.changed) {
		recent, from := map[string]*progress{}, time.Now().Add(-maxLate).UnixMilli()
		for id, o := range k.occasions(store, time.Now()) {
			recent[id] = tickets[id]
			if recent[id] == nil || recent[id].occasion != o {
				recent[id] = &progress{occasion: o, backoff: retry.Backoff{First: notifyEvery, Max: 15 * time.Minute}}
			}
		}
		tickets = recent
		for _, id := range slices.Sorted(maps.Keys(tickets)) {
			p := tickets[id]
			if !p.done && time.Now().After(p.next) && ctx.Err() == nil {
				sending, cancel := context.WithTimeout(ctx, notifyTimeout)
				answer, err := k.notifier().Notify(asController(sending), k.notice(store, id, from))
				cancel()
				p.done = answer.GetDone()
				if err != nil { // the notifier reports it
					p.next = time.Now().Add(p.backoff.Next())
				}
			}
		}
	}
	return nil
}

func (k *keeper) notifier() deskv1connect.TicketNoticeServiceClient {
	return deskv1connect.NewTicketNoticeServiceClient(rpc.Client(k.monitoring.HTTPClient(), controller.URL+"/peer/notify", client.Options()...))
}

// asController returns the context for a call that this controller makes for itself.
func asController(ctx context.Context) context.Context {
	ctx, call := connect.NewClientContext(ctx)
	call.RequestHeader().Set(fleet.UnfilteredHeader, "1")
	return ctx
}

// undelivered asks the notifier why answers were not mailed. The reasons are by the ticket's id.
func (k *keeper) undelivered(ctx context.Context) (reasons map[string]string, known bool) {
	if len(k.host.Controller.Roster().OfKind(fleet.ReceiversDocument)) == 0 {
		return nil, true
	}

	ctx, cancel := context.WithTimeout(ctx, undeliveredWait)
	defer cancel()
	found, err := k.notifier().ListUndelivered(asController(ctx), &deskv1.ListUndeliveredRequest{})
	return found.GetReasons(), err == nil
}

// mayMail is false if it is certain that no mail server is set up.
func mayMail(roster *fleet.Roster) bool {
	return slices.ContainsFunc(roster.OfKind(fleet.ReceiversDocument), func(d *fleetv1.Document) bool {
		file, err := receivers.Parse(d.GetBody())
		return err != nil || slices.ContainsFunc(file.Items(), func(it *fleetv1.ReceiversItem) bool { return it.GetFields()["smtp.server"] != "" })
	})
}

// notice has a ticket's events since a time, but for the internal ones.
func (k *keeper) notice(store *ticket.Store, id string, from int64) *deskv1.TicketNotice {
	records, _ := store.Records(id) // what comes back of a damaged one changes its digest
	ordered := ticket.Ordered(records)
	n := &deskv1.TicketNotice{Ticket: ticket.Fold(ordered), ReceiversTime: k.host.Controller.Roster().ReceiversTime()}
	if n.GetTicket() == nil {
		return n
	}
	n.Ticket = k.queued(n.GetTicket(), k.host.Controller.Roster(), termsCache{}).message()
	dropRemovedAssignee(n.GetTicket(), k.host.Machine.Trust())
	for i, r := range ordered {
		switch kind := r.Body.GetKind(); {
		case ticket.Internal(kind):
		case cmp.Or(r.GetClock(), r.GetReceived()) >= from:
			n.Ticket.Timeline = append(n.Ticket.Timeline, r.Shown())
			n.Closed = append(n.Closed, ticket.Fold(ordered[:i+1]).GetState() == ticket.StateClosed)
		case kind == ticket.Answer, kind == ticket.Closed:
			n.EarlierAnswers = append(n.EarlierAnswers, r.Shown())
		}
	}
	var profile customerv1.Profile
	if versions := k.host.Controller.Documents().History(document.Customer, n.GetTicket().GetOpening().GetCustomer()); len(versions) > 0 && proto.Unmarshal(versions[0].Body, &profile) == nil {
		n.Language = profile.GetLanguage()
	}
	return n
}
