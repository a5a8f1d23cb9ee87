package importer

import (
	"fmt"
	"slices"
	"strings"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/sheet"
	"warren/feature/register/value"
	"warren/node/fault"
)

// maxTitles bounds the lines above a header.
const maxTitles = 100

// chooseSheet gives the sheet with the best header, and the header's place among its lines.
func (p *planner) chooseSheet(f *sheet.File) (chosen *sheet.Sheet, headerAt int, _ error) {
	best, lists := -1, []string(nil)
	for i := range f.Sheets {
		s := &f.Sheets[i]
		if s.Name != "" {
			p.Preview.Sheets = append(p.Preview.Sheets, s.Name)
		}
		if len(s.Lines) == 0 {
			continue
		}
		at, score := p.findHeader(s.Lines)
		if score > 0 && at < len(s.Lines)-1 {
			lists = append(lists, s.Name)
			score += 1000
			if !s.Hidden {
				score += 1000
			}
			if named, _ := book.TableOf(s.Name); named.Name == p.table.Name {
				score += 10
			}
		}
		if score > best && (p.Sheet == "" || book.Fold(p.Sheet) == book.Fold(s.Name)) {
			chosen = s
			headerAt = at
			best = score
		}
	}
	switch {
	case chosen == nil && p.Sheet != "" && len(p.Preview.Sheets) == 0:
		return nil, 0, fault.New(fault.Invalid, "the file is no workbook, so it has no sheet %.60q", p.Sheet).Try("again without --sheet")
	case chosen == nil && p.Sheet != "":
		return nil, 0, fault.New(fault.Invalid, "the workbook has no list on a sheet %.60q", p.Sheet).Try("--sheet with one of %s", quoted(p.Preview.Sheets))
	case chosen == nil:
		return nil, 0, fault.New(fault.Invalid, "the file is empty").Try("a file with a line of headings, and a line for each row")
	}
	p.Preview.Sheet = chosen.Name
	if others := slices.DeleteFunc(lists, func(name string) bool { return name == chosen.Name }); len(others) > 0 && p.Sheet == "" {
		p.note("other-sheets", "", quoted(others), "only the sheet %q is read; --sheet reads one of %s", chosen.Name, quoted(others))
	}
	return chosen, headerAt, nil
}

// quoted lists the first of some texts for a message.
func quoted(texts []string) string {
	const most = 20
	var out []string
	for _, text := range texts[:min(len(texts), most)] {
		out = append(out, fmt.Sprintf("%.60q", text))
	}
	if len(texts) > most {
		out = append(out, fmt.Sprintf("%d more", len(texts)-most))
	}
	return strings.Join(out, ", ")
}

// findHeader gives the line with the most known headings. Where none has any, it is the first
// wide one.
func (p *planner) findHeader(lines []sheet.Line) (at, score int) {
	lines = lines[:min(len(lines), maxTitles+1)]
	widest := 0
	for i, l := range lines {
		// A line of values may happen to have words such as "Computer" and "Office".
		if s := p.score(l); s > 1 && (score == 0 || s > score+2 || s >= score && filled(l) > filled(lines[at]) && (s > score || filled(lines[at]) == 1)) {
			at, score = i, s
		}
		widest = max(widest, filled(l))
	}
	if score == 0 {
		at = slices.IndexFunc(lines, func(l sheet.Line) bool { return 2*filled(l) > widest })
	}
	return at, score
}

// score weighs the fields that a line's cells would stand for as headings.
func (p *planner) score(l sheet.Line) (total int) {
	seen := map[string]bool{}
	for _, c := range l.Cells {
		if c.Text == "" {
			continue
		}
		if _, chosen := p.chosen[book.Fold(c.Text)]; chosen {
			total += 5
		} else if m, known := p.vocabulary.of(c.Text); known && !seen[m.field] {
			seen[m.field] = true
			total++
			if p.identifies(m.field) {
				total++
			}
		}
	}
	return total
}

// identifies tells whether a field says which row a line is about.
func (p *planner) identifies(field string) bool {
	return slices.Contains([]string{asID, "name", "person", "component"}, field) || slices.Contains(keyFields(p.table.Name), field) ||
		field == asLastName && p.table.Name == book.People
}

func filled(l sheet.Line) (n int) {
	for _, c := range l.Cells {
		if c.Text != "" {
			n++
		}
	}
	return n
}

// label is the first cell that holds something.
func label(l sheet.Line) (at int, text string) {
	at = slices.IndexFunc(l.Cells, func(c sheet.Cell) bool { return c.Text != "" })
	return at, l.Cell(at).Text
}

// sift gives the lines below the header that are rows. It names or holds back the others.
func (p *planner) sift(lines []sheet.Line, h header) (rows []sheet.Line) {
	titles := map[string]bool{}
	for _, l := range lines[:h.first] {
		_, text := label(l)
		titles[text] = true
		p.skip(l, "title", "it is above the header")
	}
	isHeader := func(l sheet.Line) bool {
		return slices.ContainsFunc(lines[h.first:h.last+1], func(headings sheet.Line) bool {
			return slices.EqualFunc(l.Cells, headings.Cells, func(a, b sheet.Cell) bool { return a.Text == b.Text || book.Fold(a.Text) == book.Fold(b.Text) })
		})
	}
	lastWide := h.last
	for i := h.last + 1; i < len(lines); i++ {
		if filled(lines[i]) > 1 {
			lastWide = i
		}
	}
	for i := h.last + 1; i < len(lines); i++ {
		l := lines[i]
		at, text := label(l)
		alone, apart := filled(l) == 1 && filled(h.Line) > 1, l.Number > lines[i-1].Number+1+breaks(lines[i-1])
		switch {
		case isHeader(l):
			p.skip(l, "header", "it repeats the header")
		case p.isNamedTotal(l, lines[i-1]) || p.isTotal(l, apart || i == len(lines)-1 && filled(l)+2 <= filled(lines[i-1])):
			p.skip(l, "total", "it is a total")
		case len(l.Cells) > len(p.columns):
			p.holdLine(l.Number, "too-many-cells", "", "", fmt.Sprintf("it has %d cells, and the header %d; a cell with a separator needs quotation marks", len(l.Cells), len(p.columns)))
		case alone && (titles[text] || isFootnote(text) || !p.identifies(p.columns[at].target) && p.columns[at].target != "model" ||
			apart && i+1 < len(lines) && isHeader(lines[i+1]) || apart && i > lastWide && lastWide > h.last && len(strings.Fields(text)) > 3):
			titles[text] = true
			p.skip(l, "title", "it is a title or a note")
		default:
			rows = append(rows, l)
		}
	}
	return p.dropSections(rows, h)
}

