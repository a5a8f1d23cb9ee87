package due

import (
	"math"
	"time"

	"warren/feature/register/book"
	"warren/feature/register/value"
)

// Contract is the state of a contract or licence on one day. A date that does not exist, or cannot
// be worked out, is zero.
type Contract struct {
	// Ends is the last day of the current term, or of the contract if it was cancelled.
	Ends value.Date
	// Renews says that the contract goes on after Ends unless somebody gives notice.
	Renews bool
	// RenewalUnknown is set if no field says whether the contract renews. Renews is then false.
	RenewalUnknown bool
	// Notice is the next deadline for giving notice. NoticeEnds is the contract's last day if
	// notice is given by then.
	Notice, NoticeEnds value.Date
	// Missed is the notice deadline of the current term, once that deadline has passed.
	Missed value.Date
	// Missing lists the keys of the fields that have to be filled in before a date can be worked
	// out.
	Missing []string

	// Cancelled says that notice was given.
	Cancelled bool
	// Ended says that Ends has passed. Future says that the contract has not started yet.
	Ended, Future bool

	// Yearly is the recurring cost per year, whether or not the contract is running. It is zero for
	// a cost that is paid once. It is also zero if the cost or its billing interval is missing, and
	// then CostUnknown is set.
	Yearly      value.Money
	CostUnknown bool
}

// IsRunning reports whether the contract has begun and is not known to have ended.
func (c Contract) IsRunning() bool { return !c.Ended && !c.Future }

// ContractOf works out the state of a contract on the day today, from the fields of its row.
func ContractOf(f book.Fields, today value.Date) Contract {
	cancelledOn := f.Date("cancelled")
	c := Contract{Cancelled: cancelledOn != 0, Future: f.Date("start") > today}
	c.Yearly, c.CostUnknown = yearlyCost(f)

	renewalMonths, renewalKnown := monthsField(f, "renews_months")
	extra := renewalFieldsOf(f)
	if extra.neverRenews {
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

	// A notice period or an extra field suggests a renewal, even if the length of the later terms
	// is unknown.
	c.Renews = !c.Cancelled && (renewalMonths > 0 || !renewalKnown && (noticeText != "" || extra.renews))
	c.RenewalUnknown = !c.Cancelled && !c.Renews && !renewalKnown && !isPerpetual(f)

	t, missing := termsOf(f, renewalMonths, extra)
	c.Missing = missing
	// A zero start means that the contract has no end, or that its terms cannot be worked out.
	if t.start == 0 {
		return c
	}

	switch {
	// Without a length for later terms, only the first term is known.
	case renewalMonths == 0:
		c.Ends = t.lastDayOf(0)
		if c.Renews {
			c.fillFirstTerm(t, notice, noticeKnown, today)
		}
	// The contract ends with the first term for which the notice came in time.
	case c.Cancelled && noticeKnown:
		c.Ends = t.lastDayOf(t.firstCancellable(cancelledOn, notice))
	// The notice period is unknown, so the recorded expiry is taken as the end.
	case c.Cancelled && f.Date("expires") >= cancelledOn:
		c.Ends = t.lastDayOf(0)
	case c.Cancelled:
		c.Missing = []string{"notice"}
	case !noticeKnown:
		c.Ends = t.lastDayOf(t.termOn(today))
		c.Missing = []string{"notice"}
	default:
		current := t.termOn(today)
		cancellable := t.firstCancellable(today, notice)
		c.Ends = t.lastDayOf(current)
		c.Notice = t.noticeDeadline(cancellable, notice)
		c.NoticeEnds = t.lastDayOf(cancellable)
		if cancellable > current {
			c.Missed = t.noticeDeadline(current, notice)
		}
	}

	c.Ended = c.Ends != 0 && c.Ends < today
	return c
}

// fillFirstTerm fills in the notice dates of a contract that renews for an unknown length of time.
// Only the dates of its first term can be worked out.
func (c *Contract) fillFirstTerm(t terms, notice value.Period, noticeKnown bool, today value.Date) {
	switch deadline := t.noticeDeadline(0, notice); {
	case noticeKnown && deadline >= today:
		c.Notice = deadline
		c.NoticeEnds = c.Ends
		return
	// The first term is over, so the end of the current term is unknown.
	case c.Ends < today:
		c.Ends = 0
	case noticeKnown:
		c.Missed = deadline
	}
	c.Missing = []string{"renews_months"}
}

// monthsField reads a field that holds a number of months. ok is false unless the number is between
// 0 and book.MaxMonths.
func monthsField(f book.Fields, key string) (n int, ok bool) {
	if f.Get(key) == "" {
		return 0, false
	}
	if n, ok = f.Number(key); !ok || n < 0 || n > book.MaxMonths {
		return 0, false
	}
	return n, true
}

// yearlyCost returns the recurring cost per year, and whether the cost or its billing interval is
// unknown.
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

	const maxMinor = math.MaxInt64 >> 22 // This bound keeps the sum over a full register from overflowing.
	isOutOfRange := cost.Minor > maxMinor || cost.Minor < -maxMinor
	if billsPerYear == 0 || cost.Currency == "" || isOutOfRange {
		return value.Money{}, true
	}
	cost.Minor *= billsPerYear
	return cost, false
}

