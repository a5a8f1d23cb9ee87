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

// service answers NotifyService.
type service struct{ *Notifier }

const maxRequest = 16 << 20

// Register adds NotifyService, and what other controllers call, to mux.
func (n *Notifier) Register(mux *http.ServeMux) {
	mux.Handle(rpc.Service(fleetv1connect.RegisterNotifyServiceHandler).Handler(service{n}, rpc.ReadLimit(maxRequest)))
	path, tickets := rpc.Service(deskv1connect.RegisterTicketNoticeServiceHandler).Handler(ticketService{service{n}}, rpc.ReadLimit(maxRequest))
	mux.Handle(ticketsPrefix+path, http.StripPrefix(ticketsPrefix, tickets))
	mux.HandleFunc(http.MethodPost+" "+exchangePath, n.serveExchange)
}

// scope is what the caller may read.
func (s service) scope(ctx context.Context) fleet.Scope {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.roster.Scope(rpc.RequestHeader(ctx))
}

// isController reports whether a controller asks for itself, and no technician.
func isController(caller fleet.Scope) bool { return caller.Name == "" && caller.All }

// find is the receiver of that name, or all for an empty name, with the file's revision. It knows
// only the eligible ones.
func (s service) find(name string, eligible func(*receiver) bool) ([]*receiver, uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var known settings
	if s.settings != nil {
		known.receivers = slices.DeleteFunc(slices.Clone(s.settings.receivers), func(r *receiver) bool { return !eligible(r) })
	}
	switch {
	case len(known.receivers) == 0:
		return nil, 0, rpc.Refuse(connect.CodeNotFound, "warren alerts notify apply FILE", "there are no receivers yet")
	case name == "":
		return known.receivers, s.revision, nil
	case known.receiver(name) != nil:
		return []*receiver{known.receiver(name)}, s.revision, nil
	}
	// A customer's own file has the name without the code.
	own := slices.DeleteFunc(known.receivers, func(r *receiver) bool { return r.name != receivers.CustomerName(r.customer, name) })
	switch len(own) {
	case 0:
		return nil, 0, rpc.Refuse(connect.CodeNotFound, "warren alerts notify show", "there is no receiver named %q", name)
	case 1:
		return own, s.revision, nil
	}
	return nil, 0, rpc.Refuse(connect.CodeInvalidArgument, "the whole name, such as "+own[0].name, "several customers have a receiver named %q", name)
}

func (s service) Check(ctx context.Context, req *fleetv1.CheckReceiversRequest) (*fleetv1.CheckReceiversResponse, error) {
	s.mu.Lock()
	roster := s.roster
	mesh := s.settings
	s.mu.Unlock()
	scope := s.scope(ctx)
	known := vocabularyOf(roster, scope)
	if req.GetCustomer() != "" {
		known = known.forCustomer(req.GetCustomer(), roster, scope)
	}
	known.mesh = mesh
	if req.GetPlaceholders() && scope.Admin {
		known.allowPlaceholders(roster)
	}
	_, result := parse(req.GetText(), known)
	return result, nil
}

func (s service) ListReceivers(ctx context.Context, _ *fleetv1.ListReceiversRequest) (*fleetv1.ReceiverList, error) {
	scope := s.scope(ctx)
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
				out.Receivers = append(out.Receivers, s.stateOf(r))
			}
		}
	}
	s.mu.Unlock()

	known := sync.OnceValue(func() vocabulary { return vocabularyOf(roster, scope) })
	for i, r := range shown {
		out.Receivers[i].Customers = r.onlyCustomers(roster)
		switch {
		case r.customer == "" && scope.Admin:
			out.Receivers[i].DeadRoutes = known().deadRoutes(r)
		case scope.Admin, slices.Contains(scope.Manages, r.customer):
			out.Receivers[i].DeadRoutes = known().forCustomer(r.customer, roster, scope).deadRoutes(r)
		}
	}
	return out, nil
}

// isShownTo reports whether the reader sees all customers, or all to whom the receiver's routes are
// limited. The name of any other receiver may be that of another customer.
func (r *receiver) isShownTo(reader fleet.Scope) bool {
	if !reader.Confined() {
		return true
	}

	hidden := func(label string) bool { return !reader.HasCustomer(label) }
	return len(r.routes) > 0 && !slices.ContainsFunc(r.routes, func(to route) bool {
		return len(to.customers) == 0 || slices.ContainsFunc(to.customers, hidden)
	})
}

