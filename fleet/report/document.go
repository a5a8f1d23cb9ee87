package report

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/internal/rpc"
	"warren/internal/safetext"
)

// Document is a report with several tables, whose content a feature computes itself.
type Document struct {
	// Name is the word after "warren report".
	Name           string
	Title, Summary string
	// Selection tells the reader whose machines or components the report covers.
	Selection string
	Machines  int
	// Warnings say what the report lacks. Every format except CSV has them at its top.
	Warnings []string
	// Sections are the tables of the text and HTML formats. Those without rows are left out.
	Sections []Section
	// Sheet is the whole report as one table, for CSV.
	Sheet Section
}

// Section is one table of a Document.
type Section struct {
	Title, Note string
	Heading     []string
	// Numeric are the indexes of the columns with numbers.
	Numeric []int
	Rows    [][]string
}

// Render returns d in the given format, which is "text", "html" or "csv". mesh is the mesh's name.
func (d Document) Render(format string, l Language, mesh string, now time.Time) (*fleetv1.RenderedReport, error) {
	out := &fleetv1.RenderedReport{Machines: uint32(d.Machines), Summary: d.Summary, Title: d.Title, Language: l.Code()}
	d.Sections = slices.DeleteFunc(slices.Clone(d.Sections), func(s Section) bool { return len(s.Rows) == 0 })

	switch format {
	case "text":
		format = "txt"
		out.ContentType = "text/plain; charset=utf-8"
		out.Content = d.renderText()
	case "html":
		out.ContentType, out.Content = "text/html; charset=utf-8", d.renderHTML(l, mesh, now)
	case "csv":
		out.ContentType, out.Content = "text/csv; charset=utf-8", CSV(append([][]string{d.Sheet.Heading}, d.Sheet.Rows...), d.Sheet.Numeric...)
	default:
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "--format text, html or csv", "there is no format named %.20q", format)
	}

	out.Filename = fmt.Sprintf("%s-%s.%s", d.Name, now.Format(time.DateOnly), format)
	return out, nil
}

func (d Document) renderText() []byte {
	var b bytes.Buffer
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for _, line := range append([]string{d.Summary}, d.Warnings...) {
		fmt.Fprintln(w, safetext.Typeset(line))
	}

	for _, s := range d.Sections {
		fmt.Fprintf(w, "\n%s\n", safetext.Typeset(s.Title))
		for i, row := range append([][]string{s.Heading}, s.Rows...) {
			cells := make([]string, len(row))
			for j, c := range row {
				cells[j] = cmp.Or(safetext.Typeset(c), "-")
				if i == 0 {
					cells[j] = strings.ToUpper(cells[j])
				}
			}
			fmt.Fprintf(w, "  %s\n", strings.Join(cells, "\t"))
		}
		if s.Note != "" {
			fmt.Fprintf(w, "  %s\n", safetext.Typeset(s.Note))
		}
	}

	_ = w.Flush() // writing to a buffer cannot fail
	return b.Bytes()
}

func (d Document) renderHTML(l Language, mesh string, now time.Time) []byte {
	var p Page
	p.Begin(l, joinNonEmpty(" · ", d.Title, mesh, now.Format(time.DateOnly)), styleSheet+"td { white-space: pre-wrap; }\n")
	p.Add("<h1>%s</h1>\n<p class=\"aside\">%s</p>\n<p class=\"summary\">%s</p>\n",
		d.Title, joinNonEmpty(" · ", mesh, d.Selection, l.T("created ", "erstellt ")+l.formatTime(now)+now.Format(" MST")), d.Summary)
	for _, warning := range d.Warnings {
		p.Add("<p class=\"warning\">%s</p>\n", warning)
	}

	for _, s := range d.Sections {
		addRow := func(cellMarkup string, cells []string) {
			p.Add("<tr>")
			for i, c := range cells {
				p.Add(cellMarkup, column{numeric: slices.Contains(s.Numeric, i)}.cssClass(), textCell(c).pageText())
			}
			p.Add("</tr>\n")
		}

		p.Add("<h2>%s</h2>\n<table>\n<thead>", s.Title)
		addRow(`<th class="%s">%s</th>`, s.Heading)
		p.Add("</thead>\n<tbody>\n")
		for _, row := range s.Rows {
			addRow(`<td class="%s">%s</td>`, row)
		}
		p.Add("</tbody>\n</table>\n<p class=\"aside\">%s</p>\n", s.Note)
	}

	p.Add("</body>\n</html>\n")
	return p.Bytes()
}
