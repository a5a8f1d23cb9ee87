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

// Page is an HTML page while it is written.
type Page struct{ bytes.Buffer }

// Add writes markup, in which each %s stands for a text that is escaped.
func (p *Page) Add(markup string, texts ...string) {
	args := make([]any, len(texts))
	for i, s := range texts {
		args[i] = html.EscapeString(safetext.Typeset(s))
	}
	fmt.Fprintf(p, markup, args...)
}

// Begin writes all up to the body of a page that loads nothing and runs nothing.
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

// joined leaves out the empty parts.
func joined(separator string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), separator)
}

func (t *table) html(l Language, mesh, selection string, now time.Time) []byte {
	var p Page
	p.Begin(l, joined(" · ", t.title, mesh, now.Format(time.DateOnly)), styleSheet)
	p.Add("<h1>%s</h1>\n<p class=\"aside\">%s</p>\n<p class=\"summary\">%s</p>\n",
		t.title, joined(" · ", mesh, selection, t.period, l.T("created ", "erstellt ")+l.minute(now)+now.Format(" MST")), t.summary)
	if len(t.rows) > 0 {
		t.writeRows(&p, l)
		p.Add("<p class=\"aside\">%s</p>\n", t.note)
	}
	p.Add("</body>\n</html>\n")
	return p.Bytes()
}

func (c column) class() string {
	if c.numeric {
		return "number"
	}
	return ""
}

// writeRows puts a heading above each site, unless no machine has a site or customer.
func (t *table) writeRows(p *Page, l Language) {
	p.Add("<table>\n<thead><tr><th>%s</th>", l.T("Device", "Gerät"))
	width := 1
	for _, c := range t.columns {
		if c.label != "" {
			p.Add(`<th class="%s">%s</th>`, c.class(), c.label)
			width++
		}
	}
	p.Add("</tr></thead>\n<tbody>\n")
	place := func(r row) string {
		return joined(" · ", r.machine.GetCustomer(), identity.ShortSite(r.machine.GetSite(), r.machine.GetCustomer()))
	}
	grouped := place(t.rows[len(t.rows)-1]) != ""
	for i, r := range t.rows {
		if grouped && (i == 0 || place(r) != place(t.rows[i-1])) {
			p.Add("<tr class=\"group\"><th colspan=\"%s\">%s</th></tr>\n", fmt.Sprint(width), cmp.Or(place(r), l.T("No site or customer", "Ohne Standort und Kunden")))
		}
		p.Add(`<tr><th scope="row">%s</th>`, r.machine.GetName())
		for j, c := range r.cells {
			if t.columns[j].numeric {
				c.shown = l.Decimal(c.shown)
			}
			switch class := joined(" ", t.columns[j].class(), c.class); {
			case t.columns[j].label == "":
			case class == "":
				p.Add("<td>%s</td>", c.onPage())
			default:
				p.Add(`<td class="%s">%s</td>`, class, c.onPage())
			}
		}
		p.Add("</tr>\n")
	}
	p.Add("</tbody>\n</table>\n")
}