func (s service) Test(ctx context.Context, req *fleetv1.TestReceiversRequest) (*fleetv1.ReceiverList, error) {
	scope := s.scope(ctx)
	if !scope.Admin && len(scope.Manages) == 0 {
		return nil, rpc.Refuse(connect.CodePermissionDenied, "ask an admin", "only admins may send test notifications")
	}
	chosen, revision, err := s.find(req.GetReceiver(), func(r *receiver) bool { return scope.Admin || slices.Contains(scope.Manages, r.customer) })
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
			sending, cancel := context.WithTimeout(ctx, sendTimeout)
			defer cancel()
			alert := newNotice(&fleetv1.Alert{
				Id: testAlert, Name: "TestNotification", Severity: "info", Since: time.Now().UnixMilli(),
				Summary: fmt.Sprintf(r.language.word("This is a test sent by %s. No action is needed."), scope.Name),
			})
			err := r.send(sending, &message{id: digest(rand.Text()), mesh: mesh, receiver: r.name, zone: r.zone, language: r.language, console: r.console, alerts: []*notice{alert}})
			s.mu.Lock()
			defer s.mu.Unlock()
			if ctx.Err() == nil {
				s.record(r.name, revision, err)
			}
			if err == nil {
				// Whatever held a recipient's messages back has been fixed.
				for _, recipient := range s.lagging(r) {
					s.recordDeferred(r.queueOf(recipient), revision, nil)
				}
			}
			out.Receivers[i] = s.state(r.name, r.kind)
			if err != nil {
				out.Receivers[i].Error = err.Error()
			}
		})
	}
	wg.Wait()
	return out, nil
}

func (s service) Mail(ctx context.Context, req *fleetv1.MailReportRequest) (*fleetv1.MailReportResponse, error) {
	if !isController(s.scope(ctx)) {
		return nil, rpc.Refuse(connect.CodePermissionDenied, "warren report schedule --help", "only controllers send reports by mail")
	}
	name := req.GetReceiver()
	subject := reportSubject + req.GetId()
	if s.journal.get(name, subject).Sequence > 0 {
		return &fleetv1.MailReportResponse{Sent: true}, nil
	}
	// A report may cover other customers than the one whose manager chooses the addresses.
	chosen, revision, err := s.find(name, func(r *receiver) bool { return r.customer == "" })
	if err != nil {
		return nil, err
	}
	mailer, ok := chosen[0].sender.(*mailer)
	if !ok || name == "" {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "warren alerts notify show", "%q is not a mail receiver", name)
	}
	// Reports have a queue of their own, so that a large one holds up no alert.
	queue := name + "/reports"
	if !s.claim(queue) {
		return &fleetv1.MailReportResponse{}, nil
	}
	defer s.release(queue)
	s.share(ctx)
	s.mu.Lock()
	e := s.journal.get(name, subject)
	due := e.Sequence == 0 && s.elected(time.Now()) && !s.contested(queue, time.Now())
	s.mu.Unlock()
	if !due || req.GetDryRun() {
		return &fleetv1.MailReportResponse{Sent: e.Sequence > 0, Due: due}, nil
	}

	to := slices.DeleteFunc(mailer.addresses(), func(a string) bool { return s.journal.get(name, subject+"/"+a).Sequence > 0 })
	err = mailer.mail(ctx, to, letter{
		id: digest(name, subject), subject: req.GetSubject(), text: req.GetText(), date: time.Now(),
		filename: req.GetFilename(), contentType: req.GetContentType(), content: req.GetContent(),
	})
	sent := s.recordReport(e, to, revision, err)
	s.share(ctx)
	if !sent {
		return nil, rpc.Refuse(connect.CodeUnavailable, "warren alerts notify test", "mail to %q failed: %v", name, err)
	}
	return &fleetv1.MailReportResponse{Sent: true}, nil
}

// recordReport notes who got a report, and reports whether nobody is left. The node
// asks again until then, and makes the report again, so the journal need not hold it.
func (s service) recordReport(report entry, to []string, revision uint64, err error) (sent bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.record(report.Receiver, revision, err)
	if missed, ok := errors.AsType[partial](err); ok {
		for _, address := range to {
			if missed[address] == nil {
				s.journal.merge(s.next(entry{Receiver: report.Receiver, Subject: report.Subject + "/" + address}, nil, time.Now()))
			}
		}
	} else if err == nil {
		s.journal.merge(s.next(report, nil, time.Now()))
	}
	return err == nil
}

// claim marks a queue busy, if it is idle and this controller is the one that sends.
func (s service) claim(queue string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.busy[queue] || !s.elected(time.Now()) {
		return false
	}
	s.busy[queue] = true
	return true
}
