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

// table is a report before it is given a format.
type table struct {
	title, summary string
	period         string // empty for a report of how things are now
	note           string
	columns        []column
	rows           []row
}

// column is one of those after the machine's name, site and customer.
type column struct {
	// key heads it in CSV, and label on the page; without a label it is not on the page.
	key, label string
	numeric    bool
}

type row struct {
	machine *fleetv1.DeviceRecord
	cells   []cell
}

// cell is unknown when it is the zero value.
type cell struct {
	value string
	shown string // on the page, where that differs
	class string // of the style sheet
}

const minuteLayout = "2006-01-02 15:04"

func (t *table) add(hit *fleetv1.SearchHit, cells ...cell) {
	t.rows = append(t.rows, row{hit.GetRecord(), cells})
}

func text(s string) cell { return cell{value: s} }

func number(v float64, decimals int, unit string) cell {
	s := strconv.FormatFloat(v, 'f', decimals, 64)
	return cell{value: s, shown: s + unit}
}

func integer(n uint32) cell { return number(float64(n), 0, "") }

func percent(ratio float64) cell { return number(100*ratio, 0, "%") }

// gibibytes is in GB on the page, as all sizes are.
func gibibytes(n float64) cell {
	return cell{value: number(n/(1<<30), 1, "").value, shown: gigabytes(n).shown}.when(n > 0)
}

func gigabytes(n float64) cell { return number(n/1e9, 1, " GB").when(n > 0) }

func (s subject) yesNo(b bool) cell {
	if b {
		return cell{value: "yes", shown: s.word("yes")}
	}
	return cell{value: "no", shown: s.word("no")}
}

// moment is in UTC for spreadsheets, which have no time zones.
func (s subject) moment(millis int64) cell {
	t := time.UnixMilli(millis)
	return cell{value: t.UTC().Format(time.DateTime), shown: s.minute(t.In(s.until.Location())), class: "time"}.when(millis != 0)
}

func (c cell) when(known bool) cell {
	if !known {
		return cell{}
	}
	return c
}

func optional[T any](v *T, format func(T) cell) cell {
	if v == nil {
		return cell{}
	}
	return format(*v)
}

func (t *table) csv() []byte {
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

// CSV is RFC 4180 with a byte-order mark, without which Excel does not assume UTF-8.
// Outside the numeric columns, no cell is taken for a formula or loses digits.
func CSV(records [][]string, numeric ...int) []byte {
	// A spreadsheet set to split at semicolons starts a cell after each.
	formula := regexp.MustCompile(`(^|;)([\pZ"]*[-=+@－＝＋＠])`)
	// These would lose digits as numbers: 0042, 1.20, 12E4, a long serial number.
	lossy := regexp.MustCompile(`^(0\d+|\d+\.\d*0|\d+[eE]\d+|\d{12,})$`)
	literal := func(s string) string {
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
				record[i] = literal(value)
			}
		}
		b.WriteString(csvLine(record))
	}
	return b.Bytes()
}

// csvLine also quotes a cell that follows a quoted one and starts with a sign, which
// encoding/csv cannot. Gnumeric would take that sign for the file's separator.
func csvLine(cells []string) string {
	out := slices.Clone(cells)
	quoted := false
	for i, c := range cells {
		first, _ := utf8.DecodeRuneInString(c)
		sign := c != "" && !unicode.IsLetter(first) && !unicode.IsDigit(first)
		if quoted = quoted && sign || unicode.IsSpace(first) || strings.ContainsAny(c, ",\"\r\n"); quoted {
			out[i] = `"` + strings.ReplaceAll(c, `"`, `""`) + `"`
		}
	}
	return strings.Join(out, ",") + "\r\n"
}

func (c cell) onPage() string { return cmp.Or(c.shown, c.value, "–") }
