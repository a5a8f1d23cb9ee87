package book

import (
	"slices"
	"strings"

	"warren/mesh/identity"
	"warren/node/fault"
)

// The names of the tables.
const (
	Components = "components"
	Vendors    = "vendors"
	Contracts  = "contracts"
	People     = "people"
	Loans      = "loans"
	Decisions  = "decisions"
	Runbooks   = "runbooks"
	// Rules say which roles get a laptop.
	Rules = "rules"
)

// TableNames returns the names of all tables, in the order in which they are shown.
func TableNames() []string {
	return []string{Components, Vendors, Contracts, People, Loans, Decisions, Runbooks, Rules}
}

// Type says what a field holds.
type Type string

// The types of fields. Long is text of several lines.
const (
	Text   Type = "text"
	Long   Type = "long"
	Date   Type = "date"
	Money  Type = "money"
	Number Type = "number"
	Period Type = "period"
	Choice Type = "choice"
	Bool   Type = "bool"
	Link   Type = "link"
	Links  Type = "links"
)

// Field describes a column.
type Field struct {
	Key     string
	Type    Type
	Choices []string
	// To is the table that a link field points into. It is empty if any table will do.
	To string
	// Listed fields are the columns of lists.
	Listed bool
	// Internal fields are filled in by warren.
	Internal bool
}

// IsLink reports whether the field holds IDs of rows.
func (f Field) IsLink() bool { return f.Type == Link || f.Type == Links }

// Table describes the fields that warren knows. A row may have further fields, which are called its
// extra fields.
type Table struct {
	Name   string
	Fields []Field
}

// Field returns the description of the field with a key. An unknown key is an extra field, whose
// type is Text.
func (t Table) Field(key string) (_ Field, known bool) {
	if i := slices.IndexFunc(t.Fields, func(f Field) bool { return f.Key == key }); i >= 0 {
		return t.Fields[i], true
	}
	return Field{Key: key, Type: Text}, false
}

// TableOf looks a table up by its name, or by another word that people use for it.
func TableOf(word string) (Table, error) {
	name := strings.ToLower(word)
	switch name {
	case "licences", "licenses", "licence", "license":
		name = Contracts
	case "person":
		name = People
	case "assets":
		name = Components
	default:
		if slices.Contains(TableNames(), name+"s") {
			name += "s"
		}
	}
	specific := specificFields(name)
	if specific == nil {
		missing := fault.New(fault.Invalid, "the register has no table %.60q", word)
		if near := identity.Nearest(word, TableNames()); near != "" {
			return Table{}, missing.Try("%s", near)
		}
		return Table{}, missing.Try("one of %s", strings.Join(TableNames(), ", "))
	}
	first := []Field{listed(plain("name", Text))}
	last := []Field{
		choice("owner", "team", "provider", "automation"),
		link("links", Links, ""),
		plain("reference", Text), // the row's ID in another system
		plain("note", Long),
	}
	return Table{name, slices.Concat(first, specific, last)}, nil
}

func plain(key string, t Type) Field { return Field{Key: key, Type: t} }

func choice(key string, words ...string) Field { return Field{Key: key, Type: Choice, Choices: words} }

func link(key string, t Type, to string) Field { return Field{Key: key, Type: t, To: to} }

func listed(f Field) Field {
	f.Listed = true
	return f
}

func internal(f Field) Field {
	f.Internal = true
	return f
}

