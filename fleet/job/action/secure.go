package action

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/mesh/identity"
)

// Secure is the action for a lost machine. With the option "lock" it locks the accounts and ends
// their logins. Then it erases the folders that are its arguments. It reports a change for each
// step that succeeds, and writes a line "SUBJECT: why" to standard error for each step that fails.
const Secure = "machine.secure"

// The changes that Secure reports.
const (
	// Account is the kind of change for one locked account.
	Account = "account"
	// Locked is the kind, and Accounts the subject, of the change that is reported once all
	// accounts are locked and all logins ended.
	Locked, Accounts = "lock", "accounts"
	// Erased is the kind of change for an erased folder.
	Erased = "folder"
)

const maxFolder = 1024

// Locks reports whether a call of Secure locks accounts.
func Locks(a *jobv1.Action) bool { return a.GetOptions()["lock"] == "true" }

func checkSecure(a *jobv1.Action) error {
	switch lock, given := a.GetOptions()["lock"]; {
	case given && lock != "true" && lock != "false":
		return errors.New("the option lock is true or false")
	case !Locks(a) && len(a.GetArgs()) == 0:
		return errors.New("name the folders to erase, or set the option lock=true")
	}
	return errors.Join(CheckFolders(a.GetArgs()), checkArgsAndOptions(a, "lock"))
}

// CheckFolders refuses folders that Secure does not erase. It reads the paths of Linux and of
// Windows, whatever system it runs on.
func CheckFolders(folders []string) error {
	if len(folders) > MaxArgs {
		return fmt.Errorf("at most %d folders can be erased at once", MaxArgs)
	}

	for _, folder := range folders {
		if _, _, err := splitFolder(folder); err != nil {
			return fmt.Errorf("%.100q cannot be erased: %w", folder, err)
		}
	}
	return nil
}

// splitFolder returns the root of an absolute path and the names below it. It refuses paths that
// must not be erased.
func splitFolder(path string) (root string, names []string, _ error) {
	isWindows := hasDrivePrefix(path)
	switch {
	case !identity.ValidText(path, maxFolder):
		return "", nil, fmt.Errorf("a path is one line of at most %d bytes", maxFolder)
	case isWindows:
		root = path[:2] + `\`
		path = strings.ReplaceAll(path[2:], `\`, "/")
	case strings.HasPrefix(path, "/"):
		root = "/"
	default:
		return "", nil, errors.New(`it is not a full path such as /home/anna or C:\Users\anna`)
	}

	names = strings.FieldsFunc(path, func(r rune) bool { return r == '/' })
	if len(names) == 0 {
		return "", nil, errors.New("it is the root of the disk")
	}
	for i, name := range names {
		// Windows accepts other spellings of a name, which would get a system folder past the check
		// below.
		mayBeShortName := i == 0 && strings.Contains(name, "~")
		isAlias := strings.Contains(name, ":") || strings.TrimRight(name, ". ") != name || mayBeShortName
		isRelative := name == "." || name == ".."
		if isRelative || (isWindows && isAlias) {
			return "", nil, fmt.Errorf("%q is not the plain name of a folder", name)
		}
	}

	// Refuse the system's top-level folders. A few folders under /var hold users' data, and may be
	// erased.
	systemFolders := []string{"bin", "boot", "dev", "efi", "etc", "lib", "lib32", "lib64", "libx32", "nix", "proc", "run", "sbin", "snap", "sys", "sysroot", "usr", "var"}
	if isWindows {
		systemFolders = []string{"windows", "program files", "program files (x86)", "programdata", "boot", "efi", "recovery", "system volume information"}
	} else if len(names) > 1 && names[0] == "var" && slices.Contains([]string{"home", "mail", "tmp", "www"}, names[1]) {
		systemFolders = nil
	}
	if slices.Contains(systemFolders, strings.ToLower(names[0])) {
		return "", nil, errors.New("it belongs to the system")
	}
	return root, names, nil
}

// lockAndErase performs the action Secure. A failed step does not stop the later steps.
func (m machine) lockAndErase(ctx context.Context, c job.Call) error {
	failed := 0
	runStep := func(kind, subject string, do func() (string, error)) {
		summary, err := do()
		if err != nil {
			failed++
			fmt.Fprintf(c.Stderr, "%s: %.1000s\n", subject, maskUnprintable(strings.ReplaceAll(err.Error(), "\n", "; ")))
			return
		}
		c.Changed(&jobv1.Change{Kind: kind, Subject: subject, After: summary})
		fmt.Fprintf(c.Stdout, "%s: %s\n", subject, summary)
	}

	if Locks(c.Action) {
		runStep(Locked, Accounts, func() (string, error) {
			return m.lockAccounts(ctx, func(name string) {
				c.Changed(&jobv1.Change{Kind: Account, Subject: maskUnprintable(name), After: "locked"})
			})
		})
	}
	for _, folder := range c.GetArgs() {
		runStep(Erased, folder, func() (string, error) { return m.eraseFolder(ctx, folder) })
	}

	if failed > 0 {
		return errors.New("not everything was done")
	}
	return nil
}
