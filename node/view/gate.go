package view

import (
	"slices"
	"time"

	"warren/consensus/command"
	"warren/mesh/identity"
	"warren/node/fault"
)

// Needs returns the oldest format with which a member can read the log and the policy. It is at
// least that of the previous release.
func (n Now) Needs() uint32 {
	if n.Policy.HasNotice() {
		return command.NoticeSince
	}
	if n.Log != nil && n.Log.HasRepeatedReplacement() {
		return command.RepeatedReplacementSince
	}
	return command.Previous
}

// Unready returns the sorted names of the members, other than self, that a feature with this format has to
// wait for: those that have reported an older format, and those that have reported none. An expired
// member counts, since it can still be renewed and updated from afar.
func (c *Cache) Unready(format uint32, self identity.NodeID) (older, unknown []string) {
	log := c.Now().Log
	if log == nil {
		return nil, nil
	}

	now := time.Now()
	c.formats.mu.Lock()
	defer c.formats.mu.Unlock()
	for d := range log.Devices() {
		report, reported := c.formats.byMember[d.ID]
		hasLeftMesh := d.Revoked || d.Ended(now)
		isStockClient := d.Client != nil                                             // it runs only WireGuard, and reads no state
		needsVisit := reported && report.format < command.Previous && d.Expired(now) // it could not read its renewal
		switch {
		case hasLeftMesh || isStockClient || needsVisit || d.ID == self:
		case !reported:
			unknown = append(unknown, d.Name)
		case report.format < format:
			older = append(older, d.Name)
		}
	}

	slices.Sort(older)
	slices.Sort(unknown)
	return older, unknown
}

// AllUnexpiredRead reports whether the format is in use, or every member that has not expired reads it.
func (c *Cache) AllUnexpiredRead(format uint32, self identity.NodeID) bool {
	snapshot := c.Now()
	older, unknown := c.Unready(format, self)
	isUnexpired := func(name string) bool {
		d, _ := snapshot.Log.DeviceByName(name)
		return !d.Expired(time.Now())
	}
	return snapshot.Needs() >= format || !slices.ContainsFunc(slices.Concat(older, unknown), isUnexpired)
}

// ShownOlderThan returns the names of the members that have reported an older format, as far as the
// user of the machine self may see them.
func (c *Cache) ShownOlderThan(format uint32, self identity.NodeID) []string {
	older, _ := c.Unready(format, self)
	return slices.DeleteFunc(older, func(name string) bool {
		_, isShown := c.Shown(self).DeviceByName(name)
		return !isShown
	})
}

// ControllersBefore returns the names of the controllers that have reported an older format.
func (c *Cache) ControllersBefore(format uint32) (names []string) {
	log := c.Now().Log
	if log == nil {
		return nil
	}

	for _, id := range log.Controllers() {
		if !c.Reads(id, format) {
			d, _ := log.Device(id)
			names = append(names, d.Name)
		}
	}
	slices.Sort(names)
	return names
}

// GateControllers returns an error that names the controllers which are too old for a feature that
// other members never see. what begins the message, as in "feeds can be removed".
func (c *Cache) GateControllers(format uint32, what string) error {
	older := c.ControllersBefore(format)
	if len(older) == 0 {
		return nil
	}
	return fault.New(fault.Unavailable, "%s once every controller has this version of warren, but %s", what, fault.RunOlder(older)).
		Because("early").Try("upgrade %s", older[0]).Says(fault.ControllersOutdated)
}

// Reads reports whether a member reads a format. It is true if the member has reported none.
func (c *Cache) Reads(id identity.NodeID, format uint32) bool {
	c.formats.mu.Lock()
	defer c.formats.mu.Unlock()
	report, known := c.formats.byMember[id]
	return !known || report.format >= format
}
