package due

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"warren/feature/register/book"
	"warren/feature/register/impact"
	"warren/feature/register/value"
)

// Kind says what happens on an Item's date.
type Kind string

// The kinds of items. Notice is a deadline for giving notice, and Renewal is the last day of a term
// after which the contract renews. A Renewal is listed only if it is too late for notice, or if the
// deadline is unknown. The other kinds are the end of a contract, licence or warranty, and the due
// date of a loan or decision.
const (
	Notice   Kind = "notice"
	Renewal  Kind = "renewal"
	End      Kind = "end"
	Licence  Kind = "licence"
	Warranty Kind = "warranty"
	Loan     Kind = "loan"
	Decision Kind = "decision"
)

const (
	// SoonDays is how many days ahead the alerts look. It is also the default for the list.
	SoonDays = 30
	// lingerDays is how many days the end of a contract, licence or warranty stays listed. Loans
	// and decisions stay until somebody closes them.
	lingerDays = 30
)

// Item is one date of a row.
type Item struct {
	Kind Kind
	Row  *book.Row
	// Date is zero if it is unknown. Missing then lists the keys of the fields that are needed to
	// work the date out.
	Date    value.Date
	Missing []string
	// Contract is nil unless Row is a contract.
	Contract *Contract
}

// Items returns the items that are overdue today, then those that are due up to the day until, and
// last those whose date is unknown. Items of one date are ordered by the row's ID.
func Items(b *book.Book, scope book.Scope, today, until value.Date) (items []Item) {
	add := func(item Item, earliest value.Date) {
		if item.Date == 0 || earliest <= item.Date && item.Date <= until {
			items = append(items, item)
		}
	}

	// An empty field gives no item. A field that cannot be read gives an item with an unknown date.
	addField := func(kind Kind, r *book.Row, key string, earliest value.Date) {
		item := Item{Kind: kind, Row: r, Date: r.Date(key)}
		if item.Date == 0 {
			if r.Get(key) == "" {
				return
			}
			item.Missing = []string{key}
		}
		add(item, earliest)
	}

	for r := range b.RowsIn(scope, "") {
		switch r.Table {
		case book.Contracts:
			for _, item := range contractItems(r, today) {
				add(item, today-lingerDays)
			}
		case book.Components:
			if !impact.IsGone(r) {
				addField(Warranty, r, "warranty_ends", today-lingerDays)
			}
		case book.Loans:
			if state := r.Get("state"); state == "" || state == "shipped" || state == "received" {
				addField(Loan, r, "due", 0)
			}
		case book.Decisions:
			if state := r.Get("state"); state != "done" && state != "rejected" {
				addField(Decision, r, "due", 0)
			}
		}
	}

	slices.SortFunc(items, compareByDate)
	return items
}

// compareByDate orders items by date, with unknown dates last.
func compareByDate(a, b Item) int {
	if (a.Date == 0) != (b.Date == 0) {
		return cmp.Compare(b.Date, a.Date)
	}
	return cmp.Or(cmp.Compare(a.Date, b.Date), cmp.Compare(a.Row.ID, b.Row.ID), cmp.Compare(a.Kind, b.Kind))
}

// contractItems returns the next dates of the contract r, as seen from today.
func contractItems(r *book.Row, today value.Date) (items []Item) {
	c := ContractOf(r.Fields, today)
	endKind := End
	if r.Get("kind") == "licence" {
		endKind = Licence
	}

	switch {
	case c.Renews:
		items = append(items, Item{Notice, r, c.Notice, c.Missing, &c})
		// A renewal gets no item of its own if the next notice deadline follows soon after it.
		if c.Ends != 0 && (c.Notice == 0 || c.Notice > c.Ends+lingerDays+1) {
			items = append(items, Item{Renewal, r, c.Ends, nil, &c})
		}
	// List the end if it is known or if fields for it are missing. A cancelled contract that has
	// ended needs no reminder.
	case c.Missing != nil, c.Ends != 0 && (!c.Cancelled || !c.Ended):
		items = append(items, Item{endKind, r, c.Ends, c.Missing, &c})
	}
	return items
}

// Name returns the name under which lists show the item. A loan without a name takes the name of
// its component.
func (it Item) Name(b *book.Book) string {
	if it.Kind == Loan && it.Row.Get("name") == "" {
		return it.PublicName(b)
	}
	return ShortenName(it.Row.Name())
}

// PublicName is like Name, but never uses a loan's own name, which is often the borrower's. It is
// for alerts and calendar files, from which a person cannot be erased later.
func (it Item) PublicName(b *book.Book) string {
	if it.Kind != Loan {
		return ShortenName(it.Row.Name())
	}
	if component := b.FirstLinked(it.Row, "component"); component != nil {
		return ShortenName(component.Name())
	}
	return it.Row.ID.String()
}

// ShortenName turns a name into one line of at most 100 characters.
func ShortenName(name string) string {
	const maxRunes = 100
	name = strings.Join(strings.Fields(name), " ")
	if utf8.RuneCountInString(name) > maxRunes {
		return string([]rune(name)[:maxRunes-1]) + "…"
	}
	return name
}

// YearlyCosts adds up the yearly costs of the running contracts, by currency. It also counts the
// running contracts whose cost is unknown.
func YearlyCosts(b *book.Book, scope book.Scope, today value.Date) (sums value.Sum, unknown int) {
	for r := range b.RowsIn(scope, book.Contracts) {
		switch c := ContractOf(r.Fields, today); {
		case !c.IsRunning():
		case c.CostUnknown:
			unknown++
		default:
			sums.Add(c.Yearly)
		}
	}
	return sums, unknown
}
