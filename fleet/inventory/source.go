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

// source reads one section of the inventory.
type source struct {
	section string
	read    reader
	// It is read when a file that matches watch has changed, and after every.
	watch []string
	every time.Duration
	// A costly source waits until the node has settled, and rests for a minute
	// between readings. The changes of a minor one may be sent late.
	costly, minor bool
	// neverPending keeps the other sections' series and alerts from waiting for its first reading.
	neverPending bool
	// merge adds its part to the inventory; nil is proto.Merge.
	merge func(inv, part *fleetv1.Inventory)

	began    time.Time
	stamp    uint64
	result   chan result // nil unless read is running
	unread   *fleetv1.UnreadSection
	failures int // in a row
	// absent tells that it failed for lack of a file, as in a container without /sys.
	absent bool
}

// reader runs on a goroutine of its own, one call at a time. With an error it may
// still give what it could read.
type reader func(context.Context, request) (reading, error)

type request struct {
	now time.Time
	// last may be of an earlier run, or empty. It must not be changed.
	last reading
	// The rest is what the collector remembers, and must not be changed either. The maps are
	// the facts of those nouns, and nil before their first reading.
	logins                 authlog.History
	accounts, admins, keys map[string]string
}

// reading is what a source found. The exported fields outlast a restart.
type reading struct {
	Part   part    `json:"part"`
	Gauges []gauge `json:"gauges,omitempty"`
	// Seen is when the source first saw things that carry no time of their own.
	Seen map[string]time.Time `json:"seen,omitempty"`
	// Kept is what the source cannot find out at all times.
	Kept map[string]string `json:"kept,omitempty"`

	facts    []facts
	packages *fleetv1.PackageList
	logins   *authlog.Review
	// behind tells that the source has more to read, and is due again in the next round.
	behind bool
}

func found(inv *fleetv1.Inventory, f ...facts) reading { return reading{Part: part{inv}, facts: f} }

type result struct {
	reading
	err error
}

const (
	// readLimit bounds one reading.
	readLimit = 10 * time.Minute
	// A source that fails keeps its last reading through tolerated failures, and is
	// tried again within retryAfter of each of them, and later within an hour.
	tolerated  = 3
	retryAfter = 5 * time.Minute
)

const day = 24 * time.Hour

// sources returns the inventory sources of the machine's platform, none of them read yet.
func (m machine) sources(cfg Config) []*source {
	expiry := &source{section: "certificates", read: cfg.readOnHost(certificates(cfg.Certificates, cfg.OwnCertificate)), every: pick(len(cfg.Certificates) > 0, interval, day)}
	// The other files are not watched: looking at one on a dead mount would hold up all sources.
	if cfg.OwnCertificate != "" {
		expiry.watch = []string{cfg.OwnCertificate}
	}
	all := append(m.platform().ownSources(cfg), expiry,
		&source{section: "backups", read: cfg.readOnHost(backups(cfg.Backups)), every: 5 * time.Minute, minor: true})
	for _, s := range all {
		if !s.neverPending {
			s.unread = &fleetv1.UnreadSection{Section: s.section, Cause: pending, Reason: "the node has just started"}
		}
	}
	return all
}

