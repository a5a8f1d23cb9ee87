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
	// Renews says that the contract goes on after Ends unless somebody gives notice.
	Renews bool
	// RenewalUnknown says that no field reports whether the contract renews. Renews is then false.
	RenewalUnknown bool
	// Notice is the next day by which notice can be given, and NoticeEnds the contract's last
	// day if that is done.
	Notice, NoticeEnds value.Date
	// Missed is the notice deadline of the current term, once that deadline has passed.
	Missed value.Date
	// Missing are the keys of the fields without which a date cannot be worked out.
	Missing []string

	// Cancelled says that notice was given.
	Cancelled bool
	// Ended says that Ends has passed, and Future that the start is still to come.
	Ended, Future bool

	// Yearly is the recurring cost of a year, whether or not the contract runs. It is zero for a
	// cost that is paid once. It is also zero if the cost or its interval is missing, and then
	// CostUnknown is set.
	Yearly      value.Money
	CostUnknown bool
}

// Runs reports whether the contract has begun and is not known to have ended.
func (c Contract) Runs() bool { return !c.Ended && !c.Future }

// ContractOf works out where a contract stands on a day, from the fields of its row.
func ContractOf(f book.Fields, today value.Date) Contract {
	cancelled := f.Date("cancelled")
	c := Contract{Cancelled: cancelled != 0, Future: f.Date("start") > today}
	c.Yearly, c.CostUnknown = yearlyCost(f)

	renewalMonths, renewalKnown := monthsField(f, "renews_months")
	extra := renewalFieldsOf(f)
	if extra.never {
		renewalMonths = 0
		renewalKnown = true
	}
	var notice value.Period
	var err error
	noticeText := f.Get("notice")
	if noticeText != "" {
		notice, err = value.ParsePeriod(noticeText)
	}
	noticeKnown := noticeText != "" && err == nil
	// A notice period or an extra field suggests a renewal, even where nobody has said for how long.
	c.Renews = !c.Cancelled && (renewalMonths > 0 || !renewalKnown && (noticeText != "" || extra.renews))
	c.RenewalUnknown = !c.Cancelled && !c.Renews && !renewalKnown && !isPerpetual(f)

	t, missing := termsOf(f, renewalMonths, extra)
	c.Missing = missing
	if t.start == 0 {
		return c
	}
	switch {
	case renewalMonths == 0:
		c.Ends = t.end(0)
		if c.Renews {
			c.fillFirstTerm(t, notice, noticeKnown, today)
		}
	case c.Cancelled && noticeKnown:
		c.Ends = t.end(t.firstCancellable(cancelled, notice))
	case c.Cancelled && f.Date("expires") >= cancelled:
		c.Ends = t.end(0)
	case c.Cancelled:
		c.Missing = []string{"notice"}
	case !noticeKnown:
		c.Ends = t.end(t.termOn(today))
		c.Missing = []string{"notice"}
	default:
		current := t.termOn(today)
		cancellable := t.firstCancellable(today, notice)
		c.Ends = t.end(current)
		c.Notice = t.deadline(cancellable, notice)
		c.NoticeEnds = t.end(cancellable)
		if cancellable > current {
			c.Missed = t.deadline(current, notice)
		}
	}
	c.Ended = c.Ends != 0 && c.Ends < today
	return c
}

// fillFirstTerm completes a contract that renews for an unknown time, so that only the dates of its
// first term can be worked out.
func (c *Contract) fillFirstTerm(t terms, notice value.Period, noticeKnown bool, today value.Date) {
	switch deadline := t.deadline(0, notice); {
	case noticeKnown && deadline >= today:
		c.Notice = deadline
		c.NoticeEnds = c.Ends
		return
	case c.Ends < today:
		c.Ends = 0
	case noticeKnown:
		c.Missed = deadline
	}
	c.Missing = []string{"renews_months"}
}

// monthsField reads a field that counts months. ok is false unless it holds a number from 0 to
// book.MaxMonths.
func monthsField(f book.Fields, key string) (n int, ok bool) {
	if f.Get(key) == "" {
		return 0, false
	}
	if n, ok = f.Number(key); !ok || n < 0 || n > book.MaxMonths {
		return 0, false
	}
	return n, true
}

// yearlyCost returns the recurring cost of a year, and whether the cost or its interval is unknown.
func yearlyCost(f book.Fields) (_ value.Money, unknown bool) {
	cost := f.Money("cost")
	var billsPerYear int64
	switch f.Get("billed") {
	case "once":
		return value.Money{}, false
	case "monthly":
		billsPerYear = 12
	case "quarterly":
		billsPerYear = 4
	case "half-yearly":
		billsPerYear = 2
	case "yearly":
		billsPerYear = 1
	}
	const maxMinor = math.MaxInt64 >> 22 // so that the sum of a full register cannot overflow
	isOutOfRange := cost.Minor > maxMinor || cost.Minor < -maxMinor
	if billsPerYear == 0 || cost.Currency == "" || isOutOfRange {
		return value.Money{}, true
	}
	cost.Minor *= billsPerYear
	return cost, false
}

