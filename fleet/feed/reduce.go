package feed

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/internal/nesting"
	"warren/internal/textfile"
)

// The size limits of feeds, in bytes.
const (
	// MaxArchive limits a zip of OSV records, and maxUnpacked limits all its records once unpacked.
	MaxArchive  = 4 << 30
	maxUnpacked = 64 << 30
	// MaxText limits any other file, both before and after unpacking. It also limits one record of
	// a zip.
	MaxText = 64 << 20
	// MaxIndex limits the index of one part, and maxIndexes limits all indexes from one file
	// together.
	MaxIndex   = 48 << 20
	maxIndexes = 128 << 20
	// maxNameLength limits a name or a version.
	maxNameLength = 256
)

// maxItems limits the number of elements in an XML file, and of values in a JSON file or record. A
// CSV file may have twice as many cells.
const maxItems = 2_000_000

// clockSlack is how far in the future a date inside a feed may be. A later date is ignored, since
// it would keep the feed from ever becoming stale or being replaced.
const clockSlack = 48 * time.Hour

// Source is a feed's file, as input to Reduce.
type Source struct {
	io.ReaderAt
	Size int64
	// Now is the present time.
	Now time.Time
	// Progress, unless nil, is called before each record of a zip is read.
	Progress func(done, total int)
}

var errUnknownFormat = errors.New("it is none of these: a zip of OSV records, Microsoft's CVRF as XML, CISA's KEV as JSON, EPSS scores, or the dates of endoflife.date")

// Reduce reads a feed's file, and returns its parts. In the text of its errors, "it" means the
// file.
func Reduce(ctx context.Context, source Source) ([]*fleetv1.FeedPart, error) {
	var magic [2]byte
	_, _ = source.ReadAt(magic[:], 0) // a read error will occur again below
	// A zip starts with "PK", and a gzip file with the bytes 1f 8b.
	if string(magic[:]) == "PK" {
		return reduceOSV(ctx, source)
	}

	text, err := readText(source, string(magic[:]) == "\x1f\x8b")
	if err != nil {
		return nil, err
	}

	var part *fleetv1.FeedPart
	switch {
	case len(text) == 0:
		err = errors.New("it is empty")
	case bytes.IndexByte(text, 0) >= 0:
		err = fmt.Errorf("%w; if it is text, save it as UTF-8", errUnknownFormat)
	case text[0] == '<':
		part, err = reduceCVRF(text, source.Now)
	case text[0] == '{':
		part, err = reduceJSON(text, source.Now)
	default:
		part, err = reduceCSV(text, source.Now)
	}
	if err != nil {
		return nil, err
	}
	return []*fleetv1.FeedPart{part}, nil
}

// readText returns the content of a file as UTF-8, without a byte-order mark or surrounding white
// space.
func readText(source Source, gzipped bool) (_ []byte, err error) {
	tooLarge := fmt.Errorf("it has over %d MiB, and only a zip of OSV records may be that large", MaxText>>20)
	if source.Size > MaxText {
		return nil, tooLarge
	}

	var r io.Reader = io.NewSectionReader(source, 0, source.Size)
	if gzipped {
		if r, err = gzip.NewReader(r); err != nil {
			return nil, describeDamage(err)
		}
	}

	text, err := io.ReadAll(io.LimitReader(r, MaxText+1))
	switch {
	case err != nil:
		return nil, describeDamage(err)
	case len(text) > MaxText:
		return nil, tooLarge
	}
	return bytes.TrimSpace(textfile.DecodeLenient(text)), nil
}

// describeDamage turns a decoder's error into an error for the user. It does not wrap an unexpected
// EOF, because that would be shown as a connection that broke off.
func describeDamage(err error) error {
	switch text := err.Error(); {
	case errors.Is(err, nesting.ErrTooDeep), errors.Is(err, nesting.ErrTooWide):
		return err
	case strings.Contains(text, io.ErrUnexpectedEOF.Error()), strings.Contains(text, "unexpected end of JSON input"):
		return errors.New("it is damaged or cut short: the file ends early")
	}
	return fmt.Errorf("it is damaged or cut short: %w", err)
}

// decodeJSON is like json.Unmarshal, but refuses text that is nested too deeply or has more than
// maxItems values.
func decodeJSON(text []byte, into any) error {
	if err := nesting.CheckJSON(text, maxItems); err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}

// newestDate tracks the newest date inside a feed, which gives the feed's age.
type newestDate struct {
	now time.Time
	// newest is in Unix milliseconds.
	newest int64
}

// add updates the newest date. It ignores a date that is malformed, or is more than clockSlack in
// the future.
func (d *newestDate) add(text string) {
	if t := parseDate(text); t.Sub(d.now) < clockSlack {
		d.newest = max(d.newest, t.UnixMilli())
	}
}

// parseDate parses a date in the order year, month, day, with any separators. A time and a zone are
// optional. It returns the zero time for any other text.
func parseDate(text string) time.Time {
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return t
	}

	text = strings.ToUpper(strings.TrimSpace(text))
	if len(text) < len(time.DateOnly) {
		return time.Time{}
	}
	clock := strings.TrimLeft(text[len(time.DateOnly):], "T _")
	text = text[:4] + "-" + text[5:7] + "-" + text[8:10] + " " + strings.ReplaceAll(clock, " ", "")
	for _, clockLayout := range []string{"15:04:05Z07:00", "15:04:05Z0700", "15:04:05", "15:04Z07:00", "15:04", ""} {
		layout := time.DateOnly + " " + clockLayout
		if t, err := time.Parse(layout, text); err == nil {
			return t
		}
	}
	return time.Time{}
}

// newPart encodes an index as a part, and fills in the digest and the feed's record count in its
// header.
func newPart(header *fleetv1.FeedPartHeader, index *fleetv1.FeedIndex) (*fleetv1.FeedPart, error) {
	if header.GetAsOf() <= 0 {
		return nil, errors.New("it has no date that is not in the future, so its age is unknown; check this machine's clock")
	}

	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(index)
	if err != nil {
		return nil, fmt.Errorf("it has text that is not UTF-8: %w", err)
	}
	if len(encoded) > MaxIndex {
		return nil, fmt.Errorf("its index has over %d MiB", MaxIndex>>20)
	}

	digest := sha256.Sum256(encoded)
	header.Digest = digest[:]
	header.FeedRecords = max(header.GetFeedRecords(), header.GetRecords())
	return &fleetv1.FeedPart{Header: header, Index: encoded}, nil
}
