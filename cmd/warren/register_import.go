package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/sheet"
	"warren/internal/rpc"
	"warren/node/client"
	"warren/node/fault"
)

func newRegisterImport(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "import TABLE FILE",
		Short: "Add and update rows from a CSV file or an xlsx workbook",
		Long: `Add and update rows from a spreadsheet, or from an export of Snipe-IT, GLPI,
ITFlow, NetBox, Intune or Lansweeper. FILE may be - for standard input.

Known headings find their fields, and other columns become extra fields.
One that may bear on cost, term, renewal, state or holder is then named in the
notes. Passwords and licence keys are left out. A line updates the row with its
ID, asset tag, serial number or e-mail address; one with none of these goes by
its name, unless it is another contract of that name. An empty cell changes
nothing, and neither does the same file again.

On a terminal it shows a preview and asks. Where the file leaves the order of
dates or the currency open, it writes nothing and says which flag it needs.
Lines that are held back are named, and the others are imported. The exit code
is then 0, or 2 with --strict. "warren register undo" takes a whole import back.`,
		Example: `  warren register import components inventory.xlsx --customer acme --dry-run
  warren register import contracts licences.csv --dates mdy --currency USD
  warren register import people staff.csv --map 'Cost centre=department'`,
		Args: exactArgs("TABLE", "FILE"),
		ValidArgsFunction: func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			if len(args) == 0 {
				return book.TableNames(), cobra.ShellCompDirectiveNoFileComp
			}
			return nil, cobra.ShellCompDirectiveDefault
		},
	}
	req := &registerv1.ImportRequest{}
	f := cmd.Flags()
	customer := a.registerCustomerFlag(cmd)
	f.StringVar(&req.Dates, "dates", "", "dmy or mdy: the order in dates such as 03/04/2026")
	f.StringVar(&req.Currency, "currency", "", "the currency of amounts for which the file names none")
	f.StringVar(&req.Sheet, "sheet", "", "the workbook's sheet (default the one with the list)")
	columns := f.StringArray("map", nil, "HEADING=FIELD, or HEADING=- to leave it out; may be repeated")
	dry := f.Bool("dry-run", false, "only show the preview")
	strict := f.Bool("strict", false, "exit with 2 if a line is held back; the other lines are still imported")
	for flag, words := range map[string][]string{"dates": {"dmy", "mdy"}, "currency": {"EUR", "USD", "GBP", "CHF"}, "sheet": nil, "map": nil} {
		_ = cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp)) // the flag exists
	}
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		req.Table = validText(args[0])
		req.Customer = validText(*customer)
		req.Columns = map[string]string{}
		req.Dates = validText(req.GetDates())
		req.Currency = validText(req.GetCurrency())
		req.Sheet = validText(req.GetSheet())
		for _, arg := range mapped(*columns, validText) {
			i := strings.LastIndex(arg, "=")
			if _, twice := req.GetColumns()[arg[:max(i, 0)]]; i < 1 || twice {
				return fault.New(fault.Invalid, "%.60q is not HEADING=FIELD, or names its heading twice", arg).Try("--map 'Bought on=bought'")
			}
			req.Columns[arg[:i]] = arg[i+1:]
		}
		data, err := a.readSpreadsheet(args[1])
		if err != nil {
			return err
		}
		v, err := a.importRows(ctx, c, req, data, *dry)
		if held := v.GetHeldBack(); err == nil && *strict && held > 0 {
			return fault.New(fault.Invalid, "the import has held back %s", count(uint64(held), "line")).
				Because("held-back").Try("correct what is named, and import the file again")
		}
		return err
	})
	return cmd
}

func (a *app) readSpreadsheet(path string) (data []byte, err error) {
	file := a.in
	if path != "-" {
		if file, err = os.Open(path); err == nil {
			defer file.Close()
		}
	}
	if err == nil {
		data, err = io.ReadAll(io.LimitReader(file, sheet.MaxBytes+1)) // the node refuses more
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fault.New(fault.NotFound, "there is no file %q", path).Try("the path of a CSV file or an xlsx workbook")
	case err != nil:
		return nil, fault.New(fault.Invalid, "the file cannot be read: %w", err).Try("the path of a CSV file or an xlsx workbook")
	}
	return data, nil
}

