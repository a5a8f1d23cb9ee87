package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/value"
	"warren/node/client"
)

type rowJSON struct {
	ID       string `json:"id"`
	Customer string `json:"customer"`
	// Fields leaves out the empty fields. A value is text, a number, a boolean, a date such as `2020-08-01`, or
	// an amount such as `{"amount": "189.00", "currency": "GBP"}`. A link has its row's name, and a field for
	// several links has a list of names.
	Fields map[string]any `json:"fields"`
	// Links has the IDs of the linked rows, by field.
	Links    map[string][]string `json:"links"`
	Table    string              `json:"table"`
	Revision uint32              `json:"revision"`
	// Automatic says that nobody has typed the row.
	Automatic bool `json:"automatic"`
	// Facts has what a component's device reports, and is null for other rows. Its optional keys are there where
	// they are known.
	Facts *factsJSON `json:"facts"`
}

type factsJSON struct {
	// Device is the device's ID.
	Device       string    `json:"device"`
	Name         string    `json:"name"`
	State        string    `json:"state"`
	Kind         string    `json:"kind,omitempty"`
	Serial       string    `json:"serial,omitempty"`
	Manufacturer string    `json:"manufacturer,omitempty"`
	Model        string    `json:"model,omitempty"`
	OS           string    `json:"os,omitempty"`
	Holder       string    `json:"holder,omitempty"`
	LastContact  time.Time `json:"last_contact,omitzero"`
}

type moneyJSON struct {
	// Amount is a decimal number such as `108.00`.
	Amount   string `json:"amount"`
	Currency string `json:"currency"`
}

// moneyOf is nil for text that is no amount.
func moneyOf(text string) *moneyJSON {
	m, err := value.ParseMoney(text)
	if err != nil {
		return nil
	}
	return &moneyJSON{m.Amount(), m.Currency}
}

func rowOf(r *registerv1.Row) rowJSON {
	out := rowJSON{r.GetId(), r.GetCustomer(), map[string]any{}, map[string][]string{}, r.GetTable(), r.GetRevision(), r.GetAutomatic(), nil}
	table, _ := book.TableOf(r.GetTable())
	for key, text := range r.GetFields() {
		out.Fields[key] = text
		switch f, _ := table.Field(key); f.Type {
		case book.Money:
			if m := moneyOf(text); m != nil {
				out.Fields[key] = m
			}
		case book.Number:
			if n, err := strconv.Atoi(text); err == nil {
				out.Fields[key] = n
			}
		case book.Bool:
			out.Fields[key] = text == "yes"
		case book.Link, book.Links:
			ids, names := linked(r, key)
			delete(out.Fields, key)
			if len(ids) > 0 {
				out.Links[key] = ids
				out.Fields[key] = names
				if f.Type == book.Link {
					out.Fields[key] = names[0]
				}
			}
		default:
		}
	}
	if f := r.GetFacts(); f != nil {
		out.Facts = &factsJSON{
			f.GetDevice(), f.GetName(), f.GetState(), f.GetKind(), f.GetSerial(), f.GetManufacturer(), f.GetModel(), f.GetOs(), f.GetHolder(), millis(f.GetLastContact()),
		}
	}
	return out
}

// linked returns the rows that a field links to, without those that are gone or hidden.
func linked(r *registerv1.Row, key string) (ids, names []string) {
	for id := range strings.FieldsSeq(r.GetFields()[key]) {
		if name := r.GetNames()[id]; name != "" {
			ids = append(ids, id)
			names = append(names, name)
		}
	}
	return ids, names
}

// shownField gives links by the names of their rows.
func shownField(table book.Table, r *registerv1.Row, key string) string {
	if f, _ := table.Field(key); f.IsLink() {
		_, names := linked(r, key)
		return strings.Join(names, ", ")
	}
	return r.GetFields()[key]
}

func newRegisterShow(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "show TABLE ROW",
		Short: "Show a row, with its facts and what links to it",
		Long: `Show a row. ROW is its ID, name, asset tag, serial number or e-mail address.
What its device reports stands beside what was typed. With --impact, show what
stops if it fails and what it needs; TABLE may then be left out.`,
		Example:           "  warren register show components lt-042\n  warren register show --impact 'Example Telecom'",
		ValidArgsFunction: a.completeRow,
	}
	customer := a.registerCustomerFlag(cmd)
	impact := cmd.Flags().Bool("impact", false, "show what stops if it fails")
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if *impact && len(args) == 1 {
			return nil
		}
		return exactArgs("TABLE", "ROW")(cmd, args)
	}
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		if *impact {
			return a.showImpact(ctx, c, args, *customer)
		}
		return a.showRow(ctx, c, rowName(args, *customer))
	})
	return cmd
}