// breaks counts the further lines of the file that a record takes.
func breaks(l sheet.Line) (n int) {
	for _, c := range l.Cells {
		n += strings.Count(c.Text, "\n")
	}
	return n
}

// skip names a line by its first cell, unless that may be a secret.
func (p *planner) skip(l sheet.Line, code, reason string) {
	at, text := label(l)
	if secret, _ := secrecy("", text); secret || at < len(p.columns) && p.columns[at].target == asSecret && code != "total" {
		text = ""
	}
	p.Preview.Skipped = append(p.Preview.Skipped, &registerv1.ImportRemark{Code: code, Reason: reason, Line: uint32(l.Number), Text: clip(text)})
}

func isFootnote(text string) bool {
	all := words(text)
	if len(all) < 2 {
		return len(all) == 0
	}
	return strings.HasPrefix(text, "# ") || strings.HasPrefix(text, "*") ||
		hasAny(all[:1], "exported generated printed exportiert gedruckt erstellt") ||
		hasAny(all[:1], "source note notes quelle hinweis stand") && strings.HasSuffix(strings.Fields(text)[0], ":") ||
		hasAny(all[:1], "page seite") && isDigits(all[1]) || len(all) <= 3 && isDigits(all[0]) && hasAny(all[1:2], "rows records items zeilen")
}

func isDigits(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }

// isTotal tells whether a line is a word for a total followed by numbers, or amounts alone. Since
// a product may be called "Total Security", a longer label among the names counts only on a line
// that stands apart.
func (p *planner) isTotal(l sheet.Line, apart bool) bool {
	at, text := label(l)
	all := words(text)
	const always, mostly = "subtotal zwischensumme summe gesamtsumme gesamtergebnis gesamtbetrag gesamtkosten insgesamt", "total totals sum gesamt ergebnis"
	if len(all) == 0 || !hasAny([]string{all[0], all[len(all)-1]}, always+" "+mostly) {
		for i, c := range l.Cells {
			if c.Text != "" && (i >= len(p.columns) || p.columns[i].field.Type != book.Money && p.columns[i].field.Type != book.Number) {
				return false
			}
		}
		return true
	}
	for i := at + 1; i < len(l.Cells); i++ {
		c := l.Cells[i]
		if c.Text == "" || c.Kind == sheet.Error || value.Currency(c.Text) != "" || isBlank(c.Text) {
			continue
		}
		_, notDate := value.Notation{Order: value.DMY}.Date(c.Text)
		if !isFigure(c.Text) || c.Kind == sheet.Date || notDate == nil && !isDigits(strings.NewReplacer(".", "", ",", "").Replace(c.Text)) {
			return false
		}
	}
	amongNames := at < len(p.columns) && p.identifies(p.columns[at].target)
	if p.table.Name == book.Vendors && amongNames && !strings.Contains(text, ":") && !hasAny(all, always) {
		return filled(l) == 2 && len(l.Cells[len(l.Cells)-1].Text) < 5 // a count, not a phone number
	}
	rest := slices.DeleteFunc(slices.Clone(all), func(word string) bool {
		return isDigits(word) || isUnit(word) || value.Currency(word) != "" ||
			hasAny([]string{word}, mostly+" grand sub overall of cost costs value amount items assets devices rows kosten")
	})
	return len(rest) == 0 || hasAny(all, always) || filled(l) > 1 && (apart || at < len(p.columns) && p.columns[at].target != "name")
}

// isNamedTotal tells whether a line with an amount is called "Total", or as a spreadsheet calls
// the subtotal of the line before. It may have a remark, but nothing that identifies or dates a row.
func (p *planner) isNamedTotal(l, before sheet.Line) bool {
	name, figure := words(p.cell(l, "name").Text), false
	last := len(name) - 1
	if last < 0 || !hasAny(name[last:], "total totals subtotal summe gesamt ergebnis") {
		return false
	}
	for _, c := range p.columns {
		switch {
		case l.Cell(c.at).Text == "":
		case c.field.Type == book.Date || c.field.Type == book.Link || c.target != "name" && p.identifies(c.target):
			return false
		case c.field.Type == book.Money:
			figure = true
		}
	}
	return figure && (last == 0 || last == 1 && name[0] == "grand" || slices.Equal(name[:last], words(p.cell(before, "name").Text)))
}

// isFigure tells whether a text is amounts or a count, such as "EUR 5, USD 7" or "12 items".
func isFigure(text string) bool {
	all := words(text)
	return slices.ContainsFunc(all, isDigits) && !slices.ContainsFunc(all, func(word string) bool {
		word = strings.Trim(word, "0123456789")
		return word != "" && value.Currency(word) == "" && !hasAny([]string{word}, "e items assets devices rows seats licences contracts people stueck geraete")
	})
}
