package notify

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect/v2"

	"warren/api/warren/desk/v1/deskv1connect"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/fleet/receivers"
	"warren/internal/rpc"
)

// service implements NotifyService.
type service struct{ *Notifier }

const maxRequestBytes = 16 << 20

// Register adds NotifyService, TicketNoticeService and the exchange of journals to mux.
func (n *Notifier) Register(mux *http.ServeMux) {
	mux.Handle(rpc.Service(fleetv1connect.RegisterNotifyServiceHandler).Handler(service{n}, rpc.ReadLimit(maxRequestBytes)))
	path, tickets := rpc.Service(deskv1connect.RegisterTicketNoticeServiceHandler).Handler(ticketService{service{n}}, rpc.ReadLimit(maxRequestBytes))
	mux.Handle(ticketsPrefix+path, http.StripPrefix(ticketsPrefix, tickets))
	mux.HandleFunc(http.MethodPost+" "+exchangePath, n.serveExchange)
}

// callerScope returns the caller's permissions.
func (s service) callerScope(ctx context.Context) fleet.Scope {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.roster.Scope(rpc.RequestHeader(ctx))
}

// isController reports whether the caller is a controller acting for itself, and not for a
// technician.
func isController(caller fleet.Scope) bool { return caller.Name == "" && caller.All }

// findReceivers returns the eligible receiver with that name, or all eligible receivers if name is
// empty. It also returns the revision of the receivers file.
func (s service) findReceivers(name string, isEligible func(*receiver) bool) ([]*receiver, uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	var eligible settings
	if s.settings != nil {
		eligible.receivers = slices.DeleteFunc(slices.Clone(s.settings.receivers), func(r *receiver) bool { return !isEligible(r) })
	}

	switch {
	case len(eligible.receivers) == 0:
		return nil, 0, rpc.Refuse(connect.CodeNotFound, "warren alerts notify apply FILE", "there are no receivers yet")
	case name == "":
		return eligible.receivers, s.revision, nil
	case eligible.receiverNamed(name) != nil:
		return []*receiver{eligible.receiverNamed(name)}, s.revision, nil
	}

	// The name may be written as in a customer's own file, without the customer's code.
	matches := slices.DeleteFunc(eligible.receivers, func(r *receiver) bool { return r.name != receivers.CustomerName(r.customer, name) })
	switch len(matches) {
	case 0:
		return nil, 0, rpc.Refuse(connect.CodeNotFound, "warren alerts notify show", "there is no receiver named %q", name)
	case 1:
		return matches, s.revision, nil
	}
	return nil, 0, rpc.Refuse(connect.CodeInvalidArgument, "the whole name, such as "+matches[0].name, "several customers have a receiver named %q", name)
}

// Check implements NotifyService. It validates a receivers file without applying it.
func (s service) Check(ctx context.Context, req *fleetv1.CheckReceiversRequest) (*fleetv1.CheckReceiversResponse, error) {
	s.mu.Lock()
	roster := s.roster
	mesh := s.settings
	s.mu.Unlock()

	scope := s.callerScope(ctx)
	env := newParserEnv(roster, scope)
	if req.GetCustomer() != "" {
		env = env.forCustomer(req.GetCustomer(), roster, scope)
	}
	env.meshSettings = mesh
	if req.GetPlaceholders() && scope.Admin {
		env.allowPlaceholders(roster)
	}

	_, result := parseFile(req.GetText(), env)
	return result, nil
}

// ListReceivers implements NotifyService. It returns the state of each receiver that the caller may
// see.
func (s service) ListReceivers(ctx context.Context, _ *fleetv1.ListReceiversRequest) (*fleetv1.ReceiverList, error) {
	scope := s.callerScope(ctx)
	// A caller without a technician's name is refused, unless it is a controller.
	if scope.Name == "" && !scope.All {
		return nil, rpc.Refuse(connect.CodePermissionDenied, "again on a technician's machine", "only technicians may list the receivers")
	}

	out := &fleetv1.ReceiverList{}
	var shown []*receiver
	s.mu.Lock()
	roster := s.roster
	if s.settings != nil {
		for _, r := range s.settings.receivers {
			if r.isShownTo(scope) {
				shown = append(shown, r)
				out.Receivers = append(out.Receivers, s.receiverState(r))
			}
		}
	}
	s.mu.Unlock()

	env := sync.OnceValue(func() parserEnv { return newParserEnv(roster, scope) })
	for i, r := range shown {
		out.Receivers[i].Customers = r.limitedToCustomers(roster)
		// Routes that can never match are explained only to admins and to the managers of the
		// receiver's customer.
		switch {
		case r.customer == "" && scope.Admin:
			out.Receivers[i].DeadRoutes = env().deadRouteReasons(r)
		case scope.Admin, slices.Contains(scope.Manages, r.customer):
			out.Receivers[i].DeadRoutes = env().forCustomer(r.customer, roster, scope).deadRouteReasons(r)
		}
	}
	return out, nil
}

// isShownTo reports whether the reader may see the receiver. A reader who is confined to some
// customers sees only receivers whose routes are all limited to those customers. The name of any
// other receiver might reveal another customer.
func (r *receiver) isShownTo(reader fleet.Scope) bool {
	if !reader.Confined() {
		return true
	}

	isHidden := func(label string) bool { return !reader.HasCustomer(label) }
	return len(r.routes) > 0 && !slices.ContainsFunc(r.routes, func(rt route) bool {
		return len(rt.customers) == 0 || slices.ContainsFunc(rt.customers, isHidden)
	})
}

