package inventory

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/inventory/internal/authlog"
)

// source holds the reader, the schedule and the status of one section of the inventory.
type source struct {
	section string
	read    readFunc
	// The source is read when a file that matches a pattern in watch has changed, and at the latest
	// after interval.
	watch    []string
	interval time.Duration
	// A costly source is not read in the first seconds after the node starts, and at most once a
	// minute. Changes in a minor source may be sent late, to save bandwidth.
	costly, minor bool
	// neverPending is true if the section does not count as pending before its first reading. Then
	// the other sections' series and alerts do not wait for that reading.
	neverPending bool
	// merge adds the source's part to the whole inventory. If it is nil, proto.Merge is used.
	merge func(inv, part *fleetv1.Inventory)

	// lastStarted is when the last reading began. Setting it to zero makes the source due.
	lastStarted time.Time
	// watchStamp is the fingerprint of the watched files at that time.
	watchStamp uint64
	inFlight   chan readResult // delivers the running read's result; nil if none is running
	// unread says why the section could not be read. It is nil after a successful reading.
	unread   *fleetv1.UnreadSection
	failures int // consecutive failed readings
	// fileMissing is true if the last reading failed because a file does not exist, as in a
	// container without /sys.
	fileMissing bool
}

// readFunc reads one section. It runs on a goroutine of its own, one call at a time. It may return
// a partial reading together with an error.
type readFunc func(context.Context, readRequest) (reading, error)

// readRequest is the input of a readFunc, which must not modify any of it.
type readRequest struct {
	now time.Time
	// last is the section's previous reading. It may be empty, or date from before a restart.
	last reading
	// loginHistory is the state of the review of logins. The maps are the collector's facts about
	// accounts, admins and SSH keys, and are nil until those have been read.
	loginHistory              authlog.History
	accounts, admins, sshKeys map[string]string
}

// reading is the output of a readFunc. Its exported fields are saved, and outlast a restart.
type reading struct {
	Part   inventoryPart `json:"part"`
	Gauges []gauge       `json:"gauges,omitempty"`
	// SavedTimes and SavedValues are the source's memory: it gets them back in its next request,
	// and chooses their keys itself. SavedTimes dates things that carry no time of their own.
	// SavedValues has values that cannot be read at all times.
	SavedTimes  map[string]time.Time `json:"seen,omitempty"`
	SavedValues map[string]string    `json:"kept,omitempty"`

	// facts are compared with the previous ones to produce events.
	facts       []factSet
	packages    *fleetv1.PackageList
	loginReview *authlog.Review
	// hasBacklog is true if the source has more to read, which makes it due again in the next
	// round.
	hasBacklog bool
}

func newReading(inv *fleetv1.Inventory, sets ...factSet) reading {
	return reading{Part: inventoryPart{inv}, facts: sets}
}

type readResult struct {
	reading
	err error
}

const (
	// readTimeout bounds one reading.
	readTimeout = 10 * time.Minute
	// A failing source keeps its last reading through toleratedFailures failures in a row. After
	// each of those it is retried within retryAfter, and after further failures within an hour.
	toleratedFailures = 3
	retryAfter        = 5 * time.Minute
)

const day = 24 * time.Hour

// newSources returns all inventory sources for the machine's platform, none of them read yet.
func (m machine) newSources(cfg Config) []*source {
	certificates := &source{section: "certificates", read: cfg.withHostView(certificateReader(cfg.Certificates, cfg.OwnCertificate)), interval: ifElse(len(cfg.Certificates) > 0, checkInterval, day)}
	// Only the node's own certificate is watched. The other files may be on a dead mount, and
	// checking one of them would hold up all sources.
	if cfg.OwnCertificate != "" {
		certificates.watch = []string{cfg.OwnCertificate}
	}

	all := append(m.detectPlatform().platformSources(cfg), certificates,
		&source{section: "backups", read: cfg.withHostView(backupReader(cfg.Backups)), interval: 5 * time.Minute, minor: true})
	for _, s := range all {
		if !s.neverPending {
			s.unread = &fleetv1.UnreadSection{Section: s.section, Cause: causePending, Reason: "the node has just started"}
		}
	}

	return all
}

