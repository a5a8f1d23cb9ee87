package report

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet/posture"
	"warren/fleet/support"
)

// NotesPath is the HTTP path at which the telemetry program accepts Notes, as JSON. Only the
// program's own node can reach it.
const NotesPath = "/history/notes"

// Notes are the facts that the history needs from the catalogue and the audit log, which keep them
// for less long or know only the present. The maps are keyed by machine ID. Times are Unix seconds.
type Notes struct {
	Conditions map[string]*Condition
	// Work lists all known work since some midnight in UTC.
	Work map[string][]Work
}

// Condition is the state of a machine at one time. It is also stored in the history's files.
type Condition struct {
	Time int64 `json:"time"`
	// Score is the posture score, or nil if no posture check passes or fails. Failed and Unknown
	// are the IDs of the checks with those results.
	Score   *uint32  `json:"score,omitempty"`
	Failed  []string `json:"failed,omitempty"`
	Unknown []string `json:"unknown,omitempty"`
	// Pending counts the pending updates, including the Security updates. Held is true if security
	// updates are held back. Unless UpdatesKnown is true, more updates may be pending than are
	// counted.
	Pending      uint32 `json:"pending,omitempty"`
	Security     uint32 `json:"security,omitempty"`
	Held         bool   `json:"held,omitempty"`
	UpdatesKnown bool   `json:"updates_known,omitempty"`
	// OS, Version and System are an OperatingSystem's name, version and pretty name.
	OS      string `json:"os,omitempty"`
	Version string `json:"version,omitempty"`
	System  string `json:"system,omitempty"`
	// ImportedSupportEnd is as in a DeviceSummary, in Unix milliseconds.
	ImportedSupportEnd int64 `json:"imported_support_end,omitempty"`
	// Mount is the mount point of the fullest file system, and Used is how full it is, from 0 to 1.
	Mount string  `json:"mount,omitempty"`
	Used  float64 `json:"used,omitempty"`
	// Failing are disks and other parts that should be replaced.
	Failing []string `json:"failing,omitempty"`
	// Certificates maps the subject of each certificate that expires within Horizon to its expiry
	// time.
	Certificates map[string]int64 `json:"certificates,omitempty"`
	// Unlisted counts the parts and certificates for which Failing and Certificates have no room.
	Unlisted int `json:"unlisted,omitempty"`
	// Backups has an entry for each backup plan that covers the machine.
	Backups []Backup `json:"backups,omitempty"`
	// Unplanned marks a server that no backup plan covers, and that is not BackedUpElsewhere.
	Unplanned bool `json:"unplanned,omitempty"`
	// BackedUpElsewhere is the result of fleet.IsBackedUpElsewhere for the machine.
	BackedUpElsewhere bool `json:"backed_up_elsewhere,omitempty"`
	// AcceptedRisks counts the vulnerabilities that would be open, had nobody accepted them.
	AcceptedRisks uint32 `json:"accepted_risks,omitempty"`
	// Vulnerabilities is nil if the mesh had no feed of advisories.
	Vulnerabilities *Vulnerabilities `json:"vulnerabilities,omitempty"`
}

// Release returns the release of the machine's operating system.
func (c *Condition) Release() support.Release {
	return support.ReleaseOf(&fleetv1.OperatingSystem{Name: c.OS, Version: c.Version, PrettyName: c.System}, c.ImportedSupportEnd)
}

// SelfTestReason is the reason that warren doctor gives for its sessions and jobs. They do not
// count as Work.
const SelfTestReason = "self-test by warren doctor"

// Work is one piece of work that was done on a machine, such as a session, a job or an update.
type Work struct {
	Time int64
	Kind string
	// Count is how many times the work was done at once. 0 stands for 1.
	Count int `json:",omitempty"`
}

// The kinds of Work. A session's kind is its verb instead.
const (
	// Updated means that a package got another version, or that Windows got a cumulative update.
	Updated = "updated"
	// PatchJob is a run of a job that installs updates, and Job is a run of any other job.
	PatchJob, Job = "patch", "run"
)

const (
	// Horizon is how far a summary looks ahead.
	Horizon = 90 * day
	// maxListed bounds each list of a Condition.
	maxListed = 10
)

