package feed

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/support"
	"warren/fleet/vulnerability"
	"warren/internal/nesting"
)

// This file reads the feeds that are plain tables: KEV, EPSS, and the dates of endoflife.date.

// jsonTable combines the fields of two JSON formats: CISA's KEV, and endoflife.date's
// /api/v1/products/full.
type jsonTable struct {
	Released        string      `json:"dateReleased"`
	Count           json.Number `json:"count"`
	Vulnerabilities []struct {
		CVE   string `json:"cveID"`
		Added string `json:"dateAdded"`
	} `json:"vulnerabilities"`

	Generated string `json:"generated_at"`
	Products  []struct {
		Name     string `json:"name"`
		Releases []struct {
			Cycle       string `json:"name"`
			Released    string `json:"releaseDate"`
			End         string `json:"eolFrom"`
			ExtendedEnd string `json:"eoesFrom"`
			Latest      struct {
				Name string `json:"name"`
			} `json:"latest"`
		} `json:"releases"`
	} `json:"result"`

	// These fields identify two formats that users may mistake for a feed: a single OSV record, and
	// CVRF as JSON.
	OSVRanges json.RawMessage `json:"affected"`
	CVRFTitle json.RawMessage `json:"DocumentTitle"`
}

// reduceJSON builds the part for a JSON file, which is either CISA's KEV or the dates of
// endoflife.date.
func reduceJSON(text []byte, now time.Time) (*fleetv1.FeedPart, error) {
	var table jsonTable
	err := decodeJSON(text, &table)
	mismatch, isOtherShape := errors.AsType[*json.UnmarshalTypeError](err)
	switch {
	case isOtherShape && table.Vulnerabilities != nil:
		return nil, fmt.Errorf("its field %.40s is not of the type that it has in CISA's KEV", mismatch.Field)
	case isOtherShape:
		return nil, errUnknownFormat
	case err != nil:
		return nil, describeDamage(err)
	case table.Vulnerabilities != nil:
		return reduceKEV(&table, now)
	case table.OSVRanges != nil:
		return nil, errors.New("it is a single OSV record, and a feed is the zip of all records, all.zip")
	case table.CVRFTitle != nil:
		return nil, errors.New("it is Microsoft's CVRF as JSON, and only its XML is read")
	case table.Products == nil:
		return nil, errUnknownFormat
	}

	dates := newSupportDates(now)
	dates.date.add(table.Generated)
	for _, product := range table.Products {
		for _, r := range product.Releases {
			dates.addRelease(supportRow{product.Name, r.Cycle, r.Released, r.End, r.ExtendedEnd, r.Latest.Name})
		}
	}
	return dates.buildPart()
}

// reduceKEV builds the part for CISA's catalogue of known exploited vulnerabilities.
func reduceKEV(table *jsonTable, now time.Time) (*fleetv1.FeedPart, error) {
	// announced is 0 if the count is missing.
	if announced, _ := table.Count.Float64(); announced > float64(len(table.Vulnerabilities)) {
		return nil, fmt.Errorf("it is cut short: it announces %.0f vulnerabilities, and has %d", announced, len(table.Vulnerabilities))
	}
	if table.Released != "" && parseDate(table.Released).IsZero() {
		return nil, fmt.Errorf("its dateReleased, %.40q, is not a date in the form 2026-05-31T17:04:19Z", table.Released)
	}

	date := newestDate{now: now}
	date.add(table.Released)
	index := &fleetv1.FeedIndex{}
	for _, v := range table.Vulnerabilities {
		if cve, _ := vulnerability.ParseID(v.CVE); vulnerability.IsCVE(cve) {
			index.Exploited = append(index.Exploited, cve)
			date.add(v.Added)
		}
	}
	if len(index.GetExploited()) == 0 {
		return nil, errors.New("it lists no vulnerability")
	}
	return newPart(&fleetv1.FeedPartHeader{Feed: vulnerability.KEV, AsOf: date.newest, Records: uint32(len(index.GetExploited()))}, index)
}

// csvTable reads rows by the names of their columns.
type csvTable struct {
	reader  *csv.Reader
	columns []string
}

// forEachRow calls visit for each remaining row. visit's argument returns the row's cell in the
// named column, or "" if there is no such column.
func (t csvTable) forEachRow(visit func(cell func(column string) string) error) error {
	var row []string
	cell := func(column string) string {
		if i := slices.Index(t.columns, column); i >= 0 {
			return strings.TrimSpace(row[i])
		}
		return ""
	}

	for {
		var err error
		if row, err = t.reader.Read(); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return describeDamage(err)
		}
		if err := visit(cell); err != nil {
			line, _ := t.reader.FieldPos(0)
			return fmt.Errorf("its line %d %w", line, err)
		}
	}
}

