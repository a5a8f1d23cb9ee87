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

// maxTitles bounds the number of lines above a header.
const maxTitles = 100

// chooseSheet returns the sheet that the person has named, or else the one with the best header,
// and the index of the header among the sheet's lines. A sheet with lines below its header is
// better than one without, and a visible one is better than a hidden one.
func (p *planner) chooseSheet(f *sheet.File) (chosen *sheet.Sheet, headerIndex int, _ error) {
	bestScore := -1
	var sheetsWithLists []string
	for i := range f.Sheets {
		s := &f.Sheets[i]
		if s.Name != "" {
			p.Preview.Sheets = append(p.Preview.Sheets, s.Name)
		}
		if len(s.Lines) == 0 {
			continue
		}
		index, score := p.findHeader(s.Lines)
		if score > 0 && index < len(s.Lines)-1 {
			sheetsWithLists = append(sheetsWithLists, s.Name)
			score += 1000
			if !s.Hidden {
				score += 1000
			}
			if named, _ := book.TableOf(s.Name); named.Name == p.table.Name {
				score += 10
			}
		}
		if score > bestScore && (p.Sheet == "" || book.Fold(p.Sheet) == book.Fold(s.Name)) {
			chosen = s
			headerIndex = index
			bestScore = score
		}
	}
	switch {
	case chosen == nil && p.Sheet != "" && len(p.Preview.Sheets) == 0:
		return nil, 0, fault.New(fault.Invalid, "the file is no workbook, so it has no sheet %.60q", p.Sheet).Try("again without --sheet")
	case chosen == nil && p.Sheet != "":
		return nil, 0, fault.New(fault.Invalid, "the workbook has no list on a sheet %.60q", p.Sheet).Try("--sheet with one of %s", quotedList(p.Preview.Sheets))
	case chosen == nil:
		return nil, 0, fault.New(fault.Invalid, "the file is empty").Try("a file with a line of headings, and a line for each row")
	}
	p.Preview.Sheet = chosen.Name
	if others := slices.DeleteFunc(sheetsWithLists, func(name string) bool { return name == chosen.Name }); len(others) > 0 && p.Sheet == "" {
		p.note("other-sheets", "", quotedList(others), "only the sheet %q is read; --sheet reads one of %s", chosen.Name, quotedList(others))
	}
	return chosen, headerIndex, nil
}

// quotedList lists the first of some texts in quotation marks, for a message.
func quotedList(texts []string) string {
	const maxListed = 20
	var parts []string
	for _, text := range texts[:min(len(texts), maxListed)] {
		parts = append(parts, fmt.Sprintf("%.60q", text))
	}
	if len(texts) > maxListed {
		parts = append(parts, fmt.Sprintf("%d more", len(texts)-maxListed))
	}
	return strings.Join(parts, ", ")
}

// findHeader returns the index and the score of the line with the most known headings. If no line
// has any, it returns the first line that is more than half as wide as the widest.
func (p *planner) findHeader(lines []sheet.Line) (index, score int) {
	lines = lines[:min(len(lines), maxTitles+1)]
	widest := 0
	for i, l := range lines {
		// A line of values may happen to have words such as "Computer" and "Office", so a later line
		// wins only if it is clearly better, or is wider and either better or below a single cell.
		lineScore := p.headerScore(l)
		width := countFilled(l)
		bestWidth := countFilled(lines[index])
		clearlyBetter := score == 0 || lineScore > score+2
		betterAndWider := width > bestWidth && (lineScore > score || lineScore == score && bestWidth == 1)
		if lineScore > 1 && (clearlyBetter || betterAndWider) {
			index = i
			score = lineScore
		}
		widest = max(widest, countFilled(l))
	}
	if score == 0 {
		index = slices.IndexFunc(lines, func(l sheet.Line) bool { return 2*countFilled(l) > widest })
	}
	return index, score
}

// headerScore says how much a line looks like a header. Each field that a cell would stand for
// counts 1, or 2 if it identifies rows, and each heading that the person has mapped counts 5.
func (p *planner) headerScore(l sheet.Line) (total int) {
	seen := map[string]bool{}
	for _, c := range l.Cells {
		if c.Text == "" {
			continue
		}
		if _, chosen := p.chosenTargets[book.Fold(c.Text)]; chosen {
			total += 5
		} else if m, known := p.vocabulary.lookup(c.Text); known && !seen[m.field] {
			seen[m.field] = true
			total++
			if p.identifies(m.field) {
				total++
			}
		}
	}
	return total
}

