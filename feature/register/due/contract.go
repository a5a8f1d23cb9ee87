package due

import (
	"math"
	"time"

	"warren/feature/register/book"
	"warren/feature/register/value"
)

// Contract is where a contract or licence stands on one day. A date that does not exist, or
// cannot be worked out, is zero.
type Contract struct {
	// Ends is the last day of the current term, or of the contract if it was cancelled.
	Ends value.Date
	// Renews says that it goes on after Ends unless somebody gives notice.
	Renews bool
	// RenewalUnknown says that no field tells whether it renews. Renews is then false.
	RenewalUnknown bool
	// Notice is the next day by which notice can be given, and NoticeEnds the contract's last
	// day if that is done.
	Notice, NoticeEnds value.Date
	// Missed is the deadline for the current term, once it has passed.
	Missed value.Date
	// Missing are the keys of the fields without which a date cannot be worked out.
	Missing []string

	// Cancelled says that notice was given.
	Cancelled bool
	// Ended says that Ends has passed, and Future that the start is still to come.
	Ended, Future bool

	// Yearly is the recurring cost of a year, whether or not the contract runs. It is zero for
	// what is paid once, and where CostUnknown says that the cost or its interval is missing.
	Yearly      value.Money
	CostUnknown bool
}

// Runs tells whether the contract has begun and is not known to have ended.
func (c Contract) Runs() bool { return !c.Ended && !c.Future }

// ContractOf works out a row of the table of contracts.
func ContractOf(f book.Fields, today value.Date) Contract {
	cancelled := f.Date("cancelled")
	c := Contract{Cancelled: cancelled != 0, Future: f.Date("start") > today}
	c.Yearly, c.CostUnknown = yearly(f)

	renewal, renewalKnown := months(f, "renews_months")
	extra := renewalFieldsOf(f)
	if extra.never {
		renewal = 0
		renewalKnown = true
	}
	notice, err := value.Period{}, error(nil)
	text := f.Get("notice")
	if text != "" {
		notice, err = value.ParsePeriod(text)
	}
	noticeKnown := text != "" && err == nil
	// A notice period or an extra field suggests a renewal, even where nobody has said for how long.
	c.Renews = !c.Cancelled && (renewal > 0 || !renewalKnown && (text != "" || extra.renews))
	c.RenewalUnknown = !c.Cancelled && !c.Renews && !renewalKnown && !isPerpetual(f)

	t, missing := termsOf(f, renewal, extra)
	c.Missing = missing
	if t.start == 0 {
		return c
	}
	switch {
	case renewal == 0:
		c.Ends = t.end(0)
		if c.Renews {
			c.firstTermOnly(t, notice, noticeKnown, today)
		}
	case c.Cancelled && noticeKnown:
		c.Ends = t.end(t.open(cancelled, notice))
	case c.Cancelled && f.Date("expires") >= cancelled:
		c.Ends = t.end(0)
	case c.Cancelled:
		c.Missing = []string{"notice"}
	case !noticeKnown:
		c.Ends, c.Missing = t.end(t.on(today)), []string{"notice"}
	default:
		current, open := t.on(today), t.open(today, notice)
		c.Ends = t.end(current)
		c.Notice = t.deadline(open, notice)
		c.NoticeEnds = t.end(open)
		if open > current {
			c.Missed = t.deadline(current, notice)
		}
	}
	c.Ended = c.Ends != 0 && c.Ends < today
	return c
}

// firstTermOnly fills in a contract that renews for an unknown time.
func (c *Contract) firstTermOnly(t terms, notice value.Period, noticeKnown bool, today value.Date) {
	switch deadline := t.deadline(0, notice); {
	case noticeKnown && deadline >= today:
		c.Notice, c.NoticeEnds = deadline, c.Ends
		return
	case c.Ends < today:
		c.Ends = 0
	case noticeKnown:
		c.Missed = deadline
	}
	c.Missing = []string{"renews_months"}
}

// months reads a field that counts months, of at most a hundred years.
func months(f book.Fields, key string) (n int, ok bool) {
	if f.Get(key) == "" {
		return 0, false
	}
	if n, ok = f.Number(key); !ok || n < 0 || n > 1200 {
		return 0, false
	}
	return n, true
}