func (a *app) showRow(ctx context.Context, c *client.Local, name *registerv1.RowName) error {
	r, err := c.Register.Get(ctx, &registerv1.GetRowRequest{Name: name})
	if err != nil {
		return err
	}
	a.sayFreshness(r.GetFreshness())
	type backlinkJSON struct {
		Table string `json:"table"`
		ID    string `json:"id"`
		Name  string `json:"name"`
		Field string `json:"field"`
	}
	links := mapped(r.GetBacklinks(), func(l *registerv1.Backlink) backlinkJSON {
		return backlinkJSON{l.GetRow().GetTable(), l.GetRow().GetId(), l.GetRow().GetName(), l.GetKey()}
	})
	if int(r.GetTotalBacklinks()) > len(links) {
		a.say("%d rows link to it, and %d of them are shown. For all: %s register list TABLE --where FIELD=%s", r.GetTotalBacklinks(), len(links), a.self(), r.GetRow().GetId())
	}
	term, termLines, err := contractTerm(ctx, c, r.GetRow())
	if err != nil {
		return err
	}
	seats, err := seatsOfRow(ctx, c, r.GetRow())
	if err != nil {
		return err
	}
	if a.json {
		// JSON of register show.
		return a.printJSON(struct {
			rowJSON
			// LinkedFrom lists the rows that link to this one, each with the field that has the link.
			LinkedFrom []backlinkJSON `json:"linked_from"`
			// Term is there for a contract.
			Term *termJSON `json:"term,omitempty"`
			// Seats is there for a licence. An unknown number in it is null.
			Seats *seatsJSON `json:"seats,omitempty"`
		}{rowOf(r.GetRow()), nonNil(links), term, seats})
	}
	lines := slices.Concat(rowLines(r.GetRow()), termLines, seats.lines())
	for _, l := range links {
		lines = append(lines, []string{"linked from", fmt.Sprintf("%s (%s, %s)", oneLine(l.Name), l.Table, l.Field)})
	}
	return writeLines(a.out, layOut(lines, columns(a.out)))
}

// rowLines are a row's fields, with each fact beside the value that it differs from.
func rowLines(r *registerv1.Row) [][]string {
	table, _ := book.TableOf(r.GetTable())
	f := r.GetFacts()
	lines := [][]string{{"id", r.GetId()}}
	if r.GetCustomer() != "" {
		lines = append(lines, []string{"customer", r.GetCustomer()})
	}
	facts := [][]string{{"serial", f.GetSerial()}, {"manufacturer", f.GetManufacturer()}, {"model", f.GetModel()}, {"os", f.GetOs()}, {"holder", f.GetHolder()}}
	for _, key := range fieldKeys(table, r) {
		text := cmp.Or(shownField(table, r, key), "(a row that is gone or hidden)")
		for _, fact := range facts {
			if fact[0] == key {
				if fact[1] != "" && book.Fold(fact[1]) != book.Fold(text) {
					text += " (the device says: " + fact[1] + ")"
				}
				fact[1] = ""
			}
		}
		if key == "device" && f != nil {
			continue
		}
		for line := range strings.SplitSeq(text, "\n") {
			lines = append(lines, []string{key, line})
			key = ""
		}
	}
	if f != nil {
		lines = append(lines, []string{"device", f.GetName() + ", " + f.GetState()})
	}
	if f.GetLastContact() != 0 {
		lines = append(lines, []string{"last contact", stamp(millis(f.GetLastContact()))})
	}
	for _, fact := range facts {
		if fact[1] != "" {
			lines = append(lines, []string{fact[0], fact[1] + " (from the device)"})
		}
	}
	if r.GetAutomatic() {
		return append(lines, []string{"revision", "none: nothing was typed about this device"})
	}
	return append(lines, []string{"revision", fmt.Sprintf("%d, by %s, %s", r.GetRevision(), r.GetAuthor(), stamp(millis(r.GetTime())))})
}
