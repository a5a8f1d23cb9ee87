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
	// maxLogBytes bounds how much of a log one reading processes. The rest waits for the next
	// round.
	maxLogBytes = 48 << 20
	// The first reading learns the users' networks from the end of the log: from the last
	// learningEntries entries of the journal, or the last learningBytes of a file.
	learningEntries = 20_000
	learningBytes   = 8 << 20
)

// journalFiles returns the patterns of the files that change with each entry of the system's
// journal.
func journalFiles() []string {
	return []string{"/var/log/journal/*/system.journal", "/run/log/journal/*/system.journal"}
}

func authFiles() []string { return []string{"/var/log/auth.log", "/var/log/secure"} }

// readLoginEvents reviews the new login attempts in the system's log. It prefers the journal, which
// records who wrote each entry. If access to the journal is denied, it does not fall back to a log
// file, which is less trustworthy.
func (m machine) readLoginEvents(ctx context.Context, req readRequest) (reading, error) {
	hasJournal := slices.ContainsFunc(journalFiles(), func(pattern string) bool { return len(m.glob(pattern)) > 0 })
	if hasJournal && m.hasFile("/run/systemd/journal/socket") {
		return m.reviewLog(req, "journal", func(review *authlog.Review) (bool, error) { return m.readJournal(ctx, review) })
	}

	for _, name := range authFiles() {
		if m.hasFile(name) {
			return m.reviewLog(req, name, func(review *authlog.Review) (bool, error) { return m.readAuthFile(name, review, req.now) })
		}
	}
	return reading{}, unsupportedErrorf("the node sees no journal, and neither /var/log/auth.log nor /var/log/secure")
}

// reviewLog starts a review of the named log, and calls read to fill it. The first review of a log
// is a learning one, which finds out which networks the users log in from. If that review fails, it
// is dropped. Later reviews keep the attempts that were read before an error, since the cursor has
// already passed them.
func (m machine) reviewLog(req readRequest, log string, read func(*authlog.Review) (hasBacklog bool, err error)) (reading, error) {
	review := authlog.NewReview(req.loginHistory, log, req.accounts, req.admins, req.now)
	hasBacklog, err := read(review)
	if err != nil && review.Learning {
		return reading{}, err
	}
	if review.Learning {
		m.learnFromWtmp(review)
	}

	r := newReading(&fleetv1.Inventory{})
	r.loginReview = review
	r.hasBacklog = hasBacklog
	return r, err
}

// learnFromWtmp adds the logins in wtmp to a learning review, so that their networks become
// familiar. wtmp reaches further back than a log that is full of failures.
func (m machine) learnFromWtmp(review *authlog.Review) {
	_ = m.readUtmpBackwards(wtmpFile, func(u utmpRecord) bool { // newer systems have no wtmp
		if u.isLogin() {
			// At offset 44 is the user, and at 76 the remote host.
			review.Add(authlog.Attempt{Time: u.timestamp(), User: u.stringAt(44, 32), Origin: authlog.ParseAddress(u.stringAt(76, 256))})
		}
		return true
	})
}

// readJournal adds the journal's entries after the review's cursor to the review. hasBacklog is
// true if it stopped at maxLogBytes.
func (m machine) readJournal(ctx context.Context, review *authlog.Review) (hasBacklog bool, err error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	var args []string
	startCursor := review.History.Cursor
	if review.Learning {
		args = append(args, fmt.Sprint("--lines=", learningEntries))
	} else if startCursor != "" {
		// --after-cursor would skip an unread entry if the cursor's entry is gone.
		args = append(args, "--cursor="+startCursor)
	}

	size := 0
	parse := lineParser(func(line []byte) {
		size += len(line)
		if size > maxLogBytes && !review.Learning {
			hasBacklog = true
			stop()
			return
		}
		entry := parseJournalEntry(line)
		if entry.Cursor == "" || entry.Cursor == startCursor {
			return
		}

		review.History.Cursor = entry.Cursor
		if a, ok := entry.parseAttempt(); ok {
			review.Add(a)
		}
	})

	err = m.queryJournal(ctx, parse, args...)
	if err != nil && strings.Contains(err.Error(), "seek to cursor") {
		review.History.Log = "" // the next reading starts afresh
	}
	return hasBacklog, ifElse(hasBacklog, nil, err)
}

