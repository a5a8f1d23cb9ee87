package platform

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"os/user"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/windows"
)

// Words and commands for hints, which differ between systems.
const (
	// Admin is who may do everything on this machine.
	Admin = "an administrator"
	// StartSystemNode starts the node of the system's folder.
	StartSystemNode = "warren install --now, as an administrator"
	// RestartService restarts it where it is a service.
	RestartService = "Restart-Service warren, in PowerShell as an administrator"
	// EnterMesh and JoinHint are how a machine comes into a mesh.
	EnterMesh = "warren join LINK"
	JoinHint  = EnterMesh
)

// StartCommand starts the node of the folder.
func (d Dir) StartCommand() string {
	if d.System() {
		return "warren install --now"
	}
	return "warren up"
}

// UIDSize is how many bytes the number of a local user takes.
const UIDSize = 8

// accounts are the SIDs behind the numbers that this process has given out.
var accounts sync.Map //nolint:gochecknoglobals // the inverse of a pure function

// uidOf gives an account a number: 0 for SYSTEM, else 63 bits of the SHA-256 of its
// SID. The last part of a SID would not do: it repeats in every domain.
func uidOf(sid *windows.SID) int {
	if sid.IsWellKnown(windows.WinLocalSystemSid) {
		return 0
	}
	text := sid.String()
	sum := sha256.Sum256([]byte(text))
	uid := int(binary.BigEndian.Uint64(sum[:])>>1 | 1<<62)
	accounts.Store(uid, text)
	return uid
}

// tokenUID is 0 for a token that has the rights of an administrator now, else the
// number of its account.
func tokenUID(token windows.Token) (int, error) {
	if administers(token) {
		return 0, nil
	}
	u, err := token.GetTokenUser()
	if err != nil {
		return -1, fmt.Errorf("read the token's user: %w", err)
	}
	return uidOf(u.User.Sid), nil
}

// administers tells whether Administrators is among the groups that count, which
// under UAC it is after elevation only. TokenElevation would not do: it is also set
// for service accounts and backup operators.
func administers(token windows.Token) bool {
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

func elevated() bool { return administers(windows.GetCurrentProcessToken()) }

// ownSID is the account of this process.
func ownSID() (*windows.SID, error) {
	u, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return nil, fmt.Errorf("read this process's user: %w", err)
	}
	return u.User.Sid, nil
}

// OwnUID is the local user that this process runs as, as PeerUID would tell.
func OwnUID() int {
	uid, _ := tokenUID(windows.GetCurrentProcessToken()) // -1 is nobody
	return uid
}

// CallerUID is the local user on whose behalf this process runs: its account, also
// where it is elevated. So who joins from an elevated terminal works from any.
func CallerUID() int {
	sid, err := ownSID()
	if err != nil {
		return -1
	}
	return uidOf(sid)
}

// ProcessUID is the local user that a process runs as, as PeerUID would tell. Only
// an administrator may ask about the processes of others.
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

// LookupUID finds the account of a local user whom this process has met.
func LookupUID(uid int) (*user.User, error) {
	text := "S-1-5-18"
	if known, ok := accounts.Load(uid); ok {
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

// accountName is DOMAIN\name, or the SID where Windows knows no name for it.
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

// UserLabel is what a message calls a local user.
func UserLabel(uid int) string {
	if u, err := LookupUID(uid); err == nil {
		return u.Username
	}
	return strconv.Itoa(uid)
}

// LoginName is what the user would be called on another machine: without the domain,
// and in lower case, which makes no difference to Windows and is usual elsewhere.
func LoginName(u *user.User) string {
	return strings.ToLower(u.Username[strings.LastIndexByte(u.Username, '\\')+1:])
}

func closeHandle(h windows.Handle) { _ = windows.CloseHandle(h) }