// Test implements NotifyService. It sends a test notification to one receiver, or to all that the
// caller may test, and waits for the outcomes.
func (s service) Test(ctx context.Context, req *fleetv1.TestReceiversRequest) (*fleetv1.ReceiverList, error) {
	scope := s.callerScope(ctx)
	if !scope.Admin && len(scope.Manages) == 0 {
		return nil, rpc.Refuse(connect.CodePermissionDenied, "ask an admin", "only admins may send test notifications")
	}

	chosen, revision, err := s.findReceivers(req.GetReceiver(), func(r *receiver) bool { return scope.Admin || slices.Contains(scope.Manages, r.customer) })
	if err != nil {
		return nil, err
	}

	s.mu.Lock()
	mesh := s.roster.GetMesh()
	s.mu.Unlock()

	out := &fleetv1.ReceiverList{Receivers: make([]*fleetv1.ReceiverState, len(chosen))}
	var wg sync.WaitGroup
	for i, r := range chosen {
		wg.Go(func() {
			sendCtx, cancel := context.WithTimeout(ctx, sendTimeout)
			defer cancel()
			alert := newNotice(english, &fleetv1.Alert{
				Id: testAlertID, Name: "TestNotification", Severity: "info", Since: time.Now().UnixMilli(),
				Summary: fmt.Sprintf(r.language.translate("This is a test sent by %s. No action is needed."), scope.Name),
			})
			err := r.send(sendCtx, &message{id: digest(rand.Text()), mesh: mesh, receiver: r.name, zone: r.zone, language: r.language, console: r.console, alerts: []*notice{alert}})

			s.mu.Lock()
			defer s.mu.Unlock()
			if ctx.Err() == nil {
				s.recordAttempt(r.name, revision, err)
			}
			if err == nil {
				// The receiver works, so let the lagging recipients' messages be retried at once.
				for _, recipient := range s.laggingRecipients(r) {
					s.recordDeferredAttempt(r.recipientQueue(recipient), revision, nil)
				}
			}

			out.Receivers[i] = s.queueState(r.name, r.kind)
			if err != nil {
				out.Receivers[i].Error = err.Error()
			}
		})
	}
	wg.Wait()
	return out, nil
}

// Mail implements NotifyService. It mails a scheduled report once, however many controllers are
// asked to send it.
func (s service) Mail(ctx context.Context, req *fleetv1.MailReportRequest) (*fleetv1.MailReportResponse, error) {
	if !isController(s.callerScope(ctx)) {
		return nil, rpc.Refuse(connect.CodePermissionDenied, "warren report schedule --help", "only controllers send reports by mail")
	}

	name := req.GetReceiver()
	subject := reportSubjectPrefix + req.GetId()
	// A journal entry on this subject means that the report has been sent.
	if s.journal.get(name, subject).Sequence > 0 {
		return &fleetv1.MailReportResponse{Sent: true}, nil
	}

	// Customers' own receivers are not eligible: a customer's manager chooses their addresses, and
	// a report may cover other customers.
	chosen, revision, err := s.findReceivers(name, func(r *receiver) bool { return r.customer == "" })
	if err != nil {
		return nil, err
	}
	mailer, ok := chosen[0].sender.(*mailer)
	if !ok || name == "" {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "warren alerts notify show", "%q is not a mail receiver", name)
	}

	// Reports have a queue of their own, so that a large report delays no alert.
	queueName := name + "/reports"
	if !s.claimQueue(queueName) {
		return &fleetv1.MailReportResponse{}, nil
	}
	defer s.releaseQueue(queueName)

	// Synchronise first, in case another controller has sent the report or is sending it.
	s.syncJournal(ctx)
	s.mu.Lock()
	e := s.journal.get(name, subject)
	due := e.Sequence == 0 && s.isElected(time.Now()) && !s.isPeerSending(queueName, time.Now())
	s.mu.Unlock()
	if !due || req.GetDryRun() {
		return &fleetv1.MailReportResponse{Sent: e.Sequence > 0, Due: due}, nil
	}

	// Leave out the addresses that an earlier attempt has reached.
	to := slices.DeleteFunc(mailer.addresses(), func(a string) bool { return s.journal.get(name, subject+"/"+a).Sequence > 0 })
	err = mailer.sendLetter(ctx, to, letter{
		id: digest(name, subject), subject: req.GetSubject(), text: req.GetText(), date: time.Now(),
		filename: req.GetFilename(), contentType: req.GetContentType(), content: req.GetContent(),
	})
	sent := s.recordReport(e, to, revision, err)
	s.syncJournal(ctx)

	if !sent {
		return nil, rpc.Refuse(connect.CodeUnavailable, "warren alerts notify test", "mail to %q failed: %v", name, err)
	}
	return &fleetv1.MailReportResponse{Sent: true}, nil
}

// recordReport records which addresses got a report, and reports whether all of them have it now.
// Until they do, the node renders the report again and repeats its request, so the journal need not
// store the report itself.
func (s service) recordReport(report entry, to []string, revision uint64, err error) (sent bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.recordAttempt(report.Receiver, revision, err)
	if missed, ok := errors.AsType[partialFailure](err); ok {
		for _, address := range to {
			if missed[address] == nil {
				s.journal.merge(s.nextEntry(entry{Receiver: report.Receiver, Subject: report.Subject + "/" + address}, nil, time.Now()))
			}
		}
	} else if err == nil {
		s.journal.merge(s.nextEntry(report, nil, time.Now()))
	}
	return err == nil
}

// claimQueue marks a queue busy and returns true, if the queue is idle and this controller is the
// one that sends.
func (s service) claimQueue(queueName string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.busy[queueName] || !s.isElected(time.Now()) {
		return false
	}
	s.busy[queueName] = true
	return true
}
