package platform

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/windows"
)

// warren identifies local users by Unix-style numeric IDs, in which 0 may do everything. Windows
// has SIDs and tokens instead, so this file derives such IDs from them. PeerUID uses the same IDs
// for the clients of the daemon's control pipe.

// These words and commands appear in hints to the user, and differ between operating systems.
const (
	// Admin is how messages refer to a user who may do everything on this machine.
	Admin = "an administrator"
	// StartSystemNode starts the node that uses the system-wide state folder.
	StartSystemNode = "warren install --now, as an administrator"
	// RestartService restarts that node if it runs as a service.
	RestartService = "Restart-Service warren, in PowerShell as an administrator"
	// EnterMesh and JoinHint name the command that adds a machine to a mesh.
	EnterMesh = "warren join LINK"
	JoinHint  = EnterMesh
)

// StartCommand returns the command that starts the node of this state folder.
func (d Dir) StartCommand() string {
	if d.System() {
		return "warren install --now"
	}
	return "warren up"
}

// UIDSize is the size of a local user ID, in bytes.
const UIDSize = 8

// sidsByUID maps each user ID that uidOf has returned in this process to its SID.
var sidsByUID sync.Map //nolint:gochecknoglobals // the inverse of a pure function

// uidOf derives a numeric user ID for a Windows account: 0 for SYSTEM, and otherwise a 63-bit
// number from the SHA-256 of its SID. The last part of the SID would not do, because it repeats in
// every domain.
func uidOf(sid *windows.SID) int {
	if sid.IsWellKnown(windows.WinLocalSystemSid) {
		return 0
	}

	text := sid.String()
	sum := sha256.Sum256([]byte(text))
	uid := int(binary.BigEndian.Uint64(sum[:])>>1 | 1<<62) // positive, and never 0
	sidsByUID.Store(uid, text)
	return uid
}

// tokenUID returns 0 for a token that currently has administrator rights, and otherwise the user ID
// of its account.
func tokenUID(token windows.Token) (int, error) {
	if hasAdminRights(token) {
		return 0, nil
	}

	u, err := token.GetTokenUser()
	if err != nil {
		return -1, fmt.Errorf("read the token's user: %w", err)
	}
	return uidOf(u.User.Sid), nil
}

// hasAdminRights reports whether the Administrators group is enabled in token, which under UAC
// requires elevation. TokenElevation would not do, because it is also set for service accounts and
// backup operators.
func hasAdminRights(token windows.Token) bool {
	groups, err := token.GetTokenGroups()
	if restricted, _ := token.IsRestricted(); err != nil || restricted {
		return false
	}

	for _, g := range groups.AllGroups() {
		if g.Sid.IsWellKnown(windows.WinBuiltinAdministratorsSid) {
			return g.Attributes&(windows.SE_GROUP_ENABLED|windows.SE_GROUP_USE_FOR_DENY_ONLY) == windows.SE_GROUP_ENABLED
		}
	}
	return false
}

func isElevated() bool { return hasAdminRights(windows.GetCurrentProcessToken()) }

// ownSID returns the account of this process.
func ownSID() (*windows.SID, error) {
	u, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return nil, fmt.Errorf("read this process's user: %w", err)
	}
	return u.User.Sid, nil
}

// OwnUID returns the user ID of this process, as PeerUID would report it.
func OwnUID() int {
	uid, _ := tokenUID(windows.GetCurrentProcessToken()) // -1 on failure, which matches no user
	return uid
}

// CallerUID returns the local user on whose behalf this process runs. That is its account even when
// it is elevated, so a user who joins from an elevated terminal can then work from any terminal.
func CallerUID() int {
	sid, err := ownSID()
	if err != nil {
		return -1
	}
	return uidOf(sid)
}

// ProcessUID returns the user ID of a process, as PeerUID would report it. Only an administrator
// may query other users' processes.
func ProcessUID(pid uint32) (int, error) {
	process, err := windows.OpenProcess(windows.PROCESS_QUERY_LIMITED_INFORMATION, false, pid)
	if err != nil {
		return -1, fmt.Errorf("open process %d: %w", pid, err)
	}
	defer closeHandle(process)

	var token windows.Token
	if err := windows.OpenProcessToken(process, windows.TOKEN_QUERY, &token); err != nil {
		return -1, fmt.Errorf("open the token of process %d: %w", pid, err)
	}
	defer closeHandle(windows.Handle(token))
	return tokenUID(token)
}

// LookupUID returns the account for a user ID, which must be 0 or have been derived in this
// process.
func LookupUID(uid int) (*user.User, error) {
	text := "S-1-5-18" // SYSTEM
	if known, ok := sidsByUID.Load(uid); ok {
		text, _ = known.(string)
	} else if uid != 0 {
		return nil, user.UnknownUserIdError(uid)
	}

	sid, err := windows.StringToSid(text)
	if err != nil {
		return nil, fmt.Errorf("account %s: %w", text, err)
	}
	return &user.User{Uid: text, Username: accountName(sid)}, nil
}

// accountName returns DOMAIN\name, or the SID if Windows knows no name for it.
func accountName(sid *windows.SID) string {
	name, domain, _, err := sid.LookupAccount("")
	switch {
	case err != nil:
		return sid.String()
	case domain == "":
		return name
	}
	return domain + `\` + name
}

// UserLabel returns how messages refer to a local user.
func UserLabel(uid int) string {
	if u, err := LookupUID(uid); err == nil {
		return u.Username
	}
	return strconv.Itoa(uid)
}

// LoginName returns the name that the user would have on another machine: without the domain,
// and in lower case, which makes no difference to Windows and is usual elsewhere.
func LoginName(u *user.User) string {
	return strings.ToLower(u.Username[strings.LastIndexByte(u.Username, '\\')+1:])
}

func closeHandle(h windows.Handle) { _ = windows.CloseHandle(h) }

// giveToCaller does nothing, because CreateSecret names the caller's account in the access list.
func giveToCaller(*os.File) {}
