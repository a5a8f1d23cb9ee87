package privilege

import "golang.org/x/sys/windows"

// Enable enables a privilege for the whole process, until disable is called. It is no error if the
// process lacks the privilege: the call that needs it then fails.
func Enable(name string) (disable func(), _ error) {
	return func() { _ = adjustPrivilege(name, 0) }, adjustPrivilege(name, windows.SE_PRIVILEGE_ENABLED)
}

func adjustPrivilege(name string, attributes uint32) error {
	var token windows.Token
	if err := windows.OpenProcessToken(windows.CurrentProcess(), windows.TOKEN_ADJUST_PRIVILEGES, &token); err != nil {
		return err
	}
	defer token.Close()

	wanted := windows.Tokenprivileges{PrivilegeCount: 1, Privileges: [1]windows.LUIDAndAttributes{{Attributes: attributes}}}
	if err := windows.LookupPrivilegeValue(nil, windows.StringToUTF16Ptr(name), &wanted.Privileges[0].Luid); err != nil {
		return err
	}
	return windows.AdjustTokenPrivileges(token, false, &wanted, 0, nil, nil)
}
