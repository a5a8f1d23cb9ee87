package due

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"warren/feature/register/book"
	"warren/feature/register/value"
)

// addLaterDeadlines adds to items the notice deadlines of the contracts' later terms, up to the day
// until. A calendar file needs them because it is imported once and not fetched again. The function
// adds at most limit deadlines, and counts the rest as omitted. It returns the items sorted.
func addLaterDeadlines(items []Item, until value.Date, limit int) (_ []Item, omitted int) {
	maxLen := len(items) + limit
	for i := 0; i < len(items); i++ { // this also visits the items that it appends
		if item := items[i]; item.Kind == Notice && item.Date != 0 {
			// Look at the contract on the day after this deadline to find the next one. Skip it if
			// there is none up to the day until.
			switch next := ContractOf(item.Row.Fields, item.Date+1); {
			case next.Notice == 0 || next.Notice > until:
			case len(items) >= maxLen:
				omitted++
			default:
				items = append(items, Item{Notice, item.Row, next.Notice, nil, &next})
			}
		}
	}

	slices.SortFunc(items, compareByDate)
	return items, omitted
}

// encodeCalendar returns an iCalendar file (RFC 5545) with an all-day event for each item. Every
// item must have a date. The same rows always give the same bytes. The UID of an event that does
// not recur leaves out the date, so that a calendar program moves the event when the date changes.
func encodeCalendar(b *book.Book, items []Item) []byte {
	const dateLayout, timeLayout = "20060102", "20060102T150405Z"
	var out bytes.Buffer
	write := func(lines ...string) {
		for _, line := range lines {
			writeFolded(&out, line)
		}
	}

	write("BEGIN:VCALENDAR", "VERSION:2.0", "PRODID:-//warren//register//EN", "CALSCALE:GREGORIAN", "X-WR-CALNAME:warren: what is due")
	for _, item := range items {
		uid := fmt.Sprintf("%s-%s", item.Row.ID, item.Kind)
		modifiedAt := time.Unix(0, 0)
		if item.Row.Batch != nil {
			modifiedAt = item.Row.Batch.Time
		}

		title, description := item.eventTexts()
		title += item.PublicName(b)
		if item.Row.Customer != "" {
			title += " (" + item.Row.Customer + ")"
		}

		switch item.Kind { // these kinds recur with each term, so the UID names the term
		case Notice:
			uid += "-" + item.Contract.NoticeEnds.Time().Format(dateLayout)
		case Renewal:
			uid += "-" + item.Date.Time().Format(dateLayout)
		default:
		}

		write("BEGIN:VEVENT", "UID:"+uid+"@warren", "DTSTAMP:"+modifiedAt.UTC().Format(timeLayout), fmt.Sprint("SEQUENCE:", item.Row.Revision),
			"DTSTART;VALUE=DATE:"+item.Date.Time().Format(dateLayout), "DURATION:P1D", "TRANSP:TRANSPARENT", "SUMMARY:"+escapeText(title),
			"DESCRIPTION:"+escapeText(fmt.Sprintf("%swarren register show %s %s", description, item.Row.Table, item.Row.ID)))
		if item.Kind == Notice {
			write("BEGIN:VALARM", "ACTION:DISPLAY", "TRIGGER:-P7D", "DESCRIPTION:"+escapeText(title), "END:VALARM")
		}
		write("END:VEVENT")
	}

	write("END:VCALENDAR")
	return out.Bytes()
}

// eventTexts returns the start of an event's title and the start of its description.
func (it Item) eventTexts() (title, description string) {
	switch it.Kind {
	case Notice:
		return "Last day for notice: ", fmt.Sprintf("With notice it ends on %s. Otherwise it renews.\n", it.Contract.NoticeEnds)
	case Renewal:
		return "Term ends and renews: ", ""
	case End:
		return "Contract ends: ", ""
	case Licence:
		return "Licence expires: ", ""
	case Warranty:
		return "Warranty ends: ", ""
	case Loan:
		return "Loan is due back: ", ""
	default:
		return "Decision is due: ", ""
	}
}

// escapeText returns text as a TEXT value of RFC 5545, section 3.3.11.
func escapeText(text string) string {
	var b strings.Builder
	for _, r := range text {
		switch {
		case r == '\\' || r == ';' || r == ',':
			b.WriteString(`\` + string(r))
		case r == '\n':
			b.WriteString(`\n`)
		case unicode.IsControl(r) || r == '\u2028' || r == '\u2029': // some readers end a line at the last two
			b.WriteByte(' ')
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}

// writeFolded writes a content line, folded into lines of at most 75 bytes. It never splits a
// character (RFC 5545, section 3.1).
func writeFolded(out *bytes.Buffer, line string) {
	for room := 75; len(line) > room; room = 74 {
		for !utf8.RuneStart(line[room]) {
			room--
		}
		out.WriteString(line[:room] + "\r\n ")
		line = line[room:]
	}
	out.WriteString(line + "\r\n")
}