// importRows imports a file, prints the result, and gives it.
func (a *app) importRows(ctx context.Context, c *client.Local, req *registerv1.ImportRequest, data []byte, dry bool) (*registerv1.ImportPreview, error) {
	asks := !dry && !a.yes && a.interactive()
	req.DryRun = dry || asks
	v, change, err := a.sendImport(ctx, c, req, data)
	if err != nil {
		return nil, err
	}
	a.sayFreshness(v.GetFreshness())
	if asks && v.GetAdded()+v.GetChanged() > 0 {
		if err := printImport(a.err, v, true); err != nil {
			return nil, err
		}
		if err := a.confirm("Import this?"); err != nil {
			return nil, err
		}
		req.DryRun = false
		if v, change, err = a.sendImport(ctx, c, req, data); err != nil {
			return nil, err
		}
	} else if !a.json {
		if err := printImport(a.out, v, dry); err != nil {
			return nil, err
		}
	}
	allHeld := slices.IndexFunc(v.GetNotes(), isAllHeld)
	switch {
	case a.json:
		// JSON of register import.
		return v, a.printJSON(importOf(v, change, dry))
	case allHeld >= 0:
		reason := printable(v.GetNotes()[allHeld].GetReason())
		a.say("%s%s.", strings.ToUpper(reason[:1]), reason[1:])
	case dry:
		a.say("Nothing was written, because of --dry-run.")
	case change == "":
		a.say("Nothing was changed.")
	default:
		a.say("Imported %s. To take it back: %s register undo %s", count(uint64(v.GetAdded()+v.GetChanged()), "row"), a.self(), change)
	}
	return v, nil
}

// isAllHeld knows the note that says what to do about a file of which every line is held back.
func isAllHeld(note *registerv1.ImportRemark) bool { return note.GetCode() == "all-held" }

// importPart is what one message takes of a file.
const importPart = 3 << 20

// sendImport returns the preview, and the ID of the change if there is one. Questions are its error.
func (a *app) sendImport(ctx context.Context, c *client.Local, req *registerv1.ImportRequest, data []byte) (v *registerv1.ImportPreview, change string, err error) {
	service := c.Import
	for req.File = (&registerv1.ImportPart{}); len(data) > importPart; data = data[importPart:] {
		req.File.Data = data[:importPart]
		if req.File, err = service.Upload(ctx, req.GetFile()); err != nil {
			return nil, "", err
		}
	}
	req.File.Data = data
	stream, err := rpc.Open(service.Import(ctx, req))
	if err != nil {
		return nil, "", err
	}
	defer stream.Close()
	for stream.Receive() {
		m := stream.Msg()
		v = cmp.Or(v, m.GetPreview())
		change = m.GetChange()
		if columns(a.err) > 0 && m.GetTotal() > 1000 && m.GetDone() > 0 {
			fmt.Fprintf(a.err, "\r%d of %d rows are written%s", m.GetDone(), m.GetTotal(), onlyIf(change != "", "\n"))
		}
	}
	if err := stream.Err(); err != nil {
		return nil, "", fault.FromWire(err)
	}
	if len(v.GetQuestions()) == 0 {
		return v, change, nil
	}
	flags := map[string]string{
		"dates": "--dates dmy or --dates mdy", "currency": "--currency and a code such as USD", "columns": "--map 'HEADING=name'", "customer": "--customer",
	}
	return nil, "", fault.New(fault.Invalid, "nothing was imported: %s", printable(strings.Join(mapped(v.GetQuestions(), (*registerv1.ImportRemark).GetReason), ", and "))).
		Because("ambiguous").Try("again with %s", strings.Join(mapped(v.GetQuestions(), func(q *registerv1.ImportRemark) string { return flags[q.GetCode()] }), ", and with "))
}

// printImport writes what an import does. A preview also has its columns and its first rows.
func printImport(w io.Writer, v *registerv1.ImportPreview, preview bool) error {
	const most = 20
	var lines []string
	section := func(title string, total int, items []string) {
		if total > 0 {
			lines = append(lines, title+":")
		}
		for _, item := range items[:min(len(items), most)] {
			lines = append(lines, "  "+printable(oneLine(item)))
		}
		if total > most {
			lines = append(lines, fmt.Sprintf("  and %d more; --json has more", total-most))
		}
	}
	if v.GetSheet() != "" {
		lines = append(lines, fmt.Sprintf("Sheet: %s", printable(oneLine(v.GetSheet()))))
	}
	if preview {
		lines = append(lines, "Columns:")
		for _, c := range v.GetColumns() {
			field := cmp.Or(map[string]string{"extra": "an extra field", "-": "left out", "secret": "left out"}[c.GetField()], c.GetField())
			lines = append(lines, "  "+printable(c.GetHeading())+": "+field)
		}
		section("New", int(v.GetAdded()), importedRows(v, true))
	}
	section("Changed", int(v.GetChanged()), importedRows(v, false))
	section("New vendors", len(v.GetVendors()), v.GetVendors())
	// No note is cut off, since each may be about a column that matters.
	for i, note := range slices.DeleteFunc(slices.Clone(v.GetNotes()), isAllHeld) {
		if i == 0 {
			lines = append(lines, "Notes:")
		}
		lines = append(lines, "  "+printable(oneLine(note.GetReason())))
	}
	section("Skipped", len(v.GetSkipped()), mapped(v.GetSkipped(), remarkWords))
	section("Problems, whose cells are not imported", len(v.GetProblems()), mapped(v.GetProblems(), remarkWords))
	section("Held back", len(v.GetHeld()), mapped(v.GetHeld(), remarkWords))
	return writeLines(w, append(lines, fmt.Sprintf("%d new, %d changed, %d unchanged, %d merged, %d held back, %s.",
		v.GetAdded(), v.GetChanged(), v.GetUnchanged(), v.GetMerged(), v.GetHeldBack(), count(uint64(v.GetTotalProblems()), "problem"))))
}

