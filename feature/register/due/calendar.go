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

// withLaterTerms adds the notice deadlines that follow the next one until a day, since a
// calendar is not asked again. It adds at most limit of them, and counts the rest.
func withLaterTerms(items []Item, until value.Date, limit int) (_ []Item, omitted int) {
	for i, most := 0, len(items)+limit; i < len(items); i++ {
		if it := items[i]; it.Kind == Notice && it.Date != 0 {
			switch c := ContractOf(it.Row.Fields, it.Date+1); {
			case c.Notice == 0 || c.Notice > until:
			case len(items) >= most:
				omitted++
			default:
				items = append(items, Item{Notice, it.Row, c.Notice, nil, &c})
			}
		}
	}
	slices.SortFunc(items, byDate)
	return items, omitted
}

// calendar writes items that have a date as all-day events of RFC 5545. The same rows give the
// same bytes. A UID lacks the event's date, so that a calendar moves an event that it has.
func calendar(b *book.Book, items []Item) []byte {
	const day, moment = "20060102", "20060102T150405Z"
	var out bytes.Buffer
	write := func(lines ...string) {
		for _, line := range lines {
			fold(&out, line)
		}
	}
	write("BEGIN:VCALENDAR", "VERSION:2.0", "PRODID:-//warren//register//EN", "CALSCALE:GREGORIAN", "X-WR-CALNAME:warren: what is due")
	for _, it := range items {
		uid, changed := fmt.Sprintf("%s-%s", it.Row.ID, it.Kind), time.Unix(0, 0)
		if it.Row.Batch != nil {
			changed = it.Row.Batch.Time
		}
		title, about := it.words()
		title += it.PublicName(b)
		if it.Row.Customer != "" {
			title += " (" + it.Row.Customer + ")"
		}
		switch it.Kind { // these come again with each term
		case Notice:
			uid += "-" + it.Contract.NoticeEnds.Time().Format(day)
		case Renewal:
			uid += "-" + it.Date.Time().Format(day)
		default:
		}
		write("BEGIN:VEVENT", "UID:"+uid+"@warren", "DTSTAMP:"+changed.UTC().Format(moment), fmt.Sprint("SEQUENCE:", it.Row.Revision),
			"DTSTART;VALUE=DATE:"+it.Date.Time().Format(day), "DURATION:P1D", "TRANSP:TRANSPARENT", "SUMMARY:"+escape(title),
			"DESCRIPTION:"+escape(fmt.Sprintf("%swarren register show %s %s", about, it.Row.Table, it.Row.ID)))
		if it.Kind == Notice {
			write("BEGIN:VALARM", "ACTION:DISPLAY", "TRIGGER:-P7D", "DESCRIPTION:"+escape(title), "END:VALARM")
		}
		write("END:VEVENT")
	}
	write("END:VCALENDAR")
	return out.Bytes()
}

// words are the start of an event's title and of its description.
func (it Item) words() (title, about string) {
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

// escape makes a TEXT value (section 3.3.11).
func escape(text string) string {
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

// fold writes a content line in parts of at most 75 bytes, and splits no character (section 3.1).
func fold(out *bytes.Buffer, line string) {
	for room := 75; len(line) > room; room = 74 {
		for !utf8.RuneStart(line[room]) {
			room--
		}
		out.WriteString(line[:room] + "\r\n ")
		line = line[room:]
	}
	out.WriteString(line + "\r\n")
}
