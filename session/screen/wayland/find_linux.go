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
	dialTime       = 100 * time.Millisecond
)

// rank orders the places when no display is asked for. The X displays come between
// onScreen and elsewhere.
type rank int

const (
	own       rank = iota // named by this process's environment
	onScreen              // logind has it as the active session
	elsewhere             // any other
	greeter               // a login screen
)

// place is where a compositor listens.
type place struct {
	screen.Named
	socket   string
	uid, gid uint32
	pid      int32
	rank     rank
}

// machine is where desktops are looked for.
type machine struct {
	runtime  string   // holds a folder for each user
	sessions []string // logind's folders
	env      func(string) string
	window   string // compositor.Options.Window
}

func thisMachine() machine {
	return machine{runtime: "/run/user", sessions: logind.Folders(), env: os.Getenv}
}

// isWaylandName tells the name of a Wayland display from that of an X display.
func isWaylandName(name string) bool { return strings.Contains(name, "@") }

// places lists the compositors that this process may start a helper for, by rank.
func (m machine) places(ctx context.Context) (all []place) {
	sessions := logind.Sessions(m.sessions...)
	ownSocket := m.env("WAYLAND_DISPLAY")
	if ownSocket != "" && !filepath.IsAbs(ownSocket) {
		ownSocket = filepath.Join(m.env("XDG_RUNTIME_DIR"), ownSocket)
	}
	for _, socket := range append([]string{ownSocket}, m.sockets()...) {
		p, ok := placeAt(ctx, socket)
		if !ok || slices.ContainsFunc(all, func(other place) bool { return other.Name == p.Name }) {
			continue
		}
		p.describe(sessions)
		switch {
		case socket == ownSocket:
			p.rank = own
		case p.rank == onScreen && m.env("DISPLAY") != "" && ownSocket == "": // the node was started on an X display
			p.rank = elsewhere
		}
		all = append(all, p)
	}
	slices.SortStableFunc(all, func(a, b place) int { return cmp.Compare(a.rank, b.rank) })
	return all
}

// sockets lists the paths at which compositors usually listen. It does not read the users' folders,
// since a user could fill theirs with any number of files.
func (m machine) sockets() (paths []string) {
	users, _ := os.ReadDir(m.runtime)
	for _, u := range users {
		for n := range socketsPerUser {
			paths = append(paths, filepath.Join(m.runtime, u.Name(), "wayland-"+strconv.Itoa(n)))
		}
	}
	return paths
}

// placeAt accepts a socket at which the owner of its folder listens.
func placeAt(ctx context.Context, socket string) (place, bool) {
	file, err := os.Lstat(socket)
	if err != nil || file.Mode().Type() != os.ModeSocket {
		return place{}, false
	}
	folder, err := os.Stat(filepath.Dir(socket))
	if err != nil {
		return place{}, false
	}
	owner := folder.Sys().(*syscall.Stat_t)
	if self := os.Geteuid(); self != 0 && self != int(owner.Uid) {
		return place{}, false
	}
	ctx, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	conn, err := fdconn.Dial(ctx, socket)
	if err != nil {
		return place{}, false
	}
	defer conn.Close()
	peer, err := conn.Peer()
	if err != nil || peer.Uid != owner.Uid {
		return place{}, false
	}
	name := fmt.Sprintf("%s@%d", filepath.Base(socket), owner.Uid)
	return place{Named: screen.Named{Name: name}, socket: socket, uid: owner.Uid, gid: owner.Gid, pid: peer.Pid}, true
}

// describe fills in the owner's name and the rank.
func (p *place) describe(sessions []logind.Session) {
	p.rank = elsewhere
	p.Owner = fmt.Sprintf("user %d", p.uid)
	for _, s := range sessions {
		if s.UID != p.uid {
			continue
		}
		p.Owner = cmp.Or(s.User, p.Owner)
		switch {
		case s.Class == "greeter":
			p.rank = greeter
		case s.Active && s.Type == "wayland" && p.rank != greeter:
			p.rank = onScreen
		}
	}
	if u, err := user.LookupId(strconv.FormatUint(uint64(p.uid), 10)); err == nil {
		p.Owner = u.Username
	}
}
