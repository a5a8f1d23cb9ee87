package report

import (
	"bytes"
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/internal/safetext"
)

// table is the content of a report, before it is rendered as HTML or CSV.
type table struct {
	title, summary string
	period         string // empty for a report of the present state
	note           string
	columns        []column
	rows           []row
}

// column describes one of the columns that follow the machine's name, site and customer.
type column struct {
	// key is the column's heading in CSV, and label is its heading on the HTML page. A column
	// without a label is left off the page.
	key, label string
	numeric    bool
}

type row struct {
	machine *fleetv1.DeviceRecord
	cells   []cell
}

// cell is one value in a row. The zero cell stands for an unknown value.
type cell struct {
	// value is the text in CSV.
	value   string
	display string // display is the text on the HTML page, if that differs from value.
	class   string // class is the cell's CSS class.
}

const minuteLayout = "2006-01-02 15:04"

func (t *table) addRow(hit *fleetv1.SearchHit, cells ...cell) {
	t.rows = append(t.rows, row{hit.GetRecord(), cells})
}

func textCell(s string) cell { return cell{value: s} }

func numberCell(v float64, decimals int, unit string) cell {
	s := strconv.FormatFloat(v, 'f', decimals, 64)
	return cell{value: s, display: s + unit}
}

func integerCell(n uint32) cell { return numberCell(float64(n), 0, "") }

func percentCell(ratio float64) cell { return numberCell(100*ratio, 0, "%") }

// gibibytesCell returns a cell that has n bytes in GiB for CSV. The page shows GB, as it does for
// all sizes.
func gibibytesCell(n float64) cell {
	return cell{value: numberCell(n/(1<<30), 1, "").value, display: gigabytesCell(n).display}.onlyIf(n > 0)
}

func gigabytesCell(n float64) cell { return numberCell(n/1e9, 1, " GB").onlyIf(n > 0) }

func (s subject) yesNoCell(b bool) cell {
	if b {
		return cell{value: "yes", display: s.translateWord("yes")}
	}
	return cell{value: "no", display: s.translateWord("no")}
}

// timeCell returns a cell for a time in Unix milliseconds, where 0 means unknown. CSV has the time
// in UTC, because spreadsheets have no time zones.
func (s subject) timeCell(millis int64) cell {
	t := time.UnixMilli(millis)
	return cell{value: t.UTC().Format(time.DateTime), display: s.formatTime(t.In(s.until.Location())), class: "time"}.onlyIf(millis != 0)
}

// onlyIf returns c if known is true, and otherwise the unknown cell.
func (c cell) onlyIf(known bool) cell {
	if !known {
		return cell{}
	}
	return c
}

func optionalCell[T any](v *T, format func(T) cell) cell {
	if v == nil {
		return cell{}
	}
	return format(*v)
}

func (t *table) renderCSV() []byte {
	heading := []string{"device", "site", "customer"}
	var numeric []int
	for _, c := range t.columns {
		if c.numeric {
			numeric = append(numeric, len(heading))
		}
		heading = append(heading, c.key)
	}

	records := [][]string{heading}
	for _, r := range t.rows {
		record := []string{r.machine.GetName(), r.machine.GetSite(), r.machine.GetCustomer()}
		for _, c := range r.cells {
			record = append(record, c.value)
		}
		records = append(records, record)
	}
	return CSV(records, numeric...)
}

// CSV encodes records as RFC 4180 specifies, after a byte-order mark, without which Excel does not
// assume UTF-8. numeric lists the indexes of the numeric columns. Cells in the other columns are
// escaped, so that a spreadsheet neither takes them for formulas nor drops digits.
func CSV(records [][]string, numeric ...int) []byte {
	// A spreadsheet that is set to split at semicolons starts a new cell after each semicolon.
	formula := regexp.MustCompile(`(^|;)([\pZ"]*[-=+@－＝＋＠])`)
	// These texts would lose digits if they were read as numbers: 0042, 1.20, 12E4, a long serial
	// number.
	lossy := regexp.MustCompile(`^(0\d+|\d+\.\d*0|\d+[eE]\d+|\d{12,})$`)
	escape := func(s string) string {
		if s = safetext.Typeset(s); lossy.MatchString(s) {
			return "'" + s
		}
		return formula.ReplaceAllString(s, "$1'$2")
	}

	b := bytes.NewBufferString("\ufeff")
	for _, record := range records {
		record = slices.Clone(record)
		for i, value := range record {
			if !slices.Contains(numeric, i) {
				record[i] = escape(value)
			}
		}
		b.WriteString(csvLine(record))
	}
	return b.Bytes()
}

// csvLine encodes one record. Besides the usual cases, it quotes a cell that follows a quoted cell
// and starts with a symbol, because Gnumeric would take that symbol for the file's separator.
// encoding/csv cannot do that.
func csvLine(cells []string) string {
	out := slices.Clone(cells)
	quoted := false
	for i, c := range cells {
		first, _ := utf8.DecodeRuneInString(c)
		startsWithSymbol := c != "" && !unicode.IsLetter(first) && !unicode.IsDigit(first)
		// Until this assignment, quoted says whether the previous cell was quoted.
		if quoted = quoted && startsWithSymbol || unicode.IsSpace(first) || strings.ContainsAny(c, ",\"\r\n"); quoted {
			out[i] = `"` + strings.ReplaceAll(c, `"`, `""`) + `"`
		}
	}
	return strings.Join(out, ",") + "\r\n"
}

func (c cell) pageText() string { return cmp.Or(c.display, c.value, "–") }