func yearly(f book.Fields) (_ value.Money, unknown bool) {
	cost, times := f.Money("cost"), int64(0)
	switch f.Get("billed") {
	case "once":
		return value.Money{}, false
	case "monthly":
		times = 12
	case "quarterly":
		times = 4
	case "half-yearly":
		times = 2
	case "yearly":
		times = 1
	}
	const most = math.MaxInt64 >> 22 // so that the sum of a full register cannot overflow
	if times == 0 || cost.Currency == "" || cost.Minor > most || cost.Minor < -most {
		return value.Money{}, true
	}
	cost.Minor *= times
	return cost, false
}

// terms are those of one contract, numbered from 0. All are counted from the same start, so
// that a short month does not shift the later ones.
type terms struct {
	start          value.Date
	first, renewal int // months
	// overlap is 1 where a term's end is a renewal date, which may be the next term's first day.
	// Notice deadlines are then a day earlier, so that they hold either way.
	overlap value.Date
}

// termsOf has no start for a contract without an end, and for one that lacks fields. A typed
// end overrules start and term, since it is how an extension is written down. A renewal date
// stands in for it.
func termsOf(f book.Fields, renewal int, extra renewalFields) (_ terms, missing []string) {
	start := f.Date("start")
	if expires := f.Date("expires"); expires != 0 {
		if start != 0 {
			if t := (terms{start: start, renewal: 1}); t.end(t.on(expires)) == expires {
				return terms{start: start, first: t.on(expires), renewal: renewal}, nil
			}
		}
		return terms{start: expires + 1, renewal: renewal}, nil
	}
	first, known := months(f, "term_months")
	if known && first == 0 {
		first = renewal
	}
	if extra.date != 0 && f.Get("expires") == "" {
		if t := (terms{start: start, renewal: 1}); known && start != 0 && t.end(t.on(extra.date-1)) == extra.date-1 {
			return terms{start: start, first: t.on(extra.date - 1), renewal: renewal}, nil
		}
		return terms{start: extra.date + 1, renewal: renewal, overlap: 1}, nil
	}
	perpetual := renewal == 0 && isPerpetual(f)
	switch {
	case f.Get("expires") != "":
		return terms{}, []string{"expires"}
	case perpetual && !extra.mentioned, known && first == 0:
		return terms{}, nil
	case start == 0:
		missing = append(missing, "start")
	}
	if !known {
		missing = append(missing, "term_months")
	}
	if missing != nil {
		return terms{}, missing
	}
	return terms{start: start, first: first, renewal: renewal}, nil
}

// isPerpetual tells whether a row is a licence without an end, a term, a notice period or a recurring bill.
func isPerpetual(f book.Fields) bool {
	billed := f.Get("billed")
	return f.Get("kind") == "licence" && (billed == "" || billed == "once") && f.Get("expires") == "" && f.Get("term_months") == "" && f.Get("notice") == ""
}

// end is the last day of a term: the day before the start plus the months so far, or the last
// day of that month if it is too short.
func (t terms) end(term int) value.Date {
	day, short := addMonths(t.start, t.first+term*t.renewal)
	if short {
		return day
	}
	return day - 1
}

// deadline is the day before the next term's first day minus the notice period.
func (t terms) deadline(term int, notice value.Period) value.Date {
	day, _ := addMonths(t.end(term)+1-t.overlap, -notice.Months)
	return day - value.Date(notice.Days) - 1
}

// on is the first term that has not ended before a day. It needs a renewal.
func (t terms) on(day value.Date) int {
	fromYear, fromMonth, _ := t.start.Time().Date()
	year, month, _ := day.Time().Date()
	term := max(0, ((year-fromYear)*12+int(month-fromMonth)-t.first)/t.renewal)
	for t.end(term) < day {
		term++
	}
	return term
}

// open is the first term to whose end notice can still be given on a day.
func (t terms) open(day value.Date, notice value.Period) int {
	earliest, _ := addMonths(day+value.Date(notice.Days), notice.Months)
	term := max(0, t.on(earliest)-1)
	for t.deadline(term, notice) < day {
		term++
	}
	return term
}

// LastDay returns the last day of a term or a warranty that begins on start.
func LastDay(start value.Date, length value.Period) value.Date {
	return terms{start: start, first: length.Months}.end(0) + value.Date(length.Days)
}

// addMonths stops at the last day of a month that is too short, and says so.
func addMonths(d value.Date, n int) (_ value.Date, short bool) {
	year, month, day := d.Time().Date()
	if to := time.Date(year, month+time.Month(n), day, 0, 0, 0, 0, time.UTC); to.Day() == day {
		return value.DateOf(to), false
	}
	return value.DateOf(time.Date(year, month+time.Month(n)+1, 0, 0, 0, 0, 0, time.UTC)), true
}
