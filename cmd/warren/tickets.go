package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	deskv1 "warren/api/warren/desk/v1"
	"warren/node/client"
	"warren/node/fault"
)

func newTickets(a *app) *cobra.Command {
	var req deskv1.ListTicketsRequest
	cmd := &cobra.Command{
		Use:   "tickets",
		Short: "Work on the help desk's tickets, or ask for help",
		Long: `List the tickets that are not closed. Those that wait for an answer come first,
the critical ones ahead, each by its deadline. The desk needs one controller.

Anybody at a machine can use ask, mine and reply. The rest is for technicians.
A session or job appears in a ticket if its --reason has the ticket's id.`,
		Example: "  warren tickets --customer acme --overdue\n  warren tickets --all --search printer\n  warren tickets ask",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			for _, text := range []*string{&req.Customer, &req.Assignee, &req.Search, &req.Device} {
				*text = validText(*text)
			}

			list, err := c.Desk.List(ctx, &req)
			if err != nil {
				return ifDenied(err, "warren tickets mine for your own tickets")
			}
			return a.printQueue(list)
		}),
	}
	f := cmd.Flags()
	f.StringVar(&req.Customer, "customer", "", "only this customer's")
	f.StringVar(&req.Assignee, "assignee", "", "only this technician's")
	f.StringVar(&req.Device, "device", "", "only those about this machine or device")
	f.StringVar(&req.Search, "search", "", "only those with these `words` in the title, or whose id begins so")
	f.BoolVar(&req.Overdue, "overdue", false, "only those whose answer is late")
	f.BoolVar(&req.All, "all", false, "closed tickets too")
	f.Uint32Var(&req.Limit, "limit", 500, "list at most so many, up to 20000")
	_ = cmd.RegisterFlagCompletionFunc("customer", a.completeCustomer) // the flag is there
	a.completeFlag(cmd, "assignee", technicians)
	a.completeFlag(cmd, "device", devices)
	cmd.AddCommand(newTicketsShow(a), newTicketsOpen(a), newTicketsSet(a), newTicketsAsk(a), newTicketsMine(a), newTicketsReply(a),
		a.ticketChange("answer", "answer ID TEXT", "Answer the requester", "'Please restart the printer.'"),
		a.ticketChange("note", "note ID TEXT", "Add a note that only technicians see", "'The toner is ordered.'"),
		a.ticketChange("assigned", "assign ID [TECHNICIAN]", "Assign a ticket to a technician, or to nobody", "anna"),
		a.ticketChange("closed", "close ID [TEXT]", "Close a ticket, with a last answer", "'It prints again.'"),
		a.ticketChange("reopened", "reopen ID [TEXT]", "Open a closed ticket again", "'It has stopped again.'"))
	return cmd
}

// ifDenied adds to a refusal what somebody who is no technician can do instead.
func ifDenied(err error, instead string) error {
	if f := fault.Of(err); f != nil && f.Kind == fault.Denied {
		return fault.New(fault.Denied, "%s", f.Message).Because(f.Reason).Try("%s, or %s", instead, f.Hint)
	}
	return err
}

func ticketIDs(ctx context.Context, c *client.Local) []string {
	list, _ := c.Desk.List(ctx, &deskv1.ListTicketsRequest{}) // there is nothing to complete then
	return mapped(list.GetTickets(), (*deskv1.Ticket).GetId)
}

func newTicketsShow(a *app) *cobra.Command {
	return &cobra.Command{
		Use:               "show ID",
		Short:             "Show a ticket with its timeline",
		Example:           "  warren tickets show T-4F7K2M9QXA\n  warren tickets show 4f7k",
		Args:              exactArgs("ID"),
		ValidArgsFunction: a.completing(ticketIDs),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			t, err := c.Desk.Get(ctx, &deskv1.TicketRequest{Ticket: validText(args[0])})
			if err != nil {
				return err
			}
			return a.printTicket(t)
		}),
	}
}

// argument is empty where there are not that many.
func argument(args []string, i int) string {
	if i >= len(args) {
		return ""
	}
	return validText(args[i])
}

