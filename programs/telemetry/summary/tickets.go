package summary

import (
	"cmp"
	"context"
	"fmt"
	"time"

	deskv1 "warren/api/warren/desk/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/report"
)

// Desk is the help desk of this controller.
type Desk interface {
	Count(context.Context, *deskv1.CountTicketsRequest) (*deskv1.TicketCounts, error)
}

// deskWait is how long a summary waits for the help desk.
const deskWait = 20 * time.Second

// readTickets leaves the counts nil if the desk does not answer, and the report then says so.
func (m *month) readTickets(ctx context.Context, desk Desk, reader string, req *fleetv1.RenderSummaryRequest) {
	ctx, cancel := context.WithTimeout(ctx, deskWait)
	defer cancel()

	counts, err := desk.Count(ctx, &deskv1.CountTicketsRequest{
		Reader: reader, From: m.from.UnixMilli(), To: m.to.UnixMilli(), Customers: req.GetCustomers(), Machines: req.GetNodes(),
	})
	if err == nil {
		m.tickets = counts
	}
}

// hasTickets reports whether any ticket is known to have been open in the period.
func (m *month) hasTickets() bool {
	return m.tickets.GetOpened()+m.tickets.GetClosed()+m.tickets.GetStillOpen() > 0
}

func (m *month) ticketsUnknown() bool {
	return m.tickets == nil || m.tickets.GetIncomplete() && !m.hasTickets()
}

// ticketCount is a lower bound where tickets may be missing.
func (m *month) ticketCount(n uint32) string {
	switch {
	case !m.tickets.GetIncomplete():
		return fmt.Sprint(n)
	case n == 0:
		return m.T("unknown", "unbekannt")
	}
	return fmt.Sprint("≥\u00a0", n)
}

// firstAnswerTime is the mean, and is empty where no ticket has got its first answer.
func (m *month) firstAnswerTime() string {
	answers := int64(m.tickets.GetFirstAnswers())
	if answers == 0 {
		return ""
	}
	return m.duration(m.tickets.GetFirstAnswerTime() / answers / 1000)
}

// answersInTime is empty where no answer was given or due.
func (m *month) answersInTime() string {
	due := m.tickets.GetInTime() + m.tickets.GetLate()
	if m.tickets.GetDeadlinesUnknown() {
		return m.T("unknown", "unbekannt")
	}
	return when(due > 0, m.T("%d of %d", "%d von %d", m.tickets.GetInTime(), due))
}

// judgeTickets adds the tickets to the verdict, which is also the text of the report's mail.
func (m *month) judgeTickets(say func(holds bool, tone, sentence string)) {
	t := m.tickets
	say(m.ticketsUnknown(), unknown, m.T("The number of tickets is unknown.", "Die Zahl der Tickets ist unbekannt."))
	if !m.hasTickets() {
		return
	}

	tone := good
	switch {
	case t.GetIncomplete() || t.GetDeadlinesUnknown():
		tone = unknown
	case t.GetStillOpen()+t.GetLate() > 0:
		tone = remarks
	}
	say(true, tone, m.T("Tickets opened: %s, closed: %s, still open: %s.", "Tickets eröffnet: %s, geschlossen: %s, noch offen: %s.",
		m.ticketCount(t.GetOpened()), m.ticketCount(t.GetClosed()), m.ticketCount(t.GetStillOpen())))
	say(m.firstAnswerTime() != "", tone, m.T("The first answer took %s on average.", "Die erste Antwort dauerte %s im Mittel.", m.firstAnswerTime()))
	say(m.answersInTime() != "", tone, m.T("Answers within the deadline: %s.", "Antworten innerhalb der Frist: %s.", m.answersInTime()))
}

func (m *month) ticketList(p *report.Page) {
	p.Add("<h2>Tickets</h2>\n")
	switch {
	case m.ticketsUnknown():
		paragraph(p, "", m.T("The help desk's tickets could not be read, so their number is unknown.", "Die Tickets des Helpdesks ließen sich nicht lesen; ihre Zahl ist daher unbekannt."))
		return
	case !m.hasTickets():
		paragraph(p, "", m.T("No ticket was open in this period.", "In diesem Zeitraum war kein Ticket offen."))
		return
	}

	rows := [][]string{
		{m.T("Opened or reopened", "Eröffnet oder wieder geöffnet"), m.ticketCount(m.tickets.GetOpened())},
		{m.T("Closed", "Geschlossen"), m.ticketCount(m.tickets.GetClosed())},
		{m.T("Still open at the end", "Am Ende noch offen"), m.ticketCount(m.tickets.GetStillOpen())},
		{m.T("Average time to the first answer", "Mittlere Zeit bis zur ersten Antwort"), cmp.Or(m.firstAnswerTime(), dash)},
		{m.T("Answers within the deadline", "Antworten innerhalb der Frist"), cmp.Or(m.answersInTime(), dash)},
	}
	m.table(p, []string{"Tickets", m.T("In this period", "Im Zeitraum")}, rows, 1, len(rows))
	paragraph(p, "aside", when(m.tickets.GetIncomplete(),
		m.T("Not all tickets could be read, so there may have been more.", "Nicht alle Tickets ließen sich lesen; es kann weitere gegeben haben.")))
}
