package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/internal/rpc"
	"warren/node/client"
	"warren/node/fault"
)

func newRegister(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "register",
		Short: "Keep what the firm owns, pays for and depends on",
		Long: `Count the rows of the register's tables: components, vendors, contracts (with
licences), people, loans, decisions, runbooks, and the rules for laptops. Every
device is a component without anybody typing. This machine keeps a copy, so the
register can be read while the controllers are down.`,
		Example: "  warren register\n  warren register list components",
		Args:    noArgs,
	}
	customer := a.registerCustomerFlag(cmd)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
		r, err := c.Register.Tables(ctx, &registerv1.TablesRequest{Customer: validText(*customer)})
		if err != nil {
			return err
		}
		a.sayFreshness(r.GetFreshness())
		type tableJSON struct {
			Table string `json:"table"`
			Rows  uint32 `json:"rows"`
			// Fields are the keys of the table's fields.
			Fields []string `json:"fields"`
		}
		all := mapped(r.GetTables(), func(t *registerv1.Table) tableJSON {
			return tableJSON{t.GetName(), t.GetRows(), mapped(t.GetFields(), (*registerv1.Field).GetKey)}
		})
		if a.json {
			// JSON of register.
			return a.printJSON(all)
		}
		return a.table([]string{"TABLE", "ROWS"}, mapped(all, func(t tableJSON) []string { return []string{t.Table, fmt.Sprint(t.Rows)} }))
	})
	cmd.AddCommand(newRegisterList(a), newRegisterSearch(a), newRegisterShow(a), newRegisterSet(a), newRegisterImport(a), newRegisterExport(a))
	cmd.AddCommand(newRegisterHistory(a), newRegisterUndo(a), newRegisterRemove(a, false), newRegisterRemove(a, true))
	return cmd
}

// registerCustomerFlag adds --customer to a command of the register.
func (a *app) registerCustomerFlag(cmd *cobra.Command) *string {
	customer := cmd.Flags().String("customer", "", `a customer's code or name, or "-" for your own firm`)
	_ = cmd.RegisterFlagCompletionFunc("customer", a.completeCustomer) // the flag exists
	return customer
}

// sayFreshness warns where the controllers have not confirmed the rows of an answer.
func (a *app) sayFreshness(f *registerv1.Freshness) {
	switch {
	case f.GetStale() == "":
	case f.GetConfirmed() == 0:
		a.say("This may not be the whole register: %s.", printable(f.GetStale()))
	default:
		at := millis(f.GetConfirmed())
		a.say("This is the copy on this machine, of %s (%s old): %s.", stamp(at), spanWords(max(time.Since(at), time.Second).Round(time.Second)), printable(f.GetStale()))
	}
}

// rowName is the row that the arguments TABLE and ROW name. Either may be missing.
func rowName(args []string, customer string) *registerv1.RowName {
	args = append(slices.Clip(args), "", "")
	return &registerv1.RowName{Table: validText(args[0]), Row: validText(args[1]), Customer: validText(customer)}
}

// completeRow completes the arguments TABLE and ROW.
func (a *app) completeRow(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	switch len(args) {
	case 0:
		return book.TableNames(), cobra.ShellCompDirectiveNoFileComp
	case 1:
		return a.rowNames(cmd.Context(), args[0], typed), cobra.ShellCompDirectiveNoFileComp
	}
	return nil, cobra.ShellCompDirectiveNoFileComp
}

// rowNames returns the names in a table that may complete what was typed.
func (a *app) rowNames(ctx context.Context, table, typed string) []string {
	return askBriefly(ctx, a, func(ctx context.Context, c *client.Local) []string {
		r, _ := c.Register.List(ctx, &registerv1.ListRowsRequest{Table: validText(table), Search: validText(typed), Limit: 200})
		return mapped(r.GetRows(), func(r *registerv1.Row) string { return printable(r.GetName()) })
	})
}

// fieldValues reads arguments of the form FIELD=VALUE.
func fieldValues(args []string) (map[string]string, error) {
	values := map[string]string{}
	for _, arg := range args {
		key, text, ok := strings.Cut(validText(arg), "=")
		if _, twice := values[key]; !ok || twice {
			return nil, fault.New(fault.Invalid, "%.60q is not FIELD=VALUE, or names its field twice", arg).Try("quotes around a value with spaces: 'location=Main Office'")
		}
		values[key] = text
	}
	return values, nil
}

func newRegisterList(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list TABLE",
		Short: "List the rows of a table",
		Example: `  warren register list components --customer acme
  warren register list components --where 'state=in stock' --sort bought
  warren register list contracts --columns name,vendor,notice`,
		Args:      exactArgs("TABLE"),
		ValidArgs: book.TableNames(),
	}
	req := &registerv1.ListRowsRequest{}
	f := cmd.Flags()
	customer := a.registerCustomerFlag(cmd)
	f.StringVar(&req.Search, "search", "", "only rows that have all these words")
	where := f.StringArray("where", nil, "only rows with FIELD=VALUE; may be repeated")
	f.StringVar(&req.Sort, "sort", "", "the field to sort by (default name)")
	f.BoolVar(&req.Descending, "reverse", false, "sort from the largest")
	f.Uint32Var(&req.Limit, "limit", 0, "at most that many rows")
	keys := f.StringSlice("columns", nil, "the fields to show")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) (err error) {
		req.Table = validText(args[0])
		req.Customer = validText(*customer)
		req.Search = validText(req.GetSearch())
		req.Sort = validText(req.GetSort())
		table, err := book.TableOf(req.GetTable())
		if err != nil {
			return err
		}
		if req.Where, err = fieldValues(*where); err != nil {
			return err
		}
		all, err := a.listRows(ctx, c, req)
		switch {
		case err != nil:
			return err
		case a.json:
			// JSON of register list.
			return a.printJSON(nonNil(mapped(all, rowOf)))
		case len(all) == 0 && req.GetSearch() == "" && len(*where) == 0:
			a.say("There are no %s yet. Add one with: %s register set %[1]s name=NAME\nOr bring a spreadsheet: %[2]s register import %[1]s FILE", table.Name, a.self())
			return nil
		case len(all) == 0:
			a.say("No row matches.")
			return nil
		}
		return a.rowTable(table, all, *keys)
	})
	return cmd
}

