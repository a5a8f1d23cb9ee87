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

// maxParts limits both the number of parts (files in the ZIP archive) and the number of sheets.
// maxStyles limits the number of cell styles and number formats together.
const maxParts, maxStyles = 10_000, 200_000

// workbookReader reads an xlsx file, which is a ZIP archive of XML files, called parts, in
// SpreadsheetML (ECMA-376, part 1, section 18).
type workbookReader struct {
	// parts is keyed by the result of partName.
	parts         map[string]*zip.File
	unpackedBytes uint64
	usage         limitUsage
	epoch1904     bool
	sharedStrings []string
	styles        []style
}

// style is the part of a cell's style that affects the cell's value.
type style struct {
	*numberFormat
	// hasQuotePrefix is true if the text was typed after an apostrophe, which marks it as literal
	// text. The apostrophe is not stored.
	hasQuotePrefix bool
}

func readWorkbook(data []byte) (*File, error) {
	f, err := new(workbookReader).read(data)
	if err != nil && fault.KindOf(err) != fault.Invalid {
		return nil, fault.New(fault.Invalid, "the workbook is damaged or was cut off: %w", err).Try("copy it again, or " + saveAsHint).Says(fault.TableDamaged)
	}
	return f, err
}

func (w *workbookReader) read(data []byte) (*File, error) {
	// Count the signatures of the ZIP directory's entries first, because archive/zip keeps every
	// entry in memory.
	if bytes.Count(data, []byte("PK\x01\x02")) > maxParts {
		return nil, errTooLarge("%d parts", maxParts)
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
	byID, byType, err := w.readRelationships(main)
	if err != nil {
		return nil, err
	}

	// List the sheets, and the part that holds each sheet.
	file := &File{Format: "xlsx"}
	var sheetParts []string
	err = w.walkPart(main, func(t *tag) error {
		switch {
		case t.isEnd:
		case string(t.name) == "workbookPr":
			w.epoch1904 = w.epoch1904 || t.boolAttribute("date1904")
		case string(t.name) == "sheet" && len(sheetParts) == maxParts:
			return errTooLarge("%d sheets", maxParts)
		case string(t.name) == "sheet" && t.attribute("id") != "": // a macro module has no ID and no part
			hidden := strings.HasSuffix(t.attribute("state"), "idden") // "hidden" or "veryHidden"
			file.Sheets = append(file.Sheets, Sheet{Name: normaliseText(decodeEscapes(t.attribute("name"))), Hidden: hidden})
			sheetParts = append(sheetParts, byID[t.attribute("id")])
		}
		return nil
	})
	if err == nil && len(sheetParts) == 0 {
		return nil, fault.New(fault.Invalid, "the file is a document of Office, but no workbook").Try("copy the list into a spreadsheet").Says(fault.NotATable)
	}

	// Read the styles and the shared strings before the sheets, whose cells refer to them.
	if name := byType["styles"]; err == nil && w.parts[name] != nil {
		err = w.readStyles(name)
	}
	if name := byType["sharedStrings"]; err == nil && w.parts[name] != nil {
		err = w.readSharedStrings(name)
	}
	for i := 0; i < len(sheetParts) && err == nil; i++ {
		file.Sheets[i].Lines, err = w.readSheet(sheetParts[i])
	}

	if err != nil {
		return nil, err
	}
	return file, nil
}

// mainPart returns the name of the part that lists the sheets. If the archive is not a workbook,
// the error says what kind of file it is.
func (w *workbookReader) mainPart() (string, error) {
	switch {
	case w.parts["mimetype"] != nil:
		return "", fault.New(fault.Invalid, "the file is in an OpenDocument format, such as .ods").Try(saveAsHint).Says(fault.NotATable)
	case w.parts["index/document.iwa"] != nil, w.parts["index.zip"] != nil:
		return "", fault.New(fault.Invalid, "the file is a document of Apple's, such as one of Numbers").Try("export it to Excel or to CSV").Says(fault.NotATable)
	case w.parts["xl/workbook.bin"] != nil:
		return "", fault.New(fault.Invalid, "the file is a binary workbook (.xlsb)").Try(saveAsHint).Says(fault.NotATable)
	case w.parts["_rels/.rels"] == nil:
		return "", fault.New(fault.Invalid, "the file is a ZIP archive, not a workbook").Try("unpack it, and import the .xlsx or CSV file in it").Says(fault.NotATable)
	}
	_, byType, err := w.readRelationships("")
	return byType["officeDocument"], err
}

// partName returns the key in workbookReader.parts for a file name, which may be relative to
// folder.
func partName(folder, name string) string {
	if name = strings.ReplaceAll(name, `\`, "/"); strings.HasPrefix(name, "/") {
		folder = ""
	}
	return strings.ToLower(path.Join("/", folder, name)[1:])
}

// readRelationships returns the names of the parts that part refers to. byID is keyed by the
// relationship's ID, and byType by the last element of its type, such as "styles".
func (w *workbookReader) readRelationships(part string) (byID, byType map[string]string, _ error) {
	folder, file := path.Split(part)
	byID = map[string]string{}
	byType = map[string]string{}

	err := w.walkPart(folder+"_rels/"+file+".rels", func(t *tag) error {
		if !t.isEnd && string(t.name) == "Relationship" {
			target := partName(folder, t.attribute("Target"))
			byID[t.attribute("Id")] = target
			byType[path.Base(t.attribute("Type"))] = target
		}
		if len(byID)+len(byType) > 2*maxParts {
			return errTooLarge("%d parts", maxParts)
		}
		return nil
	})
	return byID, byType, err
}

// walkPart calls visit for each XML tag of a part. It counts the part's declared size against
// MaxUnpacked, which is safe because archive/zip reads no more than that size.
func (w *workbookReader) walkPart(part string, visit func(*tag) error) error {
	f := w.parts[part]
	if f == nil {
		return fmt.Errorf("it lacks the part %.60q", part)
	}
	if f.UncompressedSize64 > MaxUnpacked-w.unpackedBytes {
		return errTooLarge("%d MB once it is unpacked", MaxUnpacked>>20)
	}
	w.unpackedBytes += f.UncompressedSize64

	r, err := f.Open()
	if err != nil {
		return err
	}
	defer r.Close()
	return walkXML(r, visit)
}

// readStyles fills w.styles from the workbook's number formats (numFmts) and cell styles (cellXfs).
func (w *workbookReader) readStyles(part string) error {
	formatByID := map[int]*numberFormat{}
	currentList := "" // "numFmts", "cellXfs", or "" outside both
	return w.walkPart(part, func(t *tag) error {
		switch name := string(t.name); {
		case name == "numFmts" || name == "cellXfs":
			currentList = name
			if t.isEnd {
				currentList = ""
			}
		case t.isEnd:
		case len(formatByID)+len(w.styles) > maxStyles:
			return errTooLarge("%d formats", maxStyles)
		case name == "numFmt" && currentList == "numFmts":
			formatByID[parseDigits(t.rawAttribute("numFmtId"))] = parseFormat(t.attribute("formatCode"))
		case name == "xf" && currentList == "cellXfs":
			id := parseDigits(t.rawAttribute("numFmtId"))
			if formatByID[id] == nil {
				formatByID[id] = parseFormat(builtInFormat(id))
			}
			w.styles = append(w.styles, style{formatByID[id], t.boolAttribute("quotePrefix")})
		}
		return nil
	})
}

// readSharedStrings fills w.sharedStrings. Each si element is one string.
func (w *workbookReader) readSharedStrings(part string) error {
	var text richText
	return w.walkPart(part, func(t *tag) error {
		if !t.isEnd || string(t.name) != "si" {
			return text.visitTag(t)
		}
		w.sharedStrings = append(w.sharedStrings, text.takeText())
		if len(w.sharedStrings) > MaxCells {
			return errTooLarge("%d cells", MaxCells)
		}
		return nil
	})
}

// richText joins the runs (differently formatted pieces) of a string. It leaves out phonetic runs,
// which are reading aids in Japanese.
type richText struct {
	runs          []byte
	inPhoneticRun bool
}

func (r *richText) visitTag(t *tag) error {
	if string(t.name) == "rPh" {
		r.inPhoneticRun = !t.isEnd
	} else if string(t.name) == "t" && t.isEnd && !r.inPhoneticRun {
		r.runs = append(r.runs, t.decodeText()...)
	}
	if len(r.runs) > maxTokenBytes {
		return errTooLarge("%d MB in one cell", maxTokenBytes>>20)
	}
	return nil
}

// takeText returns the collected text, and resets r for the next string.
func (r *richText) takeText() string {
	text := string(r.runs)
	r.runs = r.runs[:0]
	return normaliseText(decodeEscapes(text))
}

// decodeEscapes decodes escapes such as _x000D_, with which a workbook writes the characters that
// XML does not allow.
func decodeEscapes(text string) string {
	if !strings.Contains(text, "_x") {
		return strings.ToValidUTF8(text, "\ufffd")
	}

	var codeUnits []uint16
	for text != "" {
		if unit, ok := parseEscape(text); ok {
			codeUnits = append(codeUnits, unit)
			text = text[len("_x000D_"):]
			continue
		}

		// The plain text runs up to the next underscore, where an escape may begin.
		plainLen := strings.IndexByte(text[1:], '_') + 1
		if plainLen == 0 {
			plainLen = len(text)
		}

		codeUnits = append(codeUnits, utf16.Encode([]rune(text[:plainLen]))...)
		text = text[plainLen:]
	}
	return string(utf16.Decode(codeUnits))
}

// parseEscape returns the UTF-16 code unit of the escape at the start of text, if there is one.
func parseEscape(text string) (unit uint16, ok bool) {
	if len(text) < len("_x000D_") || text[:2] != "_x" || text[6] != '_' {
		return 0, false
	}
	n, err := strconv.ParseUint(text[2:6], 16, 16)
	return uint16(n), err == nil
}
