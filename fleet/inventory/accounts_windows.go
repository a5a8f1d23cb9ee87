package inventory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/internal/winsys"
)

// localUser is an account of the machine itself, not of its domain.
type localUser struct {
	name, sid string
	// rid is the relative ID, which is the last number of the SID.
	rid      uint32
	disabled bool
}

func readWindowsAccounts(_ context.Context, req readRequest) (reading, error) {
	users, err := localUsers()
	if err != nil {
		return reading{}, fmt.Errorf("list local accounts: %w", err)
	}
	admins, err := administratorSIDs()
	if err != nil {
		return reading{}, fmt.Errorf("list the group Administrators: %w", err)
	}
	return accountsReading(users, admins, lookUpAccountName, req), nil
}

// accountsReading lists the enabled local users, and the non-local members of the group
// Administrators.
//
// Only a domain controller can resolve the SIDs of those members, so their names are saved and
// looked up at most once an hour. If a member's first lookup fails, events go on calling it by its
// SID. Otherwise a laptop would seem to gain admins whenever it returns to the office.
func accountsReading(users []localUser, adminSIDs []string, nameOf func(sid string) string, req readRequest) reading {
	accounts := newFactSet("account")
	admins := newFactSet("admin")
	r := newReading(&fleetv1.Inventory{}, accounts, admins)
	r.SavedValues = map[string]string{}
	r.SavedTimes = map[string]time.Time{}

	for _, u := range users {
		isAdmin := slices.Contains(adminSIDs, u.sid)
		if u.disabled {
			continue
		}
		accounts.values[u.name] = ""
		if isAdmin {
			admins.values[u.name] = ""
		}
		r.Part.Accounts = append(r.Part.Accounts, &fleetv1.Account{Name: u.name, Uid: u.rid, Admin: isAdmin})
	}

	for _, sid := range sortedUnique(adminSIDs) {
		if slices.ContainsFunc(users, func(u localUser) bool { return u.sid == sid }) {
			continue
		}

		name := req.last.SavedValues["name "+sid]
		lookedUpAt := req.last.SavedTimes[sid]
		if req.now.Sub(lookedUpAt).Abs() >= time.Hour {
			name = cmp.Or(nameOf(sid), name)
			lookedUpAt = req.now
		}

		// The subject is what events call this member. Once it has been saved, it never changes.
		subject := cmp.Or(req.last.SavedValues["subject "+sid], name, sid)
		r.SavedValues["name "+sid] = name
		r.SavedValues["subject "+sid] = subject
		r.SavedTimes[sid] = lookedUpAt
		admins.values[subject] = ""
		r.Part.Accounts = append(r.Part.Accounts, &fleetv1.Account{Name: cmp.Or(name, sid), Uid: uint32(parseNumber(sid[strings.LastIndex(sid, "-")+1:])), Admin: true})
	}
	return r
}

