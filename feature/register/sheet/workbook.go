package sheet

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"
	"unicode/utf16"

	"warren/node/fault"
)

// maxParts bounds the files and the sheets of a workbook, and maxStyles its formats.
const maxParts, maxStyles = 10_000, 200_000

// workbook reads SpreadsheetML (ECMA-376, part 1, section 18).
type workbook struct {
	parts         map[string]*zip.File
	unpackedBytes uint64
	used          budget
	epoch1904     bool
	sharedStrings []string
	styles        []style
}

// style is the part of a cell's style that affects the cell's value.
type style struct {
	*format
	// literal says that the text was entered after an apostrophe, which is not part of it.
	literal bool
}

func readWorkbook(data []byte) (*File, error) {
	f, err := new(workbook).read(data)
	if err != nil && fault.KindOf(err) != fault.Invalid {
		return nil, fault.New(fault.Invalid, "the workbook is damaged or was cut off: %w", err).Try("copy it again, or " + saveAs)
	}
	return f, err
}

func (w *workbook) read(data []byte) (*File, error) {
	if bytes.Count(data, []byte("PK\x01\x02")) > maxParts { // archive/zip keeps every entry in memory
		return nil, tooLarge("%d parts", maxParts)
	}
	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil && !errors.Is(err, zip.ErrInsecurePath) {
		return nil, err
	}
	w.parts = map[string]*zip.File{}
	for _, f := range archive.File {
		w.parts[partName("", f.Name)] = f
	}
	main, err := w.mainPart()
	if err != nil {
		return nil, err
	}
	byID, byType, err := w.relations(main)
	if err != nil {
		return nil, err
	}
	file := &File{Format: "xlsx"}
	var sheetParts []string
	err = w.walkPart(main, func(t *tag) error {
		switch {
		case t.end:
		case string(t.name) == "workbookPr":
			w.epoch1904 = w.epoch1904 || t.boolAttribute("date1904")
		case string(t.name) == "sheet" && len(sheetParts) == maxParts:
			return tooLarge("%d sheets", maxParts)
		case string(t.name) == "sheet" && t.attribute("id") != "": // a module of macros has no part
			hidden := strings.HasSuffix(t.attribute("state"), "idden") // or veryHidden
			file.Sheets = append(file.Sheets, Sheet{Name: tidy(unescape(t.attribute("name"))), Hidden: hidden})
			sheetParts = append(sheetParts, byID[t.attribute("id")])
		}
		return nil
	})
	if err == nil && len(sheetParts) == 0 {
		return nil, fault.New(fault.Invalid, "the file is a document of Office, but no workbook").Try("copy the list into a spreadsheet")
	}
	if name := byType["styles"]; err == nil && w.parts[name] != nil {
		err = w.readStyles(name)
	}
	if name := byType["sharedStrings"]; err == nil && w.parts[name] != nil {
		err = w.readStrings(name)
	}
	for i := 0; i < len(sheetParts) && err == nil; i++ {
		file.Sheets[i].Lines, err = w.readSheet(sheetParts[i])
	}
	if err != nil {
		return nil, err
	}
	return file, nil
}

// mainPart returns the name of the part that lists the sheets. If the archive is no workbook, the
// error says what it is instead.
func (w *workbook) mainPart() (string, error) {
	switch {
	case w.parts["mimetype"] != nil:
		return "", fault.New(fault.Invalid, "the file is in an OpenDocument format, such as .ods").Try(saveAs)
	case w.parts["index/document.iwa"] != nil, w.parts["index.zip"] != nil:
		return "", fault.New(fault.Invalid, "the file is a document of Apple's, such as one of Numbers").Try("export it to Excel or to CSV")
	case w.parts["xl/workbook.bin"] != nil:
		return "", fault.New(fault.Invalid, "the file is a binary workbook (.xlsb)").Try(saveAs)
	case w.parts["_rels/.rels"] == nil:
		return "", fault.New(fault.Invalid, "the file is a ZIP archive, not a workbook").Try("unpack it, and import the .xlsx or CSV file in it")
	}
	_, byType, err := w.relations("")
	return byType["officeDocument"], err
}

