package wayland

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"warren/session/screen"
	"warren/session/screen/internal/logind"
	"warren/session/screen/wayland/internal/fdconn"
)

const (
	// socketsPerUser bounds the sockets that are tried in one runtime folder.
	socketsPerUser = 4
	dialTimeout    = 100 * time.Millisecond
)

// rank orders the desktops by preference when a session names no display. X displays come between
// rankOnScreen and rankOther.
type rank int

const (
	rankOwn      rank = iota // named by this process's environment
	rankOnScreen             // the active session according to logind
	rankOther                // any other
	rankGreeter              // a login screen
)

// endpoint is the socket of a running Wayland compositor, with its owner and its process ID.
type endpoint struct {
	screen.Named // the display's Name and Owner, as shown to technicians
	socket       string
	uid, gid     uint32
	pid          int32
	rank         rank
}

// machine holds the places in which this machine's Wayland desktops are searched for.
type machine struct {
	runtimeDir string   // holds a folder for each user
	sessions   []string // logind's folders
	env        func(string) string
	window     string // for tests: a window to capture; see compositor.Options.Window
}

func thisMachine() machine {
	return machine{runtimeDir: "/run/user", sessions: logind.Folders(), env: os.Getenv}
}

// isWaylandName reports whether name is a Wayland display's, such as "wayland-0@1000".
func isWaylandName(name string) bool { return strings.Contains(name, "@") }

// findEndpoints lists, by rank, the compositors that this process can capture for a remote desktop
// session. The capture runs as the desktop's user, so only root can capture other users' desktops.
func (m machine) findEndpoints(ctx context.Context) (all []endpoint) {
	sessions := logind.Sessions(m.sessions...)
	ownSocket := m.env("WAYLAND_DISPLAY")
	if ownSocket != "" && !filepath.IsAbs(ownSocket) {
		ownSocket = filepath.Join(m.env("XDG_RUNTIME_DIR"), ownSocket)
	}

	for _, socket := range append([]string{ownSocket}, m.candidateSockets()...) {
		found, ok := probeSocket(ctx, socket)
		if !ok || slices.ContainsFunc(all, func(other endpoint) bool { return other.Name == found.Name }) {
			continue
		}

		found.setOwnerAndRank(sessions)
		switch {
		case socket == ownSocket:
			found.rank = rankOwn
		case found.rank == rankOnScreen && m.env("DISPLAY") != "" && ownSocket == "": // the node was started on an X display
			found.rank = rankOther
		}
		all = append(all, found)
	}

	slices.SortStableFunc(all, func(a, b endpoint) int { return cmp.Compare(a.rank, b.rank) })
	return all
}

// candidateSockets lists the paths at which compositors usually listen. It does not read the users'
// folders, since a user could fill theirs with any number of files.
func (m machine) candidateSockets() (paths []string) {
	users, _ := os.ReadDir(m.runtimeDir)
	for _, u := range users {
		for n := range socketsPerUser {
			paths = append(paths, filepath.Join(m.runtimeDir, u.Name(), "wayland-"+strconv.Itoa(n)))
		}
	}
	return paths
}

// probeSocket accepts a socket only if its listener runs as the owner of the socket's folder, and
// this process is that user or root.
func probeSocket(ctx context.Context, socket string) (endpoint, bool) {
	file, err := os.Lstat(socket)
	if err != nil || file.Mode().Type() != os.ModeSocket {
		return endpoint{}, false
	}

	folder, err := os.Stat(filepath.Dir(socket))
	if err != nil {
		return endpoint{}, false
	}
	owner := folder.Sys().(*syscall.Stat_t)
	if self := os.Geteuid(); self != 0 && self != int(owner.Uid) {
		return endpoint{}, false
	}

	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := fdconn.Dial(ctx, socket)
	if err != nil {
		return endpoint{}, false
	}
	defer conn.Close()
	peer, err := conn.Peer()
	if err != nil || peer.Uid != owner.Uid {
		return endpoint{}, false
	}

	name := fmt.Sprintf("%s@%d", filepath.Base(socket), owner.Uid)
	return endpoint{Named: screen.Named{Name: name}, socket: socket, uid: owner.Uid, gid: owner.Gid, pid: peer.Pid}, true
}

// setOwnerAndRank fills in the owner's name and the rank.
func (e *endpoint) setOwnerAndRank(sessions []logind.Session) {
	e.rank = rankOther
	e.Owner = fmt.Sprintf("user %d", e.uid)

	for _, s := range sessions {
		if s.UID != e.uid {
			continue
		}
		e.Owner = cmp.Or(s.User, e.Owner)
		switch {
		case s.Class == "greeter":
			e.rank = rankGreeter
		case s.Active && s.Type == "wayland" && e.rank != rankGreeter:
			e.rank = rankOnScreen
		}
	}

	if u, err := user.LookupId(strconv.FormatUint(uint64(e.uid), 10)); err == nil {
		e.Owner = u.Username
	}
}
