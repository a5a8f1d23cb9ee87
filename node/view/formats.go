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

// formats are what members said last of the newest format they read. Controllers
// hear it, and tell each other and technicians' machines; the newest word counts.
type formats struct {
	mu    sync.Mutex
	said  map[identity.NodeID]saidFormat
	heard uint64        // how many words there were to tell
	news  chan struct{} // closed at the next such word; nil while nobody waits
}

type saidFormat struct {
	format uint32
	time   int64  // Unix milliseconds
	at     uint64 // its number among the words to tell
}

// Heard notes what a member says of the format it reads; 0 is what versions
// say that knew of none.
func (c *Cache) Heard(id identity.NodeID, format uint32, now time.Time) {
	news := c.formats.hear(id, format, c.formats.dateOfWord(id, now))
	log := c.Now().Log
	if news {
		c.storeLater()
	}
	if news && log != nil && log.IsController(id) {
		c.stir() // what waited for this controller does so no longer
	}
}

// dateOfWord returns now in Unix milliseconds. If a clock that was ahead has dated the member's last
// word, it returns a time after that, or no upgrade would count until that date.
func (f *formats) dateOfWord(id identity.NodeID, now time.Time) int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	if last := f.said[id].time; last > now.Add(time.Hour).UnixMilli() {
		return last + 1
	}
	return now.UnixMilli()
}

// hear tells whether that is a word to tell.
func (f *formats) hear(id identity.NodeID, format uint32, at int64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	was, known := f.said[id]
	if f.said == nil {
		f.said = map[identity.NodeID]saidFormat{}
	}
	next := saidFormat{format, at, was.at}
	if known && was.time >= at { // whoever says this has not heard the rest
		next.format = was.format
		next.time = was.time
	}
	news := !known || was.format != format
	if news {
		f.heard++
		next.at = f.heard
		if f.news != nil {
			close(f.news)
			f.news = nil
		}
	}
	f.said[id] = next
	return news
}

// ForgetFormats makes room for the whole of what a controller heard: this
// machine may have missed that a member was upgraded.
func (c *Cache) ForgetFormats() {
	c.formats.mu.Lock()
	defer c.formats.mu.Unlock()
	clear(c.formats.said)
}

// Formats are the members' words from the seen-th on, and how many there are.
func (c *Cache) Formats(seen uint64) (news []*warrenv1.MemberFormat, now uint64) {
	f := &c.formats
	f.mu.Lock()
	defer f.mu.Unlock()
	for id, s := range f.said {
		if s.at > seen {
			news = append(news, &warrenv1.MemberFormat{Node: id[:], Format: s.format, Time: s.time})
		}
	}
	return news, f.heard
}

// FormatsOf is Formats for some members.
func (c *Cache) FormatsOf(members []identity.NodeID, seen uint64) (news []*warrenv1.MemberFormat, now uint64) {
	f := &c.formats
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, id := range members {
		if s := f.said[id]; s.at > seen {
			news = append(news, &warrenv1.MemberFormat{Node: id[:], Format: s.format, Time: s.time})
		}
	}
	return news, f.heard
}

// WatchFormats is closed when Formats has more to tell.
func (c *Cache) WatchFormats() <-chan struct{} {
	f := &c.formats
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.news == nil {
		f.news = make(chan struct{})
	}
	return f.news
}

// Unready names the members, other than self, that have said an older format, and those that
// have never said any. Stock WireGuard clients read nothing, and do not count. Nor do expired
// machines, which nobody can upgrade from afar. For one that is in contact, a second clock has to agree
// that it has expired: that of the controller which has heard it, or that of any other member.
func (c *Cache) Unready(format uint32, self identity.NodeID) (older, silent []string) {
	log := c.Now().Log
	witnessed := sync.OnceValue(func() time.Time { return c.latestTimeOfOthers(log, self) })
	c.formats.mu.Lock()
	defer c.formats.mu.Unlock()
	for d := range log.Devices() {
		switch s, said := c.formats.said[d.ID]; {
		case d.Revoked || d.Client != nil || d.ID == self || d.Ended(time.Now()):
		case d.Expired(time.Now()) && !d.Expired(time.UnixMilli(s.time)): // it has not been heard since
		case d.Expired(time.Now()) && (!log.IsController(self) || d.Expired(witnessed())):
		case !said:
			silent = append(silent, d.Name)
		case s.format < format:
			older = append(older, d.Name)
		}
	}
	return older, silent
}

