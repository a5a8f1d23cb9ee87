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

// The limits of a list in a summary: the number of its items, and the bytes of each item.
const maxSummaryItems, maxSummaryItemBytes = 16, 64

// summariseInventory rebuilds s from an inventory that was reported at the given time, in Unix
// milliseconds. It keeps the fields of s that do not come from inventories.
func summariseInventory(s *fleetv1.DeviceSummary, inv *fleetv1.Inventory, at int64) {
	*s = fleetv1.DeviceSummary{Node: s.GetNode(), LastSeen: s.GetLastSeen(), Readings: s.GetReadings(), Record: s.GetRecord(), Reported: at, Inventory: &fleetv1.Inventory{}}
	copyWithoutLists(s.Inventory.ProtoReflect(), inv.ProtoReflect())
	summarisePosture(s, inv)

	if search.IsListKnown(inv, "services", len(inv.GetServices())) {
		s.ServicesFailed = new(countInState(inv.GetServices(), (*fleetv1.SystemService).GetState, "failed"))
	}
	// The number of failing disks stays unknown unless the health of at least one disk is known.
	health := (*fleetv1.Disk).GetHealth
	if failing := countInState(inv.GetDisks(), health, "failing"); failing+countInState(inv.GetDisks(), health, "ok") > 0 {
		s.DisksFailing = &failing
	}

	summariseAddresses(s, inv)
	for _, login := range inv.GetLogins() {
		s.Users = appendSummaryItem(s.Users, login.GetUser())
	}

	// Until the machine sends samples, take the disk readings from the inventory.
	if s.GetReadings().GetTime() == 0 && len(inv.GetFilesystems()) > 0 {
		s.Readings = &fleetv1.LatestReadings{}
		for _, fs := range inv.GetFilesystems() {
			if size, free := fs.GetSizeBytes(), fs.GetFreeBytes(); size > 0 {
				addDisk(s.Readings, &fleetv1.DiskReading{Mount: fs.GetMount(), Size: int64(size), Free: int64(free), Used: clampRatio(1 - float64(free)/float64(size))})
			}
		}
	}
}

func summariseAddresses(s *fleetv1.DeviceSummary, inv *fleetv1.Inventory) {
	for _, nic := range inv.GetInterfaces() {
		s.Macs = appendSummaryItem(s.Macs, nic.GetMac())
		for _, prefix := range nic.GetAddresses() {
			ip, _, _ := strings.Cut(prefix, "/")
			s.Ips = appendSummaryItem(s.Ips, ip)
		}
	}
}

// summarisePosture adds the facts for security checks to s. It cuts their texts to lengths that no
// honest machine exceeds, so that a page of summaries fits into one message.
func summarisePosture(s *fleetv1.DeviceSummary, inv *fleetv1.Inventory) {
	const maxWord, maxSentence = 16, 80
	posture.Summarise(s, inv)

	for i, u := range s.GetUnread() {
		s.Unread[i] = &fleetv1.UnreadSection{Section: u.GetSection(), Cause: safetext.Cut(u.GetCause(), maxWord), Reason: safetext.Cut(u.GetReason(), maxSentence)}
	}
	if f := s.GetInventory().GetFirewall(); f != nil {
		f.Digest, f.AcceptedDigest = safetext.Cut(f.GetDigest(), maxWord), safetext.Cut(f.GetAcceptedDigest(), maxWord)
		f.OpenOver = safetext.Cut(f.GetOpenOver(), maxWord)
	}

	if u := s.GetInventory().GetUpdates(); u != nil {
		u.SecurityReason, u.StalestSource = safetext.Cut(u.GetSecurityReason(), maxSentence), safetext.Cut(u.GetStalestSource(), maxSentence)
		held := inv.GetUpdates().GetHeldSecurity()
		// One name beyond the limit shows that the list goes on.
		for _, name := range held[:min(len(held), posture.MaxHeldNamed+1)] {
			u.HeldSecurity = append(u.HeldSecurity, safetext.Cut(name, maxSummaryItemBytes))
		}
	}
	if r := s.GetInventory().GetScreenLockRules(); r != nil {
		r.Desktop = safetext.Cut(r.GetDesktop(), maxWord)
	}
}

