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

// A format is a numbered version of the replicated state's schema. The machines of a mesh may run
// different releases of warren, so a new feature has to wait until the machines that it concerns
// can read its format. Constants such as command.SitesSince name the first format with a feature.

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

// Heard records a member's report of the format that it reads. Releases from before formats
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

// Unready returns the names of the members that a feature with this format has to wait for: the
// members that have reported an older format, and the members that have reported none.
func (c *Cache) Unready(format uint32, self identity.NodeID) (older, unknown []string) {
	log := c.Now().Log
	othersTime := sync.OnceValue(func() time.Time { return c.latestTimeOfOthers(log, self) })

	c.formats.mu.Lock()
	defer c.formats.mu.Unlock()
	for d := range log.Devices() {
		report, reported := c.formats.byMember[d.ID]
		hasLeftMesh := d.Revoked || d.Ended(time.Now())
		isStockClient := d.Client != nil // it runs only WireGuard, and reads no state
		if hasLeftMesh || isStockClient || d.ID == self {
			continue
		}

		// Nobody can remotely upgrade a machine whose membership was not renewed in time, so it is
		// skipped too. But a controller's own clock may be wrong: if the machine still reports, the
		// controller also needs another member's clock to confirm the expiry.
		if d.Expired(time.Now()) {
			reportedAfterExpiry := d.Expired(time.UnixMilli(report.time))
			if !reportedAfterExpiry || !log.IsController(self) || d.Expired(othersTime()) {
				continue
			}
		}

		switch {
		case !reported:
			unknown = append(unknown, d.Name)
		case report.format < format:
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
	if n.Policy.HasNotice() {
		return command.NoticeSince
	}
	if n.Log != nil && n.Log.HasRepeatedReplacement() {
		return command.RepeatedReplacementSince
	}
	if n.Policy.HasMonitor() || n.Log != nil && n.Log.HasServiceAccounts() {
		return command.AutomationSince
	}
	if n.Policy.HasBlock() {
		return command.BlockSince
	}
	if n.Log != nil && n.Log.HasRecoveryRecords() { // a new recovery key, or a late renewal
		return command.RecoverySince
	}
	if n.Log != nil && n.Log.HasProviderRecords() { // a customer's manager, or a long-lived invite
		return command.ProvidersSince
	}
	if n.Policy.HasRecord() { // a grant asks for sessions to be recorded
		return command.RecordingsSince
	}

	// The policy syntax and the record fields that came with customers.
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
// for changes, the signed edits of members' records.
func (c *Cache) Older(controllersOnly bool) []string {
	return c.namesBelowFormat(changesSince, controllersOnly)
}

// ControllersBefore returns the names of the controllers that are too old for a command format.
// Signed documents, such as alert rules, wait only for controllers; other members receive none.
func (c *Cache) ControllersBefore(format uint32) []string {
	const controllersOnly = true
	return c.namesBelowFormat(format, controllersOnly)
}

// WithoutSites returns the names of the members, or only the controllers, whose reported format is
// too old for sites and WireGuard clients.
func (c *Cache) WithoutSites(controllersOnly bool) []string {
	return c.namesBelowFormat(command.SitesSince, controllersOnly)
}

// Behind returns the names of the members that are too old to be sent the next change.
func (c *Cache) Behind() []string {
	const controllersOnly = false
	if log := c.Now().Log; log != nil && log.HasSiteChanges() {
		return c.WithoutSites(controllersOnly)
	}
	return c.Older(controllersOnly)
}

func (c *Cache) namesBelowFormat(format uint32, controllersOnly bool) []string {
	log := c.Now().Log
	if log == nil {
		return nil
	}

	var out []string
	c.formats.mu.Lock()
	defer c.formats.mu.Unlock()
	for id, report := range c.formats.byMember {
		d, ok := log.Device(id)
		isOlder := ok && !d.Revoked && report.format < format
		if isOlder && (!controllersOnly || log.IsController(id)) {
			out = append(out, d.Name)
		}
	}

	slices.Sort(out)
	return out
}

// Reads reports whether a member can read changes of records. It is true if there is no report.
func (c *Cache) Reads(id identity.NodeID) bool { return c.readsFormat(id, changesSince) }

// ReadsSites reports whether a member can read sites and WireGuard clients, or has not reported.
func (c *Cache) ReadsSites(id identity.NodeID) bool { return c.readsFormat(id, command.SitesSince) }

// BeforePools reports whether a member's reported format is too old for gossip in small pools.
func (c *Cache) BeforePools(id identity.NodeID) bool { return !c.readsFormat(id, command.PoolsSince) }

// BeforeKernelRemoval reports whether a member's reported format may be too old for removing old kernels. That
// has no format of its own, but every member that reads CustomersSince can do it.
func (c *Cache) BeforeKernelRemoval(id identity.NodeID) bool {
	return !c.readsFormat(id, command.CustomersSince)
}

// BeforeProgramUpdates reports whether a member's reported format is too old for a job that updates
// Windows programs.
func (c *Cache) BeforeProgramUpdates(id identity.NodeID) bool {
	return !c.readsFormat(id, command.ProgramUpdatesSince)
}

// BeforeLateRenewals reports whether a member's reported format is too old for the renewal of an
// expired machine.
func (c *Cache) BeforeLateRenewals(id identity.NodeID) bool {
	return !c.readsFormat(id, command.RecoverySince)
}

// BeforeNamedKeyHolders reports whether a member's reported format is too old to keep grants that do not
// name it from its keys.
func (c *Cache) BeforeNamedKeyHolders(id identity.NodeID) bool {
	return !c.readsFormat(id, command.NamedKeyHoldersSince)
}

func (c *Cache) readsFormat(id identity.NodeID, format uint32) bool {
	c.formats.mu.Lock()
	defer c.formats.mu.Unlock()
	report, known := c.formats.byMember[id]
	return !known || report.format >= format
}