func (m machine) ownSources(cfg Config) []*source {
	manager := m.packageManager()
	return []*source{
		{section: "os", read: m.system(cfg.Version), every: 5 * time.Minute, watch: []string{"/etc/os-release", "/etc/hostname", rebootFlag, suseRebootFlag, "/boot"}},
		{section: "hardware", read: m.hardware, every: time.Hour},
		{section: "memory_modules", read: m.memoryModules, every: day},
		{section: "disks", read: m.disks, every: 5 * time.Minute},
		{section: "disk_health", read: m.diskHealth, every: 30 * time.Minute, costly: true, merge: mergeHealth},
		{section: "arrays", read: m.arrays, every: time.Minute},
		{section: "filesystems", read: cfg.readOnHost(m.filesystems), every: 5 * time.Minute, minor: true},
		{section: "interfaces", read: interfaces, every: 5 * time.Minute, minor: true},
		{section: "packages", read: packages(manager), every: day, watch: append(manager.database(), snapFiles, flatpakApps)},
		{section: "updates", read: updates(manager), every: day, costly: true, watch: append(manager.database(), manager.lists()...)},
		// systemd keeps a link in this folder for each active unit.
		{section: "services", read: m.services, every: 2 * time.Minute, minor: true, watch: []string{"/run/systemd/units"}},
		{section: "listeners", read: (&sockets{machine: m}).read, every: time.Minute, minor: true},
		{section: "accounts", read: m.accounts, every: day, watch: []string{"/etc/passwd", "/etc/group", "/etc/sudoers", "/etc/sudoers.d/*"}},
		{section: "logins", read: m.logins, every: 10 * time.Minute, minor: true, watch: []string{utmpFile, sessionsDir}},
		{section: "login_history", read: m.loginHistory, every: 2 * time.Minute, watch: []string{wtmpFile, btmpFile}},
		{section: "login_events", read: m.loginEvents, every: 15 * time.Minute, costly: true, watch: slices.Concat(journalFiles(), authFiles())},
		// Home folders are not watched: looking at one on a dead mount would hold up all sources.
		{section: "ssh_keys", read: cfg.readOnHost(m.sshKeys), every: time.Minute},
		{section: "firewall", read: m.firewall, every: time.Minute},
		{section: "antivirus", read: withProtection(m.antivirus), every: 5 * time.Minute, watch: []string{clamSignatures, clamLogs, clamSocket, clamScanSocket}},
		{section: "password_rules", read: m.passwordRules, every: time.Hour, watch: []string{"/etc/pam.d", "/etc/shadow", PasswordQualityFile}},
		{section: "screen_lock_rules", read: m.screenLockRules, every: time.Hour, watch: []string{"/etc/dconf/db", "/etc/dconf/profile", KDELockFile}},
	}
}

// poll starts a reading if one is due and waits for it as long as patience. A
// slower one is given by a later call.
func (s *source) poll(ctx context.Context, m machine, req request, patience time.Duration) (result, bool) {
	age := req.now.Sub(s.began)
	if s.result != nil {
		select {
		case r := <-s.result:
			s.result = nil
			return r, true
		default:
			return result{err: errors.New("reading it does not finish")}, age > readLimit
		}
	}
	every := s.every
	if s.failures > 0 {
		every = min(every, pick(s.failures <= tolerated, retryAfter, time.Hour))
	}
	stamp := m.stamp(s.watch)
	maySkip := stamp == s.stamp || s.costly && age < time.Minute
	if age < every && maySkip {
		return result{}, false
	}
	done := make(chan result, 1)
	s.began = req.now
	s.stamp = stamp
	s.result = done
	go func() { // a system call on a dying disk or a dead mount cannot be interrupted
		ctx, cancel := context.WithTimeout(ctx, readLimit)
		defer cancel()
		r, err := s.read(ctx, req)
		done <- result{r, errors.Join(err, r.tidy())}
	}()
	select {
	case r := <-done:
		s.result = nil
		return r, true
	case <-time.After(patience):
	case <-ctx.Done():
	}
	return result{}, false
}

// The causes of an UnreadSection.
const (
	pending     = "pending"
	unsupported = "unsupported"
	denied      = "denied"
	failed      = "failed"
)

// obstacle is a lasting reason why something cannot be read.
type obstacle struct{ cause, reason string }

func (o obstacle) Error() string { return o.reason }

func lacking(format string, args ...any) error {
	return obstacle{unsupported, fmt.Sprintf(format, args...)}
}

func causeOf(err error) string {
	if o, ok := errors.AsType[obstacle](err); ok {
		return o.cause
	}
	if errors.Is(err, fs.ErrPermission) {
		return denied
	}
	return failed
}

func unreadSection(section string, err error) *fleetv1.UnreadSection {
	if err == nil {
		return nil
	}
	return &fleetv1.UnreadSection{Section: section, Cause: causeOf(err), Reason: tidyText(strings.ReplaceAll(err.Error(), "\n", "; "))}
}
