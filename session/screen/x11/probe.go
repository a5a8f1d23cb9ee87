//go:build linux

package x11

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

const (
	// maxProcesses and maxEnvironment (in bytes) limit the search for authority files.
	maxProcesses   = 32 << 10
	maxEnvironment = 128 << 10
	// maxSockets limits how many bytes of /proc/net/unix are read. listeningFlags marks the
	// listening sockets in that file.
	maxSockets     = 1 << 20
	listeningFlags = "00010000"
	// maxEndpoints limits the displays, and maxFiles the authority files of each display.
	maxEndpoints = 64
	maxFiles     = 16
	socketDir    = "/tmp/.X11-unix"
	// maxNames limits how many entries of socketDir are read.
	maxNames = 1 << 17
)

// endpoint is the socket of a display's X server, with the cookies to try on it.
type endpoint struct {
	name    string // ":0"
	number  int
	socket  string   // a path, or "@" and an abstract name
	owner   uint32   // the user ID that owns the socket
	cookies []cookie // secrets that the server may accept
}

// probeResult lists the displays found on this machine.
type probeResult struct {
	// endpoints starts with this process's own display, if it has one.
	endpoints []endpoint
}

// probe finds the machine's X displays and their cookies (the secrets that admit a client), without
// connecting to any server. Any user can create sockets and name authority files, so lists are cut
// with truncateFairly, which shares a limit among users: none can crowd out another's display.
type probe struct {
	// proc is /proc. roots are the root directories to search: this process's, and the system's in
	// case a service manager hides a part of it.
	proc  string
	roots []string
	env   func(string) string
}

func newProbe() probe {
	return probe{proc: "/proc", roots: []string{"", "/proc/1/root"}, env: os.Getenv}
}

func (p probe) findDisplays() probeResult {
	var f probeResult
	socketByNumber, _ := p.findSockets()
	files := p.findAuthorityFiles(socketByNumber)
	f.endpoints = p.sortedEndpoints(socketByNumber)
	for i := range f.endpoints {
		f.endpoints[i].owner = fileOwner(f.endpoints[i].socket)
		f.endpoints[i].cookies = collectCookies(files[f.endpoints[i].number], f.endpoints[i].number)
	}
	return f
}

// foundSocket is a socket at which a server may listen. fingerprint distinguishes successive
// sockets at the same path.
type foundSocket struct {
	number      int
	socket      string
	owner       uint32
	fingerprint string
}

