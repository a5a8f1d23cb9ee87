//go:build unix

package action

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/inventory"
	"warren/fleet/posture"
)

// requireLongPasswords sets the minimum password length in PAM. It applies only to new passwords,
// so nobody's login changes.
func (m machine) requireLongPasswords() error {
	// The password stack is the PAM file with the rules for changing a password.
	file := m.PasswordStack()
	lines := strings.Split(m.readText(file), "\n")
	lineOfModule := func(module string) int {
		return slices.IndexFunc(lines, func(line string) bool { return inventory.PasswordModule(line) == module })
	}

	// If the stack uses pam_pwquality, set the length in that module's own settings file.
	i := lineOfModule("pam_pwquality.so")
	if i >= 0 && !strings.Contains(lines[i], "minlen=") { // an argument would win over the file
		kept := slices.DeleteFunc(slices.Collect(strings.Lines(m.readText(inventory.PasswordQualityFile))), func(line string) bool {
			return strings.HasPrefix(strings.TrimSpace(line), "minlen")
		})
		return m.writeFile(inventory.PasswordQualityFile, fmt.Sprintf("%sminlen = %d\n", withFinalNewline(strings.Join(kept, "")), posture.MinPasswordLength), 0o644)
	}

	// Otherwise set the length as an argument on the module's line in the stack, or on that of
	// pam_unix.
	if i < 0 {
		i = lineOfModule("pam_unix.so")
	}
	if info, err := os.Lstat(m.hostPath(file)); err != nil || i < 0 || !info.Mode().IsRegular() {
		return fmt.Errorf("another program manages %s; set minlen=%d with that", file, posture.MinPasswordLength)
	}

	rule, comment, commented := strings.Cut(lines[i], "#")
	for _, word := range strings.Fields(rule) {
		if strings.HasPrefix(word, "minlen=") {
			rule = strings.Replace(rule, word, "", 1)
		}
	}

	lines[i] = fmt.Sprintf("%s minlen=%d", strings.TrimRight(rule, " \t"), posture.MinPasswordLength)
	if commented {
		lines[i] += " #" + comment
	}
	return m.writeFile(file, strings.Join(lines, "\n"), 0o644)
}

func withFinalNewline(text string) string {
	if text == "" || strings.HasSuffix(text, "\n") {
		return text
	}
	return text + "\n"
}

// enforceScreenLock makes GNOME and KDE lock an idle screen, from the next login on. It keeps the
// machine's current idle time if that is short enough.
func (m machine) enforceScreenLock(ctx context.Context, current *fleetv1.ScreenLockRules) (err error) {
	seconds := int(posture.MaxIdle.Seconds())
	seconds = min(seconds, cmp.Or(int(current.GetIdleSeconds()), seconds))

	if m.fileExists(inventory.GNOMEShell) {
		err = m.lockGNOME(ctx, seconds)
	}
	if m.fileExists(inventory.PlasmaShell) {
		err = errors.Join(err, m.lockKDE(seconds))
	}
	return err
}

// lockGNOME adds warren's own dconf database at the end of the profile, where a lock overrides all
// earlier databases (dconf(7)).
func (m machine) lockGNOME(ctx context.Context, seconds int) error {
	const (
		profile, database = "/etc/dconf/profile/user", "system-db:warren"
		keys              = "[org/gnome/desktop/session]\nidle-delay=uint32 %d\n\n[org/gnome/desktop/screensaver]\nlock-enabled=true\nlock-delay=uint32 0\n"
		locks             = "/org/gnome/desktop/session/idle-delay\n/org/gnome/desktop/screensaver/lock-enabled\n/org/gnome/desktop/screensaver/lock-delay\n"
	)
	if m.Command(ctx, "dconf") == nil {
		return errors.New("dconf is not installed; try warren software install with the package dconf-cli")
	}

	err := errors.Join(
		m.writeFile("/etc/dconf/db/warren.d/screen-lock", fmt.Sprintf(keys, seconds), 0o644),
		m.writeFile("/etc/dconf/db/warren.d/locks/screen-lock", locks, 0o644))
	if err == nil {
		_, err = m.runProgram(ctx, "", "dconf", "compile", m.hostPath("/etc/dconf/db/warren"), m.hostPath("/etc/dconf/db/warren.d"))
	}
	if err == nil {
		err = os.Chmod(m.hostPath("/etc/dconf/db/warren"), 0o644)
	}

	// Add the database to the profile, unless it is already there. A new profile starts from the
	// distribution's default.
	sources := cmp.Or(m.readText(profile), m.readText("/usr/share/dconf/profile/user"), "user-db:user")
	if err != nil || slices.Contains(strings.Fields(m.readText(profile)), database) {
		return err
	}
	return m.writeFile(profile, withFinalNewline(sources)+database+"\n", 0o644)
}

// lockKDE sets the screen lock's keys and marks them immutable. It keeps the file's other settings.
func (m machine) lockKDE(seconds int) error {
	// The new keys go at the start of the section [Daemon], and its old keys are left out. [$i]
	// marks a key as immutable.
	pendingKeys := fmt.Sprintf("Autolock[$i]=true\nTimeout[$i]=%d\n", max(1, seconds/60))
	var out strings.Builder
	inDaemonSection := false
	for line := range strings.Lines(withFinalNewline(m.readText(inventory.KDELockFile))) {
		key, _, _ := strings.Cut(strings.Replace(line, "[$i]", "", 1), "=")
		if key = strings.TrimSpace(key); strings.HasPrefix(key, "[") {
			inDaemonSection = key == "[Daemon]"
		}
		isReplaced := inDaemonSection && (key == "Autolock" || key == "Timeout")
		if !isReplaced {
			out.WriteString(line)
		}
		if key == "[Daemon]" {
			out.WriteString(pendingKeys)
			pendingKeys = ""
		}
	}

	if pendingKeys != "" {
		out.WriteString("[Daemon]\n" + pendingKeys)
	}
	return m.writeFile(inventory.KDELockFile, out.String(), 0o644)
}