// reduceCSV builds the part for a CSV file, which has either EPSS scores or the dates of
// endoflife.date.
func reduceCSV(text []byte, now time.Time) (*fleetv1.FeedPart, error) {
	if bytes.Count(text, []byte(",")) > 2*maxItems {
		return nil, fmt.Errorf("%w: over %d cells", nesting.ErrTooWide, 2*maxItems)
	}

	reader := csv.NewReader(bytes.NewReader(text))
	reader.Comment = '#'
	heading, err := reader.Read()
	if err != nil {
		return nil, errUnknownFormat
	}

	table := csvTable{reader: reader}
	for _, column := range heading {
		table.columns = append(table.columns, strings.ToLower(strings.TrimSpace(column)))
	}
	has := func(column string) bool { return slices.Contains(table.columns, column) }

	switch {
	case has("cve") && has("epss"):
		return reduceEPSS(table, text, now)
	case strings.HasPrefix(table.columns[0], "cveid") || has("cveid"): // a spreadsheet may have changed the separator
		return nil, errors.New("it is CISA's KEV as CSV, and only its JSON is read")
	case !has("product") || !has("releasecycle") || !has("eol"):
		return nil, errUnknownFormat
	}

	dates := newSupportDates(now)
	err = table.forEachRow(func(cell func(string) string) error {
		dates.addRelease(supportRow{cell("product"), cell("releasecycle"), cell("releasedate"), cell("eol"), cell("eoes"), cell("latest")})
		return nil
	})
	if err != nil {
		return nil, err
	}
	return dates.buildPart()
}

// reduceEPSS builds the part for EPSS scores. It takes their date from the first line of text,
// which looks like "#model_version:v2025.03.14,score_date:2026-01-04T12:55:00Z".
func reduceEPSS(table csvTable, text []byte, now time.Time) (*fleetv1.FeedPart, error) {
	index := &fleetv1.FeedIndex{}
	err := table.forEachRow(func(cell func(string) string) error {
		score, err := strconv.ParseFloat(cell("epss"), 64)
		packed, ok := vulnerability.PackScore(cell("cve"), score)
		if err != nil || !ok {
			return errors.New("is not a CVE with a score from 0 to 1")
		}
		index.Scores = append(index.Scores, packed)
		return nil
	})
	if err != nil {
		return nil, err
	}
	if len(index.GetScores()) == 0 {
		return nil, errors.New("it has no score")
	}
	slices.Sort(index.Scores)

	firstLine, _, _ := bytes.Cut(text, []byte("\n"))
	_, scoreDate, found := strings.Cut(string(firstLine), "score_date:")
	if !found {
		return nil, errors.New("it lacks its first line, which begins with # and has the date of the scores")
	}
	scoreDate, _, _ = strings.Cut(scoreDate, ",")
	date := newestDate{now: now}
	date.add(strings.TrimSpace(scoreDate))
	return newPart(&fleetv1.FeedPartHeader{Feed: vulnerability.EPSS, AsOf: date.newest, Records: uint32(len(index.GetScores()))}, index)
}

// supportRow is one release in endoflife.date.
type supportRow struct{ product, cycle, released, end, extendedEnd, latest string }

// supportDates builds the part that says when support for each operating system release ends.
type supportDates struct {
	ends support.Table
	date newestDate
}

func newSupportDates(now time.Time) *supportDates {
	return &supportDates{ends: support.Table{}, date: newestDate{now: now}}
}

// addRelease records the end of a release's support. It skips a release that has no end date, or is
// not of an operating system that warren knows.
func (d *supportDates) addRelease(row supportRow) {
	end := parseDate(row.end)
	if row.product == "debian" { // Debian's extended support, LTS, is free
		end = parseDate(row.extendedEnd)
	}

	key := support.Key(row.product, row.cycle, row.latest)
	if key != "" && len(key) <= maxNameLength && end.UnixMilli() > 0 {
		d.ends[key] = end.UnixMilli()
		d.date.add(row.released)
	}
}

func (d *supportDates) buildPart() (*fleetv1.FeedPart, error) {
	if len(d.ends) == 0 {
		return nil, errors.New("it has no operating system with an end of support in the form 2028-06-30")
	}
	header := &fleetv1.FeedPartHeader{Feed: vulnerability.SupportDates, AsOf: d.date.newest, Records: uint32(len(d.ends))}
	return newPart(header, &fleetv1.FeedIndex{SupportEnds: d.ends})
}