// findSockets returns the sockets at which X servers listen or used to listen, by display number.
// The fingerprint changes when a server comes or goes, but not when programs connect.
func (p probe) findSockets() (socketByNumber map[int]string, fingerprint string) {
	var all []foundSocket
	known := map[int]bool{}
	add := func(f foundSocket) {
		if !known[f.number] {
			known[f.number] = true
			all = append(all, f)
		}
	}

	for _, root := range p.roots {
		for _, n := range listSocketNumbers(root + socketDir) {
			path := root + socketDir + "/X" + strconv.Itoa(n)
			if s, err := os.Lstat(path); err == nil {
				add(foundSocket{n, path, fileOwner(path), fmt.Sprintln(path, s.ModTime().UnixNano())})
			}
		}
	}

	// Add the abstract sockets, which are visible even if the socket files are hidden. In each
	// line, field 3 is the flags, 6 the inode and 7 the path.
	inodes := map[int]string{}
	for line := range strings.Lines(string(p.readProcFile("net/unix", maxSockets))) {
		fields := strings.Fields(line)
		if len(fields) != 8 || fields[3] != listeningFlags {
			continue
		}
		path, abstract := strings.CutPrefix(fields[7], "@")
		name, ok := strings.CutPrefix(path, socketDir+"/X")
		n, isNumber := parseDisplayNumber(name)
		if !ok || !isNumber {
			continue
		}

		inodes[n] += fmt.Sprintln(fields[6], fields[7])
		if abstract {
			add(foundSocket{n, fields[7], unknownUser, ""})
		}
	}

	// Sort sockets without a known listener last, so that dead servers do not crowd out live ones.
	// They stay in the list, since a container's server may listen in its own network namespace.
	rank := func(f foundSocket) int {
		if inodes[f.number] == "" {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(all, func(a, b foundSocket) int { return cmp.Compare(rank(a), rank(b)) })

	socketByNumber = map[int]string{}
	var fingerprints strings.Builder
	for _, f := range truncateFairly(all, func(f foundSocket) uint32 { return f.owner }, maxEndpoints) {
		socketByNumber[f.number] = f.socket
		fingerprints.WriteString(f.fingerprint + inodes[f.number])
	}
	return socketByNumber, fingerprints.String()
}

// sortedEndpoints returns the displays by number, but with this process's own display first.
func (p probe) sortedEndpoints(socketByNumber map[int]string) (out []endpoint) {
	for n, socket := range socketByNumber {
		out = append(out, endpoint{name: ":" + strconv.Itoa(n), number: n, socket: socket})
	}

	ownNumber, err := parseDisplayName(p.env("DISPLAY"))
	if err != nil { // DISPLAY is unset or names another machine
		ownNumber = -1
	}
	slices.SortFunc(out, func(a, b endpoint) int {
		switch ownNumber {
		case a.number:
			return -1
		case b.number:
			return 1
		}
		return cmp.Compare(a.number, b.number)
	})
	return out
}

// collectCookies returns the distinct cookies for a display number from the given authority files.
func collectCookies(files []string, number int) (out []cookie) {
	for _, path := range files {
		for _, c := range readCookies(path, number) {
			same := func(o cookie) bool { return o.owner == c.owner && bytes.Equal(o.data, c.data) }
			if !slices.ContainsFunc(out, same) {
				out = append(out, c)
			}
		}
		out = truncateFairly(out, func(c cookie) uint32 { return c.owner }, maxCookies)
	}
	return out
}

// authorityFile is a file that may hold cookies. namedBy is the user whose process named it.
type authorityFile struct {
	path    string
	namedBy uint32
}

// findAuthorityFiles returns the files that may hold cookies, by display number: this user's own
// files, the files that servers were started with, and the files that programs on the displays use.
func (p probe) findAuthorityFiles(socketByNumber map[int]string) map[int][]string {
	files := map[int][]authorityFile{}
	add := func(n int, path string, namedBy uint32) {
		same := func(o authorityFile) bool { return o.path == path }
		if socketByNumber[n] != "" && path != "" && !slices.ContainsFunc(files[n], same) {
			files[n] = truncateFairly(append(files[n], authorityFile{path, namedBy}), func(f authorityFile) uint32 { return f.namedBy }, maxFiles)
		}
	}

	self := uint32(os.Geteuid())
	for n := range socketByNumber {
		add(n, p.env("XAUTHORITY"), self)
		if home := p.env("HOME"); home != "" {
			add(n, home+"/.Xauthority", self)
		}
	}
	if len(socketByNumber) == 0 {
		return nil
	}

	entries, _ := os.ReadDir(p.proc)
	examined := 0
	for _, e := range entries {
		if _, err := strconv.Atoi(e.Name()); err != nil {
			continue
		}
		examined++
		if examined > maxProcesses {
			break
		}

		// An X server names its file with -auth. Paths are relative to the process's own root.
		root := filepath.Join(p.proc, e.Name(), "root")
		namedBy := parseRealUID(p.readProcFile(e.Name()+"/status", 4<<10))
		if n, path := parseServerArgs(p.readProcFile(e.Name()+"/cmdline", 16<<10)); path != "" {
			for display := range socketByNumber {
				if n < 0 || n == display {
					add(display, root+path, namedBy)
				}
			}
		}

		// A program on a display names its file in its environment.
		n, path, home := parseEnvironment(p.readProcFile(e.Name()+"/environ", maxEnvironment))
		if n < 0 {
			continue
		}
		if path == "" && home != "" {
			path = home + "/.Xauthority"
		}
		if strings.HasPrefix(path, "/") {
			add(n, root+path, namedBy)
		}
	}

	out := map[int][]string{}
	for n, all := range files {
		for _, f := range all {
			out[n] = append(out[n], f.path)
		}
	}
	return out
}

// parseServerArgs returns the display number and the authority file from an X server's command
// line. The number is -1 if the server was left to choose it.
func parseServerArgs(cmdline []byte) (display int, authority string) {
	display = -1
	args := strings.Split(string(cmdline), "\x00")
	for i, arg := range args {
		if rest, ok := strings.CutPrefix(arg, ":"); ok && display < 0 {
			if n, ok := parseDisplayNumber(rest); ok {
				display = n
			}
		}
		if arg == "-auth" && i+1 < len(args) && strings.HasPrefix(args[i+1], "/") {
			authority = args[i+1]
		}
	}
	return display, authority
}

// parseEnvironment returns the display number (-1 for none), the authority file and the home
// directory from a program's environment.
func parseEnvironment(environ []byte) (display int, authority, home string) {
	display = -1
	for v := range strings.SplitSeq(string(environ), "\x00") {
		name, value, _ := strings.Cut(v, "=")
		switch name {
		case "DISPLAY":
			value, _, _ = strings.Cut(strings.TrimPrefix(value, ":"), ".")
			if n, ok := parseDisplayNumber(value); ok {
				display = n
			}
		case "XAUTHORITY":
			authority = value
		case "HOME":
			home = value
		}
	}
	return display, authority, home
}

// parseDisplayNumber parses a display number in canonical decimal form.
func parseDisplayNumber(s string) (int, bool) {
	n, err := strconv.Atoi(s)
	inRange := n >= 0 && n <= 65535
	return n, err == nil && inRange && strconv.Itoa(n) == s
}

// readProcFile returns the first limit bytes of a file below /proc, or nil if it cannot be opened.
func (p probe) readProcFile(name string, limit int64) []byte {
	f, err := os.Open(filepath.Join(p.proc, name))
	if err != nil {
		return nil
	}
	defer f.Close()
	b, _ := io.ReadAll(io.LimitReader(f, limit))
	return b
}

// parseDisplayName returns the number of a display that is written as ":1", ":1.0" or "1".
func parseDisplayName(name string) (int, error) {
	n, _, _ := strings.Cut(strings.TrimPrefix(name, ":"), ".")
	if i, ok := parseDisplayNumber(n); ok {
		return i, nil
	}
	return 0, fmt.Errorf("%.40q is no display on this machine", name)
}
