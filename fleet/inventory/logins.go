package inventory

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/inventory/internal/authlog"
	"warren/fleet/series"
)

const (
	utmpFile    = "/run/utmp"
	wtmpFile    = "/var/log/wtmp"
	btmpFile    = "/var/log/btmp"
	sessionsDir = "/run/systemd/sessions"
	// maxRecords bounds what is read of one file, or of the journal.
	maxRecords = 10000
)

// logins reads who is logged in. Newer systems have no utmp and leave that to logind.
func (m machine) logins(context.Context, request) (reading, error) {
	var all []*fleetv1.Login
	err := m.backwards(utmpFile, func(r utmp) bool {
		if r.isLogin() && m.has(fmt.Sprint("/proc/", r.pid())) {
			all = append(all, &fleetv1.Login{User: r.text(44, 32), Terminal: r.text(8, 32), From: r.text(76, 256), Since: r.time().UnixMilli()})
		}
		return true
	})
	if errors.Is(err, fs.ErrNotExist) {
		all, err = m.sessions()
	}
	if err != nil {
		return reading{}, err
	}
	return loginsReading(all), nil
}

func loginsReading(all []*fleetv1.Login) reading {
	slices.SortStableFunc(all, func(a, b *fleetv1.Login) int { return cmp.Compare(a.Since, b.Since) })
	users := map[string]bool{}
	for _, l := range all {
		users[l.User] = true
	}
	r := found(&fleetv1.Inventory{Logins: all})
	r.Gauges = []gauge{count(series.UsersLoggedIn, len(users))}
	return r
}

func (m machine) sessions() (all []*fleetv1.Login, err error) {
	names, err := m.names(sessionsDir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, lacking("the machine has neither utmp nor systemd-logind")
	}
	for _, name := range names {
		if strings.Contains(name, ".") { // a pipe
			continue
		}
		text := m.text(sessionsDir + "/" + name)
		get := func(key string) string { return setting(text, key, "=") }
		if strings.HasPrefix(get("CLASS"), "user") && get("STATE") != "closing" {
			all = append(all, &fleetv1.Login{User: get("USER"), Terminal: cmp.Or(get("TTY"), get("DISPLAY")), From: get("REMOTE_HOST"), Since: number(get("REALTIME")) / 1000})
		}
	}
	return all, err
}

// loginHistory counts the last hour's logins. Where utmp is gone, wtmp and btmp
// may still exist, but are no longer written.
func (m machine) loginHistory(ctx context.Context, req request) (reading, error) {
	since := req.now.Add(-time.Hour)
	if m.has("/run/systemd/journal/socket") && (!m.has(utmpFile) || !m.has(btmpFile)) {
		return m.journalLogins(ctx, since, req.now)
	}
	r := found(&fleetv1.Inventory{})
	tally := func(metric, file string) error {
		n := 0
		each := func(u utmp) bool {
			if u.time().Before(since) {
				return false
			}
			if (file == btmpFile || u.isLogin()) && u.time().Sub(req.now) < time.Minute {
				n++
			}
			return true
		}
		if err := m.backwards(file, each); err != nil {
			return pick(errors.Is(err, fs.ErrNotExist), lacking("the machine has neither %s nor a journal", file), err)
		}
		_ = m.backwards(file+".1", each) // in case it was rotated just now
		r.Gauges = append(r.Gauges, count(metric, n))
		return nil
	}
	err := errors.Join(tally(series.LoginsLastHour, wtmpFile), tally(series.LoginsFailedLastHour, btmpFile))
	return r, err
}

// journalLogins counts no refused key as a failure, as btmp has none either.
func (m machine) journalLogins(ctx context.Context, since, now time.Time) (reading, error) {
	var good, bad int
	tally := func(a authlog.Attempt) {
		good += pick(a.Failed, 0, 1)
		bad += pick(a.Failed && !a.GaveUp, 1, 0)
	}

	var merger authlog.Merger
	err := m.queryJournal(ctx, lines(func(line []byte) {
		if a, ok := parseJournalEntry(line).attempt(); ok {
			merger.Add(a, tally)
		}
	}), fmt.Sprint("--since=@", since.Unix()), fmt.Sprint("--lines=", maxRecords))
	if err != nil {
		return reading{}, err
	}
	merger.Flush(now, tally)
	return reading{Gauges: []gauge{count(series.LoginsLastHour, good), count(series.LoginsFailedLastHour, bad)}}, nil
}

// utmp is one record of utmp(5).
type utmp []byte

// wideUtmp tells that glibc's records have 64-bit times on this processor.
const wideUtmp = runtime.GOARCH == "arm64" || runtime.GOARCH == "s390x" || runtime.GOARCH == "loong64"

func (u utmp) isLogin() bool { return binary.NativeEndian.Uint16(u) == 7 } // USER_PROCESS

func (u utmp) pid() uint32 { return binary.NativeEndian.Uint32(u[4:]) }

func (u utmp) text(offset, size int) string {
	text, _, _ := bytes.Cut(u[offset:offset+size], []byte{0})
	return string(text)
}

func (u utmp) time() time.Time {
	if wideUtmp {
		return time.Unix(int64(binary.NativeEndian.Uint64(u[344:])), 0)
	}
	return time.Unix(int64(binary.NativeEndian.Uint32(u[340:])), 0)
}

// backwards returns a file's records from the last one on, while each wants more.
func (m machine) backwards(name string, each func(utmp) bool) error {
	f, err := os.Open(m.path(name))
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	size := pick[int64](wideUtmp, 400, 384)
	record := make(utmp, size)
	records := info.Size() / size
	for i := records - 1; i >= max(0, records-maxRecords); i-- {
		if _, err := f.ReadAt(record, i*size); err != nil || !each(record) {
			return err
		}
	}
	return nil
}
