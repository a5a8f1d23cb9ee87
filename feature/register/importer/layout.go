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

// maxLinesAboveHeader limits how far into a sheet findHeader searches.
const maxLinesAboveHeader = 100

// chooseSheet returns the sheet to import, and the index of its header among its lines. If the user
// has not named a sheet, the sheet with the best header is chosen. A sheet with lines below its
// header is preferred to one without, and a visible sheet to a hidden one.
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
		// The bonuses outweigh the header's score: a list counts most, and a visible list more. A
		// sheet that is named after the table gets a small bonus.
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
		return nil, 0, fault.New(fault.Invalid, "the workbook has no list on a sheet %.60q", p.Sheet).Try("--sheet with one of %s", quotedList(p.Preview.Sheets)).
			Says(fault.TableEmpty)
	case chosen == nil:
		return nil, 0, fault.New(fault.Invalid, "the file is empty").Try("a file with a line of headings, and a line for each row").Says(fault.TableEmpty)
	}

	p.Preview.Sheet = chosen.Name
	if others := slices.DeleteFunc(sheetsWithLists, func(name string) bool { return name == chosen.Name }); len(others) > 0 && p.Sheet == "" {
		p.addNote("other-sheets", "", quotedList(others), "only the sheet %q is read; --sheet reads one of %s", chosen.Name, quotedList(others))
	}
	return chosen, headerIndex, nil
}

// quotedList formats texts for a message, as a list in quotation marks. It shortens a long list.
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

// findHeader returns the index and the headerScore of the line that looks most like a header. If no
// line scores more than 1, it returns the first line that has more than half as many filled cells
// as the fullest line.
func (p *planner) findHeader(lines []sheet.Line) (index, score int) {
	lines = lines[:min(len(lines), maxLinesAboveHeader+1)]
	widest := 0
	for i, l := range lines {
		// A line of values may happen to contain known headings, such as "Computer" and "Office". A
		// later line therefore wins only if it scores clearly better, or if it is wider and scores
		// better. On equal scores, a wider line beats a line of a single cell.
		lineScore := p.headerScore(l)
		width := countFilledCells(l)
		bestWidth := countFilledCells(lines[index])
		clearlyBetter := score == 0 || lineScore > score+2
		betterAndWider := width > bestWidth && (lineScore > score || lineScore == score && bestWidth == 1)
		if lineScore > 1 && (clearlyBetter || betterAndWider) {
			index = i
			score = lineScore
		}
		widest = max(widest, countFilledCells(l))
	}

	if score == 0 {
		index = slices.IndexFunc(lines, func(l sheet.Line) bool { return 2*countFilledCells(l) > widest })
	}
	return index, score
}

// headerScore rates how much a line looks like a header. Each distinct target that its cells name
// scores 1, or 2 if the target identifies rows. Each heading that the user has mapped with --map
// scores 5.
func (p *planner) headerScore(l sheet.Line) (total int) {
	seen := map[string]bool{}
	for _, c := range l.Cells {
		if c.Text == "" {
			continue
		}
		if _, chosen := p.chosenTargets[book.Fold(c.Text)]; chosen {
			total += 5
		} else if m, known := p.vocabulary.lookUpHeading(c.Text); known && !seen[m.target] {
			seen[m.target] = true
			total++
			if p.identifiesRow(m.target) {
				total++
			}
		}
	}
	return total
}

// identifiesRow reports whether the value of a field or target shows which row a line describes.
func (p *planner) identifiesRow(field string) bool {
	return slices.Contains([]string{targetID, "name", "person", "component"}, field) || slices.Contains(identifierFields(p.table.Name), field) ||
		field == targetLastName && p.table.Name == book.People
}

func countFilledCells(l sheet.Line) (n int) {
	for _, c := range l.Cells {
		if c.Text != "" {
			n++
		}
	}
	return n
}

// firstFilledCell returns the index and the text of the line's first non-empty cell.
func firstFilledCell(l sheet.Line) (index int, text string) {
	index = slices.IndexFunc(l.Cells, func(c sheet.Cell) bool { return c.Text != "" })
	return index, l.Cell(index).Text
}