// specificFields returns the fields of a table apart from those that every table has, or nil for an
// unknown table.
func specificFields(table string) []Field {
	switch table {
	case Components:
		return []Field{
			listed(choice("kind", "laptop", "desktop", "server", "phone", "tablet", "network device", "printer", "hardware",
				"software", "network application", "service", "cdn", "identity provider", "operation", "other")),
			plain("category", Text),
			listed(plain("tag", Text)),
			listed(plain("serial", Text)),
			plain("manufacturer", Text),
			listed(plain("model", Text)),
			listed(choice("state", "in use", "in stock", "reserved", "to wipe", "ordered", "in repair", "retired", "lost")),
			listed(link("holder", Link, People)),
			plain("department", Text),
			listed(plain("location", Text)),
			link("vendor", Link, Vendors),
			link("contract", Links, Contracts),
			plain("bought", Date),
			plain("cost", Money),
			plain("warranty_ends", Date),
			link("needs", Links, ""),
			plain("address", Text), // where its users reach it: HOST:PORT or a URL
			plain("job", Text),     // the job that automates it
			internal(plain("device", Text)),
			internal(link("loan", Link, Loans)), // the loan under which it is out now
			// What a guest's browser has said about the device, and when.
			internal(plain("browser_report", Text)),
			internal(plain("reported", Date)),

			// The fields of the assessment.
			plain("critical", Bool),
			plain("compatible", Bool),
			link("conflicts_with", Links, Components),
			plain("manageable", Bool),
			choice("automatable", "yes", "partly", "no"),
			plain("reachable", Bool),
			internal(plain("assessed", Date)),
			internal(plain("for_model", Text)),
			internal(plain("probe", Text)), // the last connection from a user's machine

			// The fields of the continuity plan.
			plain("backup", Text), // where its backup is, if warren does not make it
			plain("update_within", Period),
		}
	case Vendors:
		return []Field{
			listed(plain("contact", Text)), listed(plain("email", Text)), listed(plain("phone", Text)), listed(plain("website", Text)),
			plain("account", Text), plain("engage", Long),
		}
	case Contracts:
		return []Field{
			listed(choice("kind", "contract", "licence")),
			listed(link("vendor", Link, Vendors)),
			plain("manufacturer", Text),
			plain("category", Text),
			plain("department", Text),
			listed(plain("start", Date)),
			plain("term_months", Number),
			plain("renews_months", Number),
			plain("notice", Period),
			listed(plain("expires", Date)),
			plain("cancelled", Date), // when notice was given
			listed(plain("cost", Money)),
			listed(choice("billed", "once", "monthly", "quarterly", "half-yearly", "yearly")),
			listed(plain("seats", Number)),
			plain("program", Text), // the installed programs that take a seat
			plain("maintained", Bool),
			plain("service_level", Text),
			plain("contact", Text),
			internal(plain("fingerprint", Text)), // tells imported licences apart by their keys, which are not stored
		}
	case People:
		return []Field{
			listed(plain("email", Text)), listed(plain("phone", Text)), listed(plain("role", Text)), listed(plain("department", Text)),
			listed(plain("location", Text)), listed(plain("remote_days", Number)), plain("emergency", Bool),
		}
	case Loans:
		return []Field{
			listed(link("person", Link, People)),
			listed(link("component", Link, Components)),
			listed(choice("state", "requested", "approved", "declined", "shipped", "received", "returned", "wiped", "lost")),
			listed(plain("due", Date)),
			choice("method", "pickup", "courier", "vendor"),
			plain("address", Long),
			plain("tracking", Text),
			internal(plain("invite", Text)),
			internal(plain("invite_ends", Date)),

			// The day on which the loan reached each state.
			internal(plain("requested", Date)), internal(plain("approved", Date)), internal(plain("declined", Date)), internal(plain("shipped", Date)),
			internal(plain("received", Date)), internal(plain("returned", Date)), internal(plain("wiped", Date)), internal(plain("lost", Date)),
		}
	case Decisions:
		return []Field{
			listed(choice("action", "keep", "replace", "consolidate", "virtualise", "improve remote access", "automate")),
			listed(link("about", Links, "")),
			listed(plain("responsible", Text)),
			listed(plain("due", Date)),
			listed(choice("state", "proposed", "approved", "in progress", "done", "rejected")),
			plain("reason", Long),
		}
	case Runbooks:
		return []Field{
			listed(link("about", Links, "")), listed(plain("site", Text)), listed(plain("reviewed", Date)), plain("text", Long),
			link("key_holders", Links, People), plain("access", Long), // how to get to the site's hardware
		}
	case Rules: // a rule's name is the role
		return []Field{listed(plain("department", Text)), listed(plain("laptop", Bool)), listed(plain("min_remote_days", Number))}
	}
	return nil
}
