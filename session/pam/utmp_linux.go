package pam

import (
	"bytes"
	"encoding/binary"
	"io"
	"os"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// The types of records, and the offsets of their fields (utmp(5)).
const (
	userProcess = 7
	deadProcess = 8

	pidOffset  = 4
	lineOffset = 8
	idOffset   = 40
	userOffset = 44
	hostOffset = 76
	exitOffset = 332
)

// wideRecords is true if glibc's records have 64-bit times on this architecture.
const wideRecords = runtime.GOARCH == "arm64" || runtime.GOARCH == "s390x" || runtime.GOARCH == "loong64"

// loginRecord is a terminal's entry for who(1) and last(1). As with sshd, a login proceeds even if
// the entry cannot be written. The files stay open, because a confined node can open them only
// while it starts a program.
type loginRecord struct {
	utmp, wtmp *os.File // wtmp may be nil
	line       string
	pid        int
}

// recordLogin writes the entry. It returns nil on systems without utmp, where logind lists logins.
func recordLogin(cfg Config, pid int) *loginRecord {
	utmp, err := os.OpenFile("/run/utmp", os.O_RDWR, 0)
	if err != nil {
		return nil
	}

	r := &loginRecord{utmp: utmp, line: strings.TrimPrefix(cfg.Terminal.Name(), "/dev/"), pid: pid}
	r.wtmp, _ = os.OpenFile("/var/log/wtmp", os.O_WRONLY, 0)
	r.writeRecord(r.encodeRecord(userProcess, cfg.Account.Name, cfg.From))
	return r
}

func (r *loginRecord) logOut() {
	if r == nil {
		return
	}
	r.writeRecord(r.encodeRecord(deadProcess, "", ""))
	_ = r.utmp.Close()
	_ = r.wtmp.Close()
}

func (r *loginRecord) encodeRecord(kind uint16, user, host string) []byte {
	record := make([]byte, 400)
	binary.NativeEndian.PutUint16(record, kind)
	binary.NativeEndian.PutUint32(record[pidOffset:], uint32(r.pid))
	copy(record[lineOffset:idOffset], r.line)
	copy(record[idOffset:userOffset], r.line[max(0, len(r.line)-4):])
	copy(record[userOffset:hostOffset], user)
	copy(record[hostOffset:exitOffset], host)

	if wideRecords {
		binary.NativeEndian.PutUint64(record[344:], uint64(time.Now().Unix()))
		return record
	}
	binary.NativeEndian.PutUint32(record[340:], uint32(time.Now().Unix()))
	return record[:384]
}

// writeRecord replaces the terminal's record in utmp, and appends to wtmp. In both files it
// overwrites an incomplete last record, which a full disk may have left.
func (r *loginRecord) writeRecord(record []byte) {
	size := int64(len(record))
	whileLocked(r.utmp, func() {
		old := make([]byte, size)
		for offset := int64(0); ; offset += size {
			_, err := r.utmp.ReadAt(old, offset)
			if err != nil || bytes.Equal(old[lineOffset:idOffset], record[lineOffset:idOffset]) {
				_, _ = r.utmp.WriteAt(record, offset)
				return
			}
		}
	})

	if r.wtmp == nil {
		return
	}
	whileLocked(r.wtmp, func() {
		if end, err := r.wtmp.Seek(0, io.SeekEnd); err == nil {
			_, _ = r.wtmp.WriteAt(record, end-end%size)
		}
	})
}

// whileLocked runs write under the lock that glibc takes. Any user can hold that lock for
// ever, so after a moment write runs without the lock.
func whileLocked(f *os.File, write func()) {
	for range 20 {
		if unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}) == nil {
			break
		}
		<-time.After(5 * time.Millisecond)
	}

	write()
	_ = unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_UNLCK})
}
