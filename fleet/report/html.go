package report

import (
	"bytes"
	"cmp"
	_ "embed"
	"fmt"
	"html"
	"slices"
	"strings"
	"time"

	"warren/internal/safetext"
	"warren/mesh/identity"
)

//go:embed page.css
var styleSheet string

// Page is a buffer in which an HTML page is built.
type Page struct{ bytes.Buffer }

// Add appends markup to the page. It replaces each %s in markup by one of the texts, which it
// escapes.
func (p *Page) Add(markup string, texts ...string) {
	args := make([]any, len(texts))
	for i, s := range texts {
		args[i] = html.EscapeString(safetext.Typeset(s))
	}
	fmt.Fprintf(p, markup, args...)
}

// Begin writes the page's head and opens its body. The head forbids the page to load or run
// anything.
func (p *Page) Begin(l Language, title, style string) {
	p.Add(`<!DOCTYPE html>
<html lang="%s">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'; img-src data:">
<title>%s</title>
`, l.Code(), title)
	p.WriteString("<style>\n" + style + "</style>\n</head>\n<body>\n")
}

func joinNonEmpty(separator string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), separator)
}

func (t *table) renderHTML(l Language, mesh, selection string, now time.Time) []byte {
	var p Page
	p.Begin(l, joinNonEmpty(" · ", t.title, mesh, now.Format(time.DateOnly)), styleSheet)
	p.Add("<h1>%s</h1>\n<p class=\"aside\">%s</p>\n<p class=\"summary\">%s</p>\n",
		t.title, joinNonEmpty(" · ", mesh, selection, t.period, l.T("created ", "erstellt ")+l.formatTime(now)+now.Format(" MST")), t.summary)
	if len(t.rows) > 0 {
		t.writeRows(&p, l)
		p.Add("<p class=\"aside\">%s</p>\n", t.note)
	}
	p.Add("</body>\n</html>\n")
	return p.Bytes()
}

func (c column) cssClass() string {
	if c.numeric {
		return "number"
	}
	return ""
}

// writeRows writes the HTML table. It puts a heading above the rows of each site, unless no machine
// has a site or customer.
func (t *table) writeRows(p *Page, l Language) {
	p.Add("<table>\n<thead><tr><th>%s</th>", l.T("Device", "Gerät"))
	columnCount := 1
	for _, c := range t.columns {
		if c.label != "" {
			p.Add(`<th class="%s">%s</th>`, c.cssClass(), c.label)
			columnCount++
		}
	}
	p.Add("</tr></thead>\n<tbody>\n")

	groupTitle := func(r row) string {
		return joinNonEmpty(" · ", r.machine.GetCustomer(), identity.ShortSite(r.machine.GetSite(), r.machine.GetCustomer()))
	}
	// Rows without a site or customer sort first, so the last row decides.
	grouped := groupTitle(t.rows[len(t.rows)-1]) != ""
	for i, r := range t.rows {
		if grouped && (i == 0 || groupTitle(r) != groupTitle(t.rows[i-1])) {
			p.Add("<tr class=\"group\"><th colspan=\"%s\">%s</th></tr>\n", fmt.Sprint(columnCount), cmp.Or(groupTitle(r), l.T("No site or customer", "Ohne Standort und Kunden")))
		}

		p.Add(`<tr><th scope="row">%s</th>`, r.machine.GetName())
		for j, c := range r.cells {
			if t.columns[j].numeric {
				c.display = l.Decimal(c.display)
			}
			switch class := joinNonEmpty(" ", t.columns[j].cssClass(), c.class); {
			// The column is only in CSV.
			case t.columns[j].label == "":
			case class == "":
				p.Add("<td>%s</td>", c.pageText())
			default:
				p.Add(`<td class="%s">%s</td>`, class, c.pageText())
			}
		}
		p.Add("</tr>\n")
	}
	p.Add("</tbody>\n</table>\n")
}
