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

	"warren/fleet/poller/internal/server"
	"warren/fleet/poller/kind"
)

// eventLog is how far the system event log has been read.
type eventLog struct {
	server.Log
	// newest is the record that was reported last; nil for none.
	newest []byte
}

func record(ctx context.Context, c *client.Client, id uint16) (*storage.GetSELEntryResponse, error) {
	const size = 16
	r := &storage.GetSELEntryResponse{}
	err := c.Exchange(ctx, &storage.GetSELEntryRequest{RecordID: id, ReadBytes: 0xff}, r)
	if err == nil && len(r.Data) != size {
		err = errMalformed
	}
	return r, err
}

func idOf(record []byte) uint16 { return binary.LittleEndian.Uint16(record) }

func (p *prober) readLog(ctx context.Context, c *client.Client, r *kind.Reading) error {
	info, err := c.GetSELInfo(ctx)
	if err != nil {
		return err
	}
	var records [][]byte
	switch {
	case info.Entries == 0:
		p.log.newest = nil
	case p.log.Begun:
		records, err = p.log.since(ctx, c)
	default:
		if records, err = newest(ctx, c); err != nil {
			return err
		}
	}
	var entries []server.Entry
	for _, raw := range records {
		entries = append(entries, p.entry(raw))
		p.log.newest = raw
	}
	p.log.Add(r, entries)
	return err
}

// newest are the last few records. The log can only be walked forwards, so those before
// the last are found where the controller numbers them without gaps, as most do.
func newest(ctx context.Context, c *client.Client) ([][]byte, error) {
	last, err := record(ctx, c, lastRecord)
	if err != nil {
		return nil, err
	}
	out := [][]byte{last.Data}
	for id := idOf(last.Data); len(out) < server.FirstEntries && id > 1; id-- {
		before, err := record(ctx, c, id-1)
		if err != nil {
			break
		}
		out = slices.Insert(out, 0, before.Data)
	}
	return out, nil
}

// since are the records after the newest, or all where the log was cleared. What is beyond
// the limit is left to the next poll.
func (l *eventLog) since(ctx context.Context, c *client.Client) (out [][]byte, _ error) {
	next := uint16(0)
	if l.newest != nil {
		known, err := record(ctx, c, idOf(l.newest))
		if err != nil && !lacks(err) {
			return nil, err
		}
		if err == nil && bytes.Equal(known.Data, l.newest) {
			next = known.NextRecordID
		}
	}
	for seen := map[uint16]bool{lastRecord: true}; !seen[next] && len(out) < server.MaxEntries; {
		r, err := record(ctx, c, next)
		if err != nil || bytes.Equal(r.Data, l.newest) {
			return out, err
		}
		seen[next] = true
		out = append(out, r.Data)
		next = r.NextRecordID
	}
	return out, nil
}

func (p *prober) entry(raw []byte) server.Entry {
	const sinceBoot = 0x20000000 // smaller times count from the controller's start
	e := server.Entry{ID: fmt.Sprint(idOf(raw)), Severity: "info", Text: fmt.Sprintf("A record of the maker's own: %x", raw[2:])}
	sel, err := types.ParseSEL(raw)
	if err != nil || sel.Standard == nil {
		return e
	}
	event := sel.Standard
	e.Time = event.Timestamp.UTC().Format(time.DateTime)
	if event.Timestamp.Unix() <= sinceBoot {
		e.Time = fmt.Sprintf("%d s after the controller's start", event.Timestamp.Unix())
	}
	name := fmt.Sprintf("%s %d", event.SensorType, event.SensorNumber)
	for _, s := range p.records.sensors {
		if s.Number == uint8(event.SensorNumber) && s.SensorType == event.SensorType {
			name = s.Name
		}
	}
	offset := event.EventData.EventReadingOffset()
	e.Text = name + ": " + cmp.Or(event.EventString(), fmt.Sprint("event ", offset))
	if event.EventDir {
		e.Text += " (no longer)"
		return e
	}
	meaning, known := statesOf(event.SensorType, event.EventReadingType)
	if event.EventReadingType.IsThreshold() {
		meaning, known = states{warning: 0xc3, failed: 0xf3c}, true
	}
	switch health := meaning.health(1 << offset); {
	case health == server.Failed, !known && event.EventSeverity() == types.EventSeverityCritical:
		e.Severity = "critical"
	case health == server.Warning, !known && event.EventSeverity() == types.EventSeverityWarning:
		e.Severity = "warning"
	}
	return e
}
