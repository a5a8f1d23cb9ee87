package demo

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"time"

	"warren/fleet"
	"warren/fleet/outbox"
	"warren/node/platform"
)

// backlogLength is how far back the tour's charts reach.
const backlogLength = 7 * 24 * time.Hour

// backlogAges returns the ages of the generated readings, the oldest first. Older readings lie
// further apart, but each of the console's periods has a reading for every point that it draws.
func backlogAges() []time.Duration {
	var ages []time.Duration
	for age := time.Duration(0); age < backlogLength; {
		ages = append(ages, age)
		switch {
		case age < time.Hour:
			age += time.Minute
		case age < 6*time.Hour:
			age += 110 * time.Second
		case age < 24*time.Hour:
			age += 230 * time.Second
		default:
			age += 27 * time.Minute
		}
	}
	slices.Reverse(ages)
	return ages
}

// The offsets in the header of an outbox record, which fleet/outbox/segment.go describes.
const (
	checksumOffset = 0
	lengthOffset   = 4
	sequenceOffset = 16
	uptimeOffset   = 32
	wallOffset     = 40
)

// writeBacklog fills an empty lane of a node that has not started yet, with one entry for each
// of backlogAges. The node delivers the entries as it does after a week without controllers.
//
// An outbox has no call that backdates an entry, and should not get one. So the outbox writes one
// empty record, and the backlog consists of copies of that record's header with earlier times.
func writeBacklog(state platform.Dir, lane fleet.Lane, entryAt func(time.Time) ([]byte, error)) error {
	dir := state.Fleet("outbox")
	box := outbox.Open(outbox.Config{Dir: dir, Lanes: []outbox.Lane{{Name: lane, MaxEntries: 1, MaxBytes: outbox.MaxEntry}}})
	if err := box.Put(lane, nil); err != nil {
		return err
	}
	if err := box.Err(); err != nil {
		return err
	}
	now := time.Now()
	files, err := os.ReadDir(filepath.Join(dir, string(lane)))
	if err != nil {
		return err
	}
	if len(files) != 1 {
		return fmt.Errorf("the lane %s in %s has %d files, and should have one", lane, dir, len(files))
	}
	path := filepath.Join(dir, string(lane), files[0].Name())
	header, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	var segment []byte
	for _, age := range backlogAges() {
		entry, err := entryAt(now.Add(-age))
		if err != nil {
			return err
		}
		segment = append(segment, backdatedRecord(header, age, entry)...)
	}
	return os.WriteFile(path, segment, 0o600)
}

func backdatedRecord(header []byte, age time.Duration, entry []byte) []byte {
	order := binary.LittleEndian
	record := slices.Concat(header, entry)
	order.PutUint32(record[lengthOffset:], uint32(len(entry)))
	for _, offset := range []int{sequenceOffset, uptimeOffset, wallOffset} {
		order.PutUint64(record[offset:], order.Uint64(record[offset:])-uint64(age.Milliseconds()))
	}
	order.PutUint32(record[checksumOffset:], crc32.ChecksumIEEE(record[lengthOffset:]))
	return record
}
