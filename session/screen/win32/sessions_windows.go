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

// winSession is a Windows session that is on a screen.
type winSession struct {
	id      uint32
	user    string // DOMAIN\name; empty at the log-in screen
	console bool
	locked  bool
}

func (s winSession) name() string { return fmt.Sprintf("session-%d", s.id) }

// is tells that o is the same session of the same person.
func (s winSession) is(o winSession) bool { return s.id == o.id && s.user == o.user }

// rank puts a person at the console first, then people on Remote Desktop, then the console's
// log-in screen.
func (s winSession) rank() int {
	switch {
	case s.user == "":
		return 2
	case s.console:
		return 0
	}
	return 1
}

func named(all []winSession) (out []screen.Named) {
	for _, s := range all {
		out = append(out, screen.Named{Name: s.name(), Owner: s.user})
	}
	return out
}

// choose finds the session of a display's name, or the first by rank.
func choose(all []winSession, name string) (winSession, error) {
	if len(all) == 0 {
		return winSession{}, &screen.Unavailable{Said: words.NoSession.Say()}
	}
	if name == "" {
		return slices.MinFunc(all, func(a, b winSession) int { return cmp.Compare(a.rank(), b.rank()) }), nil
	}
	var names []string
	for _, s := range all {
		if s.name() == name {
			return s, nil
		}
		names = append(names, s.name())
	}
	return winSession{}, &screen.Unavailable{Said: words.OtherDisplays.Say(name, strings.Join(names, ", ")), Displays: named(all)}
}

func ownSession() (id uint32) {
	_ = windows.ProcessIdToSessionId(windows.GetCurrentProcessId(), &id) // a process may ask about itself
	return id
}

func isSystem() bool {
	u, err := windows.GetCurrentProcessToken().GetTokenUser()
	return err == nil && u.User.Sid.IsWellKnown(windows.WinLocalSystemSid)
}

// allSessions is the ID of the services' session, which has no screen.
const allSessions = 0

// sessions are those that this process can start a helper in. A disconnected session has
// no screen, and is none of them. only is the one that is asked for, or allSessions.
func sessions(only uint32) (out []winSession, err error) {
	listed, err := wts.Sessions()
	if err != nil {
		return nil, fmt.Errorf("list the sessions of Windows: %w", err)
	}
	own := ownSession()
	console := windows.WTSGetActiveConsoleSessionId()
	reachesAll := own == 0 || isSystem()
	if len(listed) == 0 { // the console is known without a list
		listed = []wts.Session{{ID: console, State: windows.WTSConnected}}
	}
	for _, info := range listed {
		s := winSession{id: info.ID, console: info.ID == console}
		shown := info.State == windows.WTSActive || s.console && info.State == windows.WTSConnected
		if !shown || s.id == 0 || s.id != own && !reachesAll || only != allSessions && s.id != only {
			continue
		}
		domain, name, err := info.User()
		if err != nil { // it has just ended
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

// tokenIn is this process's token for a session. Another session than its own takes SYSTEM.
func tokenIn(session uint32, kind uint32) (token windows.Token, err error) {
	var own windows.Token
	if err := windows.OpenProcessToken(windows.CurrentProcess(), windows.TOKEN_DUPLICATE|windows.TOKEN_QUERY, &own); err != nil {
		return 0, fmt.Errorf("open the node's token: %w", err)
	}
	defer own.Close()
	if err := windows.DuplicateTokenEx(own, windows.TOKEN_ALL_ACCESS, nil, windows.SecurityImpersonation, kind, &token); err != nil {
		return 0, fmt.Errorf("copy the node's token: %w", err)
	}
	if err := windows.SetTokenInformation(token, windows.TokenSessionId, (*byte)(unsafe.Pointer(&session)), 4); err != nil {
		token.Close()
		return 0, fmt.Errorf("enter session %d, which only SYSTEM may: %w", session, err)
	}
	return token, nil
}
