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
)

//go:embed page.css
var styleSheet string

// page writes HTML in which every argument is escaped.
type page struct{ bytes.Buffer }

func (p *page) write(markup string, texts ...string) {
	args := make([]any, len(texts))
	for i, s := range texts {
		args[i] = html.EscapeString(printable(s))
	}
	fmt.Fprintf(p, markup, args...)
}

// joined leaves out the empty parts.
func joined(separator string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), separator)
}

// html is a page that loads nothing and runs nothing.
func (t *table) html(mesh, selection string, now time.Time) []byte {
	var p page
	p.write(`<!DOCTYPE html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>%s</title>
`, joined(" · ", t.title, mesh, now.Format(time.DateOnly)))
	p.WriteString("<style>\n" + styleSheet + "</style>\n</head>\n<body>\n")
	p.write("<h1>%s</h1>\n<p class=\"aside\">%s</p>\n<p class=\"summary\">%s</p>\n",
		t.title, joined(" · ", mesh, selection, t.period, "created "+now.Format(minuteLayout+" MST")), t.summary)
	if len(t.rows) > 0 {
		t.writeRows(&p)
		p.write("<p class=\"aside\">%s</p>\n", t.note)
	}
	p.write("</body>\n</html>\n")
	return p.Bytes()
}

func (c column) class() string {
	if c.numeric {
		return "number"
	}
	return ""
}

// writeRows puts a heading above each site, unless no machine has a site or customer.
func (t *table) writeRows(p *page) {
	p.write("<table>\n<thead><tr><th>Device</th>")
	width := 1
	for _, c := range t.columns {
		if c.label != "" {
			p.write(`<th class="%s">%s</th>`, c.class(), c.label)
			width++
		}
	}
	p.write("</tr></thead>\n<tbody>\n")
	place := func(r row) string { return joined(" · ", r.machine.GetCustomer(), r.machine.GetSite()) }
	grouped := place(t.rows[len(t.rows)-1]) != ""
	for i, r := range t.rows {
		if grouped && (i == 0 || place(r) != place(t.rows[i-1])) {
			p.write("<tr class=\"group\"><th colspan=\"%s\">%s</th></tr>\n", fmt.Sprint(width), cmp.Or(place(r), "No site or customer"))
		}
		p.write(`<tr><th scope="row">%s</th>`, r.machine.GetName())
		for j, c := range r.cells {
			switch class := joined(" ", t.columns[j].class(), c.class); {
			case t.columns[j].label == "":
			case class == "":
				p.write("<td>%s</td>", c.onPage())
			default:
				p.write(`<td class="%s">%s</td>`, class, c.onPage())
			}
		}
		p.write("</tr>\n")
	}
	p.write("</tbody>\n</table>\n")
}
