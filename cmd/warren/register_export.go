package main

import (
	"cmp"
	"context"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/internal/rpc"
	"warren/node/client"
	"warren/node/fault"
)

type exportJSON struct {
	Table string `json:"table"`
	// Format is `csv` or `xlsx`.
	Format string `json:"format"`
	Rows   uint32 `json:"rows"`
	File   string `json:"file"`
	// Content has the CSV if no file was named. With `--json`, a workbook needs a file.
	// [Exported tables](cli.md#exported-tables) describes both formats.
	Content string `json:"content"`
}

func newRegisterExport(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "export TABLE [FILE]",
		Short: "Write a table as CSV or as a workbook",
		Long: `Write the rows of a table to FILE, replacing it, or to standard output. Edit the
file in a spreadsheet and import it again: each line finds its row by the column
id. A workbook (.xlsx) opens correctly in every language. In CSV, an apostrophe
guards text that a spreadsheet would take for a number or a formula.`,
		Example: `  warren register export components components.xlsx
  warren register export contracts --customer acme > acme.csv`,
		Args: upTo(2, "TABLE"),
		ValidArgsFunction: func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			if len(args) == 0 {
				return book.TableNames(), cobra.ShellCompDirectiveNoFileComp
			}
			return []string{"csv", "xlsx"}, cobra.ShellCompDirectiveFilterFileExt
		},
	}
	rows := &registerv1.ListRowsRequest{}
	f := cmd.Flags()
	customer := a.registerCustomerFlag(cmd)
	format := f.String("format", "", "csv or xlsx (default: by the name of FILE, else csv)")
	a.completeFlag(cmd, "format", oneOf("csv", "xlsx"))
	search := f.String("search", "", "only rows that have all these words")
	where := f.StringArray("where", nil, "only rows with FIELD=VALUE; may be repeated")
	sort := f.String("sort", "", "the field to sort by (default name)")
	f.BoolVar(&rows.Descending, "reverse", false, "sort from the largest")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		table, err := book.TableOf(args[0])
		if err != nil {
			return err
		}
		out := exportJSON{Table: table.Name}
		if len(args) == 2 && args[1] != "-" {
			out.File = args[1]
		}
		if out.Format, err = exportFormat(*format, out.File); err != nil {
			return err
		}
		printsWorkbook := out.Format == "xlsx" && out.File == ""
		if printsWorkbook && (a.json || isTerminal(a.out)) {
			return fault.New(fault.Invalid, "a workbook cannot be printed").Try("%s register export %s %[2]s.xlsx", a.self(), table.Name)
		}
		rows.Table = table.Name
		rows.Customer = validText(*customer)
		rows.Search = validText(*search)
		rows.Sort = validText(*sort)
		if rows.Where, err = fieldValues(*where); err != nil {
			return err
		}
		file, err := exportRows(ctx, c, &registerv1.ExportRowsRequest{Rows: rows, Format: out.Format})
		if err != nil {
			return err
		}
		a.sayFreshness(file.GetFreshness())
		out.Rows = file.GetRows()
		switch {
		case out.File != "":
			err = saveReport(out.File, file.GetContent())
		case a.json:
			out.Content = string(file.GetContent())
		default:
			_, err = a.out.Write(file.GetContent())
		}
		switch {
		case err != nil:
			return err
		case a.json:
			// JSON of register export.
			return a.printJSON(out)
		case out.Rows == 0:
			a.say("There is no row to export, so the file has only the headings.")
		case out.File != "":
			a.say("Saved %s as %s.", count(uint64(out.Rows), "row"), out.File)
		}
		return nil
	})
	return cmd
}

// exportFormat refuses a file whose name would promise another format than it has.
func exportFormat(given, file string) (string, error) {
	given = strings.ToLower(given)
	switch named := strings.TrimPrefix(strings.ToLower(filepath.Ext(file)), "."); {
	case given != "" && given != "csv" && given != "xlsx":
		return "", badFlag("format", given, "csv or xlsx").Try("--format xlsx")
	case named == "xls" || named == "ods" || named == "pdf" || named == "json":
		return "", fault.New(fault.Invalid, "an export is CSV or xlsx, not .%s", named).Try("a name that ends in .xlsx or .csv")
	case named != "csv" && named != "xlsx":
		return cmp.Or(given, "csv"), nil
	case given != "" && given != named:
		return "", fault.New(fault.Invalid, "--format %s does not fit a file that ends in .%s", given, named).Try("leave --format out")
	default:
		return named, nil
	}
}

// exportRows joins the pieces, so that a file is written whole or not at all.
func exportRows(ctx context.Context, c *client.Local, req *registerv1.ExportRowsRequest) (*registerv1.ExportRowsResponse, error) {
	stream, err := rpc.Open(c.Export.Export(ctx, req))
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	whole := &registerv1.ExportRowsResponse{}
	for stream.Receive() {
		m := stream.Msg()
		whole.Content = append(whole.Content, m.GetContent()...)
		whole.Rows = m.GetRows()
		whole.Freshness = m.GetFreshness()
	}
	if err := stream.Err(); err != nil {
		return nil, fault.FromWire(err)
	}
	return whole, nil
}
