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
	// keepDays holds the month in progress and the 13 before it in every time zone. Files are counted
	// and not dated, so that a clock that jumps ahead removes no more than one.
	keepDays = 430
	// The bounds of a file, of its text and of one line, in bytes.
	maxFile = 64 << 20
	maxText = 1 << 30
	maxLine = 1 << 20
)

// date names a day in UTC, as "2026-11-03".
type date string

func dateOf(t int64) date { return date(time.Unix(t, 0).UTC().Format(time.DateOnly)) }

func (d date) valid() bool {
	_, err := time.Parse(time.DateOnly, string(d))
	return err == nil
}

// encode returns a gzipped text: a line of JSON with Watched, and for each row a line with its node,
// its customer and its JSON, separated by tabs. A reader thus skips rows without decoding them.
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

// decode reads the rows that are wanted, or all where wanted is nil.
func decode(file []byte, wanted func(Key) bool) (*Day, error) {
	text, err := gzip.NewReader(bytes.NewReader(file))
	if err != nil {
		return nil, err
	}
	lines := bufio.NewScanner(io.LimitReader(text, maxText))
	d := &Day{}
	lines.Buffer(nil, maxLine)
	for first := true; err == nil && lines.Scan(); first = false {
		if first {
			err = json.Unmarshal(lines.Bytes(), &d.Watched)
			continue
		}
		node, rest, _ := bytes.Cut(lines.Bytes(), []byte("\t"))
		customer, row, _ := bytes.Cut(rest, []byte("\t"))
		if k := (Key{string(node), string(customer)}); wanted == nil || wanted(k) {
			err = json.Unmarshal(row, d.row(k))
		}
	}
	return d, cmp.Or(err, lines.Err())
}

func (h *History) path(d date) string { return filepath.Join(h.cfg.Dir, string(d)+".gz") }

// load returns an empty day where the file is missing or damaged.
func (h *History) load(d date, wanted func(Key) bool) (*Day, error) {
	file, err := os.ReadFile(h.path(d))
	if errors.Is(err, fs.ErrNotExist) {
		return &Day{}, nil
	} else if err != nil {
		return nil, err
	}
	day, err := decode(file, wanted)
	if err != nil {
		h.log.Warn("a day of the history was unreadable and counts as unknown", "path", h.path(d), "err", err)
		return &Day{}, nil
	}
	return day, nil
}

// dates lists the days that have a file, the oldest first.
func (h *History) dates() (out []date) {
	entries, _ := os.ReadDir(h.cfg.Dir) // there may be none yet, and saving tells of other faults
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), ".gz"); ok && date(name).valid() {
			out = append(out, date(name))
		}
	}
	return out
}

// store merges more into a day's file. The caller holds h.files.
func (h *History) store(d date, more *Day) error {
	day, err := h.load(d, nil)
	if err != nil {
		return err
	}
	day.merge(more, nil)
	file, err := day.encode()
	if err != nil || digestOf(file) == h.digest(d) {
		return err
	}
	delete(h.digests, d)
	err = disk.Save(h.path(d), file)
	all := h.dates()
	for _, old := range all[:max(0, len(all)-keepDays)] {
		err = errors.Join(err, os.Remove(h.path(old)))
		delete(h.digests, old)
	}
	return err
}

// digest tells a day's file from others. The caller holds h.files.
func (h *History) digest(d date) string {
	if h.digests[d] == "" {
		file, err := os.ReadFile(h.path(d))
		if err != nil {
			return ""
		}
		h.digests[d] = digestOf(file)
	}
	return h.digests[d]
}

func digestOf(file []byte) string { return fmt.Sprintf("%.12x", sha256.Sum256(file)) }