func newTicketsOpen(a *app) *cobra.Command {
	var device, customer, alert, mail string
	cmd := &cobra.Command{
		Use:   "open [TITLE [TEXT]]",
		Short: "Open a ticket, for somebody or from an alert",
		Long: `Open a ticket as a technician. Its customer is that of the machine or the alert.
An alert has one ticket, which is reopened if it was closed, and gives the title.`,
		Example:           "  warren tickets open 'No sound' --device desk-7 --mail ann@acme.example\n  warren tickets open --alert 3f9a",
		Args:              upTo(2),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			t, err := c.Desk.Write(ctx, &deskv1.TicketEvent{
				Kind: "opened", Title: argument(args, 0), Text: argument(args, 1),
				Device: validText(device), Customer: validText(customer), Alert: validText(alert), Mail: validText(mail),
			})
			return a.printWritten(t, ifDenied(err, "warren tickets ask for help with this machine"))
		}),
	}
	f := cmd.Flags()
	f.StringVar(&device, "device", "", "the machine or device that it is about")
	f.StringVar(&customer, "customer", "", "the customer, where there is no machine")
	f.StringVar(&alert, "alert", "", "the id of the alert that it is about")
	f.StringVar(&mail, "mail", "", "mail the answers to this `address`")
	_ = cmd.RegisterFlagCompletionFunc("customer", a.completeCustomer) // the flag is there
	a.completeFlag(cmd, "device", devices)
	return cmd
}

func newTicketsSet(a *app) *cobra.Command {
	var mail string
	cmd := &cobra.Command{
		Use:   "set ID --mail ADDRESS",
		Short: "Correct the address to which a ticket's answers are mailed",
		Long: `Change the address to which a ticket's answers are mailed. Answers that were not
delivered go to the new one. With an empty address, nothing more is mailed.`,
		Example:           "  warren tickets set T-4F7K2M9QXA --mail ann@acme.example",
		Args:              exactArgs("ID"),
		ValidArgsFunction: a.completing(ticketIDs),
	}
	cmd.Flags().StringVar(&mail, "mail", "", "mail the answers to this `address`")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		if !cmd.Flags().Changed("mail") {
			return fault.New(fault.Invalid, "there is nothing to change").Try("--mail ADDRESS")
		}
		t, err := c.Desk.Write(ctx, &deskv1.TicketEvent{Kind: "addressed", Ticket: argument(args, 0), Mail: validText(mail)})
		return a.printOutcome(t, fmt.Sprintf("Answers are mailed to %s.", printable(cmp.Or(t.GetOpening().GetMail(), "nobody"))), err)
	})
	return cmd
}

// ticketChange is the command that writes one kind of event.
func (a *app) ticketChange(kind, use, short, example string) *cobra.Command {
	words := strings.Fields(use)
	args := exactArgs(words[1:]...)
	if strings.HasSuffix(use, "]") {
		args = upTo(2, "ID")
	}
	return &cobra.Command{
		Use: use, Short: short, Args: args,
		Example:           "  warren tickets " + words[0] + " T-4F7K2M9QXA " + example,
		ValidArgsFunction: a.completing(ticketIDs),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			e := &deskv1.TicketEvent{Kind: kind, Ticket: argument(args, 0), Text: argument(args, 1)}
			if kind == "assigned" {
				e.Assignee = e.GetText()
				e.Text = ""
			}
			t, err := c.Desk.Write(ctx, e)
			answers := kind == "answer" || kind == "closed"
			if answers {
				a.sayAnsweredReplies(t)
			}
			if answers && t.GetNoMailServer() {
				a.say("warning: nothing is mailed to %s, because the receivers file has no smtp section; an admin can add one", printable(t.GetOpening().GetMail()))
			}
			if answers && t.GetUndelivered() != "" {
				a.warnOfUndelivered(t.GetId(), t.GetUndelivered())
			}
			return a.printWritten(t, err)
		}),
	}
}

// sayAnsweredReplies shows the replies that a ticket's last answer or closing has settled, since they
// may have come after the technician read the ticket.
func (a *app) sayAnsweredReplies(t *deskv1.Ticket) {
	var waiting, settled []*deskv1.TicketEvent
	for _, e := range t.GetTimeline() {
		switch e.GetKind() {
		case "reply":
			waiting = append(waiting, e)
		case "answer", "closed":
			settled = waiting
			waiting = nil
		}
	}

	for _, e := range settled {
		a.say("This also answers the reply of %s at %s:", printable(e.GetAuthor()), time.UnixMilli(e.GetTime()).Format(ticketMinute))
		for line := range strings.Lines(e.GetText()) {
			a.say("    %s", printable(strings.TrimSuffix(line, "\n")))
		}
	}
	if len(settled) > 0 && t.GetState() == "closed" {
		a.say("If that needs more work: %s tickets reopen %s", a.self(), t.GetId())
	}
}

