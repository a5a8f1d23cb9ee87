//go:build linux

package x11

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

const (
	// maxAuthority limits the size of an X authority file, in bytes. maxCookies limits how many
	// cookies are tried on one display.
	maxAuthority = 256 << 10
	maxCookies   = 16
	cookieSize   = 16
)

// authorityEntry is one record of an X authority file (Xau(3)). Such a file holds the secrets,
// called cookies, that a client presents to be admitted to a display.
type authorityEntry struct {
	display string // the display number; empty matches any display
	name    string // the authorisation protocol
	data    []byte
}

// cookie is a display's secret. owner is the user ID that owns the file in which it was found, and
// public is set if all users can read that file.
type cookie struct {
	data   []byte
	owner  uint32
	public bool
}

// maySendTo reports whether the cookie may be sent to a server that runs as serverUID. Any user
// can listen on a display's socket, so a server gets only cookies that it could read by itself.
func (c cookie) maySendTo(serverUID uint32) bool {
	return serverUID == 0 || serverUID == c.owner || c.public
}

// parseAuthority parses an authority file. If the file is truncated, it returns the complete
// entries together with the error.
func parseAuthority(b []byte) (entries []authorityEntry, err error) {
	for len(b) > 0 {
		if len(b) < 2 {
			return entries, fmt.Errorf("authority file ends early: %w", errServer)
		}
		b = b[2:] // skip the address family: host names change, so addresses are not matched

		var fields [4][]byte // address, display number, protocol name, secret
		for i := range fields {
			if len(b) < 2 {
				return entries, fmt.Errorf("authority file ends early: %w", errServer)
			}
			n := int(binary.BigEndian.Uint16(b))
			b = b[2:]
			if len(b) < n {
				return entries, fmt.Errorf("authority file ends early: %w", errServer)
			}
			fields[i], b = b[:n], b[n:]
		}

		entries = append(entries, authorityEntry{display: string(fields[1]), name: string(fields[2]), data: fields[3]})
	}
	return entries, nil
}

// readCookies returns the cookies for a display number from the file at path. The path is
// untrusted, so only a regular file of limited size is opened.
func readCookies(path string, number int) (out []cookie) {
	f, stat, err := openRegular(path)
	if err != nil {
		return nil
	}
	defer f.Close()

	b, err := io.ReadAll(io.LimitReader(f, maxAuthority))
	if err != nil {
		return nil
	}

	entries, _ := parseAuthority(b) // the entries before a truncation are still usable
	for _, e := range entries {
		isCookie := e.name == cookieName && len(e.data) == cookieSize
		matchesDisplay := e.display == "" || e.display == strconv.Itoa(number)
		if isCookie && matchesDisplay {
			out = append(out, cookie{data: e.data, owner: stat.Uid, public: stat.Mode&0o004 != 0})
		}
	}
	return out
}

// openRegular opens path only after checking that it is a regular file of at most maxAuthority
// bytes, because merely opening a device can have side effects.
func openRegular(path string) (f *os.File, stat unix.Stat_t, err error) {
	pathFD, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, stat, err
	}
	defer unix.Close(pathFD)

	if err := unix.Fstat(pathFD, &stat); err != nil {
		return nil, stat, err
	}
	if stat.Mode&unix.S_IFMT != unix.S_IFREG || stat.Size > maxAuthority {
		return nil, stat, errServer
	}

	f, err = os.Open("/proc/self/fd/" + strconv.Itoa(pathFD))
	return f, stat, err
}
