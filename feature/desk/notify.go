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
	// maxNotifyAge is the age after which an event causes no more notifications. It must stay below
	// the week for which the notifier remembers what it has sent.
	maxNotifyAge   = 6 * 24 * time.Hour
	notifyInterval = 5 * time.Second
	notifyTimeout  = 2 * time.Minute
	// undeliveredWait is how long a request for tickets waits for the notifier's list of
	// undelivered answers.
	undeliveredWait = time.Second
)

// trigger holds the inputs that determine a ticket's notifications. When one of them changes, the
// ticket is passed to the notifier again.
type trigger struct {
	// digest is the digest of the ticket's records.
	digest uint64
	// receiversTime is when a receivers file last changed. missedDeadline is the deadline that has
	// passed, or 0. Both are Unix milliseconds.
	receiversTime, missedDeadline int64
}

// notifyProgress tracks the notifications for one trigger.
type notifyProgress struct {
	trigger
	done        bool
	backoff     retry.Backoff
	nextAttempt time.Time
}

func (s *server) wakeNotifyLoop() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// recentTriggers returns, by ticket ID, the triggers of the tickets that have changed or missed
// their deadline within maxNotifyAge. It returns nil if no receivers are set up.
func (s *server) recentTriggers(store *ticket.Store, now time.Time) map[string]trigger {
	roster := s.host.Controller.Roster()
	if len(roster.DocumentsOfKind(fleet.ReceiversDocument)) == 0 {
		return nil
	}

	cutoff := now.Add(-maxNotifyAge).UnixMilli()
	receiversTime := roster.ReceiversTime()
	cache := termsCache{}
	out := map[string]trigger{}
	store.Each(func(id string, t ticket.Summary) {
		tr := trigger{digest: t.Digest, receiversTime: receiversTime}
		if t.GetState() == ticket.StateOpen {
			if deadline := s.newQueueEntry(t.Ticket, roster, cache).deadline; cutoff <= deadline && deadline <= now.UnixMilli() {
				tr.missedDeadline = deadline
			}
		}
		if t.GetUpdated() >= cutoff || tr.missedDeadline != 0 {
			out[id] = tr
		}
	})
	return out
}

// notifyLoop passes each recently triggered ticket to the notifier, until the notifier answers that
// nothing is left to send for it. Every controller does this, and their notifiers agree on which of
// them sends.
func (s *server) notifyLoop(ctx context.Context) error {
	store, err := s.openStore()
	if err != nil {
		return err
	}

	progressByID := map[string]*notifyProgress{}
	for retry.PauseOrWake(ctx, notifyInterval, s.changed) {
		// Keep the progress of tickets whose trigger is unchanged, and start afresh for the others.
		recent, cutoff := map[string]*notifyProgress{}, time.Now().Add(-maxNotifyAge).UnixMilli()
		for id, tr := range s.recentTriggers(store, time.Now()) {
			recent[id] = progressByID[id]
			if recent[id] == nil || recent[id].trigger != tr {
				recent[id] = &notifyProgress{trigger: tr, backoff: retry.Backoff{First: notifyInterval, Max: 15 * time.Minute}}
			}
		}
		progressByID = recent

		for _, id := range slices.Sorted(maps.Keys(progressByID)) {
			p := progressByID[id]
			if !p.done && time.Now().After(p.nextAttempt) && ctx.Err() == nil {
				callCtx, cancel := context.WithTimeout(ctx, notifyTimeout)
				answer, err := s.notifierClient().Notify(asController(callCtx), s.buildNotice(store, id, cutoff))
				cancel()
				p.done = answer.GetDone()
				if err != nil { // the notifier reports the failure itself
					p.nextAttempt = time.Now().Add(p.backoff.Next())
				}
			}
		}
	}
	return nil
}

func (s *server) notifierClient() deskv1connect.TicketNoticeServiceClient {
	return deskv1connect.NewTicketNoticeServiceClient(rpc.Client(s.monitoring.HTTPClient(), controller.URL+"/peer/notify", client.Options()...))
}

// asController returns the context for a call that this controller makes for itself.
func asController(ctx context.Context) context.Context {
	ctx, call := connect.NewClientContext(ctx)
	// This header marks a caller that is not a technician, but may read everything.
	call.RequestHeader().Set(fleet.UnfilteredHeader, "1")
	return ctx
}

// undeliveredReasons asks the notifier which answers could not be mailed, and returns the reasons
// by ticket ID. known is false if the notifier did not answer.
func (s *server) undeliveredReasons(ctx context.Context) (reasons map[string]string, known bool) {
	if len(s.host.Controller.Roster().DocumentsOfKind(fleet.ReceiversDocument)) == 0 {
		return nil, true
	}

	ctx, cancel := context.WithTimeout(ctx, undeliveredWait)
	defer cancel()
	found, err := s.notifierClient().ListUndelivered(asController(ctx), &deskv1.ListUndeliveredRequest{})
	return found.GetReasons(), err == nil
}

// mayHaveMailServer reports whether a receivers file names a mail server. A file that cannot be
// parsed counts as naming one.
func mayHaveMailServer(roster *fleet.Roster) bool {
	return slices.ContainsFunc(roster.DocumentsOfKind(fleet.ReceiversDocument), func(d *fleetv1.Document) bool {
		file, err := receivers.Parse(d.GetBody())
		return err != nil || slices.ContainsFunc(file.Items(), func(it *fleetv1.ReceiversItem) bool { return it.GetFields()["smtp.server"] != "" })
	})
}

// buildNotice describes a ticket for the notifier. The timeline has the events since cutoff,
// without the internal ones.
func (s *server) buildNotice(store *ticket.Store, id string, cutoff int64) *deskv1.TicketNotice {
	// If the file is damaged, its repair changes the digest and triggers another notice.
	records, _ := store.Records(id)
	ordered := ticket.Ordered(records)
	n := &deskv1.TicketNotice{Ticket: ticket.Fold(ordered), ReceiversTime: s.host.Controller.Roster().ReceiversTime()}
	if n.GetTicket() == nil {
		return n
	}

	n.Ticket = s.newQueueEntry(n.GetTicket(), s.host.Controller.Roster(), termsCache{}).toProto()
	dropRemovedAssignee(n.GetTicket(), s.host.Machine.Trust())
	for i, r := range ordered {
		switch kind := r.Body.GetKind(); {
		// Internal events are left out.
		case ticket.IsInternal(kind):
		// A recent event goes into the timeline. Closed says, for each such event, whether the
		// ticket was closed after it. Clock is set only if Received is ahead of the real time.
		case cmp.Or(r.GetClock(), r.GetReceived()) >= cutoff:
			n.Ticket.Timeline = append(n.Ticket.Timeline, r.TimelineEvent())
			n.Closed = append(n.Closed, ticket.Fold(ordered[:i+1]).GetState() == ticket.StateClosed)
		// Of the older events, only answers and closings are passed on.
		case kind == ticket.Answer, kind == ticket.Closed:
			n.EarlierAnswers = append(n.EarlierAnswers, r.TimelineEvent())
		}
	}

	// The requester's mail is written in the customer's language.
	var profile customerv1.Profile
	if versions := s.host.Controller.Documents().History(document.Customer, n.GetTicket().GetOpening().GetCustomer()); len(versions) > 0 && proto.Unmarshal(versions[0].Body, &profile) == nil {
		n.Language = profile.GetLanguage()
	}
	return n
}