// partName returns the key in workbook.parts for a name, which may be relative to a folder.
func partName(folder, name string) string {
	if name = strings.ReplaceAll(name, `\`, "/"); strings.HasPrefix(name, "/") {
		folder = ""
	}
	return strings.ToLower(path.Join("/", folder, name)[1:])
}

// relations returns the names of the parts that a part refers to, by the ID and by the type of the
// relationship.
func (w *workbook) relations(part string) (byID, byType map[string]string, _ error) {
	folder, file := path.Split(part)
	byID = map[string]string{}
	byType = map[string]string{}
	err := w.walkPart(folder+"_rels/"+file+".rels", func(t *tag) error {
		if !t.end && string(t.name) == "Relationship" {
			target := partName(folder, t.attribute("Target"))
			byID[t.attribute("Id")] = target
			byType[path.Base(t.attribute("Type"))] = target
		}
		if len(byID)+len(byType) > 2*maxParts {
			return tooLarge("%d parts", maxParts)
		}
		return nil
	})
	return byID, byType, err
}

// walkPart calls visit for each tag of a part. It counts the size that the part declares against
// MaxUnpacked; archive/zip reads no more than that size.
func (w *workbook) walkPart(part string, visit func(*tag) error) error {
	f := w.parts[part]
	if f == nil {
		return fmt.Errorf("it lacks the part %.60q", part)
	}
	if f.UncompressedSize64 > MaxUnpacked-w.unpackedBytes {
		return tooLarge("%d MB once it is unpacked", MaxUnpacked>>20)
	}
	w.unpackedBytes += f.UncompressedSize64
	r, err := f.Open()
	if err != nil {
		return err
	}
	defer r.Close()
	return walkXML(r, visit)
}

func (w *workbook) readStyles(part string) error {
	formats := map[int]*format{}
	within := "" // the list whose elements are being read
	return w.walkPart(part, func(t *tag) error {
		switch name := string(t.name); {
		case name == "numFmts" || name == "cellXfs":
			within = name
			if t.end {
				within = ""
			}
		case t.end:
		case len(formats)+len(w.styles) > maxStyles:
			return tooLarge("%d formats", maxStyles)
		case name == "numFmt" && within == "numFmts":
			formats[parseDigits(t.rawAttribute("numFmtId"))] = parseFormat(t.attribute("formatCode"))
		case name == "xf" && within == "cellXfs":
			id := parseDigits(t.rawAttribute("numFmtId"))
			if formats[id] == nil {
				formats[id] = parseFormat(builtInFormat(id))
			}
			w.styles = append(w.styles, style{formats[id], t.boolAttribute("quotePrefix")})
		}
		return nil
	})
}

func (w *workbook) readStrings(part string) error {
	var text richText
	return w.walkPart(part, func(t *tag) error {
		if !t.end || string(t.name) != "si" {
			return text.visit(t)
		}
		w.sharedStrings = append(w.sharedStrings, text.take())
		if len(w.sharedStrings) > MaxCells {
			return tooLarge("%d cells", MaxCells)
		}
		return nil
	})
}

// richText joins the runs of a formatted string. It leaves out phonetic runs, which are reading
// aids in Japanese.
type richText struct {
	runs     []byte
	phonetic bool
}

func (r *richText) visit(t *tag) error {
	if string(t.name) == "rPh" {
		r.phonetic = !t.end
	} else if string(t.name) == "t" && t.end && !r.phonetic {
		r.runs = append(r.runs, t.text()...)
	}
	if len(r.runs) > maxToken {
		return tooLarge("%d MB in one cell", maxToken>>20)
	}
	return nil
}

// take returns the text that was collected, and resets r for the next string.
func (r *richText) take() string {
	text := string(r.runs)
	r.runs = r.runs[:0]
	return tidy(unescape(text))
}

// unescape decodes escapes such as _x000D_, with which a workbook writes the characters that XML
// does not allow.
func unescape(text string) string {
	if !strings.Contains(text, "_x") {
		return strings.ToValidUTF8(text, "\ufffd")
	}
	var units []uint16
	for text != "" {
		if unit, ok := escapeAt(text); ok {
			units = append(units, unit)
			text = text[len("_x000D_"):]
			continue
		}
		// The plain text runs up to the next underscore, where an escape may begin.
		plainLen := strings.IndexByte(text[1:], '_') + 1
		if plainLen == 0 {
			plainLen = len(text)
		}
		units = append(units, utf16.Encode([]rune(text[:plainLen]))...)
		text = text[plainLen:]
	}
	return string(utf16.Decode(units))
}

// escapeAt returns the UTF-16 code unit of the escape at the start of text, if there is one.
func escapeAt(text string) (unit uint16, ok bool) {
	if len(text) < len("_x000D_") || text[:2] != "_x" || text[6] != '_' {
		return 0, false
	}
	n, err := strconv.ParseUint(text[2:6], 16, 16)
	return uint16(n), err == nil
}