// terms describes the terms of one contract, which are numbered from 0. The end of every term is
// counted from the same start, so that a short month does not shift the later terms.
type terms struct {
	start                      value.Date
	firstMonths, renewalMonths int // the length of the first term, and of each later one
	// overlap is 1 if the terms are derived from a renewal date, and otherwise 0. A renewal date
	// may mean the last day of a term or the first day of the next. Notice deadlines are then set a
	// day earlier, so that they hold either way.
	overlap value.Date
}

// termsOf works out a contract's terms. The result has a zero start if the contract has no end, or
// if fields are lacking. missing lists the keys of those fields.
//
// The field "expires" overrules "start" and "term_months", because people record an extension by
// changing "expires". If that field is empty, a renewal date in an extra field overrules them in
// the same way.
func termsOf(f book.Fields, renewalMonths int, extra renewalFields) (_ terms, missing []string) {
	start := f.Date("start")
	if expires := f.Date("expires"); expires != 0 {
		if start != 0 {
			if months, whole := wholeMonths(start, expires); whole {
				return terms{start: start, firstMonths: months, renewalMonths: renewalMonths}, nil
			}
		}
		// A first term of zero months ends on the day before its start, which is the day of expiry.
		return terms{start: expires + 1, renewalMonths: renewalMonths}, nil
	}

	firstMonths, termKnown := monthsField(f, "term_months")
	// A first term of zero months means that the first term is as long as the later ones.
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
	case f.Get("expires") != "": // the field is set, but holds no valid date
		return terms{}, []string{"expires"}
	// The contract has no end: it is a perpetual licence, or it has neither a term nor a renewal.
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

// wholeMonths returns the length in months of a term from start to lastDay, and whether the term is
// a whole number of months.
func wholeMonths(start, lastDay value.Date) (months int, whole bool) {
	monthly := terms{start: start, renewalMonths: 1}
	months = monthly.termOn(lastDay)
	return months, monthly.lastDayOf(months) == lastDay
}

// isPerpetual reports whether a row is a licence without an end, a term, a notice period or a
// recurring bill.
func isPerpetual(f book.Fields) bool {
	billed := f.Get("billed")
	isBoughtOnce := f.Get("kind") == "licence" && (billed == "" || billed == "once")
	return isBoughtOnce && f.Get("expires") == "" && f.Get("term_months") == "" && f.Get("notice") == ""
}

// lastDayOf returns the last day of a term. It adds the months of all terms up to this one to the
// start, and goes back one day. If the resulting month is too short to have the start's day, the
// term ends on that month's last day.
func (t terms) lastDayOf(term int) value.Date {
	day, clamped := addMonths(t.start, t.firstMonths+term*t.renewalMonths)
	if clamped {
		return day
	}
	return day - 1
}

// noticeDeadline returns the last day on which notice can be given to end the contract with a term.
// It counts the notice period back from the next term's first day, and goes back one more day.
func (t terms) noticeDeadline(term int, notice value.Period) value.Date {
	day, _ := addMonths(t.lastDayOf(term)+1-t.overlap, -notice.Months)
	return day - value.Date(notice.Days) - 1
}

// termOn returns the number of the first term that ends on or after day. t.renewalMonths must not
// be 0.
func (t terms) termOn(day value.Date) int {
	fromYear, fromMonth, _ := t.start.Time().Date()
	year, month, _ := day.Time().Date()
	term := max(0, ((year-fromYear)*12+int(month-fromMonth)-t.firstMonths)/t.renewalMonths)
	for t.lastDayOf(term) < day {
		term++
	}
	return term
}

// firstCancellable returns the number of the first term whose notice deadline is on or after day.
func (t terms) firstCancellable(day value.Date, notice value.Period) int {
	earliest, _ := addMonths(day+value.Date(notice.Days), notice.Months)
	term := max(0, t.termOn(earliest)-1)
	for t.noticeDeadline(term, notice) < day {
		term++
	}
	return term
}

// LastDay returns the last day of a term or a warranty that begins on start.
func LastDay(start value.Date, length value.Period) value.Date {
	return terms{start: start, firstMonths: length.Months}.lastDayOf(0) + value.Date(length.Days)
}

// addMonths adds n months to a date. If the resulting month is too short for the date's day, it
// returns that month's last day, and clamped is true.
func addMonths(d value.Date, n int) (_ value.Date, clamped bool) {
	year, month, day := d.Time().Date()
	if shifted := time.Date(year, month+time.Month(n), day, 0, 0, 0, 0, time.UTC); shifted.Day() == day {
		return value.DateOf(shifted), false
	}
	return value.DateOf(time.Date(year, month+time.Month(n)+1, 0, 0, 0, 0, 0, time.UTC)), true
}
