package win32

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unsafe"

	"golang.org/x/sys/windows"

	"warren/session/internal/wts"
	"warren/session/screen"
	"warren/session/screen/words"
)

// winSession is a Windows logon session that is on a screen, at the console or over Remote Desktop.
// Each is offered to remote technicians as a display, with a name such as "session-1".
type winSession struct {
	id      uint32
	user    string // DOMAIN\name; empty at the log-in screen
	console bool
	locked  bool
}

func (s winSession) displayName() string { return fmt.Sprintf("session-%d", s.id) }

// sameAs reports whether o is the same session with the same user.
func (s winSession) sameAs(o winSession) bool { return s.id == o.id && s.user == o.user }

// defaultRank puts a person at the console first, then people on Remote Desktop, then the console's
// log-in screen.
func (s winSession) defaultRank() int {
	switch {
	case s.user == "":
		return 2
	case s.console:
		return 0
	}
	return 1
}

func toDisplays(all []winSession) (out []screen.Named) {
	for _, s := range all {
		out = append(out, screen.Named{Name: s.displayName(), Owner: s.user})
	}
	return out
}

// chooseSession returns the session with a display name, or the first by rank if name is empty.
// Its error carries a translatable message for the technician.
func chooseSession(all []winSession, name string) (winSession, error) {
	if len(all) == 0 {
		return winSession{}, &screen.Unavailable{Said: words.NoSession.Say()}
	}
	if name == "" {
		return slices.MinFunc(all, func(a, b winSession) int { return cmp.Compare(a.defaultRank(), b.defaultRank()) }), nil
	}

	var names []string
	for _, s := range all {
		if s.displayName() == name {
			return s, nil
		}
		names = append(names, s.displayName())
	}
	return winSession{}, &screen.Unavailable{Said: words.OtherDisplays.Say(name, strings.Join(names, ", ")), Displays: toDisplays(all)}
}

func ownSession() (id uint32) {
	_ = windows.ProcessIdToSessionId(windows.GetCurrentProcessId(), &id) // a process may ask about itself
	return id
}

func isSystem() bool {
	u, err := windows.GetCurrentProcessToken().GetTokenUser()
	return err == nil && u.User.Sid.IsWellKnown(windows.WinLocalSystemSid)
}

// allSessions asks listSessions for every session. It is the ID of the services' session, which has
// no screen and is never listed.
const allSessions = 0

// listSessions returns the sessions whose screens this process can capture: all of them for a
// service or SYSTEM, and otherwise only its own. Disconnected sessions have no screen and are left
// out. only is the ID of the one session wanted, or allSessions.
func listSessions(only uint32) (out []winSession, err error) {
	listed, err := wts.Sessions()
	if err != nil {
		return nil, fmt.Errorf("list the sessions of Windows: %w", err)
	}

	ownID := ownSession()
	console := windows.WTSGetActiveConsoleSessionId()
	reachesAll := ownID == 0 || isSystem()
	if len(listed) == 0 { // the console is known without a list
		listed = []wts.Session{{ID: console, State: windows.WTSConnected}}
	}

	for _, info := range listed {
		s := winSession{id: info.ID, console: info.ID == console}
		atConsole := s.console && info.State == windows.WTSConnected
		onScreen := s.id != 0 && (info.State == windows.WTSActive || atConsole)
		reachable := s.id == ownID || reachesAll
		wanted := only == allSessions || s.id == only
		if !onScreen || !reachable || !wanted {
			continue
		}

		domain, name, err := info.User()
		if err != nil { // the session has just ended
			continue
		}
		s.user = name
		s.locked = info.Locked()
		if name != "" && domain != "" {
			s.user = domain + `\` + name
		}
		out = append(out, s)
	}
	return out, nil
}

// tokenIn returns a copy of this process's token for a session. Only SYSTEM may choose another
// session than its own.
func tokenIn(session uint32, kind uint32) (token windows.Token, err error) {
	var processToken windows.Token
	if err := windows.OpenProcessToken(windows.CurrentProcess(), windows.TOKEN_DUPLICATE|windows.TOKEN_QUERY, &processToken); err != nil {
		return 0, fmt.Errorf("open the node's token: %w", err)
	}
	defer processToken.Close()

	if err := windows.DuplicateTokenEx(processToken, windows.TOKEN_ALL_ACCESS, nil, windows.SecurityImpersonation, kind, &token); err != nil {
		return 0, fmt.Errorf("copy the node's token: %w", err)
	}
	if err := windows.SetTokenInformation(token, windows.TokenSessionId, (*byte)(unsafe.Pointer(&session)), 4); err != nil {
		token.Close()
		return 0, fmt.Errorf("enter session %d, which only SYSTEM may: %w", session, err)
	}
	return token, nil
}