// lookUpAccountName returns the `DOMAIN\name` of a SID, or "" if the lookup fails.
func lookUpAccountName(sidText string) string {
	sid, err := windows.StringToSid(sidText)
	if err != nil {
		return ""
	}
	name, domain, _, err := sid.LookupAccount("")
	return ifElse(err == nil, strings.TrimPrefix(domain+`\`+name, `\`), "")
}

// netError converts the status of a netapi32 call to an error, or to nil for success.
func netError(status uintptr) error { return ifElse[error](status == 0, nil, windows.Errno(status)) }

// withUserModals calls read with a pointer to the USER_MODALS_INFO structure of the given level.
// The pointer is valid only during the call.
func withUserModals(level uintptr, read func(unsafe.Pointer)) error {
	var info *byte
	if status, _, _ := netUserModalsGet.Call(0, level, uintptr(unsafe.Pointer(&info))); status != 0 || info == nil {
		return cmp.Or(netError(status), errNoAnswer)
	}
	read(unsafe.Pointer(info))
	return windows.NetApiBufferFree(info)
}

var errNoAnswer = errors.New("the system gives no answer")

// localUsers lists the machine's own accounts. It returns none on a domain controller, where the
// call would list the whole domain.
func localUsers() (all []localUser, err error) {
	const (
		domainController = 2
		normalAccounts   = 2
		disabled         = 2
		unlimitedSize    = 0xffffffff
	)
	if windows.RtlGetVersion().ProductType == domainController {
		return nil, nil
	}

	// A user's SID is the machine's SID followed by the user's relative ID.
	var machineSID string
	err = withUserModals(2, func(info unsafe.Pointer) {
		machineSID = (*struct {
			_   *uint16
			sid *windows.SID
		})(info).sid.String()
	})
	if err != nil {
		return nil, err
	}

	type userInfo20 struct {
		name, _, _ *uint16
		flags, rid uint32
	}
	var list *byte
	var n, total uint32
	if err := windows.NetUserEnum(nil, 20, normalAccounts, &list, unlimitedSize, &n, &total, nil); err != nil {
		return nil, err
	}
	defer func() { _ = windows.NetApiBufferFree(list) }()

	for _, u := range unsafe.Slice((*userInfo20)(unsafe.Pointer(list)), n) {
		all = append(all, localUser{windows.UTF16PtrToString(u.name), fmt.Sprint(machineSID, "-", u.rid), u.rid, u.flags&disabled != 0})
	}
	return all, nil
}

// administratorSIDs returns the members of the built-in group Administrators. It finds the group by
// its SID, because the name depends on the system's language.
func administratorSIDs() (sids []string, err error) {
	const unlimitedSize = 0xffffffff
	group, err := windows.CreateWellKnownSid(windows.WinBuiltinAdministratorsSid)
	if err != nil {
		return nil, err
	}
	name, _, _, err := group.LookupAccount("")
	if err != nil {
		return nil, err
	}

	var list **windows.SID
	var n, total uint32
	status, _, _ := netLocalGroupGetMembers.Call(0, uintptr(unsafe.Pointer(windows.StringToUTF16Ptr(name))), 0, uintptr(unsafe.Pointer(&list)), unlimitedSize,
		uintptr(unsafe.Pointer(&n)), uintptr(unsafe.Pointer(&total)), 0)
	// The group is never empty, because the built-in Administrator cannot be removed from it.
	if status != 0 || list == nil {
		return nil, cmp.Or(netError(status), errNoAnswer)
	}
	defer func() { _ = windows.NetApiBufferFree((*byte)(unsafe.Pointer(list))) }()

	for _, sid := range unsafe.Slice(list, n) {
		sids = append(sids, sid.String())
	}
	return sids, nil
}

// readWindowsPasswordRules reads the minimum password length. It leaves EmptyPasswords unknown,
// because only a login attempt would reveal an empty password.
func readWindowsPasswordRules(context.Context, readRequest) (reading, error) {
	rules := &fleetv1.PasswordRules{}
	if err := withUserModals(0, func(info unsafe.Pointer) { rules.MinLength = *(*uint32)(info) }); err != nil {
		return reading{}, fmt.Errorf("read the password policy: %w", err)
	}
	return newReading(&fleetv1.Inventory{PasswordRules: rules}), nil
}

// readWindowsLogins lists the sessions that a user is logged in to, whether connected or not.
func readWindowsLogins(context.Context, readRequest) (reading, error) {
	// Values of WTS_INFO_CLASS, and the offset in bytes of LogonTime in WTSINFOW.
	const (
		userName        = 5
		domainName      = 7
		clientName      = 10
		sessionInfo     = 24
		logonTimeOffset = 200
	)

	if err := requireProcs(wtsQuerySessionInformation); err != nil {
		return reading{}, err
	}
	sessions, err := winsys.Sessions()
	if err != nil {
		return reading{}, err
	}
	if len(sessions) == 0 { // the services' session always exists
		return reading{}, fmt.Errorf("list sessions: %w", errNoAnswer)
	}

	computer, _ := windows.ComputerName() // if this fails, local users keep the machine's name as a prefix
	var all []*fleetv1.Login
	for _, s := range sessions {
		querySession := func(class uintptr) []uint16 {
			var answer *uint16
			var size uint32
			if ok, _, _ := wtsQuerySessionInformation.Call(0, uintptr(s.ID), class, uintptr(unsafe.Pointer(&answer)), uintptr(unsafe.Pointer(&size))); ok == 0 || answer == nil {
				return nil
			}
			defer windows.WTSFreeMemory(uintptr(unsafe.Pointer(answer)))
			return slices.Clone(unsafe.Slice(answer, size/2))
		}

		login := &fleetv1.Login{User: windows.UTF16ToString(querySession(userName)), Terminal: cmp.Or(s.Station, "disconnected")}
		if login.User == "" {
			continue
		}
		if domain := windows.UTF16ToString(querySession(domainName)); domain != "" && !strings.EqualFold(domain, computer) {
			login.User = domain + `\` + login.User
		}
		login.From = windows.UTF16ToString(querySession(clientName))
		if info := querySession(sessionInfo); len(info) >= logonTimeOffset/2+4 { // WTSINFOW
			if t := (*windows.Filetime)(unsafe.Pointer(&info[logonTimeOffset/2])); t.HighDateTime != 0 {
				login.Since = t.Nanoseconds() / 1e6
			}
		}
		all = append(all, login)
	}

	return loginsReading(all), nil
}

// machineLockSeconds returns the idle time after which the machine's policy locks the screen, or 0
// if it never does.
func machineLockSeconds() uint32 {
	seconds, _ := machineKey(`SOFTWARE\Microsoft\Windows\CurrentVersion\Policies\System`).readNumber("InactivityTimeoutSecs")
	minutes, _ := machineKey(`SOFTWARE\Microsoft\PolicyManager\current\device\DeviceLock`).readNumber("MaxInactivityTimeDeviceLock")
	return shorterTimeout(seconds, 60*minutes)
}

// shorterTimeout returns the shorter of two timeouts, where 0 means never.
func shorterTimeout(a, b uint32) uint32 { return ifElse(a == 0 || b == 0, max(a, b), min(a, b)) }

const screenSaverPolicy = `Software\Policies\Microsoft\Windows\Control Panel\Desktop`

// screenSaverLockSeconds returns the idle time after which the screen saver settings in a registry
// key lock the screen, or 0 if they never do.
func screenSaverLockSeconds(settings registryKey) uint32 {
	active, _ := settings.readNumber("ScreenSaveActive")
	secure, _ := settings.readNumber("ScreenSaverIsSecure")
	seconds, _ := settings.readNumber("ScreenSaveTimeOut")
	return ifElse(active == 1 && secure == 1, seconds, 0)
}

// readWindowsScreenLockRules reads the policies for the machine and for its users, but not the
// users' own settings. Among the logged-in users, the laxest policy counts. While nobody is logged
// in, the value from the last reading is used.
func readWindowsScreenLockRules(_ context.Context, req readRequest) (reading, error) {
	userSeconds := uint32(parseNumber(req.last.SavedValues["users"]))
	for i, user := range slices.Collect(maps.Values(loggedInUserKeys())) {
		// The laxest policy is 0, which never locks, or else the longest time. The first user's
		// policy replaces the saved value.
		if seconds := screenSaverLockSeconds(user.subkey(screenSaverPolicy)); i == 0 || seconds == 0 || userSeconds != 0 && seconds > userSeconds {
			userSeconds = seconds
		}
	}

	idleSeconds := shorterTimeout(machineLockSeconds(), userSeconds)
	r := newReading(&fleetv1.Inventory{ScreenLockRules: &fleetv1.ScreenLockRules{Desktop: "Windows", IdleSeconds: idleSeconds, Enforced: idleSeconds > 0}})
	r.SavedValues = map[string]string{"users": fmt.Sprint(userSeconds)}
	return r, nil
}

// locksScreen returns true if a policy locks the idle screen, or if the screen saver of the person
// who runs the node does. Otherwise it returns nil for unknown, since Windows may still lock when
// the display turns off.
func (*windowsMachine) locksScreen(context.Context, int) *bool {
	userSettings := registryKey{registry.CURRENT_USER, `Control Panel\Desktop`}
	locks := machineLockSeconds() > 0
	if user, err := windows.GetCurrentProcessToken().GetTokenUser(); err == nil && isPersonSID(user.User.Sid.String()) {
		locks = locks || screenSaverLockSeconds(registryKey{registry.CURRENT_USER, screenSaverPolicy}) > 0 || userSettings.readString("SCRNSAVE.EXE") != "" && screenSaverLockSeconds(userSettings) > 0
	}
	return ifElse(locks, &locks, nil)
}
