package inventory

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/inventory/internal/authlog"
)

const (
	// maxLogBytes is how much of a log one reading takes. The rest waits for the next round.
	maxLogBytes = 48 << 20
	// The first reading learns the users' networks from the end of the log: from so many
	// entries of the journal, or bytes of a file.
	learntEntries = 20_000
	learntBytes   = 8 << 20
)

// journalFiles change with each entry of the system's journal.
func journalFiles() []string {
	return []string{"/var/log/journal/*/system.journal", "/run/log/journal/*/system.journal"}
}

func authFiles() []string { return []string{"/var/log/auth.log", "/var/log/secure"} }

// loginEvents reads what is new in the log of logins. It prefers the journal, which knows who
// has written each entry. A refusal of the journal is no reason to trust a file instead.
func (m machine) loginEvents(ctx context.Context, req request) (reading, error) {
	hasJournal := slices.ContainsFunc(journalFiles(), func(pattern string) bool { return len(m.glob(pattern)) > 0 })
	if hasJournal && m.has("/run/systemd/journal/socket") {
		return m.reviewLog(req, "journal", func(review *authlog.Review) (bool, error) { return m.readJournal(ctx, review) })
	}

	for _, name := range authFiles() {
		if m.has(name) {
			return m.reviewLog(req, name, func(review *authlog.Review) (bool, error) { return m.readAuthFile(name, review, req.now) })
		}
	}
	return reading{}, lacking("the node sees no journal, and neither /var/log/auth.log nor /var/log/secure")
}

// reviewLog keeps the attempts that were read before an error, since the cursor has passed them.
func (m machine) reviewLog(req request, log string, read func(*authlog.Review) (behind bool, err error)) (reading, error) {
	review := authlog.NewReview(req.logins, log, req.accounts, req.admins, req.now)
	behind, err := read(review)
	if err != nil && review.Learning {
		return reading{}, err
	}
	if review.Learning {
		m.learnNetworks(review)
	}

	r := found(&fleetv1.Inventory{})
	r.logins = review
	r.behind = behind
	return r, err
}

// learnNetworks adds those of wtmp, which reaches back further than a log full of failures.
func (m machine) learnNetworks(review *authlog.Review) {
	_ = m.backwards(wtmpFile, func(u utmp) bool { // newer systems have none
		if u.isLogin() {
			review.Add(authlog.Attempt{Time: u.time(), User: u.text(44, 32), Origin: authlog.ParseAddress(u.text(76, 256))})
		}
		return true
	})
}

func (m machine) readJournal(ctx context.Context, review *authlog.Review) (behind bool, err error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	var args []string
	start := review.History.Cursor
	if review.Learning {
		args = append(args, fmt.Sprint("--lines=", learntEntries))
	} else if start != "" {
		args = append(args, "--cursor="+start) // --after-cursor skips another entry if that one is gone
	}

	size := 0
	parse := lines(func(line []byte) {
		size += len(line)
		if size > maxLogBytes && !review.Learning {
			behind = true
			stop()
			return
		}
		entry := parseJournalEntry(line)
		if entry.Cursor == "" || entry.Cursor == start {
			return
		}

		review.History.Cursor = entry.Cursor
		if a, ok := entry.attempt(); ok {
			review.Add(a)
		}
	})

	err = m.queryJournal(ctx, parse, args...)
	if err != nil && strings.Contains(err.Error(), "seek to cursor") {
		review.History.Log = "" // the next reading starts afresh
	}
	return behind, pick(behind, nil, err)
}

// queryJournal believes only what root's programs have sent to syslog, because anybody can log
// under any name. The kernel vouches for _UID, while _COMM and _EXE are missing once a short
// process has ended. The output is JSON, so that a line break in a message starts no entry.
func (m machine) queryJournal(ctx context.Context, parse func(io.Reader) error, options ...string) error {
	args := append([]string{"--system", "--quiet", "--no-pager", "--output=json", "_UID=0", "_TRANSPORT=syslog", "SYSLOG_FACILITY=4", "SYSLOG_FACILITY=10"}, options...)
	err := m.run(ctx, parse, "journalctl", append(args, "--output-fields=MESSAGE,_PID")...)
	if err != nil && strings.Contains(err.Error(), "--output-fields") { // before systemd 236
		return m.run(ctx, parse, "journalctl", args...)
	}
	return err
}

type journalEntry struct {
	Cursor       string `json:"__CURSOR"`
	Microseconds string `json:"__REALTIME_TIMESTAMP"`
	Process      string `json:"_PID"`
	Message      string `json:"MESSAGE"`
}

func parseJournalEntry(line []byte) (entry journalEntry) {
	_ = json.Unmarshal(line, &entry) // a message that is not text is a list of bytes, and stays empty
	return entry
}

func (e journalEntry) attempt() (authlog.Attempt, bool) {
	a, ok := authlog.ParseMessage(e.Message)
	a.Time = time.UnixMicro(number(e.Microseconds))
	a.Process = uint64(number(e.Process))
	return a, ok
}

// filePosition is the cursor of a log file.
type filePosition struct {
	// identity is that of fileIdentity, which a rotated file keeps.
	identity uint32
	offset   int64
}

// readAuthFile goes on where the last reading ended, which may be in a rotated file by now.
func (m machine) readAuthFile(name string, review *authlog.Review, now time.Time) (behind bool, err error) {
	var at filePosition
	_, _ = fmt.Sscan(review.History.Cursor, &at.identity, &at.offset) // without one, the file is read from its start
	defer func() { review.History.Cursor = fmt.Sprint(at.identity, at.offset) }()

	path := m.path(name)
	if identity := fileIdentity(path); identity != at.identity {
		rotated := m.glob(name + "?*")
		i := slices.IndexFunc(rotated, func(path string) bool { return at.identity != 0 && fileIdentity(path) == at.identity })
		if i >= 0 {
			behind, err = readAuthLines(rotated[i], &at, review, now)
		}
		if behind || err != nil {
			return behind, err
		}
		at = filePosition{identity: identity}
	}
	return readAuthLines(path, &at, review, now)
}

// fileIdentity is a checksum of the time and the host with which a log begins, or 0.
func fileIdentity(path string) uint32 {
	f, err := os.Open(path)
	if err != nil {
		return 0
	}
	defer f.Close()

	start := make([]byte, 32)
	if _, err := io.ReadFull(f, start); err != nil {
		return 0
	}
	return crc32.ChecksumIEEE(start)
}

// readAuthLines moves at past each whole line. A line that is still being written waits.
func readAuthLines(path string, at *filePosition, review *authlog.Review, now time.Time) (behind bool, err error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrPermission) {
		return false, obstacle{denied, "reading the log of logins needs root's rights"}
	} else if err != nil {
		return false, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return false, err
	}

	if review.Learning {
		at.offset = max(0, info.Size()-learntBytes)
	} else if at.offset > info.Size() { // somebody has removed lines, and those that are left have been read
		at.offset = info.Size()
	}

	behind = info.Size()-at.offset > maxLogBytes
	buffered := bufio.NewReaderSize(io.NewSectionReader(f, at.offset, maxLogBytes), 16<<10)
	for isContinued := false; ; {
		line, err := buffered.ReadSlice('\n')
		isCut := errors.Is(err, bufio.ErrBufferFull)
		if err != nil && !isCut {
			return behind, pick(errors.Is(err, io.EOF), nil, err)
		}

		at.offset += int64(len(line))
		if !isContinued && !isCut {
			a, times := authlog.ParseLine(strings.TrimRight(string(line), "\r\n"), now)
			for range times {
				review.Add(a)
			}
		}
		isContinued = isCut
	}
}
