package ipmi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/bougou/go-ipmi/pkg/client"
	"github.com/bougou/go-ipmi/pkg/command/storage"
	"github.com/bougou/go-ipmi/pkg/types"

	"warren/programs/poller/internal/server"
	"warren/programs/poller/kind"
)

// eventLog records how far the system event log (SEL) has been read.
type eventLog struct {
	server.Log
	// newest is the record that was reported last, or nil.
	newest []byte
}

// readLogRecord reads one record of the system event log.
func readLogRecord(ctx context.Context, c *client.Client, id uint16) (*storage.GetSELEntryResponse, error) {
	const recordSize = 16
	r := &storage.GetSELEntryResponse{}
	err := c.Exchange(ctx, &storage.GetSELEntryRequest{RecordID: id, ReadBytes: 0xff}, r)
	if err == nil && len(r.Data) != recordSize {
		err = errMalformed
	}
	return r, err
}

func recordID(record []byte) uint16 { return binary.LittleEndian.Uint16(record) }

// readLog reports the new entries of the system event log. The first poll reports the last few.
func (p *prober) readLog(ctx context.Context, c *client.Client, r *kind.Reading) error {
	info, err := c.GetSELInfo(ctx)
	if err != nil {
		return err
	}

	var records [][]byte
	switch {
	case info.Entries == 0:
		p.log.newest = nil
	case p.log.ReadBefore:
		records, err = p.log.readNewRecords(ctx, c)
	default:
		if records, err = readLastRecords(ctx, c); err != nil {
			return err
		}
	}

	var entries []server.Entry
	for _, raw := range records {
		entries = append(entries, p.describeRecord(raw))
		p.log.newest = raw
	}
	p.log.Add(r, entries)
	return err
}

// readLastRecords returns the last few records. The log can only be walked forwards, so the records
// before the last are found only if the controller numbers them without gaps, as most do.
func readLastRecords(ctx context.Context, c *client.Client) ([][]byte, error) {
	last, err := readLogRecord(ctx, c, lastRecord)
	if err != nil {
		return nil, err
	}

	records := [][]byte{last.Data}
	for id := recordID(last.Data); len(records) < server.FirstEntries && id > 1; id-- {
		previous, err := readLogRecord(ctx, c, id-1)
		if err != nil {
			break
		}
		records = slices.Insert(records, 0, previous.Data)
	}
	return records, nil
}

// readNewRecords returns the records after l.newest, or all records if the log was cleared. Records
// beyond server.MaxEntries are left to the next poll.
func (l *eventLog) readNewRecords(ctx context.Context, c *client.Client) (records [][]byte, _ error) {
	// The ID 0 requests the first record. Reading continues after l.newest instead if that record
	// is still in the log.
	next := uint16(0)
	if l.newest != nil {
		known, err := readLogRecord(ctx, c, recordID(l.newest))
		if err != nil && !isUnsupported(err) {
			return nil, err
		}
		if err == nil && bytes.Equal(known.Data, l.newest) {
			next = known.NextRecordID
		}
	}

	// Follow the chain of records until it ends or an ID repeats.
	for seen := map[uint16]bool{lastRecord: true}; !seen[next] && len(records) < server.MaxEntries; {
		r, err := readLogRecord(ctx, c, next)
		if err != nil || bytes.Equal(r.Data, l.newest) {
			return records, err
		}
		seen[next] = true
		records = append(records, r.Data)
		next = r.NextRecordID
	}
	return records, nil
}

// describeRecord converts a raw record of the event log to a readable entry.
func (p *prober) describeRecord(raw []byte) server.Entry {
	const maxRelativeTime = 0x20000000 // timestamps up to this value count from the controller's start
	e := server.Entry{ID: fmt.Sprint(recordID(raw)), Severity: "info", Text: fmt.Sprintf("A record of the maker's own: %x", raw[2:])}
	sel, err := types.ParseSEL(raw)
	if err != nil || sel.Standard == nil {
		return e
	}

	event := sel.Standard
	e.Time = event.Timestamp.UTC().Format(time.DateTime)
	if event.Timestamp.Unix() <= maxRelativeTime {
		e.Time = fmt.Sprintf("%d s after the controller's start", event.Timestamp.Unix())
	}

	name := fmt.Sprintf("%s %d", event.SensorType, event.SensorNumber)
	for _, s := range p.repository.sensors {
		if s.Number == uint8(event.SensorNumber) && s.SensorType == event.SensorType {
			name = s.Name
		}
	}
	offset := event.EventData.EventReadingOffset()
	e.Text = name + ": " + cmp.Or(event.EventString(), fmt.Sprint("event ", offset))
	// EventDir marks a deassertion, which means that the condition has ended.
	if event.EventDir {
		e.Text += " (no longer)"
		return e
	}

	masks, known := stateMasksOf(event.SensorType, event.EventReadingType)
	if event.EventReadingType.IsThreshold() {
		// For a threshold sensor, offsets 0, 1, 6 and 7 are the non-critical thresholds. The others
		// are the critical and non-recoverable ones.
		masks = stateMasks{warning: 0xc3, failed: 0xf3c}
		known = true
	}
	switch health := masks.healthOf(1 << offset); {
	case health == server.Failed, !known && event.EventSeverity() == types.EventSeverityCritical:
		e.Severity = "critical"
	case health == server.Warning, !known && event.EventSeverity() == types.EventSeverityWarning:
		e.Severity = "warning"
	}
	return e
}
