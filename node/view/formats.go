package view

import (
	"slices"
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// formatTable records the newest format of the replicated state that each member can read, so that
// new features can wait for upgrades. Members report their format to controllers, which pass the
// reports on to each other and to technicians' machines. The newest report counts.
type formatTable struct {
	mu       sync.Mutex
	byMember map[identity.NodeID]formatReport
	version  uint64        // counts the reports that had to be passed on
	changed  chan struct{} // closed at the next such report; nil while nobody waits
}

type formatReport struct {
	format  uint32
	time    int64  // Unix milliseconds
	version uint64 // the table's version when this report last had to be passed on
}

// Heard records a member's report of the format that it reads. Versions from before formats
// existed report 0.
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

	next := formatReport{format, at, previous.version}
	if known && previous.time >= at { // the sender has missed the newer report
		next.format = previous.format
		next.time = previous.time
	}

	isNew := !known || previous.format != format
	if isNew {
		f.version++
		next.version = f.version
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

// Formats returns the reports that are newer than the version seen, and the current version.
func (c *Cache) Formats(seen uint64) (reports []*warrenv1.MemberFormat, version uint64) {
	f := &c.formats
	f.mu.Lock()
	defer f.mu.Unlock()

	for id, s := range f.byMember {
		if s.version > seen {
			reports = append(reports, &warrenv1.MemberFormat{Node: id[:], Format: s.format, Time: s.time})
		}
	}
	return reports, f.version
}

// FormatsOf is like Formats, but only for the given members.
func (c *Cache) FormatsOf(members []identity.NodeID, seen uint64) (reports []*warrenv1.MemberFormat, version uint64) {
	f := &c.formats
	f.mu.Lock()
	defer f.mu.Unlock()

	for _, id := range members {
		if s := f.byMember[id]; s.version > seen {
			reports = append(reports, &warrenv1.MemberFormat{Node: id[:], Format: s.format, Time: s.time})
		}
	}
	return reports, f.version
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

// Unready returns the names of the members, other than self, that have reported an older format,
// and of the members that have reported none. It skips stock WireGuard clients, which read no
// state, and expired machines, which nobody can upgrade remotely. For a machine that is still in
// contact, a second clock must confirm the expiry: the clock of the controller that received its
// report, or of any other member.
func (c *Cache) Unready(format uint32, self identity.NodeID) (older, unknown []string) {
	log := c.Now().Log
	othersTime := sync.OnceValue(func() time.Time { return c.latestTimeOfOthers(log, self) })

	c.formats.mu.Lock()
	defer c.formats.mu.Unlock()
	for d := range log.Devices() {
		switch s, reported := c.formats.byMember[d.ID]; {
		case d.Revoked || d.Ended(time.Now()):
		case d.Client != nil || d.ID == self:
		case d.Expired(time.Now()) && !d.Expired(time.UnixMilli(s.time)): // it has not reported since it expired
		case d.Expired(time.Now()) && (!log.IsController(self) || d.Expired(othersTime())):
		case !reported:
			unknown = append(unknown, d.Name)
		case s.format < format:
			older = append(older, d.Name)
		}
	}
	return older, unknown
}

// latestTimeOfOthers returns the latest time at which another member has signed its endpoints.
func (c *Cache) latestTimeOfOthers(log *trust.Log, self identity.NodeID) (latest time.Time) {
	for d := range log.DevicesByID() {
		if stated, _ := c.Facts().Endpoints(d.ID); d.ID != self && !d.Gone() && stated.Time.After(latest) {
			latest = stated.Time
		}
	}
	return latest
}

// Needs returns the oldest format with which a member can read the log and the policy, or 0 if any
// format will do.
func (n Now) Needs() uint32 {
	if n.Log != nil && n.Log.HasRecoveryRecords() {
		return command.RecoverySince
	}
	if n.Log != nil && n.Log.HasProviderRecords() {
		return command.ProvidersSince
	}
	if n.Policy.HasRecord() {
		return command.RecordingsSince
	}
	if n.Policy.HasNewerWords() || (n.Log != nil && n.Log.HasNewerRecords()) {
		return command.CustomersSince
	}
	return 0
}

// mergeFormats adds reports from a controller or from the stored View.
func (c *Cache) mergeFormats(list []*warrenv1.MemberFormat) {
	for _, m := range list {
		if len(m.GetNode()) == len(identity.NodeID{}) {
			c.formats.addReport(identity.NodeID(m.GetNode()), m.GetFormat(), m.GetTime())
		}
	}
}

// Older returns the names of the members, or only the controllers, whose reported format is too old
// for changes of records.
func (c *Cache) Older(controllersOnly bool) []string {
	return c.namesBelowFormat(changesSince, controllersOnly)
}

// ControllersBefore returns the names of the controllers that are too old for a command format.
// Documents depend only on controllers, because other members never receive any.
func (c *Cache) ControllersBefore(format uint32) []string { return c.namesBelowFormat(format, true) }

// WithoutSites is like Older, for the format with sites and WireGuard clients.
func (c *Cache) WithoutSites(controllersOnly bool) []string {
	return c.namesBelowFormat(command.SitesSince, controllersOnly)
}

// Behind returns the names of the members that are too old to be sent the next change.
func (c *Cache) Behind() []string {
	if log := c.Now().Log; log != nil && log.HasSiteChanges() {
		return c.WithoutSites(false)
	}
	return c.Older(false)
}

func (c *Cache) namesBelowFormat(format uint32, controllersOnly bool) []string {
	log := c.Now().Log
	if log == nil {
		return nil
	}

	var out []string
	c.formats.mu.Lock()
	defer c.formats.mu.Unlock()
	for id, s := range c.formats.byMember {
		d, ok := log.Device(id)
		isOlder := ok && !d.Revoked && s.format < format
		if isOlder && (!controllersOnly || log.IsController(id)) {
			out = append(out, d.Name)
		}
	}

	slices.Sort(out)
	return out
}

// Reads reports whether a member can read changes of records. It is true if there is no report.
func (c *Cache) Reads(id identity.NodeID) bool { return c.readsFormat(id, changesSince) }

// ReadsSites is like Reads, for sites and WireGuard clients.
func (c *Cache) ReadsSites(id identity.NodeID) bool { return c.readsFormat(id, command.SitesSince) }

// BeforePools reports whether a member's reported format is too old for small address pools.
func (c *Cache) BeforePools(id identity.NodeID) bool { return !c.readsFormat(id, command.PoolsSince) }

// BeforeLateRenewals reports whether a member's reported format is too old for the renewal of an
// expired machine.
func (c *Cache) BeforeLateRenewals(id identity.NodeID) bool {
	return !c.readsFormat(id, command.RecoverySince)
}

func (c *Cache) readsFormat(id identity.NodeID, format uint32) bool {
	c.formats.mu.Lock()
	defer c.formats.mu.Unlock()
	s, known := c.formats.byMember[id]
	return !known || s.format >= format
}