// identifies reports whether a field says which row a line is about.
func (p *planner) identifies(field string) bool {
	return slices.Contains([]string{asID, "name", "person", "component"}, field) || slices.Contains(keyFields(p.table.Name), field) ||
		field == asLastName && p.table.Name == book.People
}

// countFilled counts the cells of a line that have text.
func countFilled(l sheet.Line) (n int) {
	for _, c := range l.Cells {
		if c.Text != "" {
			n++
		}
	}
	return n
}

// firstCell returns the index and the text of the first cell of a line that has text.
func firstCell(l sheet.Line) (index int, text string) {
	index = slices.IndexFunc(l.Cells, func(c sheet.Cell) bool { return c.Text != "" })
	return index, l.Cell(index).Text
}

// dataLines returns the lines below the header that describe rows. It reports the other lines as
// skipped or held back.
func (p *planner) dataLines(lines []sheet.Line, h header) (rows []sheet.Line) {
	titles := map[string]bool{}
	for _, l := range lines[:h.first] {
		_, text := firstCell(l)
		titles[text] = true
		p.skip(l, "title", "it is above the header")
	}
	sameText := func(a, b sheet.Cell) bool { return a.Text == b.Text || book.Fold(a.Text) == book.Fold(b.Text) }
	isHeader := func(l sheet.Line) bool {
		for _, headings := range lines[h.first : h.last+1] {
			if slices.EqualFunc(l.Cells, headings.Cells, sameText) {
				return true
			}
		}
		return false
	}
	// lastWide is the index of the last line with several cells, or of the header if there is none.
	lastWide := h.last
	for i := h.last + 1; i < len(lines); i++ {
		if countFilled(lines[i]) > 1 {
			lastWide = i
		}
	}
	for i := h.last + 1; i < len(lines); i++ {
		l := lines[i]
		previous := lines[i-1]
		index, text := firstCell(l)
		afterGap := l.Number > previous.Number+1+countLineBreaks(previous)
		endsNarrow := i == len(lines)-1 && countFilled(l)+2 <= countFilled(previous)
		// isTitleOrNote judges a line with a single cell, which has to lie within p.columns.
		isTitleOrNote := func() bool {
			target := p.columns[index].target
			namesRow := p.identifies(target) || target == "model"
			headsNextList := afterGap && i+1 < len(lines) && isHeader(lines[i+1])
			closingSentence := afterGap && i > lastWide && lastWide > h.last && len(strings.Fields(text)) > 3
			isRemark := titles[text] || isFootnote(text)
			return isRemark || !namesRow || headsNextList || closingSentence
		}
		switch {
		case isHeader(l):
			p.skip(l, "header", "it repeats the header")
		case p.isNamedTotal(l, previous) || p.isTotal(l, afterGap || endsNarrow):
			p.skip(l, "total", "it is a total")
		case len(l.Cells) > len(p.columns):
			p.holdBackLine(l.Number, "too-many-cells", "", "", fmt.Sprintf("it has %d cells, and the header %d; a cell with a separator needs quotation marks", len(l.Cells), len(p.columns)))
		case countFilled(l) == 1 && countFilled(h.Line) > 1 && isTitleOrNote():
			titles[text] = true
			p.skip(l, "title", "it is a title or a note")
		default:
			rows = append(rows, l)
		}
	}
	return p.dropSections(rows, h)
}

// countLineBreaks counts the line breaks in a record's cells, which is how many further lines of
// the file the record takes.
func countLineBreaks(l sheet.Line) (n int) {
	for _, c := range l.Cells {
		n += strings.Count(c.Text, "\n")
	}
	return n
}

// skip reports that a line describes no row. The remark quotes the line's first cell, unless that
// may be a secret.
func (p *planner) skip(l sheet.Line, code, reason string) {
	index, text := firstCell(l)
	announcesSecret, _ := secrecy("", text)
	inSecretColumn := index < len(p.columns) && p.columns[index].target == asSecret
	if announcesSecret || inSecretColumn && code != "total" {
		text = ""
	}
	p.Preview.Skipped = append(p.Preview.Skipped, &registerv1.ImportRemark{Code: code, Reason: reason, Line: uint32(l.Number), Text: clip(text)})
}