// terms describes the terms of one contract, which are numbered from 0. All are counted from the
// same start, so that a short month does not shift the later terms.
type terms struct {
	start                      value.Date
	firstMonths, renewalMonths int // the length of the first term, and of each later one
	// overlap is 1 if a term's end comes from a renewal date, which may also be the next term's
	// first day. Notice deadlines are then a day earlier, so that they hold either way.
	overlap value.Date
}

// termsOf works out a contract's terms. The result has no start if the contract has no end, or
// lacks the fields that missing names. The field expires overrules the start and the term, since
// that is how an extension is written down. Without it, a renewal date in an extra field does the
// same.
func termsOf(f book.Fields, renewalMonths int, extra renewalFields) (_ terms, missing []string) {
	start := f.Date("start")
	if expires := f.Date("expires"); expires != 0 {
		if start != 0 {
			if months, whole := wholeMonths(start, expires); whole {
				return terms{start: start, firstMonths: months, renewalMonths: renewalMonths}, nil
			}
		}
		// A first term of no months ends on the day before its start.
		return terms{start: expires + 1, renewalMonths: renewalMonths}, nil
	}
	firstMonths, termKnown := monthsField(f, "term_months")
	if termKnown && firstMonths == 0 {
		firstMonths = renewalMonths
	}
	if extra.date != 0 && f.Get("expires") == "" {
		if termKnown && start != 0 {
			if months, whole := wholeMonths(start, extra.date-1); whole {
				return terms{start: start, firstMonths: months, renewalMonths: renewalMonths}, nil
			}
		}
		return terms{start: extra.date + 1, renewalMonths: renewalMonths, overlap: 1}, nil
	}
	perpetual := renewalMonths == 0 && isPerpetual(f)
	switch {
	case f.Get("expires") != "": // it cannot be read
		return terms{}, []string{"expires"}
	case perpetual && !extra.mentioned, termKnown && firstMonths == 0:
		return terms{}, nil
	case start == 0:
		missing = append(missing, "start")
	}
	if !termKnown {
		missing = append(missing, "term_months")
	}
	if missing != nil {
		return terms{}, missing
	}
	return terms{start: start, firstMonths: firstMonths, renewalMonths: renewalMonths}, nil
}

// wholeMonths returns the length in months of a term from start to lastDay, and whether that is
// a whole number of months.
func wholeMonths(start, lastDay value.Date) (months int, whole bool) {
	monthly := terms{start: start, renewalMonths: 1}
	months = monthly.termOn(lastDay)
	return months, monthly.end(months) == lastDay
}

// isPerpetual reports whether a row is a licence without an end, a term, a notice period or a
// recurring bill.
func isPerpetual(f book.Fields) bool {
	billed := f.Get("billed")
	isBoughtOnce := f.Get("kind") == "licence" && (billed == "" || billed == "once")
	return isBoughtOnce && f.Get("expires") == "" && f.Get("term_months") == "" && f.Get("notice") == ""
}

// end returns the last day of a term. That is the day before the start plus all the months so far,
// or the last day of that month if the month is too short.
func (t terms) end(term int) value.Date {
	day, short := addMonths(t.start, t.firstMonths+term*t.renewalMonths)
	if short {
		return day
	}
	return day - 1
}

// deadline returns the last day for notice to the end of a term. That is the day before the next
// term's first day minus the notice period.
func (t terms) deadline(term int, notice value.Period) value.Date {
	day, _ := addMonths(t.end(term)+1-t.overlap, -notice.Months)
	return day - value.Date(notice.Days) - 1
}

// termOn returns the first term that has not ended before a day. t.renewalMonths must not be 0.
func (t terms) termOn(day value.Date) int {
	fromYear, fromMonth, _ := t.start.Time().Date()
	year, month, _ := day.Time().Date()
	term := max(0, ((year-fromYear)*12+int(month-fromMonth)-t.firstMonths)/t.renewalMonths)
	for t.end(term) < day {
		term++
	}
	return term
}

// firstCancellable returns the first term to whose end notice can still be given on a day.
func (t terms) firstCancellable(day value.Date, notice value.Period) int {
	earliest, _ := addMonths(day+value.Date(notice.Days), notice.Months)
	term := max(0, t.termOn(earliest)-1)
	for t.deadline(term, notice) < day {
		term++
	}
	return term
}

// LastDay returns the last day of a term or a warranty that begins on start.
func LastDay(start value.Date, length value.Period) value.Date {
	return terms{start: start, firstMonths: length.Months}.end(0) + value.Date(length.Days)
}

// addMonths adds n months to a date. If the resulting month is too short for the day, it returns
// that month's last day, and short is true.
func addMonths(d value.Date, n int) (_ value.Date, short bool) {
	year, month, day := d.Time().Date()
	if to := time.Date(year, month+time.Month(n), day, 0, 0, 0, 0, time.UTC); to.Day() == day {
		return value.DateOf(to), false
	}
	return value.DateOf(time.Date(year, month+time.Month(n)+1, 0, 0, 0, 0, 0, time.UTC)), true
}
