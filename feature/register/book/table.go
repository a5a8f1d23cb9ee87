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

// Type is the type of a field's value.
type Type string

// The types of fields. Long is text of several lines. Link holds the ID of one row, and Links the
// IDs of any number of rows.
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
	// To is the table whose rows a link field may point to. If it is "", any table is allowed.
	To string
	// Listed fields appear as columns in lists of rows.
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

// TableOf looks a table up by its name or by an alias, such as "licences" or "person".
func TableOf(nameOrAlias string) (Table, error) {
	name := strings.ToLower(nameOrAlias)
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
		notFound := fault.New(fault.Invalid, "the register has no table %.60q", nameOrAlias)
		if suggestion := identity.Nearest(nameOrAlias, TableNames()); suggestion != "" {
			return Table{}, notFound.Try("%s", suggestion)
		}
		return Table{}, notFound.Try("one of %s", strings.Join(TableNames(), ", "))
	}

	leading := []Field{listed(field("name", Text))}
	trailing := []Field{
		choiceField("owner", "team", "provider", "automation"),
		linkField("links", Links, ""),
		field("reference", Text), // the row's ID in another system
		field("note", Long),
	}
	return Table{name, slices.Concat(leading, specific, trailing)}, nil
}

func field(key string, t Type) Field { return Field{Key: key, Type: t} }

func choiceField(key string, choices ...string) Field {
	return Field{Key: key, Type: Choice, Choices: choices}
}

func linkField(key string, t Type, table string) Field { return Field{Key: key, Type: t, To: table} }

func listed(f Field) Field {
	f.Listed = true
	return f
}

func internal(f Field) Field {
	f.Internal = true
	return f
}

// specificFields returns the fields of a table, without the fields that all tables share. It
// returns nil for an unknown table.
func specificFields(table string) []Field {
	switch table {
	case Components:
		return []Field{
			listed(choiceField("kind", "laptop", "desktop", "server", "phone", "tablet", "network device", "printer", "hardware",
				"software", "network application", "service", "cdn", "identity provider", "operation", "other")),
			field("category", Text),
			listed(field("tag", Text)),
			listed(field("serial", Text)),
			field("manufacturer", Text),
			listed(field("model", Text)),
			listed(choiceField("state", "in use", "in stock", "reserved", "to wipe", "ordered", "in repair", "retired", "lost")),
			listed(linkField("holder", Link, People)),
			field("department", Text),
			listed(field("location", Text)),
			linkField("vendor", Link, Vendors),
			linkField("contract", Links, Contracts),
			field("bought", Date),
			field("cost", Money),
			field("warranty_ends", Date),
			linkField("needs", Links, ""),
			field("address", Text), // where users reach the component: HOST:PORT or a URL
			field("job", Text),     // the job that automates the component
			internal(field("device", Text)),
			internal(linkField("loan", Link, Loans)), // the loan under which the component is currently lent
			// The description of the device that a guest's browser has reported, and its date.
			internal(field("browser_report", Text)),
			internal(field("reported", Date)),

			// The fields of the assessment.
			field("critical", Bool),
			field("compatible", Bool),
			linkField("conflicts_with", Links, Components),
			field("manageable", Bool),
			choiceField("automatable", "yes", "partly", "no"),
			field("reachable", Bool),
			internal(field("assessed", Date)),
			// for_model lists the questions that the component answers for all machines of its
			// model.
			internal(field("for_model", Text)),
			internal(field("probe", Text)), // the last test connection from a user's machine

			// The fields of the continuity plan.
			field("backup", Text), // where the backup is, if warren does not make it
			field("update_within", Period),
		}
	case Vendors:
		return []Field{
			listed(field("contact", Text)), listed(field("email", Text)), listed(field("phone", Text)), listed(field("website", Text)),
			field("account", Text), field("engage", Long),
		}
	case Contracts:
		return []Field{
			listed(choiceField("kind", "contract", "licence")),
			listed(linkField("vendor", Link, Vendors)),
			field("manufacturer", Text),
			field("category", Text),
			field("department", Text),
			listed(field("start", Date)),
			field("term_months", Number),
			field("renews_months", Number),
			field("notice", Period),
			listed(field("expires", Date)),
			field("cancelled", Date), // when notice was given
			listed(field("cost", Money)),
			listed(choiceField("billed", "once", "monthly", "quarterly", "half-yearly", "yearly")),
			listed(field("seats", Number)),
			field("program", Text), // the installed programs that use up a seat
			field("maintained", Bool),
			field("service_level", Text),
			field("contact", Text),
			internal(field("fingerprint", Text)), // tells imported licences apart by their keys, which are not stored
		}
	case People:
		return []Field{
			listed(field("email", Text)), listed(field("phone", Text)), listed(field("role", Text)), listed(field("department", Text)),
			listed(field("location", Text)), listed(field("remote_days", Number)), field("emergency", Bool),
		}
	case Loans:
		return []Field{
			listed(linkField("person", Link, People)),
			listed(linkField("component", Link, Components)),
			listed(choiceField("state", "requested", "approved", "declined", "shipped", "received", "returned", "wiped", "lost")),
			listed(field("due", Date)),
			choiceField("method", "pickup", "courier", "vendor"),
			field("address", Long),
			field("tracking", Text),
			internal(field("invite", Text)),
			internal(field("invite_ends", Date)),

			// The day on which the loan reached each state.
			internal(field("requested", Date)), internal(field("approved", Date)), internal(field("declined", Date)), internal(field("shipped", Date)),
			internal(field("received", Date)), internal(field("returned", Date)), internal(field("wiped", Date)), internal(field("lost", Date)),
		}
	case Decisions:
		return []Field{
			listed(choiceField("action", "keep", "replace", "consolidate", "virtualise", "improve remote access", "automate")),
			listed(linkField("about", Links, "")),
			listed(field("responsible", Text)),
			listed(field("due", Date)),
			listed(choiceField("state", "proposed", "approved", "in progress", "done", "rejected")),
			field("reason", Long),
		}
	case Runbooks:
		return []Field{
			listed(linkField("about", Links, "")), listed(field("site", Text)), listed(field("reviewed", Date)), field("text", Long),
			linkField("key_holders", Links, People), field("access", Long), // how to get to the site's hardware
		}
	case Rules: // a rule's name is the role
		return []Field{listed(field("department", Text)), listed(field("laptop", Bool)), listed(field("min_remote_days", Number))}
	}
	return nil
}
