package desk

import (
	"cmp"
	"context"
	"fmt"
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
	"warren/node/fault"
)

const (
	// maxLate must stay below the week for which the notifier remembers what it has sent.
	maxLate       = 6 * 24 * time.Hour
	notifyEvery   = 5 * time.Second
	notifyTimeout = 2 * time.Minute
	// stuckAfter is when a controller warns of a notification that another one has to send.
	stuckAfter = 2 * time.Minute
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
	done        bool
	err         error
	backoff     retry.Backoff
	since, next time.Time
}

// trouble says why a ticket's notifications are not sent, and is empty while nothing is wrong.
// Only the controller that sends learns of errors, so the others go by the time.
func (p *progress) trouble(now time.Time) string {
	switch {
	case p.err != nil:
		return fault.Of(p.err).Message
	case !p.done && now.Sub(p.since) > stuckAfter:
		return "the controller that sends it has not succeeded, and warren tickets on that machine says why"
	}
	return ""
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
func (k *keeper) notify(ctx context.Context, monitoring Monitoring) error {
	store, err := k.open()
	if err != nil {
		return err
	}
	notifier := deskv1connect.NewTicketNoticeServiceClient(rpc.Client(monitoring.HTTPClient(), controller.URL+"/peer/notify", client.Options()...))
	tickets := map[string]*progress{}
	for retry.PauseOrWake(ctx, notifyEvery, k.changed) {
		recent, from := map[string]*progress{}, time.Now().Add(-maxLate).UnixMilli()
		for id, o := range k.occasions(store, time.Now()) {
			recent[id] = tickets[id]
			if recent[id] == nil || recent[id].occasion != o {
				recent[id] = &progress{occasion: o, since: time.Now(), backoff: retry.Backoff{First: notifyEvery, Max: 15 * time.Minute}}
			}
		}
		tickets = recent
		var failed []string
		for _, id := range slices.Sorted(maps.Keys(tickets)) {
			p := tickets[id]
			if !p.done && time.Now().After(p.next) && ctx.Err() == nil {
				sending, cancel := context.WithTimeout(ctx, notifyTimeout)
				sending, call := connect.NewClientContext(sending)
				call.RequestHeader().Set(fleet.UnfilteredHeader, "1")
				answer, err := notifier.Notify(sending, k.notice(store, id, from))
				cancel()
				p.done = answer.GetDone()
				p.err = err
				if err != nil {
					p.next = time.Now().Add(p.backoff.Next())
				}
			}
			if why := p.trouble(time.Now()); why != "" && failed == nil {
				failed = []string{fmt.Sprintf("a notification of ticket %s is not sent yet: %s", id, why)}
			}
		}
		k.unsent.Store(&failed)
	}
	return nil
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
		if cmp.Or(r.GetClock(), r.GetReceived()) >= from && !ticket.Internal(r.Body.GetKind()) {
			n.Ticket.Timeline = append(n.Ticket.Timeline, r.Shown())
			n.Closed = append(n.Closed, ticket.Fold(ordered[:i+1]).GetState() == ticket.StateClosed)
		}
	}
	var profile customerv1.Profile
	if versions := k.host.Controller.Documents().History(document.Customer, n.GetTicket().GetOpening().GetCustomer()); len(versions) > 0 && proto.Unmarshal(versions[0].Body, &profile) == nil {
		n.Language = profile.GetLanguage()
	}
	return n
}