func importedRows(v *registerv1.ImportPreview, added bool) []string {
	rows := slices.DeleteFunc(slices.Clone(v.GetRows()), func(r *registerv1.ImportRow) bool { return r.GetAdded() != added })
	return mapped(rows, func(r *registerv1.ImportRow) string {
		var what []string
		for _, d := range r.GetDifferences() {
			if d.GetBefore() != "" {
				what = append(what, fmt.Sprintf("%s from %.60q to %.60q", d.GetKey(), d.GetBefore(), d.GetAfter()))
			} else if d.GetKey() != "name" || !added {
				what = append(what, fmt.Sprintf("%s %.60q", d.GetKey(), d.GetAfter()))
			}
		}
		return fmt.Sprintf("line %d, %s%s%s", r.GetLine(), r.GetName(), onlyIf(r.GetCustomer() != "", " of "+r.GetCustomer()), onlyIf(what != nil, ": "+strings.Join(what, ", ")))
	})
}

func remarkWords(r *registerv1.ImportRemark) string {
	words := fmt.Sprint("line ", r.GetLine(), onlyIf(r.GetColumn() != "", ", "+r.GetColumn()), onlyIf(r.GetText() != "", fmt.Sprintf(", %.60q", r.GetText())), ": ", r.GetReason())
	if together := r.GetLines(); len(together) > 1 {
		words += " (lines " + strings.Join(mapped(together, func(n uint32) string { return fmt.Sprint(n) }), ", ") + ")"
	}
	return words
}

type importRemarkJSON struct {
	Line   uint32 `json:"line"`
	Column string `json:"column"`
	Text   string `json:"text"`
	// Code is a stable word for `reason`.
	Code   string `json:"code"`
	Reason string `json:"reason"`
	// Lines is there where several lines are held back together.
	Lines []uint32 `json:"lines,omitempty"`
}

type importColumnJSON struct {
	Heading string `json:"heading"`
	// Field is the key of a field, `extra` for an extra field, or `-` or `secret` for a column that is left out.
	Field string `json:"field"`
}

type importRowJSON struct {
	Line     uint32 `json:"line"`
	Name     string `json:"name"`
	Customer string `json:"customer"`
	// Effect is `added` or `changed`.
	Effect      string              `json:"effect"`
	Differences []rowDifferenceJSON `json:"differences"`
}

type importJSON struct {
	New       uint32 `json:"new"`
	Changed   uint32 `json:"changed"`
	Unchanged uint32 `json:"unchanged"`
	// Merged counts the lines that are about the same row as another line.
	Merged     uint32             `json:"merged"`
	HeldBack   uint32             `json:"held_back"`
	Problems   []importRemarkJSON `json:"problems"`
	Held       []importRemarkJSON `json:"held"`
	Skipped    []importRemarkJSON `json:"skipped"`
	NewVendors []string           `json:"new_vendors"`
	Notes      []string           `json:"notes"`
	Sheet      string             `json:"sheet"`
	Columns    []importColumnJSON `json:"columns"`
	// Rows has the first 200 changed rows and the first 200 new ones.
	Rows []importRowJSON `json:"rows"`
	// Change is the ID for `register undo`, and is empty if nothing was written.
	Change string `json:"change"`
	DryRun bool   `json:"dry_run"`
}

func importOf(v *registerv1.ImportPreview, change string, dry bool) importJSON {
	remarks := func(all []*registerv1.ImportRemark) []importRemarkJSON {
		return nonNil(mapped(all, func(r *registerv1.ImportRemark) importRemarkJSON {
			return importRemarkJSON{r.GetLine(), r.GetColumn(), r.GetText(), r.GetCode(), r.GetReason(), r.GetLines()}
		}))
	}
	return importJSON{
		v.GetAdded(), v.GetChanged(), v.GetUnchanged(), v.GetMerged(), v.GetHeldBack(), remarks(v.GetProblems()), remarks(v.GetHeld()), remarks(v.GetSkipped()),
		nonNil(v.GetVendors()), nonNil(mapped(v.GetNotes(), (*registerv1.ImportRemark).GetReason)), v.GetSheet(),
		nonNil(mapped(v.GetColumns(), func(c *registerv1.ImportColumn) importColumnJSON {
			return importColumnJSON{c.GetHeading(), c.GetField()}
		})),
		nonNil(mapped(v.GetRows(), func(r *registerv1.ImportRow) importRowJSON {
			differences := rowChangeOf(&registerv1.Change{Differences: r.GetDifferences()}).Differences
			return importRowJSON{r.GetLine(), r.GetName(), r.GetCustomer(), cmp.Or(onlyIf(r.GetAdded(), "added"), "changed"), differences}
		})),
		change, dry,
	}
}