// TakeNotes reads from the catalogue the current conditions of the given machines, and the updates
// that they have installed since the given time. It skips machines without an inventory.
func TakeNotes(ctx context.Context, catalog fleetv1connect.CatalogServiceClient, nodes []string, since, now time.Time) (Notes, error) {
	notes := Notes{Conditions: map[string]*Condition{}, Work: map[string][]Work{}}
	for _, node := range nodes {
		stored, err := catalog.Inventory(ctx, &fleetv1.InventoryRequest{Node: node, WithoutPackages: true})
		if err != nil {
			return notes, err
		}
		if stored.GetInventory() == nil {
			continue
		}

		c := conditionOf(stored.GetSummary(), stored.GetInventory(), now)
		notes.Conditions[node] = c

		events, err := readEvents(ctx, catalog, &fleetv1.EventsRequest{Nodes: []string{node}, Since: since.UnixMilli(), Until: now.UnixMilli() + 1, Limit: maxEventsPerCall, Text: ".changed"})
		if err != nil {
			return notes, err
		}
		for _, e := range events.GetEvents() {
			// On Windows the kernel's version is the build number, which changes with each
			// cumulative update.
			if kind := e.GetEvent().GetKind(); kind == "package.changed" || kind == "kernel.changed" && c.OS == "windows" {
				notes.Work[node] = append(notes.Work[node], Work{Time: e.GetTime() / 1000, Kind: Updated})
			}
		}
	}
	return notes, nil
}

// conditionOf returns the part of a Condition that follows from a machine's summary and inventory.
func conditionOf(s *fleetv1.DeviceSummary, inv *fleetv1.Inventory, now time.Time) *Condition {
	os := inv.GetOs()
	disk := s.GetReadings().GetFullestDisk()
	updates := inv.GetUpdates()
	c := &Condition{
		Time: now.Unix(), OS: os.GetName(), Version: os.GetVersion(), System: os.GetPrettyName(), ImportedSupportEnd: s.GetImportedSupportEnd(),
		Mount: disk.GetMount(), Used: float64(int(disk.GetUsed()*1e4)) / 1e4,
		Pending: updates.GetPending(), Security: updates.GetSecurity(), Held: len(updates.GetHeldSecurity()) > 0,
	}

	// Posture checks apply only to machines with an agent.
	if s.GetRecord().GetAgentless() == nil {
		checks := posture.Judge(s, now)
		if score, known := posture.Score(checks); known {
			c.Score = &score
		}
		for _, check := range checks {
			switch check.GetState() {
			case fleetv1.PostureState_POSTURE_STATE_FAIL:
				c.Failed = append(c.Failed, check.GetId())
			case fleetv1.PostureState_POSTURE_STATE_UNKNOWN:
				c.Unknown = append(c.Unknown, check.GetId())
			default:
			}
		}
		c.UpdatesKnown = !slices.Contains(c.Unknown, posture.SecurityUpdates) && posture.SecurityDoubt(updates, now) == ""
	}

	// List the failing parts.
	for _, d := range inv.GetDisks() {
		if d.GetHealth() == "failing" {
			c.Failing = append(c.Failing, strings.TrimSpace(d.GetName()+" "+d.GetModel()))
		}
	}
	for _, part := range inv.GetEquipment().GetComponents() {
		if part.GetHealth() == "failed" {
			c.Failing = append(c.Failing, part.GetName())
		}
	}
	c.Unlisted = max(0, len(c.Failing)-maxListed)
	c.Failing = c.Failing[:min(len(c.Failing), maxListed)]

	// List the certificates that expire soon, the earliest first.
	byExpiry := slices.SortedFunc(slices.Values(inv.GetCertificates()), func(a, b *fleetv1.WatchedCertificate) int {
		return cmp.Compare(a.GetNotAfter(), b.GetNotAfter())
	})
	c.Certificates = map[string]int64{}
	seen := map[string]bool{}
	for _, cert := range byExpiry {
		name := cmp.Or(cert.GetSubject(), cert.GetPath())
		expiry := cert.GetNotAfter()
		expiresSoon := expiry != 0 && expiry < now.Add(Horizon).UnixMilli()
		if !expiresSoon || seen[name] {
			continue
		}
		seen[name] = true
		if len(c.Certificates) < maxListed {
			c.Certificates[name] = expiry / 1000
		} else {
			c.Unlisted++
		}
	}
	return c
}