// copyWithoutLists copies a message recursively, and leaves out all lists and maps.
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

func countInState[T any](list []T, state func(T) string, want string) (n uint32) {
	for _, entry := range list {
		if state(entry) == want {
			n++
		}
	}
	return n
}

// appendSummaryItem appends s to a list of a summary, unless s is empty, too long or a duplicate,
// or the list is full.
func appendSummaryItem(list []string, s string) []string {
	isUnusable := s == "" || len(s) > maxSummaryItemBytes
	if isUnusable || len(list) == maxSummaryItems || slices.Contains(list, s) {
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
	return readingsOf(samples, entryTime(last, now))
}

// readingsOf picks the values that a summary shows from samples. at is their time in Unix
// milliseconds.
func readingsOf(samples []fleet.Sample, at int64) *fleetv1.LatestReadings {
	out := &fleetv1.LatestReadings{Time: at}
	sizes := map[string]int64{}
	used := map[string]float64{}
	var disks []*fleetv1.DiskReading
	for _, s := range samples {
		switch s.Name {
		case series.CPUUsed:
			out.CpuUsed = new(clampRatio(s.Value))
		case series.MemoryUsed:
			out.MemoryUsed = new(clampRatio(s.Value))
		case series.MemoryAvailable:
			out.MemoryAvailable = new(clampBytes(s.Value))
		case series.Load5:
			out.Load = new(max(s.Value, 0))
		case series.Battery:
			out.Battery = new(clampRatio(s.Value))
		case series.DiskSize:
			sizes[s.LabelValue] = clampBytes(s.Value)
		case series.DiskUsed:
			used[s.LabelValue] = clampRatio(s.Value)
		case series.DiskFree:
			disks = append(disks, &fleetv1.DiskReading{Mount: s.LabelValue, Free: clampBytes(s.Value)})
		}
	}

	for _, d := range disks {
		d.Size = sizes[d.GetMount()]
		d.Used = used[d.GetMount()]
		addDisk(out, d)
	}
	return out
}

// addDisk makes d the main disk of r if it is the first or the system disk, and the fullest disk if
// no earlier one is fuller.
func addDisk(r *fleetv1.LatestReadings, d *fleetv1.DiskReading) {
	if r.Disk == nil || d.GetMount() == "/" || d.GetMount() == "C:" {
		r.Disk = d
	}
	if r.FullestDisk == nil || d.GetUsed() > r.FullestDisk.GetUsed() {
		r.FullestDisk = d
	}
}

func clampRatio(v float64) float64 { return min(max(v, 0), 1) }

func clampBytes(v float64) int64 { return int64(min(max(v, 0), 1<<62)) }

// recordSeen updates when m was last seen, and its latest readings. Each is updated only if it is
// newer than the stored value by more than margin. seenAt is in Unix milliseconds, and readings may
// be nil.
func (c *Catalog) recordSeen(m *machine, seenAt int64, readings *fleetv1.LatestReadings, margin time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()

	now := time.Now().UnixMilli()
	isNewer := func(t, stored int64) bool {
		// A stored time lies in the future after the clock was set back. Any time then replaces it.
		return t != 0 && (t > stored+margin.Milliseconds() || stored > now)
	}
	hasNewSighting := isNewer(seenAt, m.summary.GetLastSeen())
	hasNewReadings := isNewer(readings.GetTime(), m.summary.GetReadings().GetTime())
	if !hasNewSighting && !hasNewReadings {
		return
	}

	s := c.editSummary(m)
	if hasNewSighting {
		s.LastSeen = seenAt
	}
	if hasNewReadings {
		s.Readings = readings
	}
}