type ticketJSON struct {
	ID    string `json:"id"`
	Title string `json:"title"`
	// State is `open`, `answered` or `closed`.
	State     string `json:"state"`
	Customer  string `json:"customer"`
	Device    string `json:"device"`
	Requester string `json:"requester"`
	Mail      string `json:"mail"`
	Alert     string `json:"alert"`
	Assignee  string `json:"assignee"`
	Critical  bool   `json:"critical"`
	Crisis    bool   `json:"crisis"`
	// Unsent tells a requester that no controller is known to have all that they wrote.
	Unsent bool      `json:"unsent"`
	Opened time.Time `json:"opened"`
	// Deadline is null unless `state` is `open`, and is always null for the requester.
	Deadline *time.Time        `json:"deadline"`
	Timeline []ticketEventJSON `json:"timeline"`
	// Severity is that of the ticket's alert, and is otherwise empty.
	Severity string `json:"severity"`
	// Unsaved tells a requester that their machine has the ticket in memory only, since its disk is full or
	// read-only.
	Unsaved bool `json:"unsaved"`

	// Undelivered says why an answer was not mailed.
	Undelivered string `json:"undelivered,omitempty"`
	// DeliveryUnknown means that the controller cannot tell whether the answers were mailed.
	DeliveryUnknown bool `json:"delivery_unknown,omitempty"`
}

type ticketEventJSON struct {
	ID string `json:"id"`
	// Kind is one of the [webhook's events](desk.md#another-ticket-system), `note`, `assigned`, `addressed`,
	// `session` or `job`.
	Kind     string    `json:"kind"`
	Time     time.Time `json:"time"`
	Author   string    `json:"author"`
	Text     string    `json:"text"`
	Assignee string    `json:"assignee"`
	Device   string    `json:"device"`
	// Recorded is true for a session with a [recording](recordings.md).
	Recorded bool `json:"recorded"`
	// Mail is the address that the event has set.
	Mail string `json:"mail,omitempty"`
}

func ticketOf(t *deskv1.Ticket) ticketJSON {
	o := t.GetOpening()
	out := ticketJSON{
		ID: t.GetId(), Title: o.GetTitle(), State: t.GetState(), Customer: o.GetCustomer(), Device: o.GetDevice(), Requester: o.GetAuthor(),
		Mail: o.GetMail(), Alert: o.GetAlert(), Assignee: t.GetAssignee(), Critical: t.GetCritical(), Crisis: t.GetCrisis(), Unsent: t.GetUnsent(),
		Opened: time.UnixMilli(o.GetTime()).UTC(), Severity: t.GetSeverity(), Unsaved: t.GetUnsaved(),
		Undelivered: t.GetUndelivered(), DeliveryUnknown: t.GetDeliveryUnknown(),
		Timeline: nonNil(mapped(t.GetTimeline(), func(e *deskv1.TicketEvent) ticketEventJSON {
			return ticketEventJSON{e.GetId(), e.GetKind(), time.UnixMilli(e.GetTime()).UTC(), e.GetAuthor(), e.GetText(), e.GetAssignee(), e.GetDevice(), e.GetRecorded(), e.GetMail()}
		})),
	}
	if t.GetDeadline() != 0 {
		out.Deadline = new(time.UnixMilli(t.GetDeadline()).UTC())
	}
	return out
}

const ticketMinute = "2006-01-02 15:04"

func (t ticketJSON) state() string {
	switch {
	case t.Unsent:
		return "not sent yet"
	case t.Deadline != nil && t.Deadline.Before(time.Now()):
		return "overdue"
	}
	return t.State
}

// delivery says what is wrong with the mail to the requester, and is empty if nothing is.
func (t ticketJSON) delivery() string {
	switch {
	case t.Undelivered != "":
		return "an answer was not delivered: " + t.Undelivered
	case t.DeliveryUnknown:
		return "unknown, since the controller cannot tell at present"
	}
	return ""
}

// due is the deadline with what it follows from.
func (t ticketJSON) due() string {
	if t.Deadline == nil {
		return ""
	}
	due := t.Deadline.Local().Format(ticketMinute)
	if t.Critical {
		due += ", critical"
	}
	if t.Crisis {
		due += ", crisis"
	}
	return due
}

func (a *app) warnOfTickets(list *deskv1.TicketList) {
	for _, w := range slices.Concat(list.GetWarnings(), list.GetNotes()) {
		a.say("warning: %s", printable(w))
	}
	for _, id := range slices.Sorted(maps.Keys(list.GetUndelivered())) {
		a.warnOfUndelivered(id, list.GetUndelivered()[id])
	}
}