// isFootnote reports whether a text reads like a note below a list, such as "Exported on 3 May",
// "Source: ERP", "Page 2" or "12 rows", or has no word at all.
func isFootnote(text string) bool {
	words := splitWords(text)
	if len(words) < 2 {
		return len(words) == 0
	}
	first := words[:1]
	isMarked := strings.HasPrefix(text, "# ") || strings.HasPrefix(text, "*")
	isStamp := hasAny(first, "exported generated printed exportiert gedruckt erstellt")
	isLabelled := hasAny(first, "source note notes quelle hinweis stand") && strings.HasSuffix(strings.Fields(text)[0], ":")
	isPageNumber := hasAny(first, "page seite") && isDigits(words[1])
	isCount := len(words) <= 3 && isDigits(words[0]) && hasAny(words[1:2], "rows records items zeilen")
	return isMarked || isStamp || isLabelled || isPageNumber || isCount
}

func isDigits(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }

// isTotal reports whether a line is a word for a total followed by numbers, or has only amounts and
// numbers. A product may be called "Total Security", so a longer text in the column of names counts
// only if the line stands apart from the list.
func (p *planner) isTotal(l sheet.Line, standsApart bool) bool {
	index, text := firstCell(l)
	words := splitWords(text)
	const (
		certainWords = "subtotal zwischensumme summe gesamtsumme gesamtergebnis gesamtbetrag gesamtkosten insgesamt"
		likelyWords  = "total totals sum gesamt ergebnis"
	)
	if len(words) == 0 || !hasAny([]string{words[0], words[len(words)-1]}, certainWords+" "+likelyWords) {
		for i, c := range l.Cells {
			if c.Text != "" && (i >= len(p.columns) || p.columns[i].field.Type != book.Money && p.columns[i].field.Type != book.Number) {
				return false
			}
		}
		return true
	}
	for i := index + 1; i < len(l.Cells); i++ {
		c := l.Cells[i]
		hasNoValue := c.Text == "" || c.Kind == sheet.Error
		if hasNoValue || value.Currency(c.Text) != "" || isBlank(c.Text) {
			continue
		}
		_, dateErr := value.Notation{Order: value.DMY}.Date(c.Text)
		isNumber := isDigits(strings.NewReplacer(".", "", ",", "").Replace(c.Text))
		isDate := c.Kind == sheet.Date || dateErr == nil && !isNumber
		if !isFigure(c.Text) || isDate {
			return false
		}
	}
	amongNames := index < len(p.columns) && p.identifies(p.columns[index].target)
	mayBeVendor := p.table.Name == book.Vendors && amongNames && !strings.Contains(text, ":")
	if mayBeVendor && !hasAny(words, certainWords) {
		return countFilled(l) == 2 && len(l.Cells[len(l.Cells)-1].Text) < 5 // a count, not a phone number
	}
	otherWords := slices.DeleteFunc(slices.Clone(words), func(word string) bool {
		return isDigits(word) || isUnit(word) || value.Currency(word) != "" ||
			hasAny([]string{word}, likelyWords+" grand sub overall of cost costs value amount items assets devices rows kosten")
	})
	if len(otherWords) == 0 || hasAny(words, certainWords) {
		return true
	}
	outsideNames := index < len(p.columns) && p.columns[index].target != "name"
	return countFilled(l) > 1 && (standsApart || outsideNames)
}

// isNamedTotal reports whether a line with an amount has the name "Total" or "Grand total", or the
// name of the line before it followed by "Total", as spreadsheets name a subtotal. The line may
// have a remark, but nothing that identifies or dates a row.
func (p *planner) isNamedTotal(l, before sheet.Line) bool {
	name := splitWords(p.cell(l, "name").Text)
	hasAmount := false
	last := len(name) - 1
	if last < 0 || !hasAny(name[last:], "total totals subtotal summe gesamt ergebnis") {
		return false
	}
	for _, c := range p.columns {
		switch {
		case l.Cell(c.index).Text == "":
		case c.field.Type == book.Date || c.field.Type == book.Link || c.target != "name" && p.identifies(c.target):
			return false
		case c.field.Type == book.Money:
			hasAmount = true
		}
	}
	return hasAmount && (last == 0 || last == 1 && name[0] == "grand" || slices.Equal(name[:last], splitWords(p.cell(before, "name").Text)))
}

// isFigure reports whether a text has only amounts or a count, such as "EUR 5, USD 7" or "12
// items".
func isFigure(text string) bool {
	words := splitWords(text)
	return slices.ContainsFunc(words, isDigits) && !slices.ContainsFunc(words, func(word string) bool {
		word = strings.Trim(word, "0123456789")
		return word != "" && value.Currency(word) == "" && !hasAny([]string{word}, "e items assets devices rows seats licences contracts people stueck geraete")
	})
}
