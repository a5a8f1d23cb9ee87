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

// localUser is an account of the machine itself.
type localUser struct {
	name, sid string
	rid       uint32
	disabled  bool
}

func windowsAccounts(_ context.Context, req request) (reading, error) {
	users, err := localUsers()
	if err != nil {
		return reading{}, fmt.Errorf("list local accounts: %w", err)
	}
	admins, err := administrators()
	if err != nil {
		return reading{}, fmt.Errorf("list the group Administrators: %w", err)
	}
	return judgeAccounts(users, admins, accountName, req), nil
}

// judgeAccounts lists the local users that are enabled, and the other members of the
// group Administrators. Only a domain controller can name those, so their names are
// kept, and one that had none at first stays a SID in events: else a laptop would gain
// admins whenever it comes back to the office.
func judgeAccounts(users []localUser, adminSIDs []string, nameOf func(sid string) string, req request) reading {
	accounts := factsOf("account")
	admins := factsOf("admin")
	r := found(&fleetv1.Inventory{}, accounts, admins)
	r.Kept = map[string]string{}
	r.Seen = map[string]time.Time{}
	for _, u := range users {
		admin := slices.Contains(adminSIDs, u.sid)
		if u.disabled {
			continue
		}
		accounts.values[u.name] = ""
		if admin {
			admins.values[u.name] = ""
		}
		r.Part.Accounts = append(r.Part.Accounts, &fleetv1.Account{Name: u.name, Uid: u.rid, Admin: admin})
	}
	for _, sid := range distinct(adminSIDs) {
		if slices.ContainsFunc(users, func(u localUser) bool { return u.sid == sid }) {
			continue
		}
		name := req.last.Kept["name "+sid]
		asked := req.last.Seen[sid]
		if req.now.Sub(asked).Abs() >= time.Hour {
			name = cmp.Or(nameOf(sid), name)
			asked = req.now
		}
		subject := cmp.Or(req.last.Kept["subject "+sid], name, sid)
		r.Kept["name "+sid] = name
		r.Kept["subject "+sid] = subject
		r.Seen[sid] = asked
		admins.values[subject] = ""
		r.Part.Accounts = append(r.Part.Accounts, &fleetv1.Account{Name: cmp.Or(name, sid), Uid: uint32(number(sid[strings.LastIndex(sid, "-")+1:])), Admin: true})
	}
	return r
}