func (a *app) listRows(ctx context.Context, c *client.Local, req *registerv1.ListRowsRequest) (all []*registerv1.Row, _ error) {
	stream, err := rpc.Open(c.Register.ListAll(ctx, req))
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	var last *registerv1.ListRowsResponse
	for stream.Receive() {
		last = stream.Msg()
		all = append(all, last.GetRows()...)
	}
	if err := stream.Err(); err != nil {
		return nil, fault.FromWire(err)
	}
	a.sayFreshness(last.GetFreshness())
	if int(last.GetTotal()) > len(all) {
		a.say("These are the first %d of %d rows.", len(all), last.GetTotal())
	}
	return all, nil
}

// rowTable shows the chosen fields, or else the listed ones that some row has.
func (a *app) rowTable(table book.Table, all []*registerv1.Row, keys []string) error {
	chosen := len(keys) > 0
	if !chosen {
		keys = []string{"name"}
		if slices.ContainsFunc(all, func(r *registerv1.Row) bool { return r.GetCustomer() != all[0].GetCustomer() }) {
			keys = append(keys, "customer")
		}
		for _, f := range table.Fields[1:] {
			if f.Listed && slices.ContainsFunc(all, func(r *registerv1.Row) bool { return r.GetFields()[f.Key] != "" }) {
				keys = append(keys, f.Key)
			}
		}
	}
	heading := mapped(keys, func(key string) string { return strings.ToUpper(strings.ReplaceAll(key, "_", " ")) })
	rows := append([][]string{heading}, mapped(all, func(r *registerv1.Row) []string {
		own := map[string]string{"id": r.GetId(), "name": r.GetName(), "customer": r.GetCustomer()}
		return mapped(keys, func(key string) string { return dash(oneLine(cmp.Or(own[key], shownField(table, r, key)))) })
	})...)
	// Fewer columns are easier to read than dates and serial numbers in pieces.
	for room := columns(a.out); !chosen && room > 0 && len(rows[0]) > 2 && cutsWords(rows, room); {
		dropColumn(rows, len(rows[0])-1)
	}
	if left := keys[len(rows[0]):]; len(left) > 0 {
		a.say("There is no room for %s; --columns chooses.", strings.Join(left, ", "))
	}
	return a.table(rows[0], rows[1:])
}

// cutsWords reports whether a table has to cut a word of ordinary length to fit.
func cutsWords(rows [][]string, room int) bool {
	const ordinary = 20
	for i, width := range fit(rows, room, 2) {
		if slices.ContainsFunc(rows, func(r []string) bool {
			return slices.ContainsFunc(strings.Fields(r[i]), func(word string) bool { return min(widthOf(word), ordinary) > width })
		}) {
			return true
		}
	}
	return false
}

func newRegisterSearch(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:               "search WORD...",
		Short:             "Find rows of any table, and devices",
		Example:           "  warren register search zofia\n  warren register search SX4410",
		Args:              upTo(100, "WORD"),
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	customer := a.registerCustomerFlag(cmd)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		words := validText(strings.Join(args, " "))
		rows, err := a.listRows(ctx, c, &registerv1.ListRowsRequest{Customer: validText(*customer), Search: words})
		if err != nil {
			return err
		}
		type hitJSON struct {
			// Table is `devices` for a device that was found without a row.
			Table    string `json:"table"`
			ID       string `json:"id"`
			Customer string `json:"customer"`
			Name     string `json:"name"`
		}
		hits := []hitJSON{}
		listed := map[string]bool{}
		for _, r := range rows {
			hits = append(hits, hitJSON{r.GetTable(), r.GetId(), r.GetCustomer(), r.GetName()})
			listed[r.GetFacts().GetDevice()] = true
		}
		// Devices are also found by their addresses and users, and sensors have no row.
		search := &fleetv1.SearchRequest{Query: words}
		if *customer != "" {
			search.Selector = []string{"customer:" + validText(*customer)}
		}
		devices, _ := c.Search.Search(ctx, search) // words that are no search for devices find none
		for _, hit := range devices.GetHits() {
			if d := hit.GetRecord(); !listed[d.GetId()] && !d.GetRevoked() {
				hits = append(hits, hitJSON{"devices", d.GetId(), d.GetCustomer(), d.GetName()})
			}
		}
		switch {
		case a.json:
			// JSON of register search.
			return a.printJSON(hits)
		case len(hits) == 0:
			a.say("No row and no device matches.")
			return nil
		}
		return a.table([]string{"NAME", "TABLE", "CUSTOMER", "ID"}, mapped(hits, func(h hitJSON) []string {
			return []string{oneLine(h.Name), h.Table, dash(h.Customer), h.ID[:min(len(h.ID), len(book.ID(0).String()))]}
		}))
	})
	return cmd
}

// fieldKeys returns the keys of a row's fields: the table's keys in order, then the extra ones.
func fieldKeys(table book.Table, r *registerv1.Row) (keys []string) {
	for _, f := range table.Fields {
		if r.GetFields()[f.Key] != "" {
			keys = append(keys, f.Key)
		}
	}
	return append(keys, slices.DeleteFunc(slices.Sorted(maps.Keys(r.GetFields())), func(key string) bool { return slices.Contains(keys, key) })...)
}
