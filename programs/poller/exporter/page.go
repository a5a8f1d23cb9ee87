package exporter

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"warren/fleet/series"
	"warren/fleet/source"
	"warren/programs/poller/kind"
)

// The limits of a page, after decompression. maxKeptBytes bounds the total size of the lines that
// are parsed.
const (
	maxPageBytes = 32 << 20
	maxKeptBytes = 4 << 20
	maxLineBytes = 64 << 10
)

// page is an exporter's parsed response.
type page struct {
	families map[string]*dto.MetricFamily
	// samples counts all samples that were seen. omitted counts those that were dropped because of
	// a limit.
	samples, omitted int
	// truncated means that the end of the page was not read.
	truncated bool
}

// parsePage reads Prometheus' text format. It removes the comment lines before package expfmt sees
// them. Without the TYPE comments, expfmt takes each line as a series of its own, as Prometheus
// does, and groups nothing into histograms and summaries.
func parsePage(body io.Reader) (page, error) {
	var (
		p           page
		kept        bytes.Buffer
		lineNumbers []int // the line number in the page of each kept line
		reader      = bufio.NewReaderSize(body, maxLineBytes)
		size        int
		atEOF       bool
	)

	for lineNumber := 1; !atEOF && !p.truncated; lineNumber++ {
		line, err := reader.ReadSlice('\n')
		if errors.Is(err, bufio.ErrBufferFull) {
			return page{}, fmt.Errorf("the answer is not in Prometheus' text format: line %d is longer than %d KiB", lineNumber, maxLineBytes>>10)
		}
		atEOF = errors.Is(err, io.EOF)
		if err != nil && !atEOF {
			return page{}, err
		}
		size += len(line)
		p.truncated = size > maxPageBytes

		line = bytes.TrimSpace(line)
		if len(line) == 0 || line[0] == '#' {
			continue
		}
		p.samples++
		if p.samples > source.MaxSeries || kept.Len() > maxKeptBytes {
			p.omitted++
			continue
		}
		kept.Write(line)
		kept.WriteByte('\n')
		lineNumbers = append(lineNumbers, lineNumber)
	}

	parser := expfmt.NewTextParser(model.LegacyValidation)
	var err error
	if p.families, err = parser.TextToMetricFamilies(&kept); err != nil {
		var malformed expfmt.ParseError // its text quotes the page, so only the line number is used
		errors.As(err, &malformed)
		return page{}, fmt.Errorf("the answer is not in Prometheus' text format: line %d is malformed", lineNumbers[min(max(malformed.Line, 1), len(lineNumbers))-1])
	}
	return p, nil
}

// addTo adds the page's series to r, with the labels job and instance.
func (p page) addTo(r *kind.Reading, job, instance string) {
	if p.truncated {
		r.MarkUnread("series", fmt.Errorf("only the first %d MiB of the page were read", maxPageBytes>>20))
		r.AddFinding("Only the first %d MiB of the page were read.", maxPageBytes>>20)
	}

	var reservedNames []string
	r.Omitted["series"] += p.omitted
	for _, name := range slices.Sorted(maps.Keys(p.families)) {
		if isReserved(name) {
			reservedNames = append(reservedNames, name)
			continue
		}
		for _, m := range p.families[name].GetMetric() {
			labels := append(labelsOf(m), "instance", instance, "job", job)
			tooLong := slices.ContainsFunc(m.GetLabel(), func(l *dto.LabelPair) bool { return len(l.GetName()) > series.MaxLabelLength })
			if tooLong || len(name) > series.MaxLabelLength || len(labels) > 2*source.MaxLabels {
				r.Omitted["series"]++
				continue
			}
			r.Add(name, m.GetUntyped().GetValue(), labels...)
		}
	}

	if len(reservedNames) > 0 {
		r.AddFinding("These names are reserved, so their series are left out: %s.", strings.Join(reservedNames, ", "))
	}
}

func isReserved(name string) bool {
	return strings.HasPrefix(name, "warren_") || strings.HasPrefix(name, "__") ||
		slices.Contains([]string{"up", "ALERTS", "ALERTS_FOR_STATE", "scrape_duration_seconds", "scrape_samples_scraped"}, name)
}

// labelsOf returns a sample's labels as alternating names and values. It leaves out empty labels,
// and renames reserved ones as Prometheus does without honor_labels.
func labelsOf(m *dto.Metric) []string {
	labels := make([]string, 0, 2*len(m.GetLabel())+4)
	for _, l := range m.GetLabel() {
		name := l.GetName()
		// A reserved label gets the prefix exported_ as often as it takes to differ from all the
		// sample's labels, including its own original name.
		if strings.HasPrefix(name, "__") || slices.Contains([]string{"job", "instance", "node", "site", "customer", "tags"}, name) {
			for slices.ContainsFunc(m.GetLabel(), func(other *dto.LabelPair) bool { return other.GetName() == name }) {
				name = "exported_" + name
			}
		}
		if l.GetValue() != "" {
			labels = append(labels, name, l.GetValue())
		}
	}
	return labels
}