// accountName is `DOMAIN\name`; empty where it cannot be had now.
func accountName(text string) string {
	sid, err := windows.StringToSid(text)
	if err != nil {
		return ""
	}
	name, domain, _, err := sid.LookupAccount("")
	return pick(err == nil, strings.TrimPrefix(domain+`\`+name, `\`), "")
}

func netError(status uintptr) error { return pick[error](status == 0, nil, windows.Errno(status)) }

// userModals calls read with a USER_MODALS_INFO structure of that level.
func userModals(level uintptr, read func(unsafe.Pointer)) error {
	var info *byte
	if status, _, _ := netUserModalsGet.Call(0, level, uintptr(unsafe.Pointer(&info))); status != 0 || info == nil {
		return cmp.Or(netError(status), errNoAnswer)
	}
	read(unsafe.Pointer(info))
	return windows.NetApiBufferFree(info)
}

var errNoAnswer = errors.New("the system gives no answer")

// localUsers are none on a domain controller, which would list the whole domain.
func localUsers() (all []localUser, err error) {
	const (
		domainController = 2
		normalAccounts   = 2
		disabled         = 2
		everything       = 0xffffffff
	)
	if windows.RtlGetVersion().ProductType == domainController {
		return nil, nil
	}
	var machineSID string
	err = userModals(2, func(info unsafe.Pointer) {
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
	if err := windows.NetUserEnum(nil, 20, normalAccounts, &list, everything, &n, &total, nil); err != nil {
		return nil, err
	}
	defer func() { _ = windows.NetApiBufferFree(list) }()
	for _, u := range unsafe.Slice((*userInfo20)(unsafe.Pointer(list)), n) {
		all = append(all, localUser{windows.UTF16PtrToString(u.name), fmt.Sprint(machineSID, "-", u.rid), u.rid, u.flags&disabled != 0})
	}
	return all, nil
}

// administrators are the SIDs in the built-in group, whose name depends on the language.
func administrators() (sids []string, err error) {
	const everything = 0xffffffff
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
	status, _, _ := netLocalGroupGetMembers.Call(0, uintptr(unsafe.Pointer(windows.StringToUTF16Ptr(name))), 0, uintptr(unsafe.Pointer(&list)), everything,
		uintptr(unsafe.Pointer(&n)), uintptr(unsafe.Pointer(&total)), 0)
	if status != 0 || list == nil { // the built-in Administrator cannot be removed from it
		return nil, cmp.Or(netError(status), errNoAnswer)
	}
	defer func() { _ = windows.NetApiBufferFree((*byte)(unsafe.Pointer(list))) }()
	for _, sid := range unsafe.Slice(list, n) {
		sids = append(sids, sid.String())
	}
	return sids, nil
}

// windowsPasswordRules leaves EmptyPasswords unknown: only trying to log in would tell.
func windowsPasswordRules(context.Context, request) (reading, error) {
	rules := &fleetv1.PasswordRules{}
	if err := userModals(0, func(info unsafe.Pointer) { rules.MinLength = *(*uint32)(info) }); err != nil {
		return reading{}, fmt.Errorf("read the password policy: %w", err)
	}
	return found(&fleetv1.Inventory{PasswordRules: rules}), nil
}

// windowsLogins has the sessions that somebody is logged in to, connected or not.
func windowsLogins(context.Context, request) (reading, error) {
	const (
		userName    = 5
		domainName  = 7
		clientName  = 10
		sessionInfo = 24
		logonTime   = 200
	)
	if err := available(wtsQuerySessionInformation); err != nil {
		return reading{}, err
	}
	sessions, err := winsys.Sessions()
	if err != nil {
		return reading{}, err
	}
	if len(sessions) == 0 { // that of the services is always there
		return reading{}, fmt.Errorf("list sessions: %w", errNoAnswer)
	}
	computer, _ := windows.ComputerName() // without it local users are named with their machine
	var all []*fleetv1.Login
	for _, s := range sessions {
		ask := func(class uintptr) []uint16 {
			var answer *uint16
			var size uint32
			if ok, _, _ := wtsQuerySessionInformation.Call(0, uintptr(s.ID), class, uintptr(unsafe.Pointer(&answer)), uintptr(unsafe.Pointer(&size))); ok == 0 || answer == nil {
				return nil
			}
			defer windows.WTSFreeMemory(uintptr(unsafe.Pointer(answer)))
			return slices.Clone(unsafe.Slice(answer, size/2))
		}
		l := &fleetv1.Login{User: windows.UTF16ToString(ask(userName)), Terminal: cmp.Or(s.Station, "disconnected")}
		if l.User == "" {
			continue
		}
		if domain := windows.UTF16ToString(ask(domainName)); domain != "" && !strings.EqualFold(domain, computer) {
			l.User = domain + `\` + l.User
		}
		l.From = windows.UTF16ToString(ask(clientName))
		if info := ask(sessionInfo); len(info) >= logonTime/2+4 { // WTSINFOW
			if t := (*windows.Filetime)(unsafe.Pointer(&info[logonTime/2])); t.HighDateTime != 0 {
				l.Since = t.Nanoseconds() / 1e6
			}
		}
		all = append(all, l)
	}
	return loginsReading(all), nil
}

// machineLock is after how many seconds the machine's policy locks an idle screen; 0 is never.
func machineLock() uint32 {
	seconds, _ := machineKey(`SOFTWARE\Microsoft\Windows\CurrentVersion\Policies\System`).number("InactivityTimeoutSecs")
	minutes, _ := machineKey(`SOFTWARE\Microsoft\PolicyManager\current\device\DeviceLock`).number("MaxInactivityTimeDeviceLock")
	return sooner(seconds, 60*minutes)
}

// sooner takes 0 for never.
func sooner(a, b uint32) uint32 { return pick(a == 0 || b == 0, max(a, b), min(a, b)) }

const screenSaverPolicy = `Software\Policies\Microsoft\Windows\Control Panel\Desktop`

// screenSaverLock is after how many seconds a screen saver's settings lock; 0 is never.
func screenSaverLock(settings key) uint32 {
	active, _ := settings.number("ScreenSaveActive")
	secure, _ := settings.number("ScreenSaverIsSecure")
	seconds, _ := settings.number("ScreenSaveTimeOut")
	return pick(active == 1 && secure == 1, seconds, 0)
}

// windowsScreenLockRules reads policies, and no user's own settings. Of those for users
// the laxest counts, and while nobody is logged in the last one seen.
func windowsScreenLockRules(_ context.Context, req request) (reading, error) {
	ofUsers := uint32(number(req.last.Kept["users"]))
	for i, user := range slices.Collect(maps.Values(loadedUsers())) {
		if seconds := screenSaverLock(user.below(screenSaverPolicy)); i == 0 || seconds == 0 || ofUsers != 0 && seconds > ofUsers {
			ofUsers = seconds
		}
	}
	idle := sooner(machineLock(), ofUsers)
	r := found(&fleetv1.Inventory{ScreenLockRules: &fleetv1.ScreenLockRules{Desktop: "Windows", IdleSeconds: idle, Enforced: idle > 0}})
	r.Kept = map[string]string{"users": fmt.Sprint(ofUsers)}
	return r, nil
}

// screenLock is true where a policy locks the screen, or the screen saver of the person who
// runs the node. Otherwise it is unknown, since Windows may lock when the display goes off.
func (*windowsMachine) screenLock(context.Context, int) *bool {
	own := key{registry.CURRENT_USER, `Control Panel\Desktop`}
	locks := machineLock() > 0
	if user, err := windows.GetCurrentProcessToken().GetTokenUser(); err == nil && isPerson(user.User.Sid.String()) {
		locks = locks || screenSaverLock(key{registry.CURRENT_USER, screenSaverPolicy}) > 0 || own.text("SCRNSAVE.EXE") != "" && screenSaverLock(own) > 0
	}
	return pick(locks, &locks, nil)
}