// platformSources returns the sources for Linux.
func (m machine) platformSources(cfg Config) []*source {
	manager := m.detectPackageManager()
	return []*source{
		{section: "os", read: m.systemReader(cfg.Version), interval: 5 * time.Minute, watch: []string{"/etc/os-release", "/etc/hostname", rebootFlag, suseRebootFlag, "/boot"}},
		{section: "hardware", read: m.readHardware, interval: time.Hour},
		{section: "memory_modules", read: m.readMemoryModules, interval: day},
		{section: "disks", read: m.readDisks, interval: 5 * time.Minute},
		{section: "disk_health", read: m.readDiskHealth, interval: 30 * time.Minute, costly: true, merge: mergeHealth},
		{section: "arrays", read: m.readArrays, interval: time.Minute},
		{section: "filesystems", read: cfg.withHostView(m.readFilesystems), interval: 5 * time.Minute, minor: true},
		{section: "interfaces", read: readInterfaces, interval: 5 * time.Minute, minor: true},
		{section: "packages", read: packagesReader(manager), interval: day, watch: append(manager.databaseFiles(), snapFiles, flatpakApps)},
		{section: "updates", read: updatesReader(manager), interval: day, costly: true, watch: append(manager.databaseFiles(), manager.packageListFiles()...)},
		// systemd keeps a link in this folder for each active unit.
		{section: "services", read: m.readServices, interval: 2 * time.Minute, minor: true, watch: []string{"/run/systemd/units"}},
		{section: "listeners", read: (&socketReader{machine: m}).readListeners, interval: time.Minute, minor: true},
		{section: "accounts", read: m.readAccounts, interval: day, watch: []string{"/etc/passwd", "/etc/group", "/etc/sudoers", "/etc/sudoers.d/*"}},
		{section: "logins", read: m.readLogins, interval: 10 * time.Minute, minor: true, watch: []string{utmpFile, sessionsDir}},
		{section: "login_history", read: m.readLoginCounts, interval: 2 * time.Minute, watch: []string{wtmpFile, btmpFile}},
		{section: "login_events", read: m.readLoginEvents, interval: 15 * time.Minute, costly: true, watch: slices.Concat(journalFiles(), authFiles())},
		// Home folders are not watched: looking at one on a dead mount would hold up all sources.
		{section: "ssh_keys", read: cfg.withHostView(m.readSSHKeys), interval: time.Minute},
		{section: "firewall", read: m.readFirewall, interval: time.Minute},
		{section: "antivirus", read: withProtectionGauge(m.readAntivirus), interval: 5 * time.Minute, watch: []string{clamSignatures, clamLogs, clamSocket, clamScanSocket}},
		{section: "password_rules", read: m.readPasswordRules, interval: time.Hour, watch: []string{"/etc/pam.d", "/etc/shadow", PasswordQualityFile}},
		{section: "screen_lock_rules", read: m.readScreenLockRules, interval: time.Hour, watch: []string{"/etc/dconf/db", "/etc/dconf/profile", KDELockFile}},
	}
}

// poll starts a reading if one is due, and waits up to maxWait for it. It reports whether it has a
// result. A later call returns the result of a slower reading, or an error once that reading has
// exceeded readTimeout.
func (s *source) poll(ctx context.Context, m machine, req readRequest, maxWait time.Duration) (readResult, bool) {
	elapsed := req.now.Sub(s.lastStarted)
	// While a reading is running, start no other. The error counts as a result only after
	// readTimeout.
	if s.inFlight != nil {
		select {
		case r := <-s.inFlight:
			s.inFlight = nil
			return r, true
		default:
			return readResult{err: errors.New("reading it does not finish")}, elapsed > readTimeout
		}
	}

	interval := s.interval
	if s.failures > 0 {
		interval = min(interval, ifElse(s.failures <= toleratedFailures, retryAfter, time.Hour))
	}
	stamp := m.fingerprintFiles(s.watch)
	// The source is due once its interval has passed, or earlier if a watched file has changed. For
	// a costly source, such a change counts only a minute after the last reading.
	mayWaitForInterval := stamp == s.watchStamp || s.costly && elapsed < time.Minute
	if elapsed < interval && mayWaitForInterval {
		return readResult{}, false
	}

	done := make(chan readResult, 1)
	s.lastStarted = req.now
	s.watchStamp = stamp
	s.inFlight = done
	// Read on a goroutine, because a system call on a dying disk or a dead mount cannot be
	// interrupted.
	go func() {
		ctx, cancel := context.WithTimeout(ctx, readTimeout)
		defer cancel()
		r, err := s.read(ctx, req)
		done <- readResult{r, errors.Join(err, r.sanitise())}
	}()

	select {
	case r := <-done:
		s.inFlight = nil
		return r, true
	case <-time.After(maxWait):
	case <-ctx.Done():
	}
	return readResult{}, false
}

// The causes of a fleetv1.UnreadSection.
const (
	// causePending means that the section has not been read since the node started.
	causePending = "pending"
	// causeUnsupported means that the machine lacks a program, file or feature.
	causeUnsupported = "unsupported"
	// causeDenied means that the node lacks the rights.
	causeDenied = "denied"
	// causeFailed stands for any other error.
	causeFailed = "failed"
)

// permanentError is a reason why something cannot be read that a retry will not remove. Its cause
// is causeUnsupported or causeDenied.
type permanentError struct{ cause, reason string }

func (e permanentError) Error() string { return e.reason }

func unsupportedErrorf(format string, args ...any) error {
	return permanentError{causeUnsupported, fmt.Sprintf(format, args...)}
}

// causeOf classifies an error as one of the causes above. It returns causeFailed for any
// unclassified error, and for nil.
func causeOf(err error) string {
	if permanent, ok := errors.AsType[permanentError](err); ok {
		return permanent.cause
	}
	if errors.Is(err, fs.ErrPermission) {
		return causeDenied
	}
	return causeFailed
}

// unreadSection describes a section's read error for the inventory. It returns nil if err is nil.
func unreadSection(section string, err error) *fleetv1.UnreadSection {
	if err == nil {
		return nil
	}
	return &fleetv1.UnreadSection{Section: section, Cause: causeOf(err), Reason: sanitiseText(strings.ReplaceAll(err.Error(), "\n", "; "))}
}
