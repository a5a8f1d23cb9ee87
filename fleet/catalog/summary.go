package catalog

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/posture"
	"warren/fleet/search"
	"warren/fleet/series"
	"warren/internal/safetext"
)

// Bounds of the lists in a summary: their entries, and the bytes of each.
const maxBrief, maxBriefText = 16, 64

// summarise puts an inventory of a given time into s.
func summarise(s *fleetv1.DeviceSummary, inv *fleetv1.Inventory, at int64) {
	*s = fleetv1.DeviceSummary{Node: s.GetNode(), LastSeen: s.GetLastSeen(), Readings: s.GetReadings(), Record: s.GetRecord(), Reported: at, Inventory: &fleetv1.Inventory{}}
	copyWithoutLists(s.Inventory.ProtoReflect(), inv.ProtoReflect())
	summarisePosture(s, inv)
	if search.Known(inv, "services", len(inv.GetServices())) {
		s.ServicesFailed = new(count(inv.GetServices(), (*fleetv1.SystemService).GetState, "failed"))
	}
	health := (*fleetv1.Disk).GetHealth
	if failing := count(inv.GetDisks(), health, "failing"); failing+count(inv.GetDisks(), health, "ok") > 0 {
		s.DisksFailing = &failing
	}
	summariseAddresses(s, inv)
	for _, login := range inv.GetLogins() {
		s.Users = appendBrief(s.Users, login.GetUser())
	}
	if s.GetReadings().GetTime() == 0 && len(inv.GetFilesystems()) > 0 {
		s.Readings = &fleetv1.LatestReadings{}
		for _, fs := range inv.GetFilesystems() {
			if size, free := fs.GetSizeBytes(), fs.GetFreeBytes(); size > 0 {
				addDisk(s.Readings, &fleetv1.DiskReading{Mount: fs.GetMount(), Size: int64(size), Free: int64(free), Used: ratio(1 - float64(free)/float64(size))})
			}
		}
	}
}

func summariseAddresses(s *fleetv1.DeviceSummary, inv *fleetv1.Inventory) {
	for _, nic := range inv.GetInterfaces() {
		s.Macs = appendBrief(s.Macs, nic.GetMac())
		for _, prefix := range nic.GetAddresses() {
			ip, _, _ := strings.Cut(prefix, "/")
			s.Ips = appendBrief(s.Ips, ip)
		}
	}
}

// summarisePosture cuts text that no honest machine makes longer, so that a page of
// summaries fits into a message.
func summarisePosture(s *fleetv1.DeviceSummary, inv *fleetv1.Inventory) {
	const word, sentence = 16, 80
	posture.Summarise(s, inv)
	for i, u := range s.GetUnread() {
		s.Unread[i] = &fleetv1.UnreadSection{Section: u.GetSection(), Cause: safetext.Cut(u.GetCause(), word), Reason: safetext.Cut(u.GetReason(), sentence)}
	}
	if f := s.GetInventory().GetFirewall(); f != nil {
		f.Digest, f.AcceptedDigest = safetext.Cut(f.GetDigest(), word), safetext.Cut(f.GetAcceptedDigest(), word)
		f.OpenOver = safetext.Cut(f.GetOpenOver(), word)
	}
	if u := s.GetInventory().GetUpdates(); u != nil {
		u.SecurityReason, u.StalestSource = safetext.Cut(u.GetSecurityReason(), sentence), safetext.Cut(u.GetStalestSource(), sentence)
		held := inv.GetUpdates().GetHeldSecurity()
		for _, name := range held[:min(len(held), posture.MaxHeldNamed+1)] { // one more shows that there are more
			u.HeldSecurity = append(u.HeldSecurity, safetext.Cut(name, maxBriefText))
		}
	}
	if r := s.GetInventory().GetScreenLockRules(); r != nil {
		r.Desktop = safetext.Cut(r.GetDesktop(), word)
	}
}

func copyWithoutLists(to, from protoreflect.Message) {
	from.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.IsList(), f.IsMap():
		case f.Message() != nil:
			copyWithoutLists(to.Mutable(f).Message(), v.Message())
		default:
			to.Set(f, v)
		}
		return true
	})
}

func count[T any](list []T, state func(T) string, want string) (n uint32) {
	for _, entry := range list {
		if state(entry) == want {
			n++
		}
	}
	return n
}

func appendBrief(list []string, s string) []string {
	isUnusable := s == "" || len(s) > maxBriefText
	if isUnusable || len(list) == maxBrief || slices.Contains(list, s) {
		return list
	}
	return append(list, s)
}

// latestReadings returns the readings of the last entry, or nil if it is missing or invalid.
func latestReadings(entries []*fleetv1.Entry, now int64) *fleetv1.LatestReadings {
	if len(entries) == 0 {
		return nil
	}
	last := entries[len(entries)-1]
	samples, err := series.Decode(last.GetBody())
	if err != nil {
		return nil
	}
	return readingsOf(samples, dated(last, now))
}

func readingsOf(samples []fleet.Sample, at int64) *fleetv1.LatestReadings {
	out := &fleetv1.LatestReadings{Time: at}
	sizes := map[string]int64{}
	used := map[string]float64{}
	var disks []*fleetv1.DiskReading
	for _, s := range samples {
		switch s.Name {
		case series.CPUUsed:
			out.CpuUsed = new(ratio(s.Value))
		case series.MemoryUsed:
			out.MemoryUsed = new(ratio(s.Value))
		case series.MemoryAvailable:
			out.MemoryAvailable = new(byteCount(s.Value))
		case series.Load5:
			out.Load = new(max(s.Value, 0))
		case series.Battery:
			out.Battery = new(ratio(s.Value))
		case series.DiskSize:
			sizes[s.Thing] = byteCount(s.Value)
		case series.DiskUsed:
			used[s.Thing] = ratio(s.Value)
		case series.DiskFree:
			disks = append(disks, &fleetv1.DiskReading{Mount: s.Thing, Free: byteCount(s.Value)})
		}
	}
	for _, d := range disks {
		d.Size = sizes[d.GetMount()]
		d.Used = used[d.GetMount()]
		addDisk(out, d)
	}
	return out
}

func addDisk(r *fleetv1.LatestReadings, d *fleetv1.DiskReading) {
	if r.Disk == nil || d.GetMount() == "/" || d.GetMount() == "C:" {
		r.Disk = d
	}
	if r.FullestDisk == nil || d.GetUsed() > r.FullestDisk.GetUsed() {
		r.FullestDisk = d
	}
}

func ratio(v float64) float64 { return min(max(v, 0), 1) }

func byteCount(v float64) int64 { return int64(min(max(v, 0), 1<<62)) }

// observe takes a time that m was seen at and its readings, which may be nil, each
// where it is newer than what is held by more than margin.
func (c *Catalog) observe(m *machine, seen int64, readings *fleetv1.LatestReadings, margin time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now().UnixMilli()
	newer := func(t, held int64) bool {
		return t != 0 && (t > held+margin.Milliseconds() || held > now) // the latter after the clock was set back
	}
	sighted := newer(seen, m.summary.GetLastSeen())
	read := newer(readings.GetTime(), m.summary.GetReadings().GetTime())
	if !sighted && !read {
		return
	}
	s := c.revise(m)
	if sighted {
		s.LastSeen = seen
	}
	if read {
		s.Readings = readings
	}
}
