package history

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"warren/internal/disk"
)

const (
	secondsInDay = 24 * 60 * 60
	// keepDays is how many files are kept: enough for the current month and the 13 before it in
	// every time zone. Old files are removed by their number and not by their age, so that a clock
	// that jumps ahead removes at most one.
	keepDays = 430
	// The limits, in bytes, of a compressed file, of its uncompressed text and of one line.
	maxFileBytes = 64 << 20
	maxTextBytes = 1 << 30
	maxLineBytes = 1 << 20
)

// date names a day in UTC, as "2026-11-03".
type date string

func dateOf(unixSeconds int64) date {
	return date(time.Unix(unixSeconds, 0).UTC().Format(time.DateOnly))
}

func (d date) isValid() bool {
	_, err := time.Parse(time.DateOnly, string(d))
	return err == nil
}

// encode returns the content of the day's file, which is gzipped text. The first line is Watched as
// JSON. Each further line is a row: its node, its customer and its JSON, separated by tabs. A
// reader can thus skip rows without decoding them.
func (d *Day) encode() ([]byte, error) {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	lines := json.NewEncoder(w)

	err := lines.Encode(d.Watched)
	for _, k := range slices.SortedFunc(maps.Keys(d.Rows), func(a, b Key) int { return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Customer, b.Customer)) }) {
		fmt.Fprintf(w, "%s\t%s\t", k.Node, k.Customer)
		err = cmp.Or(err, lines.Encode(d.Rows[k]))
	}

	err = cmp.Or(err, w.Close())
	return out.Bytes(), err
}

// decodeDay parses a day's file. It keeps the rows for which wanted returns true, or all rows if
// wanted is nil.
func decodeDay(file []byte, wanted func(Key) bool) (*Day, error) {
	text, err := gzip.NewReader(bytes.NewReader(file))
	if err != nil {
		return nil, err
	}

	lines := bufio.NewScanner(io.LimitReader(text, maxTextBytes))
	d := &Day{}
	lines.Buffer(nil, maxLineBytes)
	for first := true; err == nil && lines.Scan(); first = false {
		if first {
			err = json.Unmarshal(lines.Bytes(), &d.Watched)
			continue
		}
		node, rest, _ := bytes.Cut(lines.Bytes(), []byte("\t"))
		customer, row, _ := bytes.Cut(rest, []byte("\t"))
		if k := (Key{string(node), string(customer)}); wanted == nil || wanted(k) {
			err = json.Unmarshal(row, d.ensureRow(k))
		}
	}

	return d, cmp.Or(err, lines.Err())
}

func (h *History) filePath(d date) string { return filepath.Join(h.cfg.Dir, string(d)+".gz") }

// loadDay reads the wanted rows from a day's file. It returns an empty day if the file is missing
// or damaged.
func (h *History) loadDay(d date, wanted func(Key) bool) (*Day, error) {
	file, err := os.ReadFile(h.filePath(d))
	if errors.Is(err, fs.ErrNotExist) {
		return &Day{}, nil
	} else if err != nil {
		return nil, err
	}

	day, err := decodeDay(file, wanted)
	if err != nil {
		h.log.Warn("a day of the history was unreadable and counts as unknown", "path", h.filePath(d), "err", err)
		return &Day{}, nil
	}
	return day, nil
}

// savedDates lists the days that have a file, the oldest first.
func (h *History) savedDates() (out []date) {
	entries, _ := os.ReadDir(h.cfg.Dir) // the directory may not exist yet, and saving reports other faults
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), ".gz"); ok && date(name).isValid() {
			out = append(out, date(name))
		}
	}
	return out
}

// mergeIntoFile merges additions into a day's file, and removes the oldest files beyond keepDays.
// The caller holds h.filesMu.
func (h *History) mergeIntoFile(d date, additions *Day) error {
	day, err := h.loadDay(d, nil)
	if err != nil {
		return err
	}

	day.merge(additions, nil)
	file, err := day.encode()
	if err != nil || digestOf(file) == h.fileDigest(d) {
		return err
	}

	delete(h.digests, d)
	err = disk.Save(h.filePath(d), file)

	dates := h.savedDates()
	for _, old := range dates[:max(0, len(dates)-keepDays)] {
		err = errors.Join(err, os.Remove(h.filePath(old)))
		delete(h.digests, old)
	}
	return err
}

// fileDigest returns the hash of a day's file, or "" if the file cannot be read. It caches the
// hash. The caller holds h.filesMu.
func (h *History) fileDigest(d date) string {
	if h.digests[d] == "" {
		file, err := os.ReadFile(h.filePath(d))
		if err != nil {
			return ""
		}
		h.digests[d] = digestOf(file)
	}
	return h.digests[d]
}

func digestOf(file []byte) string { return fmt.Sprintf("%.12x", sha256.Sum256(file)) }