// selectDataLines returns the lines below the header that describe rows of the register. It reports
// all other lines as skipped or held back.
func (p *planner) selectDataLines(lines []sheet.Line, h header) (dataLines []sheet.Line) {
	titles := map[string]bool{}
	for _, l := range lines[:h.firstIndex] {
		_, text := firstFilledCell(l)
		titles[text] = true
		p.skipLine(l, "title", "it is above the header")
	}

	sameText := func(a, b sheet.Cell) bool { return a.Text == b.Text || book.Fold(a.Text) == book.Fold(b.Text) }
	isHeader := func(l sheet.Line) bool {
		for _, headings := range lines[h.firstIndex : h.lastIndex+1] {
			if slices.EqualFunc(l.Cells, headings.Cells, sameText) {
				return true
			}
		}
		return false
	}

	// lastMultiCell is the index of the last line with several filled cells, or the header's index
	// if there is no such line.
	lastMultiCell := h.lastIndex
	for i := h.lastIndex + 1; i < len(lines); i++ {
		if countFilledCells(lines[i]) > 1 {
			lastMultiCell = i
		}
	}

	for i := h.lastIndex + 1; i < len(lines); i++ {
		l := lines[i]
		previous := lines[i-1]
		index, text := firstFilledCell(l)
		afterGap := l.Number > previous.Number+1
		isShortLastLine := i == len(lines)-1 && countFilledCells(l)+2 <= countFilledCells(previous)

		// isTitleOrNote classifies a line that has a single cell. It may be called only if that
		// cell lies within p.columns.
		isTitleOrNote := func() bool {
			target := p.columns[index].target
			namesRow := p.identifiesRow(target) || target == "model"
			introducesNextList := afterGap && i+1 < len(lines) && isHeader(lines[i+1])
			isClosingSentence := afterGap && i > lastMultiCell && lastMultiCell > h.lastIndex && len(strings.Fields(text)) > 3
			isRemark := titles[text] || isFootnote(text)
			return isRemark || !namesRow || introducesNextList || isClosingSentence
		}

		switch {
		case isHeader(l):
			p.skipLine(l, "header", "it repeats the header")
		case p.isNamedTotal(l, previous) || p.isTotal(l, afterGap || isShortLastLine):
			p.skipLine(l, "total", "it is a total")
		case len(l.Cells) > len(p.columns):
			p.holdBackLine(l.Number, "too-many-cells", "", "", fmt.Sprintf("it has %d cells, and the header %d; a cell with a separator needs quotation marks", len(l.Cells), len(p.columns)))
		case countFilledCells(l) == 1 && countFilledCells(h.Line) > 1 && isTitleOrNote():
			titles[text] = true
			p.skipLine(l, "title", "it is a title or a note")
		default:
			dataLines = append(dataLines, l)
		}
	}

	return p.dropSectionTitles(dataLines, h)
}

// skipLine records in the preview that a line describes no row. The remark quotes the line's first
// cell, unless that cell may be a secret.
func (p *planner) skipLine(l sheet.Line, code, reason string) {
	index, text := firstFilledCell(l)
	mentionsSecret, _ := detectSecret("", text)
	inSecretColumn := index < len(p.columns) && p.columns[index].target == targetSecret
	if mentionsSecret || inSecretColumn && code != "total" {
		text = ""
	}
	p.Preview.Skipped = append(p.Preview.Skipped, &registerv1.ImportRemark{Code: code, Reason: reason, Line: uint32(l.Number), Text: clipForPreview(text)})
}

// isFootnote reports whether a text reads like a note below a list, such as "Exported on 3 May",
// "Source: ERP", "Page 2" or "12 rows". A text without any word also counts as a note.
func isFootnote(text string) bool {
	words := splitWords(text)
	if len(words) < 2 {
		return len(words) == 0
	}

	firstWord := words[:1]
	isMarked := strings.HasPrefix(text, "# ") || strings.HasPrefix(text, "*")
	isExportStamp := hasAnyWord(firstWord, "exported generated printed exportiert gedruckt erstellt")
	isLabelled := hasAnyWord(firstWord, "source note notes quelle hinweis stand") && strings.HasSuffix(strings.Fields(text)[0], ":")
	isPageNumber := hasAnyWord(firstWord, "page seite") && isDigits(words[1])
	isCount := len(words) <= 3 && isDigits(words[0]) && hasAnyWord(words[1:2], "rows records items zeilen")
	return isMarked || isExportStamp || isLabelled || isPageNumber || isCount
}

func isDigits(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }

// isTotal reports whether a line holds the totals of a list. Such a line has a label such as
// "Total" followed by numbers, or has only amounts and numbers. standsApart is true if the line
// follows a gap, or ends the list with fewer cells than the line before it.
func (p *planner) isTotal(l sheet.Line, standsApart bool) bool {
	index, text := firstFilledCell(l)
	words := splitWords(text)
	const (
		certainWords = "subtotal zwischensumme summe gesamtsumme gesamtergebnis gesamtbetrag gesamtkosten insgesamt"
		likelyWords  = "total totals sum gesamt ergebnis"
	)

	// Without a label, the line is a total only if all its cells are in columns of amounts or
	// numbers.
	if len(words) == 0 || !hasAnyWord([]string{words[0], words[len(words)-1]}, certainWords+" "+likelyWords) {
		for i, c := range l.Cells {
			if c.Text != "" && (i >= len(p.columns) || p.columns[i].field.Type != book.Money && p.columns[i].field.Type != book.Number) {
				return false
			}
		}
		return true
	}

	// The cells after the label must be amounts or counts, and not dates.
	for i := index + 1; i < len(l.Cells); i++ {
		c := l.Cells[i]
		hasNoValue := c.Text == "" || c.Kind == sheet.Error
		if hasNoValue || value.Currency(c.Text) != "" || isBlank(c.Text) {
			continue
		}
		_, dateErr := value.Notation{Order: value.DMY}.Date(c.Text)
		isNumber := isDigits(strings.NewReplacer(".", "", ",", "").Replace(c.Text))
		isDate := c.Kind == sheet.Date || dateErr == nil && !isNumber
		if !isAmountOrCount(c.Text) || isDate {
			return false
		}
	}

	// In a list of vendors, a label such as "Total" may be a firm's name.
	inIdentifyingColumn := index < len(p.columns) && p.identifiesRow(p.columns[index].target)
	mayBeVendor := p.table.Name == book.Vendors && inIdentifyingColumn && !strings.Contains(text, ":")
	if mayBeVendor && !hasAnyWord(words, certainWords) {
		// A short number is a count of vendors, whereas a long one is a phone number.
		return countFilledCells(l) == 2 && len(l.Cells[len(l.Cells)-1].Text) < 5
	}

	// If the label has other words too, it may be a product's name, such as "Total Security". The
	// line is then a total only if it stands apart or the label is outside the column of names.
	otherWords := slices.DeleteFunc(slices.Clone(words), func(word string) bool {
		return isDigits(word) || isUnit(word) || value.Currency(word) != "" ||
			hasAnyWord([]string{word}, likelyWords+" grand sub overall of cost costs value amount items assets devices rows kosten")
	})
	if len(otherWords) == 0 || hasAnyWord(words, certainWords) {
		return true
	}
	outsideNames := index < len(p.columns) && p.columns[index].target != "name"
	return countFilledCells(l) > 1 && (standsApart || outsideNames)
}

// isNamedTotal reports whether a line with an amount is a total, judging by its name. The name must
// be "Total", "Grand total", or the previous line's name followed by "Total", which is how
// spreadsheets name a subtotal. The line may have a remark, but no date, link or identifier.
func (p *planner) isNamedTotal(l, previous sheet.Line) bool {
	name := splitWords(p.cellForTarget(l, "name").Text)
	hasAmount := false
	last := len(name) - 1
	if last < 0 || !hasAnyWord(name[last:], "total totals subtotal summe gesamt ergebnis") {
		return false
	}

	for _, c := range p.columns {
		switch {
		case l.Cell(c.index).Text == "":
		case c.field.Type == book.Date || c.field.Type == book.Link || c.target != "name" && p.identifiesRow(c.target):
			return false
		case c.field.Type == book.Money:
			hasAmount = true
		}
	}

	// The three alternatives are the names "Total", "Grand total" and "PREVIOUS NAME Total".
	return hasAmount && (last == 0 || last == 1 && name[0] == "grand" || slices.Equal(name[:last], splitWords(p.cellForTarget(previous, "name").Text)))
}

// isAmountOrCount reports whether a text has only amounts or a count, such as "EUR 5, USD 7" or "12
// items".
func isAmountOrCount(text string) bool {
	words := splitWords(text)
	return slices.ContainsFunc(words, isDigits) && !slices.ContainsFunc(words, func(word string) bool {
		word = strings.Trim(word, "0123456789")
		return word != "" && value.Currency(word) == "" && !hasAnyWord([]string{word}, "e items assets devices rows seats licences contracts people stueck geraete")
	})
}
