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
	// maxRecords bounds the records that are read from one file, or from the journal.
	maxRecords = 10000
)

// readLogins lists the current login sessions. It reads utmp, or logind's files on newer systems,
// which have no utmp.
func (m machine) readLogins(context.Context, readRequest) (reading, error) {
	var all []*fleetv1.Login
	err := m.readUtmpBackwards(utmpFile, func(u utmpRecord) bool {
		if u.isLogin() && m.hasFile(fmt.Sprint("/proc/", u.pid())) {
			// At offset 44 is the user, at 8 the terminal, and at 76 the remote host.
			all = append(all, &fleetv1.Login{User: u.stringAt(44, 32), Terminal: u.stringAt(8, 32), From: u.stringAt(76, 256), Since: u.timestamp().UnixMilli()})
		}
		return true
	})
	if errors.Is(err, fs.ErrNotExist) {
		all, err = m.logindSessions()
	}
	if err != nil {
		return reading{}, err
	}
	return loginsReading(all), nil
}

// loginsReading returns a reading with the sessions, oldest first, and the number of distinct
// users.
func loginsReading(all []*fleetv1.Login) reading {
	slices.SortStableFunc(all, func(a, b *fleetv1.Login) int { return cmp.Compare(a.Since, b.Since) })
	users := map[string]bool{}
	for _, l := range all {
		users[l.User] = true
	}
	r := newReading(&fleetv1.Inventory{Logins: all})
	r.Gauges = []gauge{countGauge(series.UsersLoggedIn, len(users))}
	return r
}

func (m machine) logindSessions() (all []*fleetv1.Login, err error) {
	names, err := m.listFolder(sessionsDir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, unsupportedErrorf("the machine has neither utmp nor systemd-logind")
	}

	for _, name := range names {
		if strings.Contains(name, ".") { // a pipe
			continue
		}
		text := m.readText(sessionsDir + "/" + name)
		get := func(key string) string { return findSetting(text, key, "=") }
		if strings.HasPrefix(get("CLASS"), "user") && get("STATE") != "closing" {
			all = append(all, &fleetv1.Login{User: get("USER"), Terminal: cmp.Or(get("TTY"), get("DISPLAY")), From: get("REMOTE_HOST"), Since: parseNumber(get("REALTIME")) / 1000})
		}
	}
	return all, err
}

// readLoginCounts counts the last hour's successful logins in wtmp, and the failed ones in btmp. It
// uses the journal if btmp or utmp is missing: on a system without utmp, wtmp and btmp may still
// exist but are no longer written.
func (m machine) readLoginCounts(ctx context.Context, req readRequest) (reading, error) {
	since := req.now.Add(-time.Hour)
	if m.hasFile("/run/systemd/journal/socket") && (!m.hasFile(utmpFile) || !m.hasFile(btmpFile)) {
		return m.countJournalLogins(ctx, since, req.now)
	}

	r := newReading(&fleetv1.Inventory{})
	addCount := func(metric, file string) error {
		n := 0
		countRecord := func(u utmpRecord) bool {
			if u.timestamp().Before(since) {
				return false
			}
			// Every record in btmp is a failed login, whereas wtmp has other records too. Records
			// dated in the future are not counted.
			if (file == btmpFile || u.isLogin()) && u.timestamp().Sub(req.now) < time.Minute {
				n++
			}
			return true
		}

		if err := m.readUtmpBackwards(file, countRecord); err != nil {
			return ifElse(errors.Is(err, fs.ErrNotExist), unsupportedErrorf("the machine has neither %s nor a journal", file), err)
		}
		_ = m.readUtmpBackwards(file+".1", countRecord) // in case it was rotated just now
		r.Gauges = append(r.Gauges, countGauge(metric, n))
		return nil
	}

	err := errors.Join(addCount(series.LoginsLastHour, wtmpFile), addCount(series.LoginsFailedLastHour, btmpFile))
	return r, err
}

// countJournalLogins counts the logins since the given time in the journal. A refused SSH key is
// not counted as a failure, because btmp does not record it either.
func (m machine) countJournalLogins(ctx context.Context, since, now time.Time) (reading, error) {
	var succeeded, failed int
	countAttempt := func(a authlog.Attempt) {
		succeeded += ifElse(a.Failed, 0, 1)
		// GaveUp marks a connection that ended without a login, which is the only trace of a
		// refused key.
		failed += ifElse(a.Failed && !a.GaveUp, 1, 0)
	}

	var merger authlog.Merger
	err := m.queryJournal(ctx, lineParser(func(line []byte) {
		if a, ok := parseJournalEntry(line).parseAttempt(); ok {
			merger.Add(a, countAttempt)
		}
	}), fmt.Sprint("--since=@", since.Unix()), fmt.Sprint("--lines=", maxRecords))
	if err != nil {
		return reading{}, err
	}
	merger.Flush(now, countAttempt)
	return reading{Gauges: []gauge{countGauge(series.LoginsLastHour, succeeded), countGauge(series.LoginsFailedLastHour, failed)}}, nil
}

// utmpRecord is one record of utmp(5), which is also the format of wtmp and btmp.
type utmpRecord []byte

// utmpHas64BitTime is true if glibc's records have 64-bit times on this architecture.
const utmpHas64BitTime = runtime.GOARCH == "arm64" || runtime.GOARCH == "s390x" || runtime.GOARCH == "loong64"

func (u utmpRecord) isLogin() bool { return binary.NativeEndian.Uint16(u) == 7 } // USER_PROCESS

func (u utmpRecord) pid() uint32 { return binary.NativeEndian.Uint32(u[4:]) }

func (u utmpRecord) stringAt(offset, size int) string {
	text, _, _ := bytes.Cut(u[offset:offset+size], []byte{0})
	return string(text)
}

func (u utmpRecord) timestamp() time.Time {
	if utmpHas64BitTime {
		return time.Unix(int64(binary.NativeEndian.Uint64(u[344:])), 0)
	}
	return time.Unix(int64(binary.NativeEndian.Uint32(u[340:])), 0)
}

// readUtmpBackwards passes at most maxRecords of a file's records to yield, the last one first,
// until yield returns false. A record is valid only during its call.
func (m machine) readUtmpBackwards(name string, yield func(utmpRecord) bool) error {
	f, err := os.Open(m.fullPath(name))
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}

	recordSize := ifElse[int64](utmpHas64BitTime, 400, 384)
	record := make(utmpRecord, recordSize)
	recordCount := info.Size() / recordSize
	for i := recordCount - 1; i >= max(0, recordCount-maxRecords); i-- {
		if _, err := f.ReadAt(record, i*recordSize); err != nil || !yield(record) {
			return err
		}
	}
	return nil
}