func (a *app) warnOfUndelivered(id, reason string) {
	a.say("warning: an answer of ticket %[1]s is not sent yet: %[2]s; if the address is wrong: %[3]s tickets set %[1]s --mail ADDRESS", printable(id), printable(reason), a.self())
}

func (a *app) printQueue(list *deskv1.TicketList) error {
	all := nonNil(mapped(list.GetTickets(), ticketOf))
	a.warnOfTickets(list)
	if int(list.GetTotal()) > len(all) {
		a.say("warning: these are the first %d of %d tickets; --limit lists more", len(all), list.GetTotal())
	}
	switch {
	case a.json:
		// JSON of tickets: The timelines are empty in this list.
		return a.printJSON(all)
	case len(all) == 0:
		a.say("There are no such tickets. warren tickets --all lists closed ones too.")
		return nil
	}
	return a.table([]string{"TICKET", "STATE", "DUE", "CUSTOMER", "DEVICE", "ASSIGNEE", "TITLE"}, mapped(all, func(t ticketJSON) []string {
		return []string{t.ID, t.state(), dash(t.due()), dash(t.Customer), dash(t.Device), dash(t.Assignee), t.Title}
	}))
}

// printWritten tells a technician what a change has made of a ticket.
func (a *app) printWritten(t *deskv1.Ticket, err error) error {
	assignee := printable(cmp.Or(t.GetAssignee(), "nobody"))
	return a.printOutcome(t, fmt.Sprintf("The ticket is %s, and assigned to %s.", t.GetState(), assignee), err)
}

// printSent is printWritten for a requester, who does not see assignments.
func (a *app) printSent(t *deskv1.Ticket, err error) error {
	return a.printOutcome(t, fmt.Sprintf("The ticket is %s.", t.GetState()), err)
}

func (a *app) printOutcome(t *deskv1.Ticket, summary string, err error) error {
	if t.GetUnsaved() {
		a.say("warning: this machine's disk is full or read-only, so it forgets the ticket if it restarts before that is mended.")
	}
	switch {
	case err != nil:
		return err
	case a.json:
		// JSON of tickets open, tickets answer, tickets note, tickets assign, tickets set, tickets close, tickets
		// reopen, tickets ask, tickets reply.
		return a.printJSON(ticketOf(t))
	case t.GetUnsent() && t.GetUnsaved():
		a.say("The ticket is sent as soon as the help desk can be reached.")
	case t.GetUnsent():
		a.say("The ticket is saved, and is sent as soon as the help desk can be reached.")
	default:
		a.say("%s", summary)
	}
	_, err = fmt.Fprintln(a.out, t.GetId())
	return err
}

func (a *app) printTicket(from *deskv1.Ticket) error {
	t := ticketOf(from)
	if t.Undelivered != "" {
		a.warnOfUndelivered(t.ID, t.Undelivered)
	}
	if a.json {
		// JSON of tickets show, tickets mine.
		return a.printJSON(t)
	}
	var facts [][]string
	for _, fact := range [][]string{
		{"ticket", t.ID},
		{"title", t.Title},
		{"state", t.state()},
		{"due", t.due()},
		{"customer", t.Customer},
		{"device", t.Device},
		{"alert", t.Alert},
		{"severity", t.Severity},
		{"assignee", t.Assignee},
		{"mail", t.Mail},
		{"delivery", t.delivery()},
	} {
		if fact[1] != "" {
			facts = append(facts, fact)
		}
	}
	lines := layOut(facts, columns(a.out))
	for _, e := range t.Timeline {
		what := e.Kind
		switch e.Kind {
		case "assigned":
			what += " to " + cmp.Or(e.Assignee, "nobody")
		case "addressed":
			what += " to " + cmp.Or(e.Mail, "nobody")
		case "session":
			what = e.Text + " session on " + e.Device
			e.Text = ""
			what += onlyIf(e.Recorded, ", recorded as "+short(e.ID))
		case "job":
			what += " " + e.ID + " on " + e.Device
		}
		if e.Author != "" {
			what += " by " + e.Author
		}
		lines = append(lines, "", e.Time.Local().Format(ticketMinute)+"  "+printable(what))
		for line := range strings.Lines(e.Text) { // indented, so that no text looks like an event
			lines = append(lines, "    "+printable(strings.TrimSuffix(line, "\n")))
		}
	}
	return writeLines(a.out, lines)
}