// latestTimeOfOthers returns the latest time at which a member other than self has signed its endpoints.
func (c *Cache) latestTimeOfOthers(log *trust.Log, self identity.NodeID) (latest time.Time) {
	for d := range log.DevicesByID() {
		if stated, _ := c.Facts().Endpoints(d.ID); d.ID != self && !d.Gone() && stated.Time.After(latest) {
			latest = stated.Time
		}
	}
	return latest
}

// Needs is the oldest format with which a member can read the log and the policy. It is 0
// where any will do.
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
	if n.Policy.HasNewerWords() || n.Log != nil && n.Log.HasNewerRecords() {
		return command.CustomersSince
	}
	return 0
}

// mergeFormats takes over what a controller heard, or this machine stored.
func (c *Cache) mergeFormats(list []*warrenv1.MemberFormat) {
	for _, m := range list {
		if len(m.GetNode()) == len(identity.NodeID{}) {
			c.formats.hear(identity.NodeID(m.GetNode()), m.GetFormat(), m.GetTime())
		}
	}
}

// Older are the names of members in the mesh that cannot read changes of records,
// as far as this machine was told; of controllers only, or of all.
func (c *Cache) Older(controllers bool) []string { return c.before(changesSince, controllers) }

// ControllersBefore are the names of the controllers that are too old for a format of
// commands. Documents wait for those alone: other members are never sent any.
func (c *Cache) ControllersBefore(format uint32) []string { return c.before(format, true) }

// WithoutSites is Older for sites and WireGuard clients.
func (c *Cache) WithoutSites(controllers bool) []string {
	return c.before(command.SitesSince, controllers)
}

// Behind are the names of the members that would not be sent the next change.
func (c *Cache) Behind() []string {
	if log := c.Now().Log; log != nil && log.HasSiteChanges() {
		return c.WithoutSites(false)
	}
	return c.Older(false)
}

func (c *Cache) before(format uint32, controllers bool) []string {
	log := c.Now().Log
	if log == nil {
		return nil
	}
	var out []string
	c.formats.mu.Lock()
	defer c.formats.mu.Unlock()
	for id, s := range c.formats.said {
		if d, ok := log.Device(id); ok && !d.Revoked && s.format < format && (!controllers || log.IsController(id)) {
			out = append(out, d.Name)
		}
	}
	slices.Sort(out)
	return out
}

// Reads reports whether a member reads changes of records, as far as this
// machine was told.
func (c *Cache) Reads(id identity.NodeID) bool { return c.reads(id, changesSince) }

// ReadsSites is Reads for sites and WireGuard clients.
func (c *Cache) ReadsSites(id identity.NodeID) bool { return c.reads(id, command.SitesSince) }

// BeforePools tells that a member has said that it knows no small pools.
func (c *Cache) BeforePools(id identity.NodeID) bool { return !c.reads(id, command.PoolsSince) }

// BeforeLateRenewals tells that a member has said that it cannot read the renewal of an expired machine.
func (c *Cache) BeforeLateRenewals(id identity.NodeID) bool {
	return !c.reads(id, command.RecoverySince)
}

func (c *Cache) reads(id identity.NodeID, format uint32) bool {
	c.formats.mu.Lock()
	defer c.formats.mu.Unlock()
	s, known := c.formats.said[id]
	return !known || s.format >= format
}
