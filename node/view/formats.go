package view

import (
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// A format is a numbered version of the replicated state's schema. The machines of a mesh may run
// different releases of warren, so a new feature has to wait until the machines that it concerns
// can read its format. Constants such as command.NoticeSince name the first format with a feature.

// formatTable records the newest format that each member can read. Members report their format to
// controllers, which pass the reports on to each other and to technicians' machines. The newest
// report counts.
type formatTable struct {
	mu       sync.Mutex
	byMember map[identity.NodeID]formatReport
	sequence uint64        // counts the reports that had to be passed on
	changed  chan struct{} // closed at the next such report; nil while nobody waits
}

type formatReport struct {
	format   uint32
	time     int64  // Unix milliseconds
	sequence uint64 // the table's sequence when this report last had to be passed on
}

// Heard records a member's report of the format that it reads. The first release reports 0.
func (c *Cache) Heard(id identity.NodeID, format uint32, now time.Time) {
	isNew := c.formats.addReport(id, format, c.formats.reportTime(id, now))
	log := c.Now().Log
	if isNew {
		c.storeLater()
	}
	if isNew && log != nil && log.IsController(id) {
		c.notifyWatchers() // wakes the callers that wait for this controller's upgrade
	}
}

// reportTime returns now in Unix milliseconds. If a clock that was ahead has dated the member's
// last report, it returns a time after that report; otherwise no upgrade would count until that
// date.
func (f *formatTable) reportTime(id identity.NodeID, now time.Time) int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	if last := f.byMember[id].time; last > now.Add(time.Hour).UnixMilli() {
		return last + 1
	}
	return now.UnixMilli()
}

// addReport records a report with its time, and returns whether the entry must be passed on.
func (f *formatTable) addReport(id identity.NodeID, format uint32, at int64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	previous, known := f.byMember[id]
	if f.byMember == nil {
		f.byMember = map[identity.NodeID]formatReport{}
	}

	next := formatReport{format, at, previous.sequence}
	if known && previous.time >= at { // the sender has missed the newer report
		next.format = previous.format
		next.time = previous.time
	}

	// An outdated report that differs counts too: passing the stored report on corrects its sender.
	isNew := !known || previous.format != format
	if isNew {
		f.sequence++
		next.sequence = f.sequence
		if f.changed != nil {
			close(f.changed)
			f.changed = nil
		}
	}
	f.byMember[id] = next
	return isNew
}

// ForgetFormats clears all reports before a controller sends its full list, because this machine
// may have missed that a member was upgraded.
func (c *Cache) ForgetFormats() {
	c.formats.mu.Lock()
	defer c.formats.mu.Unlock()
	clear(c.formats.byMember)
}

// Formats returns the reports after the sequence number seen, and the number for the next call.
func (c *Cache) Formats(seen uint64) (reports []*warrenv1.MemberFormat, sequence uint64) {
	f := &c.formats
	f.mu.Lock()
	defer f.mu.Unlock()

	for id, report := range f.byMember {
		if report.sequence > seen {
			reports = append(reports, &warrenv1.MemberFormat{Node: id[:], Format: report.format, Time: report.time})
		}
	}
	return reports, f.sequence
}

// FormatsOf returns the given members' reports after the sequence number seen, and the number for
// the next call.
func (c *Cache) FormatsOf(members []identity.NodeID, seen uint64) (reports []*warrenv1.MemberFormat, sequence uint64) {
	f := &c.formats
	f.mu.Lock()
	defer f.mu.Unlock()

	for _, id := range members {
		if report := f.byMember[id]; report.sequence > seen {
			reports = append(reports, &warrenv1.MemberFormat{Node: id[:], Format: report.format, Time: report.time})
		}
	}
	return reports, f.sequence
}

// WatchFormats returns a channel that is closed when Formats has a new report.
func (c *Cache) WatchFormats() <-chan struct{} {
	f := &c.formats
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.changed == nil {
		f.changed = make(chan struct{})
	}
	return f.changed
}

// mergeFormats adds reports from a controller or from the stored View.
func (c *Cache) mergeFormats(list []*warrenv1.MemberFormat) {
	for _, m := range list {
		if len(m.GetNode()) == len(identity.NodeID{}) {
			c.formats.addReport(identity.NodeID(m.GetNode()), m.GetFormat(), m.GetTime())
		}
	}
}
