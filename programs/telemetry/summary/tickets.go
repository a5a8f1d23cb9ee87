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

// deskTimeout is how long a summary waits for the help desk.
const deskTimeout = 20 * time.Second

// readTickets asks the help desk for the period's counts. If the desk does not answer, m.tickets
// stays nil, and the report says that the counts are unknown.
func (m *month) readTickets(ctx context.Context, desk Desk, reader string, req *fleetv1.RenderSummaryRequest) {
	ctx, cancel := context.WithTimeout(ctx, deskTimeout)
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

// formatTicketCount formats a count, and marks it as a lower bound if tickets may be missing.
func (m *month) formatTicketCount(n uint32) string {
	switch {
	case !m.tickets.GetIncomplete():
		return fmt.Sprint(n)
	case n == 0:
		return m.T("unknown", "unbekannt")
	}
	return fmt.Sprint("≥\u00a0", n)
}

// meanAnswerTime formats the mean time until a ticket's first answer. It returns "" if no ticket
// got its first answer in the period.
func (m *month) meanAnswerTime() string {
	answers := int64(m.tickets.GetFirstAnswers())
	if answers == 0 {
		return ""
	}
	return m.formatDuration(m.tickets.GetFirstAnswerTime() / answers / 1000)
}

// answersInTime formats how many answers met their deadline, such as "4 of 5". It returns "" if no
// answer was given or due.
func (m *month) answersInTime() string {
	total := m.tickets.GetInTime() + m.tickets.GetLate()
	if m.tickets.GetDeadlinesUnknown() {
		return m.T("unknown", "unbekannt")
	}
	return textIf(total > 0, m.T("%d of %d", "%d von %d", m.tickets.GetInTime(), total))
}

// addTicketReasons adds the verdict's sentences about tickets. The verdict is also the text of the
// report's mail.
func (m *month) addTicketReasons(addIf func(condition bool, tone, sentence string)) {
	t := m.tickets
	addIf(m.ticketsUnknown(), toneUnknown, m.T("The number of tickets is unknown.", "Die Zahl der Tickets ist unbekannt."))
	if !m.hasTickets() {
		return
	}

	tone := toneGood
	switch {
	case t.GetIncomplete() || t.GetDeadlinesUnknown():
		tone = toneUnknown
	case t.GetStillOpen()+t.GetLate() > 0:
		tone = toneRemarks
	}

	addIf(true, tone, m.T("Tickets opened: %s, closed: %s, still open: %s.", "Tickets eröffnet: %s, geschlossen: %s, noch offen: %s.",
		m.formatTicketCount(t.GetOpened()), m.formatTicketCount(t.GetClosed()), m.formatTicketCount(t.GetStillOpen())))
	addIf(m.meanAnswerTime() != "", tone, m.T("The first answer took %s on average.", "Die erste Antwort dauerte %s im Mittel.", m.meanAnswerTime()))
	addIf(m.answersInTime() != "", tone, m.T("Answers within the deadline: %s.", "Antworten innerhalb der Frist: %s.", m.answersInTime()))
}

func (m *month) writeTickets(p *report.Page) {
	p.Add("<h2>Tickets</h2>\n")
	switch {
	case m.ticketsUnknown():
		writeParagraph(p, "", m.T("The help desk's tickets could not be read, so their number is unknown.", "Die Tickets des Helpdesks ließen sich nicht lesen; ihre Zahl ist daher unbekannt."))
		return
	case !m.hasTickets():
		writeParagraph(p, "", m.T("No ticket was open in this period.", "In diesem Zeitraum war kein Ticket offen."))
		return
	}

	rows := [][]string{
		{m.T("Opened or reopened", "Eröffnet oder wieder geöffnet"), m.formatTicketCount(m.tickets.GetOpened())},
		{m.T("Closed", "Geschlossen"), m.formatTicketCount(m.tickets.GetClosed())},
		{m.T("Still open at the end", "Am Ende noch offen"), m.formatTicketCount(m.tickets.GetStillOpen())},
		{m.T("Average time to the first answer", "Mittlere Zeit bis zur ersten Antwort"), cmp.Or(m.meanAnswerTime(), dash)},
		{m.T("Answers within the deadline", "Antworten innerhalb der Frist"), cmp.Or(m.answersInTime(), dash)},
	}
	m.writeTable(p, []string{"Tickets", m.T("In this period", "Im Zeitraum")}, rows, 1, len(rows))
	writeParagraph(p, "aside", textIf(m.tickets.GetIncomplete(),
		m.T("Not all tickets could be read, so there may have been more.", "Nicht alle Tickets ließen sich lesen; es kann weitere gegeben haben.")))
}