// queryJournal runs journalctl for authentication messages, and passes its output to parse. The
// output is JSON, so that a line break in a message cannot start a new entry.
//
// Only messages that root's processes sent to syslog are selected, because any user can log under
// any program name. The kernel vouches for _UID, whereas _COMM and _EXE are missing once a
// short-lived process has ended.
func (m machine) queryJournal(ctx context.Context, parse func(io.Reader) error, options ...string) error {
	args := append([]string{"--system", "--quiet", "--no-pager", "--output=json", "_UID=0", "_TRANSPORT=syslog", "SYSLOG_FACILITY=4", "SYSLOG_FACILITY=10"}, options...)
	err := m.runProgram(ctx, parse, "journalctl", append(args, "--output-fields=MESSAGE,_PID")...)
	if err != nil && strings.Contains(err.Error(), "--output-fields") { // before systemd 236
		return m.runProgram(ctx, parse, "journalctl", args...)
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
	_ = json.Unmarshal(line, &entry) // a binary message is a list of bytes, which leaves Message empty
	return entry
}

func (e journalEntry) parseAttempt() (authlog.Attempt, bool) {
	a, ok := authlog.ParseMessage(e.Message)
	a.Time = time.UnixMicro(parseNumber(e.Microseconds))
	a.Process = uint64(parseNumber(e.Process))
	return a, ok
}

// filePosition is the cursor in a log file.
type filePosition struct {
	// identity comes from fileIdentity, and stays the same when the file is rotated.
	identity uint32
	offset   int64
}

// readAuthFile adds the lines after the review's cursor to the review. If the file has been rotated
// since the last reading, it first reads the rest of the rotated file. hasBacklog is true if it
// stopped at maxLogBytes.
func (m machine) readAuthFile(name string, review *authlog.Review, now time.Time) (hasBacklog bool, err error) {
	var position filePosition
	// Without a cursor, the file is read from its start.
	_, _ = fmt.Sscan(review.History.Cursor, &position.identity, &position.offset)
	defer func() { review.History.Cursor = fmt.Sprint(position.identity, position.offset) }()

	path := m.fullPath(name)
	if identity := fileIdentity(path); identity != position.identity {
		rotated := m.glob(name + "?*")
		i := slices.IndexFunc(rotated, func(path string) bool { return position.identity != 0 && fileIdentity(path) == position.identity })
		if i >= 0 {
			hasBacklog, err = readAuthLines(rotated[i], &position, review, now)
		}
		if hasBacklog || err != nil {
			return hasBacklog, err
		}
		position = filePosition{identity: identity}
	}
	return readAuthLines(path, &position, review, now)
}

// fileIdentity returns a checksum of a log's first 32 bytes, which hold the time and host of its
// first line. It returns 0 if they cannot be read.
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

// readAuthLines adds a file's lines from position on to the review, and advances position past each
// complete line. A line that is still being written is left for the next reading. A line that
// overflows the buffer is skipped.
func readAuthLines(path string, position *filePosition, review *authlog.Review, now time.Time) (hasBacklog bool, err error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrPermission) {
		return false, permanentError{causeDenied, "reading the log of logins needs root's rights"}
	} else if err != nil {
		return false, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return false, err
	}

	if review.Learning {
		position.offset = max(0, info.Size()-learningBytes)
	} else if position.offset > info.Size() {
		// Lines have been removed from the file, and the remaining ones were read before.
		position.offset = info.Size()
	}

	hasBacklog = info.Size()-position.offset > maxLogBytes
	buffered := bufio.NewReaderSize(io.NewSectionReader(f, position.offset, maxLogBytes), 16<<10)
	for isContinued := false; ; {
		line, err := buffered.ReadSlice('\n')
		isCut := errors.Is(err, bufio.ErrBufferFull)
		if err != nil && !isCut {
			return hasBacklog, ifElse(errors.Is(err, io.EOF), nil, err)
		}

		position.offset += int64(len(line))
		if !isContinued && !isCut {
			a, times := authlog.ParseLine(strings.TrimRight(string(line), "\r\n"), now)
			for range times {
				review.Add(a)
			}
		}
		isContinued = isCut
	}
}
